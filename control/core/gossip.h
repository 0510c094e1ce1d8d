// Membership of the cluster by SWIM with Lifeguard: each node pings one other at a time, and asks
// further ones to ping it if no answer comes. Then it suspects it, and gives it time to deny that.
// Changes travel with the pings, and in messages of their own while they are fresh.
//
//   SWIM       Das, Gupta, Motivala: "SWIM: Scalable Weakly-consistent Infection-style Process
//              Group Membership Protocol", 2002
//   Lifeguard  Dadgar, Phillips, Currey: "Lifeguard: Local Health Awareness for More Accurate
//              Failure Detection", 2018
//
// Lifeguard's idea goes a step further here. A node that hears nobody at all is more likely slow or
// cut off than all others are dead. So that time does not count against a suspect, up to five times
// suspicion_max.
//
// The driver's duties:
//   1. Give each run another seed, from the system's randomness. The run's instance comes from it.
//   2. set_self() with the node's record, then join() for each node that may be a member. One that
//      answers is enough. Do so again when a link comes up to a node that is not alive: it may have
//      been forgotten.
//   3. on_message() for each message of another node's Gossip. `from` is whom the link proved to be
//      its sender. Read all that wait before a tick, or their senders look silent.
//   4. tick() at next_deadline() or soon after. Earlier or more often does no harm. Each other call
//      may bring the deadline forward.
//   5. After each call, poll() and poll_event() until they are empty. Messages go as one piece to
//      the other node's Gossip. They may be lost, late or repeated; drop those of a link that is
//      down.
//   6. leave() before the process ends for good, then poll() a last time. A process that is to
//      start again soon just ends: the next one takes over its place.
//
// Time never goes back. Each node sends the same number of bytes however many nodes there are, but
// for changes. Gossip advises: consensus alone decides who has a quorum.
//
// Pure, for one thread. Memory is bounded, whatever the other members send.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "control/core/gossip_message.h"
#include "control/core/gossip_options.h"
#include "control/core/member_record.h"
#include "control/core/member_table.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/base/prng.h"

namespace ringroad::control {

struct GossipCounts {
  std::uint64_t sent = 0, received = 0;  // messages
  std::uint64_t bytes_sent = 0;
  std::uint64_t malformed = 0;    // received, and ignored
  std::uint64_t unsent = 0;       // the driver did not poll, and the queue was full
  std::uint64_t events_lost = 0;  // likewise
};

class Gossip {
 public:
  struct Outgoing {
    NodeId to;
    std::span<const std::byte> bytes;  // at most kGossipBytesMax; until the next call
  };

  // `self` is 1 to 64.
  Gossip(NodeId self, std::uint64_t seed, const GossipOptions& options, Nanos now);

  // Its texts have to be labels. Services, load and whom it hears spread within seconds, all else
  // at once.
  void set_self(const MemberRecord& record);
  // Asks that node for the members until it answers. Its own id and members are ignored.
  void join(NodeId node);
  // Tells all members. From now on this object only waits for poll().
  void leave();

  void on_message(NodeId from, std::span<const std::byte> bytes, Nanos now);
  void tick(Nanos now);
  Nanos next_deadline() const;

  std::optional<Outgoing> poll();
  std::optional<GossipEvent> poll_event() { return table_.poll_event(); }

  // All that are known, this node among them, by ascending id. Who failed or left is known until
  // GossipOptions::forget_after.
  std::vector<Member> members() const;
  // Null if it was never known, or is forgotten. Until the next call.
  const Member* find(NodeId node) const;
  // The members that are forgotten, as a mask of node_bit(): who failed, who left, or all.
  std::uint64_t forgotten(MemberState last) const;
  std::uint64_t forgotten() const {
    return forgotten(MemberState::kFailed) | forgotten(MemberState::kLeft);
  }
  // 0 is healthy. Timeouts grow with it, since this node is slow or badly connected itself.
  unsigned health() const { return health_; }
  GossipCounts counts() const;

 private:
  using Entry = MemberTable::Entry;

  struct Letter {  // a message that poll() writes
    NodeId to;
    GossipHeader header;
    // kNews: all members from this one on, and not only changes.
    NodeId all_from = kNoNode;
    NodeId about = kNoNode;    // says what we know of that member
    bool is_question = false;  // about a suspect: it says nothing else
  };
  struct Probe {
    NodeId target;
    std::uint32_t sequence = 0;
    Nanos help_at;  // when others are asked; kNever once they are
    Nanos ends;
    bool is_answered = true;
    std::uint64_t helpers = 0, nacks = 0;
  };
  struct Relay {  // a ping for another node; one for each that may ask
    NodeId target;
    std::uint32_t sequence = 0, asked_sequence = 0;
    Nanos nack_at = kNever;
  };

  void wake(Nanos now);
  bool is_deaf() const;
  bool has_left() const { return table_.self().member.state == MemberState::kLeft; }

  void answer(NodeId from, const GossipHeader& header);
  void on_ack(NodeId from, const GossipHeader& header);
  void on_ping_request(NodeId from, const GossipHeader& header);

  void tick_suspects();
  bool is_due(const Entry& suspect) const;
  void question(Entry& suspect);
  void tick_probe();
  void end_probe();
  void begin_probe();
  void ask_helpers();
  void tick_relays();
  void tick_news();
  void tick_retries();

  void worsen(unsigned by);
  NodeId next_target() const;
  // Up to `count` members by chance: alive ones other than `besides`, or all that are live.
  std::vector<NodeId> choose_alive(std::size_t count, NodeId besides);
  std::vector<NodeId> choose_live(std::size_t count);
  std::vector<NodeId> draw(std::vector<NodeId> nodes, std::size_t count);

  void post(const Letter& letter);
  void ping(NodeId to, std::uint32_t sequence);
  void write(const Letter& letter, GossipWriter& writer);
  bool has_to_know(NodeId to) const;
  std::uint64_t write_news(std::uint64_t written, GossipWriter& writer);
  void write_refreshed(std::uint64_t written, GossipWriter& writer);
  void write_all(const Letter& letter, GossipWriter& writer);
  bool write_entry(const Entry& entry, GossipWriter& writer) const;

  NodeId self_;
  GossipOptions options_;
  Prng prng_;
  MemberTable table_;
  Nanos now_;
  Nanos heard_;  // when any member last said something
  unsigned health_ = 0;
  std::uint32_t sequence_;
  Probe probe_;
  std::array<Relay, kNodesMax> relays_;
  std::uint64_t joining_ = 0;  // nodes that have not answered yet
  std::array<Nanos, kNodesMax> told_all_at_{};
  Nanos news_at_, retry_at_;
  std::size_t refreshed_ = 0;  // the index of the record that was sent last without being news
  std::deque<Letter> letters_;
  std::array<std::byte, kGossipBytesMax> buffer_;
  GossipCounts counts_;
};

}  // namespace ringroad::control
