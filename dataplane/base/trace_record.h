// The times at which a traced message passed from stage to stage at one end of a link. Both ends
// name the frame that the message travelled in, so that their records can be put together. Made by
// an io lcore (dataplane/node/node_trace.h), read by control processes.
//
//   program   in the library's call, until the message is in the program's ring
//   ring      until the io lcore takes it out
//   batch     queued, and put into a frame with others
//   seal      payloads are copied, and the frame is encrypted or gets its checksum
//   wire      from port to port, until the other io lcore looks at the frame
//   open      the frame is decrypted or checked
//   deliver   until the message is in the receiving program's ring
//
// A write that consensus orders has program and ring, too. Then it has:
//
//   raft      until its answer is in the program's ring, without:
//   flush     this node's log makes it durable
#pragma once

#include <cstdint>
#include <type_traits>

#include "dataplane/base/ids.h"

namespace ringroad {

enum class TraceEvent : std::uint8_t { kNone = 0, kSent = 1, kReceived = 2, kWritten = 3 };

// Times are those of the node's monotonic clock. 0: not known.
struct TraceRecord {
  TraceEvent event = TraceEvent::kNone;
  std::uint8_t lane = 0;
  Priority priority;
  std::uint8_t zero = 0;
  NodeId from, to;            // a write: both are this node
  std::uint32_t session = 0;  // the sender's number for it
  std::uint32_t length = 0;   // of the payload, in bytes; of kSent and kWritten
  std::uint64_t packet = 0;   // the frame's number
  // Set in kSent and kWritten.
  Nanos called;     // the program called the library
  Nanos committed;  // the message was in the program's ring
  Nanos taken;      // the io lcore has taken it
  // kSent: the frame was filled, then closed. kReceived: the frame was there, then opened.
  // kWritten: `first` is the duration of the log's flush, and `second` the time of the answer.
  Nanos first, second;
  Nanos delivered;  // of kReceived
};
static_assert(sizeof(TraceRecord) == 72);
static_assert(std::is_trivially_copyable_v<TraceRecord>);
static_assert(std::has_unique_object_representations_v<TraceRecord>);

}  // namespace ringroad
