// Load on a cluster's consensus. Clients write and read keys of the registry, each with its own
// session and up to `depth` requests under way. The role is an endpoint of one node, or of all
// nodes of an embedded cluster. It asks the node's local service as any program does.
//
// Each place for a request has a key of its own, and writes its own count there. So the right
// result of each read is known. At the end all keys are read back, and no acknowledged write may be
// missing. Then all keys are deleted. Each client is a RegistryClient, which repeats what gets no
// answer. Its writes gather in batches, as the library's pipelined ones do.
//
// Closed loop: a client asks again when it was answered, `batch` requests at a time. Open loop
// (`rate_per_s`): requests are due by the clock, however earlier ones fared, and latency counts
// from that time.
//
// Everything but read(), stop() and done() belongs to the io lcore that polls it.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "consensus/client/write_pipeline.h"
#include "consensus/core/node_set.h"
#include "dataplane/base/histogram.h"
#include "dataplane/base/prng.h"
#include "tools/ringroad-gen/consensus_load.h"
#include "tools/ringroad-gen/role.h"
#include "tools/ringroad-gen/schedule.h"
#include "tools/ringroad-gen/snapshot_exchange.h"

namespace ringroad::gen {

struct ConsensusCounters {
  std::uint64_t asked = 0;              // in the measured time, as all of these
  std::uint64_t answered = 0;           // as they should be
  std::uint64_t writes = 0, reads = 0;  // of those
  std::uint64_t late = 0;               // open loop: there was no place when it was due
  // Counters of the whole run.
  std::uint64_t repeated = 0;    // asked again, for want of an answer or for one of those below
  std::uint64_t unanswered = 0;  // given up
  std::uint64_t refused = 0;     // by the registry: it would not do it
  std::uint64_t wrong = 0;       // reads that told something else than what was written
  std::uint64_t checked = 0, missing = 0;  // keys read back; not as acknowledged
  std::array<std::uint64_t, host::kRegistryOutcomes> outcomes{};  // of attempts
};

enum class ConsensusPhase : std::uint8_t {
  kOpening,  // sessions
  kWarmingUp,
  kMeasuring,
  kDraining,  // nothing new; what is under way comes in
  kChecking,  // keys are read back
  kRemoving,  // they are deleted
  kDone,
};

struct ConsensusSnapshot {
  Nanos at{};
  ConsensusPhase phase = ConsensusPhase::kOpening;
  Nanos measured_from{}, measured_until{};
  ConsensusCounters counters;
  Histogram write_latency, read_latency;
  NodeId leader;
};

// How long nothing was committed around a moment: of writes, as their answers came in.
struct CommitWatch {
  Nanos since;
  Nanos longest_gap{};           // between two answers, from the last one before `since` on
  std::optional<Nanos> resumed;  // the first answer to what was asked after `since`
};

class ConsensusRole final : public Role {
 public:
  explicit ConsensusRole(const ConsensusLoad& load);

  std::vector<Binding> bindings() const override { return {}; }
  [[nodiscard]] DeliverResult on_message(const InboundMessage& message) override;
  void on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) override;
  std::uint32_t poll(Nanos now, Sender& sender) override;
  void publish() override;
  bool arm() override { return !reader_.is_wanted() && !has_due_; }
  void disarm() override {}
  Nanos next_deadline() const override;

  // A node of an embedded cluster died. Its requests go to another node. It is back.
  void on_node_gone(NodeId node);
  void on_node_back(NodeId node);
  void begin_watch(Nanos now);
  const CommitWatch& watch() const { return watch_; }
  NodeId leader() const { return state_.leader; }

  void stop() override { is_stopping_.store(true, std::memory_order_relaxed); }
  bool done() const override { return is_done_.load(std::memory_order_relaxed); }
  // Why it ended early; once it is done. Empty: it did not.
  const std::string& failure() const { return failure_; }
  // From another thread; false: the lcore did not answer.
  bool read(ConsensusSnapshot& out) { return reader_.read(out, Patience::kLooksMax, Patience{}); }
  void snapshot(ConsensusSnapshot& out) const { out = state_; }

 private:
  enum class Ask : std::uint8_t { kNothing, kOpen, kWrite, kRead, kCheck, kRemove };
  // The last two come when nothing new does, and go by the slots' own order.
  static bool takes_free(Ask ask) { return ask != Ask::kCheck && ask != Ask::kRemove; }
  struct Slot {
    Ask ask = Ask::kNothing;
    bool is_waiting = false;  // was asked, and not answered
    bool is_lost = false;     // given up: what its key holds is not known
    std::uint32_t client = 0;
    Nanos intended, first_asked;
    std::uint64_t written = 0;  // as acknowledged
    std::string key;
  };
  // A question's tag, and a write's token, is the index of its slot.
  struct Client {
    Client(std::uint16_t name, const ConsensusLoad& load);

    RegistryClient registry;
    std::optional<WritePipeline> writes;  // empty once the load has ended
    std::vector<std::uint32_t> free = {};
    raft::NodeSet nodes_asked = {};
  };

  // consensus_role.cc
  void advance(Nanos now);
  std::uint32_t ask_new(Nanos now, Sender& sender);
  std::uint32_t ask_as_due(Nanos now, Sender& sender);
  std::uint32_t serve_clients(Nanos now, Sender& sender);
  NodeId home(std::uint32_t client) const;
  bool is_alive(NodeId node) const { return alive_.contains(node); }
  void send(Client& client, Nanos now, Sender& sender);
  // consensus_requests.cc
  void begin(std::uint32_t client, Ask ask, Nanos intended, Nanos now);
  void end_requests();
  RegistryQuestion question_of(const Slot& slot);
  void take_ends(Client& client);
  void on_end(std::uint32_t index, dist_registry_error_t error, machine::Bytes body);
  void on_answer(Slot& slot, machine::AnswerReader reader);

  ConsensusLoad load_;
  Prng prng_;
  std::string folder_, folder_end_;  // all keys of this run, as a range
  std::vector<std::byte> value_;     // the count, and a filling
  std::deque<Client> clients_;
  std::vector<Slot> slots_;
  std::vector<std::byte> answer_;
  Schedule schedule_;
  std::uint32_t next_client_ = 0;
  std::uint32_t under_way_ = 0;  // slots that wait
  std::uint32_t to_check_ = 0;   // the next slot whose key is to be read back
  bool has_keys_ = true;         // in the registry
  raft::NodeSet alive_;
  ConsensusSnapshot state_;  // as read() tells it
  Nanos serve_at_{};         // the clients' timers, and what waits to be sent
  bool has_begun_ = false;   // requests, in this pass
  bool has_due_ = false;
  Nanos phase_since_{};
  LatencyRecorder latency_;
  Nanos last_write_answered_{};
  CommitWatch watch_;
  std::string failure_;
  std::atomic<bool> is_stopping_{false};
  std::atomic<bool> is_done_{false};
  SnapshotExchange<ConsensusSnapshot> reader_;
};

}  // namespace ringroad::gen
