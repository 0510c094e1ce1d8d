// Fuzzes Raft::step() with whatever decodes: a core restored from some state is given hostile
// messages, the time passes in between, and every Ready is carried out. The input:
//
//   1 byte    flags: voters 1 to 4, pre-vote, quorum check, an unused bit, lease, joint, learner
//   1 byte    the log: 0 to 7 entries, how many of them are committed, whether a snapshot stands
//             before them
//   1 byte    the start: a term above that of the log, voted or not, follower, pre-candidate,
//             candidate or leader, lost entries
//   then, repeated: length (16 bits, little-endian) and a message of that many bytes. A length of 0
//   lets 40 ms pass.
//
// The sender of a message is made a node other than this one, as its link would have told. What
// must hold: the core never stops itself (its invariants are about itself, not about others), and
// what it promised stays so: term and commit never go back, nothing is applied twice or out of
// order, and no second vote is given in a term.
#include <algorithm>
#include <optional>
#include <vector>

#include "consensus/core/codec.h"
#include "consensus/core/raft.h"
#include "dataplane/base/check.h"
#include "tests/fuzz/input.h"
#include "tests/unit/consensus/ready_loop.h"

namespace {

using namespace ringroad;
using namespace ringroad::raft;

constexpr NodeId kSelf{1};

// The first three bytes of an input.
struct Start {
  std::uint8_t flags, log, state;

  std::uint16_t voters() const { return 1 + flags % 4; }
  bool is_joint() const { return (flags & 64) != 0; }
  bool is_learner() const { return (flags & 128) != 0 && voters() > 1; }
  std::uint64_t entries() const { return log % 8u; }
  std::uint64_t committed() const { return std::min<std::uint64_t>(log / 8u % 8u, entries()); }
  Index snapshot() const { return Index{(log & 128) != 0 ? 5u : (log & 64) != 0 ? 1u : 0u}; }
  // For the i-th entry behind the snapshot; 0: for the snapshot.
  Term term(std::uint64_t i) const { return Term{1 + i / 3}; }

  Config config() const {
    Config config;
    config.id = kSelf;
    config.pre_vote = (flags & 4) != 0;
    config.check_quorum = (flags & 8) != 0;
    if ((flags & 32) != 0 && config.check_quorum) config.read_mode = ReadMode::kLease;
    config.pending_reads_max = 8;
    return config;
  }
  HardState hard_state() const {
    return {.term = Term{term(entries()).value + state % 4u},
            .vote = (state & 4) != 0 ? NodeId{2} : kNoNode,
            .commit = Index{snapshot().value + committed()}};
  }
  ConfState conf() const {
    ConfState conf;
    for (std::uint16_t id = 1; id <= voters(); ++id) conf.voters.insert(NodeId{id});
    if (is_joint()) {
      conf.voters_outgoing = NodeSet{kSelf, NodeId{5}};
      conf.auto_leave = (flags & 1) != 0;
    }
    // A voter of the old half is one only later.
    if (is_learner()) {
      conf.voters.erase(kSelf);
      (is_joint() ? conf.learners_next : conf.learners).insert(kSelf);
    }
    return conf;
  }
};

class Target {
 public:
  explicit Target(const Start& start) {
    std::vector<Entry> entries;
    for (std::uint64_t i = 1; i <= start.entries(); ++i) {
      entries.push_back({.term = start.term(i), .index = Index{start.snapshot().value + i}});
    }
    Restored restored{.hard_state = start.hard_state(),
                      .snapshot = {.index = start.snapshot(),
                                   .term = start.snapshot() > Index{} ? start.term(0) : Term{},
                                   .conf = start.conf(),
                                   .size_bytes = 1'000},
                      .entries = entries,
                      .applied = start.snapshot()};
    if ((start.state & 8) != 0) restored.awaited = Index{start.snapshot().value + 20};
    applied_ = restored.applied;
    if (restored.hard_state.vote != kNoNode) {
      voted_in_ = restored.hard_state.term;
      vote_ = restored.hard_state.vote;
    }
    raft_.emplace(start.config(), restored, Prng{start.flags}, now_);
    follow_up();
    rise_to((start.state >> 4) % 4);
  }

  void step(std::span<const std::byte> bytes) {
    std::vector<Entry> entries;
    Message message;
    if (decode(bytes, entries, message) != DecodeResult::kOk) return;
    if (message.from == kSelf) message.from = NodeId{2};
    (void)raft_->step(message);
    follow_up();
  }
  void pass_time() {
    now_ = now_ + milliseconds(40);
    raft_->tick(now_);
    follow_up();
  }

 private:
  // Nothing, a candidacy that waits for pre-votes, or for votes, or all that it waits for: as far
  // as the node may go.
  void rise_to(int height) {
    if (height == 0) return;
    now_ = now_ + seconds(1);  // past any promise
    raft_->tick(now_);
    raft_->campaign();
    follow_up();
    if (height > 1 && raft_->role() == Role::kPreCandidate) {
      grant(raft::MessageType::kPreVoteResponse, next_term());
    }
    if (height > 2 && raft_->role() == Role::kCandidate) {
      grant(raft::MessageType::kVoteResponse, raft_->term());
    }
  }
  Term next_term() const { return Term{raft_->term().value + 1}; }

  void grant(raft::MessageType answer, Term term) {
    for (std::uint16_t id = 2; id <= 5; ++id) {
      (void)raft_->step({.type = answer, .from = NodeId{id}, .to = kSelf, .term = term});
      follow_up();
    }
  }

  void follow_up() {
    // Hostile answers can keep a leader busy for good, one Ready after another.
    for (int i = 0; i < 64 && raft_->has_ready(); ++i) take(raft_->ready());
    RR_CHECK(raft_->term() >= term_);
    RR_CHECK(raft_->log().committed() >= commit_);
    term_ = raft_->term();
    commit_ = raft_->log().committed();
  }

  void take(const Ready& ready) {
    if (ready.hard_state && ready.hard_state->vote != kNoNode) {
      const HardState& hard = *ready.hard_state;
      RR_CHECK(hard.term != voted_in_ || hard.vote == vote_);
      voted_in_ = hard.term;
      vote_ = hard.vote;
    }
    if (ready.snapshot != nullptr) applied_ = ready.snapshot->index;
    loop_.carry_out(
        *raft_, ready, [](const Message& m) { RR_CHECK(m.to != kSelf && is_node(m.to)); },
        [this](const Entry& e) {
          RR_CHECK(e.index == next(applied_));
          applied_ = e.index;
        });
  }

  raft::test::ReadyLoop loop_;
  Nanos now_ = seconds(1);
  std::optional<Raft> raft_;
  Term term_, voted_in_;
  NodeId vote_;
  Index commit_, applied_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 3) return 0;
  Target target(Start{.flags = data[0], .log = data[1], .state = data[2]});
  ringroad::fuzz::Input input(data + 3, size - 3);
  while (input.size() >= 2) {
    const auto message = std::as_bytes(input.take_piece());
    if (message.empty()) {
      target.pass_time();
    } else {
      target.step(message);
    }
  }
  return 0;
}
