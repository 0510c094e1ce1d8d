// A node of a simulated world: the real replica, log format and replicated state, on a simulated
// disk. In a process the consensus lcore and the writer's thread drive these; here events do: a
// pass after each input, and a writer that takes some time and then does all submitted jobs.
//
// The World owns its nodes, and starts, stops and pauses them. A crash loses all but the disk.
// Files: node.cc (life), node_passes.cc (inputs, passes, what the invariants see), node_writer.cc
// (the log's writer), node_requests.cc (requests of clients).
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "consensus/log/log_service.h"
#include "consensus/replica/raft_replica.h"
#include "tests/sim/consensus/clock.h"
#include "tests/sim/consensus/disk_files.h"
#include "tests/sim/consensus/durable_log.h"
#include "tests/sim/consensus/invariants.h"
#include "tests/sim/consensus/request.h"
#include "tests/unit/machine/reading_client.h"

namespace ringroad::raft::sim {

// The machine's session of each client; 0: not open yet. Clients remember it over all crashes.
using Sessions = std::array<std::uint64_t, kClientsMax>;

// How the power goes. The last two ruin what was durable.
struct PowerLoss {
  bool torn = false;
  bool misdirects = false;
  bool rots = false;
};

class World;

class Node final : private consensus::Outbox, private consensus::RequestSink {
 public:
  enum class State : std::uint8_t {
    kOff,
    kStarting,
    kRunning,
    kFailed,   // its disk refused; silent until started again
    kDamaged,  // its promises are not on its disk any more; silent for good
  };

  // Formats its disk for a cluster that begins with `first_members`.
  Node(NodeId id, World& world, const ConfState& first_members, Prng prng);
  ~Node() override;
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  void start();
  // Returns whether this ruined something durable. `chance` decides where.
  bool lose_power(const PowerLoss& how, Prng& chance);
  // Ends the process only: the disk keeps what was written.
  void kill() { end(); }
  void pause(Nanos until);

  void receive(NodeId from, std::span<const std::byte> message);
  void request(const Request& request);
  void peer_unreachable(NodeId peer);
  // Calls `action` with the core, as an input.
  void act(const std::function<void(Raft&)>& action);
  // It is a voter since then, and has applied less. The operation ends when it has caught up.
  void be_promoted(Index at);
  // Reads all keys, page by page, beside whatever goes on.
  void back_up();
  // The answer has to be true.
  void change_members(const consensus::MemberChange& change);
  // A drained node hands leadership over, also after a restart.
  void drain(bool is_drained);
  bool is_drained() const { return is_drained_; }
  // Flips a bit of its latest snapshot, while it runs. False without a snapshot.
  bool rot_snapshot(Prng& chance);
  // Its disk still has that one.
  bool has_bad_snapshot() const { return !disk_.durable(bad_snapshot_).empty(); }

  NodeId id() const { return id_; }
  State state() const { return state_; }
  bool is_running() const { return state_ == State::kRunning; }
  // Invariant, for this and the next five: running.
  const consensus::RaftReplica& replica() const { return *replica_; }
  const Raft& raft() const { return replica_->raft(); }
  Index applied() const { return replica_->machine().applied(); }
  std::uint64_t digest() const;  // of the replicated state
  Nanos cluster_time() const { return replica_->machine().cluster_time(); }
  const ConfState& conf() const { return conf_; }
  // By its own clock.
  bool holds_lease() const;

  Disk& disk() { return disk_; }
  DiskPace& disk_pace() { return pace_; }
  // The node crashes at the n-th operation of its disk from now on, counting only operations of the
  // kind `at` if that is given. 0: it does not.
  void set_tripwire(std::uint32_t operations, std::optional<Fault> at = std::nullopt) {
    files_.set_tripwire(operations, at);
  }

 private:
  struct Waiting {
    std::uint32_t client = 0;
    std::uint64_t operation = 0;
    Kind kind = Kind::kGet;
    bool opens_session = false;
    bool is_backup = false;
    std::optional<consensus::MemberChange> change;
  };

  // node.cc
  void set_clock();
  void run();
  bool take_part(const durable::Recovered& recovered);
  void set_read_faults();
  void note_read_faults();
  void end();
  void fail(const std::string& why);
  bool rot(Prng& chance);

  // node_passes.cc
  Nanos local_now() const;
  bool is_paused() const;
  void input(std::function<void()> action);
  void drain_inputs();
  void handle(NodeId from, std::span<const std::byte> bytes);
  void pass();
  void schedule_wake();
  void observe();
  void observe_machine();
  void observe_disk();
  void observe_operations();
  void send(const Message& message) override;
  bool send_bytes(NodeId to, std::span<const std::byte> message) override;
  bool is_connected(NodeId peer) const override;
  Nanos round_trip(NodeId peer) const override;
  Nanos silence(NodeId peer) const override;

  // node_writer.cc
  Nanos write_time();
  void wake_writer(Nanos delay);
  void write();

  // node_requests.cc
  void handle(const Request& request);
  void on_answer(std::uint64_t number, consensus::RegistryOutcome outcome,
                 const machine::Answer& answer, std::span<const std::byte> bytes) override;
  void ask_for_page();
  void take_page(consensus::RegistryOutcome outcome, std::span<const std::byte> bytes);
  void check_change(const consensus::MemberChange& change);
  bool is_done(const Waiting& waiting, const machine::Answer& answer,
               std::span<const std::byte> bytes, std::uint64_t& result);

  NodeId id_;
  World& world_;
  Prng prng_;
  Clock clock_;
  State state_ = State::kOff;

  Disk disk_;
  DiskFiles files_;
  DiskPace pace_;
  LogFollower follower_;
  std::uint64_t read_faults_seen_ = 0;
  bool was_ruined_ = false;  // ever
  std::string bad_snapshot_;
  bool is_drained_ = false;
  Index promoted_at_;  // 0: it has caught up since

  std::unique_ptr<durable::LogWriter> log_;
  std::unique_ptr<durable::LogChannel> channel_;
  std::unique_ptr<durable::LogService> service_;
  std::unique_ptr<consensus::RaftReplica> replica_;

  std::uint32_t life_ = 0;  // events of an earlier life do nothing
  Nanos paused_until_{};
  std::deque<std::function<void()>> inputs_;
  bool is_draining_ = false;
  Nanos wake_at_ = kNever;
  Nanos write_at_ = kNever;
  std::vector<Entry> decoded_;  // of the message that came in last

  bool is_non_voting_ = false;  // until it has fetched the entries it lost
  Index lost_up_to_;            // of these the last; survives restarts
  SoftState soft_;
  Configuration configuration_;
  ConfState conf_;
  Index digested_;
  std::uint64_t snapshots_made_ = 0, snapshots_installed_ = 0;
  Nanos snapshot_came_at_;  // the latest piece of one that is not here yet
  std::uint64_t last_request_ = 0;
  std::map<std::uint64_t, Waiting> waiting_;
  struct Backup {
    machine::ReadingClient client;
    machine::Keys expected;  // all keys when it began
  };
  std::optional<Backup> backup_;
};

std::string_view name_of(Node::State state);

}  // namespace ringroad::raft::sim
