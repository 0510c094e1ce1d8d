// A cluster of replicas in one thread, under virtual time, for tests of a replica's promises to its
// clients. Each replica has its log in a folder in memory. Messages arrive after a fixed delay,
// unless a test sets or cuts their path. A test says when the log's writer does its jobs.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "consensus/forward/message_splitter.h"
#include "consensus/log/log_service.h"
#include "consensus/replica/byzantine_replica.h"
#include "consensus/replica/raft_replica.h"
#include "tests/sim/byzantine/fake_signer.h"
#include "tests/unit/log/memory_file_system.h"
#include "tests/unit/machine/driven.h"

namespace ringroad::consensus {

// Compacts often, and sends snapshots in small pieces.
inline ReplicaConfig short_log() {
  ReplicaConfig config;
  config.compaction_entries = 100;
  config.kept_entries = 10;
  config.raft.snapshot_chunk_bytes_max = 4096;
  return config;
}

// The simulators fail if one pass does more work than this: about 8 ms.
inline constexpr std::uint64_t kPassWorkMax = 8 * machine::kStepWork;

struct Told {
  RegistryOutcome outcome = RegistryOutcome::kDone;
  machine::Answer answer;
  std::vector<std::byte> bytes;
};

class ReplicaCluster {
 public:
  explicit ReplicaCluster(std::uint16_t nodes, const ReplicaConfig& config = {},
                          std::uint64_t seed = 1);
  // In the Byzantine mode. The first `voters` nodes are its founders.
  struct Byzantine {
    std::uint16_t nodes = 4, voters = 4;
    std::uint64_t checkpoint_bytes = 16 << 20;
  };
  explicit ReplicaCluster(const Byzantine& mode, const ReplicaConfig& config = {},
                          std::uint64_t seed = 1);
  ~ReplicaCluster();
  ReplicaCluster(const ReplicaCluster&) = delete;
  ReplicaCluster& operator=(const ReplicaCluster&) = delete;

  // As after a start of its process: what is on its disk is all it has.
  void start(std::uint16_t node);
  // Like start(). Returns false, and nothing runs, when the node's folder is damaged beyond use.
  bool try_start(std::uint16_t node);
  // Of nodes that start from now on.
  void configure(const ReplicaConfig& config) { config_ = config; }
  // As kill -9: what was not yet flushed, but written, is still there.
  void kill(std::uint16_t node);
  bool runs(std::uint16_t node) const { return nodes_.at(node)->replica != nullptr; }
  // The first two are of that mode.
  RaftReplica& replica(std::uint16_t node) { return dynamic_cast<RaftReplica&>(any(node)); }
  ByzantineReplica& member(std::uint16_t node) {
    return dynamic_cast<ByzantineReplica&>(any(node));
  }
  Replica& any(std::uint16_t node) { return *nodes_.at(node)->replica; }
  durable::MemoryFileSystem& files(std::uint16_t node) { return *nodes_.at(node)->files; }
  // The node must not run.
  void replace_files(std::uint16_t node, const durable::Image& image) {
    nodes_.at(node)->files = std::make_unique<durable::MemoryFileSystem>(image);
    nodes_.at(node)->first_image = image;
  }
  // Ends the node, and leaves of its files what a disk may keep.
  void cut_power(std::uint16_t node, durable::Unflushed unflushed);
  // A new node of Raft, or a new disk for one that does not run.
  void format(std::uint16_t node, bool joins = false);
  // A link takes no message above the smaller `message_bytes_max` of its ends. Without `splits`,
  // such a message is lost.
  void limit_links(bool splits) {
    are_links_limited_ = true;
    splits_ = splits;
  }
  void lose_messages_above(std::size_t bytes) { lost_above_bytes_ = bytes; }
  // The node greets its peers as a release of that level.
  void set_release_level(std::uint16_t node, machine::Level level) { levels_[node] = level; }
  // Time moves in such steps. Longer ones make minutes cheap.
  void set_step(Nanos step) { step_ = step; }
  // Time passes without a step, as it does while no node runs.
  void skip(Nanos time) { now_ = now_ + time; }
  void set_clock_error(std::uint16_t node, Nanos error) { nodes_.at(node)->clock_error = error; }
  // While its disk is stalled, nothing that the node writes is done.
  void stall_disk(std::uint16_t node, bool is_stalled) { nodes_.at(node)->is_stalled = is_stalled; }

  // A reliable link over a longer path. A lost message costs another round trip, also for those
  // behind it.
  struct Path {
    Nanos round_trip;
    std::uint64_t bits_per_second = 100'000'000'000;
    std::uint32_t loss_ppm = 0;
  };
  void set_path(std::uint16_t a, std::uint16_t b, const Path& path);
  void set_all_paths(const Path& path);
  // Over the paths that were set.
  std::uint64_t bytes_sent() const { return bytes_sent_; }
  // How long a message would wait behind those that were sent before it.
  Nanos queue_delay(std::uint16_t from, std::uint16_t to) const;
  // As in a real node, a message on a path holds a buffer until it is acknowledged. Without a free
  // one, a message of streams is dropped. The defaults are those of a cluster of three.
  struct Buffers {
    std::uint32_t large = 64, small = 512;  // toward each peer
    bool tells_room = true;                 // by Outbox::has_room()
  };
  void limit_buffers(std::uint16_t node, const Buffers& buffers) {
    nodes_.at(node)->buffers = buffers;
  }
  std::uint64_t messages_dropped() const { return messages_dropped_; }

  // Messages between the two go nowhere, and both know.
  void cut(std::uint16_t a, std::uint16_t b);
  void isolate(std::uint16_t node);
  void heal() { cut_.clear(); }
  // Sees each message of the Byzantine mode and of streams, and may change it.
  using Tamper = std::function<void(NodeId from, NodeId to, std::vector<std::byte>& message)>;
  void tamper(Tamper with) { tamper_ = std::move(with); }

  void run_for(Nanos duration);
  // Fails the test, and returns false, when that does not come to be within `limit`.
  bool run_until(const std::function<bool()>& condition, const std::string& what,
                 Nanos limit = seconds(10));
  // The node that leads; waited for.
  std::uint16_t leader();
  // Some node that runs and does not lead.
  std::uint16_t follower();

  // Whose requests the following are.
  void ask_as(const Program& program, Share share = Share::kPrograms) {
    program_ = program;
    share_ = share;
  }
  // Returns the request's number, for answer().
  std::uint64_t ask(std::uint16_t node, const machine::Request& request,
                    Nanos patience = seconds(5),
                    Consistency consistency = Consistency::kLinearizable, bool waits = false);
  // For a client with its own protocol. Nothing: the node has no room.
  std::optional<std::uint64_t> submit(std::uint16_t node, ClientRequest request);
  std::optional<Told> take_answer(std::uint64_t number);
  // A change of members is asked for likewise.
  std::uint64_t ask(std::uint16_t node, const MemberChange& change);
  const Told* answer(std::uint64_t number) const;
  // Waits for the answer, and fails the test when none comes within `limit`.
  Told await(std::uint64_t number, Nanos limit = seconds(10));
  // Asks and waits.
  Told told(std::uint16_t node, const machine::Request& request, Nanos patience = seconds(5),
            Consistency consistency = Consistency::kLinearizable);
  // The value of a key as that node tells it, or "-".
  std::string value_of(std::uint16_t node, const std::string& key,
                       Consistency consistency = Consistency::kLinearizable);
  Nanos now() const { return now_; }

 private:
  struct Node final : Outbox, RequestSink, Checker {
    void send(const raft::Message& message) override;
    bool send_bytes(NodeId to, std::span<const std::byte> message) override;
    void submit(std::span<const byzantine::Check> checks) override;
    std::optional<bool> poll() override;
    bool is_connected(NodeId peer) const override;
    Nanos round_trip(NodeId peer) const override;
    bool has_room(NodeId peer) const override;
    // The small or the large buffers that are in use toward the peer.
    std::size_t buffers_used(NodeId peer, bool are_small) const;
    bool takes_small_buffer(NodeId peer, std::size_t bytes) const;
    void on_answer(std::uint64_t client, RegistryOutcome outcome, const machine::Answer& answer,
                   std::span<const std::byte> bytes) override;

    ReplicaCluster* cluster = nullptr;
    NodeId id;
    std::unique_ptr<durable::MemoryFileSystem> files;
    durable::Image first_image;  // of `files`
    std::unique_ptr<durable::LogWriter> log;
    std::unique_ptr<durable::LogChannel> channel;
    std::unique_ptr<durable::LogService> service;
    std::unique_ptr<sim::FakeSigner> signer;
    std::deque<bool> results;
    std::unique_ptr<Replica> replica;
    std::uint32_t message_bytes_max = 0;
    std::uint32_t run = 0;  // tells its starts apart
    std::unique_ptr<forward::MessageSplitter> splitter;
    bool is_stalled = false;
    Nanos clock_error;  // of its wall clock
    std::optional<Buffers> buffers;
  };
  struct Flight {
    Nanos at;
    NodeId from, to;
    std::vector<std::byte> bytes;
  };

  // One direction of a path.
  struct Wire {
    Path path;
    Nanos free_at = {}, last_arrival = {};
    std::deque<Nanos> large_held_until = {}, small_held_until = {};
  };

  Node& add_node(std::uint16_t id);
  bool is_cut(NodeId a, NodeId b) const;
  void transmit(Flight flight);
  void launch(Flight flight);
  void flush_pieces(Node& node);
  void deliver(Flight flight);
  void step();

  ReplicaConfig config_;
  std::optional<byzantine::Founding> founding_;
  Tamper tamper_;
  bool are_links_limited_ = false, splits_ = false;
  std::uint32_t runs_ = 0;
  std::size_t lost_above_bytes_ = SIZE_MAX;
  std::map<std::uint16_t, machine::Level> levels_;
  Prng prng_;
  raft::ConfState first_members_;
  Nanos now_ = seconds(1), step_ = microseconds(50);
  std::map<std::uint16_t, std::unique_ptr<Node>> nodes_;
  std::set<std::pair<std::uint16_t, std::uint16_t>> cut_;
  std::map<std::pair<NodeId, NodeId>, Wire> wires_;
  std::uint64_t bytes_sent_ = 0, messages_dropped_ = 0;
  std::deque<Flight> flights_;  // by time of arrival
  std::uint64_t asked_ = 0;
  Program program_;
  Share share_ = Share::kServices;
  std::map<std::uint64_t, Told> told_;
};

}  // namespace ringroad::consensus
