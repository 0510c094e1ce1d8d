// The replica (replica.h) around a Simplex. byzantine_folder.h says how it uses the log.
//
// The machine counts entries as under Raft: each command, each move of the clock, and each block.
// So all members give leases and sessions the same ids.
//
// Files: byzantine_replica.cc (start, inputs, passes, members), byzantine_ready.cc (the log, the
// links, the machine), byzantine_snapshots.cc.
#pragma once

#include <map>

#include "consensus/byzantine/simplex.h"
#include "consensus/replica/byzantine_intake.h"
#include "consensus/replica/replica.h"

namespace ringroad::consensus {

// Checks signatures, elsewhere. Called in the replica's thread.
class Checker {
 public:
  // Invariant: no more than CheckQueue::kUnderWayMax have no result taken.
  virtual void submit(std::span<const byzantine::Check> checks) = 0;
  // The result of the oldest one; empty while there is none.
  virtual std::optional<bool> poll() = 0;

 protected:
  ~Checker() = default;
};

class ByzantineReplica final : public Replica {
 public:
  struct Parts {
    const byzantine::Founding& founding;
    byzantine::Signer& signer;
    Checker& checker;
  };
  // As RaftReplica::start(). Signer and checker outlive the replica, too.
  static absl::StatusOr<std::unique_ptr<ByzantineReplica>> start(
      const ReplicaConfig& config, const Parts& parts, durable::FileSystem& files,
      const durable::Recovered& recovered, durable::LogChannel& channel, Outbox& outbox,
      RequestSink& requests, Prng prng, Nanos now);

  void tick(Nanos now) override;
  void on_message(NodeId from, std::span<const std::byte> bytes) override;
  // Answers kNeedsOthers while too few voters wish for the change.
  bool change_members(const MemberChange& change, std::uint64_t client, Nanos deadline) override;
  std::uint32_t poll(Nanos now) override;
  Nanos next_deadline() const override;
  ConsensusCounts counts() const override;
  void fill_in(host::ConsensusReport& report) const override;
  // Of the present slot, while a quorum has links to this node.
  NodeId leader() const override { return leader_; }

  Nanos timeout() const override { return core_->base_timeout(); }

  const byzantine::Simplex& core() const { return *core_; }
  std::optional<host::EvidenceRow> evidence(NodeId id) const;
  // The founding file for a node that joins now: it lists the current voters.
  std::string current_founding() const;

 private:
  using Item = byzantine::Item;

  // What follows when a job is done.
  struct Sequel {
    std::vector<Item> records;  // its entries point into them
    std::vector<byzantine::Outgoing> responses;
    Index last;  // of the log, with them
    NodeId piece_for = kNoNode;
    byzantine::Piece piece;  // to send, with the job's bytes
    bool is_of_arrival = false;
  };

  struct Queue {
    std::deque<Item> items;
    std::uint64_t bytes = 0;
    std::uint64_t piece_offset = 0;  // behind the last piece of a snapshot that the peer asked for
  };

  struct WaitingChange {
    MemberChange asked;
    std::uint64_t client = 0;
    Nanos asked_at, deadline;
    std::optional<std::uint64_t> read;  // until it is done, the members may be outdated here
    std::optional<byzantine::Change> wished;
    Nanos wished_at;
  };

  // A snapshot that this node can send.
  struct Checkpoint {
    byzantine::Slot slot;
    raft::Snapshot snapshot;
  };

  // A snapshot that it fetches, from one member.
  struct Arrival {
    byzantine::Statement checkpoint;
    NodeId source;
    raft::Snapshot snapshot;
    SnapshotIntake intake;
    std::uint64_t asked_bytes = 0;
    Nanos since, looked_at;  // its rate counts from then on
    Nanos latest_at, asked_again_at;
    std::vector<std::byte> last_piece = {};               // once the digest is right
    std::optional<SnapshotIntake::Content> content = {};  // it is unpacked, and goes to the disk

    bool is_verified() const { return !last_piece.empty(); }
  };

  ByzantineReplica(const ReplicaConfig& config, const Parts& parts, durable::LogChannel& channel,
                   Outbox& outbox, RequestSink& requests, Nanos now);

  // byzantine_replica.cc
  void on_stop() override;
  void read_round_trips();
  bool may_propose() const override;
  // The core repeats its own batches.
  bool may_lose_proposals() const override { return false; }
  raft::StepResult propose(std::span<const raft::Entry> entries) override;
  bool ask_read(std::uint64_t context, raft::ReadMode mode) override;
  bool hears_quorum() const override;
  std::uint32_t change_members_on();
  std::optional<RegistryOutcome> wish(WaitingChange& change);
  void end_change(RegistryOutcome outcome);

  // byzantine_ready.cc
  bool may_take_ready() const { return jobs_ < kJobs / 2; }
  void take_ready();
  void store(bool must_sync);
  void on_stored(std::size_t place, const durable::LogJob& job) override;
  void release(std::size_t place) override;
  void send(const byzantine::Outgoing& outgoing);
  void send_queues();
  void apply(const byzantine::Block& block, bool has_clock_moved);
  void offer_batches();
  void on_offer_of_batches(NodeId origin);

  // byzantine_snapshots.cc
  absl::StatusOr<byzantine::Ledger> load_snapshot(durable::FileSystem& files,
                                                  byzantine::Statement& checkpoint);
  raft::Snapshot cut_log();
  void on_block_applied(const byzantine::Block& block);
  std::uint32_t write_snapshot();
  void keep_snapshot(const raft::Snapshot& snapshot, const byzantine::Statement& checkpoint);
  void on_want_piece(NodeId from, const byzantine::WantPiece& want);
  void fetch_snapshot();
  void begin_arrival(const byzantine::Offer& offer);
  void on_piece(NodeId from, const byzantine::Piece& piece);
  bool may_unpack() const;
  std::uint32_t unpack_snapshot();
  void store_piece(Arrival& arrival, byzantine::Bytes piece);
  void refuse_snapshot();
  void shun_source();
  void install();

  byzantine::Signer& signer_;
  Checker& checker_;
  const byzantine::Founding founding_;
  std::unique_ptr<byzantine::Simplex> core_;
  std::uint64_t run_ = 0;  // of the core, at the last Ready
  Nanos read_round_trips_at_;
  std::optional<WaitingChange> change_;

  // The log. Records that need no flush wait for one that does.
  std::array<Sequel, kJobs> sequels_;
  std::vector<Item> unwritten_;
  std::uint64_t unwritten_bytes_ = 0;
  Nanos write_at_ = kNever;
  raft::EntryId last_;
  Index stable_;
  bool readmits_ = false;

  std::map<NodeId, Queue> queues_;
  bool is_link_full_ = false;
  std::vector<std::byte> message_;

  // Those that have offered batches since the latest checkpoint; the same on all members.
  raft::NodeSet knows_batches_;
  Nanos offer_batches_at_;

  // Snapshots.
  std::uint64_t bytes_since_checkpoint_ = 0;  // the same on all members
  bool is_checkpoint_due_ = false;
  byzantine::Statement saving_;
  std::unique_ptr<byzantine::Hasher> saving_hash_;
  std::deque<Checkpoint> checkpoints_;
  Nanos committed_at_;
  std::optional<Arrival> arrival_;
  raft::NodeSet shunned_;  // sources that have failed
  std::uint32_t failed_rounds_ = 0;
  Nanos next_offer_at_;
};

}  // namespace ringroad::consensus
