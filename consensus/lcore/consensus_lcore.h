// A node's consensus on the consensus lcore: the replica, the channel to its log writer, and the
// connections of the nodes that forward to it.
//
// create() recovers the node's folder and opens its log. A Loop polls the object; the loop's thread
// makes all calls but create() and the destructor.
//
// Lcores exchange buffers only (lcore_buffer.h). Passes are bounded, and heartbeats come before
// messages and requests.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/forward/message_splitter.h"
#include "consensus/forward/server.h"
#include "consensus/lcore/registry_lcore.h"
#include "consensus/lcore/replica_settings.h"
#include "consensus/lcore/signatures.h"
#include "consensus/log/posix_file_system.h"
#include "consensus/log/writer_thread.h"
#include "consensus/replica/byzantine_replica.h"
#include "consensus/replica/owners.h"
#include "consensus/replica/raft_replica.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/config/config.h"
#include "dataplane/host/registry_protocol.h"
#include "dataplane/lanes/lanes.h"

namespace ringroad::consensus {

struct LcoreConfig {
  std::string cluster;
  std::string directory;  // of the log
  ConsensusMode mode = ConsensusMode::kRaft;
  std::vector<std::uint32_t> checker_cpus;  // of the thread that checks signatures
  MemoryLimits memory;
  ReplicaConfig replica;
  durable::LogConfig log;
};

// From a node's configuration.
LcoreConfig lcore_config(const NodeConfig& config, const MemoryLimits& memory);

class ConsensusLcore final : public RegistryLcore,
                             private Outbox,
                             private RequestSink,
                             private forward::Server::Handler {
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
  // After drain(). Call it until it returns true: the cluster holds the leases of its agents.
  bool announce_restart();

  // Damage that recovery found, one line each.
  const std::vector<std::string>& findings() const { return findings_; }
  // From any thread: why consensus stopped, null while it runs; whether the log waits for room on
  // the disk; whether the last snapshot found no room.
  const std::string* why_stopped() const { return why_stopped_.load(std::memory_order_acquire); }
  bool wants_room() const { return wants_room_.load(std::memory_order_relaxed); }
  LostFiles lost_files() const { return channel_.lost_files(); }
  bool snapshot_lacks_room() const { return snapshot_lacks_room_.load(std::memory_order_relaxed); }
  // Entries of streams that it had fetched when it was last whole, and those that are lost.
  std::uint64_t entries_repaired() const {
    return entries_repaired_.load(std::memory_order_relaxed);
  }
  std::uint64_t entries_lost() const { return entries_lost_.load(std::memory_order_relaxed); }

 private:
  ConsensusLcore(const LcoreConfig& config, Node& node, Loop& loop, Prng prng);

  void start(const durable::Recovered& recovered, durable::WriterThread& writer, Prng prng,
             Nanos now);
  absl::Status start_raft(const durable::Recovered& recovered, Prng prng, Nanos now);
  absl::Status start_byzantine(const durable::Recovered& recovered, Prng prng, Nanos now);

  // Outbox
  void send(const raft::Message& message) override;
  bool send_bytes(NodeId to, std::span<const std::byte> message) override;
  bool send_urgent(NodeId to, std::span<const std::byte> message) override;
  bool is_connected(NodeId peer) const override;
  Nanos round_trip(NodeId peer) const override { return endpoint_->round_trip(peer); }
  Nanos silence(NodeId peer) const override { return now_ - endpoint_->heard_at(peer); }
  bool has_room(NodeId peer) const override;
  // RequestSink
  void on_answer(std::uint64_t client, RegistryOutcome outcome, const machine::Answer& answer,
                 std::span<const std::byte> bytes) override;
  bool has_space_for(NodeId node) const override { return server_.has_space_for(node); }
  // RegistryLcore
  void on_peer_message(NodeId from, std::span<const std::byte> bytes, Nanos now) override;
  void on_unreachable(NodeId peer) override;
  void on_request(const ProgramRequest& request, Nanos now) override;
  void on_program(const ProgramName& program, std::string_view label) override;
  void on_programs_gone(std::uint16_t owner, std::uint32_t generation, Nanos now) override {
    replica_->end_programs(owner, generation, now);
  }
  void let_go(LcoreBuffer& buffer) override;
  NodeId leader() const override { return replica_->leader(); }
  std::span<std::byte> begin_answer(const ProgramName& to, std::size_t bytes_max) override;
  void finish_answer(const ProgramName& to, std::size_t length) override;
  // forward::Server::Handler
  void on_connected(NodeId node) override { replica_->programs().forget(node); }
  bool on_record(NodeId node, std::uint64_t connection, const forward::Record& record,
                 forward::Bytes body) override;

  // A request without an answer yet. The replica names it by index and generation.
  struct WaitingRequest {
    std::uint32_t generation = 0;  // of this entry
    bool is_used = false;
    ProgramName from;
    std::uint64_t token = 0;
    host::RegistryVerb verb = host::RegistryVerb::kAsk;
    machine::Kind kind = machine::Kind::kNone;
  };

  // A request that waits until its owner key is read or written: see consensus_owners.cc.
  struct HeldRequest {
    enum class Step : std::uint8_t { kReading, kClaiming, kGranting, kRecordingGrant };

    Step step = Step::kReading;
    ProgramName from;
    host::RegistryRequestHeader header{};
    std::vector<std::byte> body;
    Share share = Share::kPrograms;
    std::string user;
    Nanos deadline;
    machine::Answer granted = {};
  };
  struct OwnReply {
    std::uint64_t held = 0;
    RegistryOutcome outcome = RegistryOutcome::kDone;
    std::vector<std::byte> body;
  };
  struct ProgramUser {
    std::uint32_t generation = 0;
    std::string name;
  };

  Actor actor_of(const ProgramRequest& request) const;
  void submit_for_owner(const ProgramRequest& request, Share share, Nanos now);
  void submit_own(const ProgramName& from, const machine::Request& request, Share share,
                  Nanos deadline);
  std::uint32_t milliseconds_until(Nanos deadline) const;
  void on_own_reply(std::uint64_t id, std::span<const std::byte> bytes);
  std::uint32_t resume_held();
  bool take_step(HeldRequest& held, const OwnReply& reply);
  void sweep_owners();

  // consensus_peers.cc
  void take_link_changes();
  raft::NodeSet other_members() const;
  bool has_spare_buffers(NodeId peer) const;
  void share_buffers();
  bool is_urgent(const raft::Message& message) const;
  bool send_in_place(const raft::Message& message, std::size_t bytes);
  void queue(NodeId to, std::vector<std::byte> message);

  void submit(const ProgramRequest& request, Nanos now);
  void submit_allowed(const ProgramRequest& request, Share share, Nanos now);
  // Calls `submit` with the client's number and the deadline. It returns whether the replica will
  // answer.
  template <typename Submit>
  void wait_for_replica(const ProgramRequest& request, Nanos now, Submit submit);
  void change(const ProgramRequest& request, Nanos now);
  void show_log(const ProgramRequest& request);
  void show_evidence(const ProgramRequest& request);
  void count_losses(const ProgramRequest& request);
  void show_names(const ProgramRequest& request);
  void report(const ProgramRequest& request, Nanos now);
  RegistryOutcome outcome_of(const host::MembershipRequest& asked);
  bool send_to_forwarder(NodeId to, forward::Bytes head, forward::Bytes rest);
  forward::Health health_of(const ConsensusCounts& counts) const;
  void publish(Nanos now);

  LcoreConfig config_;
  class LogDone final : public durable::Waker {
   public:
    explicit LogDone(Loop& loop) : loop_(loop) {}
    void wake() override { loop_.hand_over(Loop::Amount::kLittle); }

   private:
    Loop& loop_;
  } log_done_;
  forward::Server server_;
  forward::MessageSplitter splitter_;
  raft::NodeSet forwarders_;              // all that it has sent to
  std::vector<std::byte> remote_answer_;  // between begin_answer() and finish_answer()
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
  std::vector<WaitingRequest> waiting_;
  std::vector<std::uint32_t> free_places_;
  std::map<std::uint32_t, ProgramUser> users_;  // by Program::place
  std::map<std::uint64_t, HeldRequest> held_;
  std::uint64_t last_held_ = 0, held_bytes_ = 0;
  std::vector<OwnReply> own_replies_;
  OwnerSweep owner_sweep_;
  Nanos sweep_at_;
  std::uint64_t not_sent_ = 0;       // messages to peers that found no room
  raft::NodeSet refused_;            // their peers, until the replica is told
  std::uint32_t sharing_peers_ = 0;  // among which the buffers were last shared
  Nanos now_, published_at_;
  std::string stopped_;  // constant once why_stopped_ points to it
  std::atomic<const std::string*> why_stopped_{nullptr};
  std::atomic<bool> wants_room_ = false, snapshot_lacks_room_ = false;
  std::atomic<std::uint64_t> entries_repaired_ = 0, entries_lost_ = 0;
};

}  // namespace ringroad::consensus
