// A node's consensus on the consensus lcore: the replica, the channel to its log writer, and the
// buffers to and from the node's io lcores.
//
// create() recovers the node's folder and opens its log. A Loop polls the object; the loop's thread
// makes all calls but create() and the destructor.
//
// Lcores exchange buffers only (lcore_buffer.h). Passes are bounded, and heartbeats come before
// messages and requests.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/lcore/consensus_endpoint.h"
#include "consensus/lcore/signatures.h"
#include "consensus/log/posix_file_system.h"
#include "consensus/log/writer_thread.h"
#include "consensus/replica/byzantine_replica.h"
#include "consensus/replica/raft_replica.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/config/config.h"
#include "dataplane/host/registry_protocol.h"
#include "dataplane/lanes/lanes.h"

namespace ringroad::consensus {

// Bytes of a message beside one entry's payload: headers and the envelope.
inline constexpr std::uint32_t kMessageOverheadMax = 512;

struct LcoreConfig {
  std::string cluster;
  std::string directory;  // of the log
  ConsensusMode mode = ConsensusMode::kRaft;
  std::vector<std::uint32_t> checker_cpus;  // of the thread that checks signatures
  ReplicaConfig replica;
  durable::LogConfig log;
};

// From a node's configuration.
LcoreConfig lcore_config(const NodeConfig& config);

class ConsensusLcore final : public Pollable, private Outbox, private RequestSink {
 public:
  // The folder was formatted for this node. If it is damaged beyond use, consensus is stopped from
  // the start (why_stopped). The lanes, the loop and the writer outlive this object. No loop polls
  // the node during create() and the destructor.
  static absl::StatusOr<std::unique_ptr<ConsensusLcore>> create(const LcoreConfig& config,
                                                                Lanes& lanes, Loop& loop,
                                                                durable::WriterThread& writer,
                                                                std::uint64_t seed, Nanos now);
  ~ConsensusLcore() override;

  // Reads the clock itself, after it took the messages: none may be newer than the time.
  std::uint32_t poll(Nanos) override;
  bool arm() override;
  void disarm() override {}
  Nanos next_deadline() const override;

  // From its loop's thread.
  ConsensusCounts counts() const;  // without the endpoint's own
  bool leads() const { return replica_->leader() == config_.replica.raft.id; }
  // Under Raft only.
  void transfer_leader(NodeId to) {
    if (raft_ != nullptr) raft_->transfer_leader(to);
  }
  // The node is about to end: refuses requests of programs from now on, and hands leadership over.
  void drain();
  // Whether it leads, and another node could.
  bool leads_others() const;

  // Damage that recovery found, one line each.
  const std::vector<std::string>& findings() const { return findings_; }
  // From any thread: why consensus stopped, null while it runs; whether the log waits for room on
  // the disk; whether the last snapshot found no room.
  const std::string* why_stopped() const { return why_stopped_.load(std::memory_order_acquire); }
  bool wants_room() const { return wants_room_.load(std::memory_order_relaxed); }
  bool snapshot_lacks_room() const { return snapshot_lacks_room_.load(std::memory_order_relaxed); }
  // Entries of streams that it had fetched when it was last whole, and those that are lost.
  std::uint64_t entries_repaired() const {
    return entries_repaired_.load(std::memory_order_relaxed);
  }
  std::uint64_t entries_lost() const { return entries_lost_.load(std::memory_order_relaxed); }

 private:
  static constexpr std::size_t kBuffersPerPass = 64;  // of each io lcore

  ConsensusLcore(const LcoreConfig& config, Node& node, Loop& loop);

  absl::Status add_lane(Lane& lane);

  void start(const durable::Recovered& recovered, durable::WriterThread& writer, Prng prng,
             Nanos now);
  absl::Status start_raft(const durable::Recovered& recovered, Prng prng, Nanos now);
  absl::Status start_byzantine(const durable::Recovered& recovered, Prng prng, Nanos now);

  // Outbox
  void send(const raft::Message& message) override;
  bool send_bytes(NodeId to, std::span<const std::byte> message) override;
  bool is_connected(NodeId peer) const override;
  bool has_room(NodeId peer) const override;
  // RequestSink
  void on_answer(std::uint64_t client, RegistryOutcome outcome, const machine::Answer& answer,
                 std::span<const std::byte> bytes) override;

  // A program: its index, and its generation among the programs with that index.
  struct ProgramName {
    std::uint16_t owner = 0;
    std::uint8_t lane = 0;  // its home
    std::uint32_t generation = 0;
  };
  // What this lcore knows of it.
  struct KnownProgram {
    bool is_known = false;
    std::uint32_t generation = 0;
    bool is_owner = false;
    Rights::Grant grant = 0;
  };
  struct ProgramRequest {
    ProgramName from;
    host::RegistryRequestHeader header;
    std::span<const std::byte> body;
  };
  // A request without an answer yet. The replica names it by index and generation.
  struct WaitingRequest {
    std::uint32_t generation = 0;  // of this entry
    bool is_used = false;
    ProgramName from;
    std::uint64_t token = 0;
    host::RegistryVerb verb = host::RegistryVerb::kAsk;
    machine::Kind kind = machine::Kind::kNone;
  };

  // An empty buffer for that io lcore; nullptr when all are in use.
  LcoreBuffer* take_empty(std::size_t lane);
  void give_full(LcoreBuffer* buffer) { io_[buffer->lane].outbound->give_full(buffer); }
  // One for a message of that size; nullptr also when the peer has its share of them.
  LcoreBuffer* take_empty_for(NodeId peer, std::size_t bytes);
  // Takes back sent buffers and releases their payloads.
  void take_back();
  void let_go(LcoreBuffer& buffer);

  std::uint32_t pass(std::size_t taken, Nanos now);
  std::size_t take_buffers();
  void take_request(const BufferItem& item, std::uint8_t lane, Nanos now);
  void submit(const ProgramRequest& request, Nanos now);
  // Its share of the replicated state's room. Learns who the program is.
  Share share_of(const ProgramRequest& request);
  void end_programs(Nanos now);
  // Calls `submit` with the client's number and the deadline. It returns whether the replica will
  // answer.
  template <typename Submit>
  void wait_for_replica(const ProgramRequest& request, Nanos now, Submit submit);
  void change(const ProgramRequest& request, Nanos now);
  void show_log(const ProgramRequest& request);
  void show_evidence(const ProgramRequest& request);
  // Answers a request that /rights does not allow. Follows share_of().
  bool is_denied(const ProgramRequest& request);
  void show_rights(const ProgramRequest& request);
  void show_names(const ProgramRequest& request);
  void report(const ProgramRequest& request, Nanos now);
  host::RegistryReplyHeader reply_header(std::uint64_t token, host::RegistryVerb verb,
                                         RegistryOutcome outcome) const;
  RegistryOutcome outcome_of(const host::MembershipRequest& asked);
  // A reply without a body.
  void answer_plainly(const ProgramRequest& request, RegistryOutcome outcome,
                      std::span<const std::byte> body = {});
  // Room for an answer of at most `bytes_max`; empty without a free buffer. finish_answer() sends
  // the first `length` bytes of it.
  std::span<std::byte> begin_answer(const ProgramName& to, std::size_t bytes_max);
  void finish_answer(const ProgramName& to, std::size_t length);
  void hand_over_answers();
  void publish(Nanos now);

  LcoreConfig config_;
  Node& node_;
  Loop& loop_;
  class LogDone final : public durable::Waker {
   public:
    explicit LogDone(Loop& loop) : loop_(loop) {}
    void wake() override { loop_.wake(); }

   private:
    Loop& loop_;
  } log_done_;
  ProgramTable attached_;
  struct IoLcore {
    Loop* loop = nullptr;
    std::unique_ptr<LcoreBuffers> inbound, outbound;
    std::unique_ptr<ConsensusEndpoint> endpoint;
    std::array<LcoreBuffer*, kBuffersPerPass> taken{};  // in this pass
    std::size_t taken_count = 0;
  };
  std::vector<IoLcore> io_;  // by lane
  // Those of lane 0, for the messages to peers.
  LcoreBuffers* outbound_ = nullptr;
  ConsensusEndpoint* endpoint_ = nullptr;
  std::unique_ptr<durable::PosixFileSystem> files_;
  std::unique_ptr<durable::LogWriter> log_;
  durable::LogChannel channel_{Replica::kJobs};
  durable::WriterThread* writer_ = nullptr;
  // Of the Byzantine mode.
  std::unique_ptr<NodeSigner> signer_;
  std::unique_ptr<CheckerThread> checker_;
  std::unique_ptr<Outbox> between_;
  std::unique_ptr<Replica> replica_;
  // One of them is that replica.
  RaftReplica* raft_ = nullptr;
  ByzantineReplica* byzantine_ = nullptr;
  std::vector<std::string> findings_;
  std::uint32_t buffers_per_peer_ = 0;  // most buffers on one link
  // Answers of this pass, by program, and which programs have some.
  std::array<LcoreBuffer*, kEndpointsMax> answers_{};
  EndpointSet has_answers_;
  std::array<KnownProgram, kEndpointsMax> programs_{};
  std::vector<WaitingRequest> waiting_;
  std::vector<std::uint32_t> free_places_;
  // Messages to peers, and answers, that found no free buffer.
  std::uint64_t not_sent_ = 0, answers_lost_ = 0;
  bool has_sent_ = false;  // in this pass, which may have had no other work
  Nanos published_at_;
  std::string stopped_;  // constant once why_stopped_ points to it
  std::atomic<const std::string*> why_stopped_{nullptr};
  std::atomic<bool> wants_room_ = false, snapshot_lacks_room_ = false;
  std::atomic<std::uint64_t> entries_repaired_ = 0, entries_lost_ = 0;
};

}  // namespace ringroad::consensus
