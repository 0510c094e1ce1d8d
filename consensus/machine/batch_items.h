// What batches of puts and of proposals hold (request.h), little-endian:
//
//   put       lease 8, key size 2, value size 4, key, value
//   proposal  an entry (stream_items.h), whose first 8 bytes are no part of the program's data
#pragma once

#include "consensus/machine/stream_items.h"

namespace ringroad::machine {

inline constexpr std::uint32_t kBatchPutsMax = 256, kBatchProposalsMax = kScanMax;

struct PutItem {
  LeaseId lease;
  Bytes key, value;
};

template <typename C, Coded<PutItem> P>
void code(C& c, P& p) {
  code_id(c, p.lease);
  c.template size<std::uint16_t>(p.key, kKeyBytesMax);
  c.template size<std::uint32_t>(p.value, kValueBytesMax);
  c.bytes(p.key);
  c.bytes(p.value);
  if constexpr (C::kReads) c.require(!p.key.empty());
}

inline constexpr std::size_t kProposalHeadBytes = EntryRun::kSizeBytes + kEntryBytesMin;

inline void write_proposal(Writer& writer, Bytes data) {
  writer.number(static_cast<std::uint32_t>(kEntryBytesMin + data.size()));
  writer.zeros(kEntryBytesMin);
  writer.bytes(data);
}

// Calls `with` for each put of a decoded batch, as a request of its own, or else for the request
// itself. Stops when `with` returns false, and then returns false.
template <typename With>
bool for_each_write(const Request& request, With with) {
  if (request.kind != Kind::kPutBatch) return with(request);
  Request put{.kind = Kind::kPut};
  bool goes_on = true;
  for_each_item<PutItem>(request.value, [&](const PutItem& item) {
    put.key = item.key;
    put.value = item.value;
    put.lease = item.lease;
    return goes_on = with(put);
  });
  return goes_on;
}

}  // namespace ringroad::machine
