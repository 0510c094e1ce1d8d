// A bounded table of the requests that wait for their answer. The client names a request by a
// number; the log names it by an envelope in front of its bytes.
//
// The envelope of an entry, little-endian, before the request itself:
//
//    0  node, 2: where it was asked
//    2  zero, 2
//    4  life, 4: of that node, drawn at its start
//    8  slot, 4: of its table
//   12  generation, 4: of the slot
//   16
//
// The envelope says which node answers. It does not change the replicated state. Not thread-safe. A
// slot keeps its memory for the next request, while all slots keep less than half of `bytes_max`.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "consensus/machine/answer.h"
#include "consensus/replica/consistency.h"
#include "consensus/replica/programs.h"
#include "dataplane/base/ids.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad::consensus {

using host::RegistryOutcome;
using raft::Index;
using raft::Term;

struct ClientRequest {
  std::uint64_t client = 0;  // the client's number for it
  std::span<const std::byte> bytes;
  Consistency consistency = Consistency::kLinearizable;
  // A watch, or a read of the log: wait for a change if there is none yet.
  bool waits = false;
  Nanos deadline = kNever;
  Program program = {};  // that asks
  Share share = Share::kServices;
  bool is_of_record = false;  // it may write the record's keys (machine/record_keys.h)
};

// Called in the replica's thread; must not call the replica.
class RequestSink {
 public:
  // `answer` and `bytes` hold something with kDone only: a command's answer, or a query's with all
  // its bytes (machine/answer.h). They live during the call.
  virtual void on_answer(std::uint64_t client, RegistryOutcome outcome,
                         const machine::Answer& answer, std::span<const std::byte> bytes) = 0;
  // False: many replies to that forwarding node are queued, so its queries should wait.
  virtual bool has_space_for(NodeId /*node*/) const { return true; }

 protected:
  ~RequestSink() = default;
};

struct RequestLimits {
  std::uint32_t requests_max = 16'384;
  // Reads that may wait for a change at a time, so that others always find a place. Programs that
  // have few may use an eighth more.
  std::uint32_t waiting_max = 12'288;
  std::uint64_t bytes_max = 64 << 20;
};

inline constexpr std::size_t kEnvelopeBytes = 16;

struct RequestSlot {
  std::uint32_t index = 0;
  std::uint32_t generation = 0;
  constexpr bool operator==(const RequestSlot&) const = default;
};

struct Envelope {
  NodeId node;
  std::uint32_t life = 0;
  RequestSlot slot;
};
void write_envelope(const Envelope& envelope, std::span<std::byte, kEnvelopeBytes> to);
// Empty if the entry is too short.
std::optional<Envelope> read_envelope(std::span<const std::byte> entry);

struct Request {
  enum class State : std::uint8_t { kFree, kQueued, kProposed, kReading, kWaiting, kPostponed };

  State state = State::kFree;
  std::uint32_t generation = 0;
  std::uint64_t client = 0;
  Nanos deadline;
  Nanos asked_at, proposed_at;
  Nanos ask_leader_at = kNever;  // of a linearizable read that has begun to wait without that
  machine::Kind kind = machine::Kind::kNone;
  bool waits = false, asked_to_wait = false;
  bool is_invited = false;  // of a worker: it is its turn to claim
  bool may_repeat = false;  // safe to propose twice
  bool met_full_log = false;
  bool was_proposed = false;  // at least once, so it may take effect
  bool is_abandoned = false;  // its client has had a timeout, and will probably ask again
  std::uint8_t repeats = 0;   // proposals after a timeout, since the last reported loss
  bool is_admitted = false;   // it counts as in flight in its WorkWindow
  Program program;
  Share share = Share::kServices;
  std::uint64_t growth = 0;      // of the registry, in bytes
  std::vector<std::byte> entry;  // envelope and request

  std::span<const std::byte> bytes() const {
    return std::span<const std::byte>(entry).subspan(kEnvelopeBytes);
  }
  std::span<std::byte> bytes() { return std::span<std::byte>(entry).subspan(kEnvelopeBytes); }
  // Points into `entry`. Invariant: it was decoded before it came here.
  machine::Request decoded() const;
};

inline bool is_renewal(machine::Kind kind) {
  return kind == machine::Kind::kKeepLease || kind == machine::Kind::kKeepSession;
}

// Whether a member without its log files must not acknowledge the command. Sessions, the life of
// leases and the cluster's own entries go on, since reads and backups need a working cluster.
inline bool needs_log_files(machine::Kind kind) {
  using enum machine::Kind;
  return !is_renewal(kind) && !machine::is_internal(kind) && kind != kOpenSession &&
         kind != kCloseSession && kind != kHoldLeases && kind != kGrantLease;
}
// Entries, or many results of jobs. See also Replica::writes_stream().
inline bool is_stream_write(const machine::Request& request) {
  const bool settles = request.kind == machine::Kind::kSettle ||
                       request.kind == machine::Kind::kReport ||
                       request.kind == machine::Kind::kBuryJob;
  return machine::adds_entries(request.kind) || request.kind == machine::Kind::kSubmit ||
         request.kind == machine::Kind::kPublishOutput ||
         (settles && request.value.size() > 32 << 10);
}

class RequestTable {
 public:
  explicit RequestTable(const RequestLimits& limits);

  // Copies the request. Empty when there is no room.
  std::optional<RequestSlot> add(const ClientRequest& request, NodeId self, std::uint32_t life);
  void remove(RequestSlot slot);
  // nullptr: no such request.
  Request* find(RequestSlot slot);
  Request& at(RequestSlot slot);  // Invariant: it exists

  std::size_t size() const { return slots_.size() - free_.size(); }
  std::uint64_t bytes() const { return bytes_; }
  std::size_t slots() const { return slots_.size(); }
  // The requests of a program. A few programs may count together.
  struct Use {
    std::uint64_t requests = 0, waiting = 0, bytes = 0;
    std::uint64_t key_memory_bytes =
        0;  // that its writes have added to the state, less its deletions
  };
  const Use& use_of(const Program& program) const { return uses_[program.place % uses_.size()]; }
  Use& use_of(const Program& program) { return uses_[program.place % uses_.size()]; }
  // The slot at this index, if it is used.
  std::optional<RequestSlot> used(std::size_t place) const;

 private:
  std::vector<Request> slots_;
  std::vector<std::uint32_t> free_;
  std::vector<std::size_t> kept_;  // by slot: the capacity that counts in `kept_bytes_`
  std::uint64_t kept_bytes_ = 0;
  // Freed by the next add(), since the caller of remove() may still read the request.
  std::vector<std::vector<std::byte>> to_free_;
  std::uint64_t bytes_ = 0;
  std::uint64_t bytes_max_;
  std::array<Use, 509> uses_{};
};

}  // namespace ringroad::consensus
