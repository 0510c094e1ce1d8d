// The keys of the cluster's record, which only control writes. The node that takes a request
// refuses other writers (Replica::submit), since the log does not say who sent a command.
//
// A range delete that begins before these keys passes over them from level 8 on. Below it, and in
// the Byzantine mode, the node refuses it, and the client deletes the two parts around them.
#pragma once

#include <array>

#include "consensus/machine/request.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

inline constexpr std::string_view kRecordKeys = "ringroad/cluster/";
inline constexpr std::string_view kRecordKeysEnd = "ringroad/cluster0";

inline bool is_record_key(Bytes key) { return text_in(key).starts_with(kRecordKeys); }

// Whether it deletes a range that begins before the record's keys, and reaches them.
inline bool spans_record(const Request& request) {
  return request.kind == Kind::kDelete && request.has(kOfRange) &&
         text_in(request.key) < kRecordKeys &&
         (request.end.empty() || text_in(request.end) > kRecordKeys);
}

// The same deletion without the record's keys. The second range may be empty.
// Invariant: spans_record(request).
inline std::array<Request, 2> split_around_record(const Request& request) {
  std::array parts{request, request};
  parts[0].end = bytes_in(kRecordKeys);
  parts[1].key = bytes_in(kRecordKeysEnd);
  return parts;
}

}  // namespace ringroad::machine
