// A forwarder and three members that echo requests, over simulated links and time.
#include <map>
#include <memory>

#include "consensus/forward/forwarder.h"
#include "consensus/forward/server.h"
#include "dataplane/base/prng.h"
#include "gtest/gtest.h"

namespace ringroad::forward {
namespace {

using host::RegistryOutcome;
using Buffer = std::vector<std::byte>;

constexpr NodeId kSelf{9};
constexpr std::uint32_t kMessageBytes = 16'384;

// A link that holds two messages.
bool enqueue(std::deque<Buffer>& link, Bytes head, Bytes rest) {
  EXPECT_LE(head.size() + rest.size(), kMessageBytesMin);
  if (link.size() == 2) return false;
  Buffer& message = link.emplace_back(head.begin(), head.end());
  message.insert(message.end(), rest.begin(), rest.end());
  return true;
}

struct Member final : Server::Handler {
  Member() { restart(); }
  void restart() {
    server = std::make_unique<Server>(
        kMessageBytesMin,
        [this](NodeId, Bytes head, Bytes rest) { return enqueue(out, head, rest); }, *this);
  }
  void on_connected(NodeId) override { knows_name = false; }
  bool on_record(NodeId node, std::uint64_t connection, const Record& record, Bytes body) override {
    knows_name |= record.type == Record::Type::kName;
    if (record.type != Record::Type::kRequest) return true;
    EXPECT_TRUE(knows_name);
    host::RegistryRequestHeader header{};
    std::memcpy(&header, body.data(), sizeof header);
    patience = milliseconds(header.patience_ms);
    return server->reply(node, connection, body);  // a header of zeros reads as "done"
  }

  std::unique_ptr<Server> server;
  std::deque<Buffer> in, out;
  Nanos round_trip, patience;                      // of its path, and of the latest request
  std::deque<std::pair<Nanos, Buffer>> returning;  // its messages spend the whole round trip here
  Health health = Health::kReady;
  History history;
  std::uint64_t applied = 1;
  bool is_halted = false, knows_name = false;
};

struct World {
  explicit World(NodeId self = kSelf)
      : forwarder(
            {.self = self,
             .message_bytes_max = kMessageBytes,
             .peers_expected = 3,
             .round_trip = [this](NodeId node) { return member(node).round_trip; }},
            [this](NodeId to, Bytes head, Bytes rest) {
              return enqueue(member(to).in, head, rest);
            },
            [this](const Asker&, const host::RegistryReplyHeader& reply, Bytes body) {
              EXPECT_TRUE(outcomes.emplace(reply.token, reply.outcome).second);
              EXPECT_TRUE(reply.outcome != RegistryOutcome::kDone ||
                          std::ranges::equal(body, bodies.at(reply.token)));
            },
            {}) {
    forwarder.set_name({}, "program");
  }

  Member& member(NodeId node) { return members.at(node.value - 1U); }
  Member& current() { return member(forwarder.member()); }

  std::uint64_t submit(std::size_t bytes = 8) {
    host::RegistryRequestHeader header{};
    header.token = bodies.size();
    header.flags = host::kWaits;
    header.patience_ms = 1'000;
    forwarder.submit({}, 0, header,
                     bodies.emplace_back(bytes, static_cast<std::byte>(header.token)), now);
    forwarder.poll(now, links);
    return header.token;
  }

  // The forwarder is polled only as its contract says.
  void step() {
    now = now + milliseconds(1);
    for (const NodeId node : links) {
      Member& one = member(node);
      if (one.is_halted) continue;
      one.server->set_health(one.health);
      one.server->set_history(one.history);
      for (const Buffer& bytes : std::exchange(one.in, {})) {
        ++messages;
        if (const auto message = decode(bytes)) one.server->on_message(kSelf, *message);
      }
      for (Buffer& bytes : std::exchange(one.out, {})) {
        one.returning.emplace_back(now + one.round_trip, std::move(bytes));
      }
      for (; !one.returning.empty() && one.returning.front().first <= now;
           one.returning.pop_front()) {
        const Buffer& bytes = one.returning.front().second;
        if (const auto message = decode(bytes)) forwarder.on_message(node, *message, now);
        forwarder.poll(now, links);
      }
      one.server->flush(one.applied);
    }
    if (now >= forwarder.next_deadline()) forwarder.poll(now, links);
  }
  void run(Nanos time) {
    for (const Nanos end = now + time; now < end;) step();
  }
  RegistryOutcome ask(std::size_t bytes = 8) {
    const std::uint64_t token = submit(bytes);
    for (int i = 0; i < 10'000 && !outcomes.contains(token); ++i) step();
    return outcomes.at(token);
  }

  Nanos now;
  raft::NodeSet links{0b111};
  std::array<Member, 3> members;
  std::vector<Buffer> bodies;  // by token
  std::map<std::uint64_t, RegistryOutcome> outcomes;
  std::size_t messages = 0;
  Forwarder forwarder;
};

TEST(Forwarder, SpreadsNodesOverMembersAndIsSilentWhenIdle) {
  raft::NodeSet used;
  for (const NodeId self : raft::NodeSet{0b111000}) {
    World world(self);
    ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
    used.insert(world.forwarder.member());
    world.messages = 0;
    world.run(seconds(2));
    EXPECT_EQ(world.messages, 0U);
    EXPECT_EQ(world.forwarder.next_deadline(), kNever);
  }
  EXPECT_EQ(used.count(), 3U);
}

TEST(Forwarder, LeavesAHaltedMemberWellWithinALease) {
  World world;
  ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
  world.current().is_halted = true;
  EXPECT_EQ(world.ask(), RegistryOutcome::kTimedOut);
  EXPECT_EQ(world.ask(), RegistryOutcome::kDone);
  EXPECT_LT(world.now, milliseconds(700));
}

TEST(Forwarder, LeavesTimeForTheReplyToComeBack) {
  for (const std::int64_t path_ms : {0, 30, 150, 300, 600}) {
    World world;
    for (Member& member : world.members) member.round_trip = milliseconds(path_ms);
    ASSERT_EQ(world.ask(), RegistryOutcome::kDone) << path_ms;
    const NodeId first = world.forwarder.member();
    for (int i = 0; i < 5; ++i) ASSERT_EQ(world.ask(), RegistryOutcome::kDone) << path_ms;
    EXPECT_EQ(world.forwarder.member(), first);
    const Nanos answered_after = world.current().patience + milliseconds(path_ms);
    EXPECT_LE(answered_after, milliseconds(1'050)) << path_ms;
    EXPECT_GE(answered_after, milliseconds(900)) << path_ms;
  }
}

TEST(Forwarder, SpreadsOverFarMembersAndLeavesAHaltedOne) {
  raft::NodeSet used;
  for (const NodeId self : raft::NodeSet{0b111000}) {
    World world(self);
    Nanos path = milliseconds(290);
    for (Member& member : world.members) member.round_trip = path = path + milliseconds(3);
    ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
    used.insert(world.forwarder.member());
    world.current().is_halted = true;
    const Nanos halted = world.now;
    EXPECT_EQ(world.ask(), RegistryOutcome::kTimedOut);
    EXPECT_EQ(world.ask(), RegistryOutcome::kDone);
    EXPECT_LT(world.now - halted, seconds(3));
  }
  EXPECT_EQ(used.count(), 3U);
}

TEST(Forwarder, PrefersANearMemberAndReturnsToIt) {
  for (const NodeId self : raft::NodeSet{0b111000}) {
    World world(self);
    world.members[0].round_trip = milliseconds(15);
    world.members[2].round_trip = milliseconds(300);
    ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
    EXPECT_EQ(world.forwarder.member(), NodeId{2});
    world.links = {NodeId{3}};
    world.ask();
    ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
    world.links.insert(NodeId{2});
    while (world.now < seconds(12)) world.ask();
    EXPECT_EQ(world.forwarder.member(), NodeId{2});
  }
}

TEST(Forwarder, UsesADegradedMemberOnlyWhileNoneIsReady) {
  World world;
  for (Member& member : world.members) member.health = Health::kDegraded;
  EXPECT_EQ(world.ask(), RegistryOutcome::kDone);
  ASSERT_NE(world.forwarder.member(), NodeId{3});
  world.members[2].health = Health::kReady;
  for (int i = 0; i < 200; ++i) world.ask();
  EXPECT_EQ(world.forwarder.member(), NodeId{3});
}

TEST(Forwarder, WaitsForAMemberThatHasAppliedWhatItsProgramsSaw) {
  World world;
  world.members[0].applied = 100;
  ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
  world.links.erase(NodeId{1});
  ASSERT_EQ(world.ask(), RegistryOutcome::kTimedOut);
  world.members[1].health = world.members[2].health = Health::kDegraded;
  EXPECT_EQ(world.ask(), RegistryOutcome::kNoLeader) << "programs retry during an election";
  world.members[1].health = world.members[2].health = Health::kReady;
  const std::uint64_t token = world.submit();
  world.run(milliseconds(400));
  EXPECT_FALSE(world.outcomes.contains(token));
  world.members[1].applied = 100;
  world.run(milliseconds(120));
  EXPECT_EQ(world.forwarder.member(), NodeId{2});
  EXPECT_EQ(world.outcomes.at(token), RegistryOutcome::kDone);

  world.links.erase(NodeId{2});  // what is left looks like a restored cluster
  ASSERT_EQ(world.ask(), RegistryOutcome::kTimedOut);
  for (int i = 0; i < 5; ++i) EXPECT_NE(world.ask(), RegistryOutcome::kNoQuorum);
  EXPECT_EQ(world.ask(), RegistryOutcome::kDone);
}

TEST(Forwarder, StaysWithItsHistoryWhileThatIsReady) {
  World world;
  world.links = {NodeId{1}, NodeId{2}};
  ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
  world.members[0].history = world.members[1].history = {.id = 5};  // as after an upgrade
  world.members[2].history = {.id = 6, .number_base = 1000};
  world.links.insert(NodeId{3});
  world.run(Forwarder::kStartTime);
  world.current().is_halted = true;
  for (int i = 0; i < 5; ++i) world.ask();
  EXPECT_EQ(world.ask(), RegistryOutcome::kDone);
  EXPECT_NE(world.forwarder.member(), NodeId{3});
}

TEST(Forwarder, MovesToARestoredHistoryAndNeverBack) {
  World world;
  for (Member& member : world.members) member.history = {.id = 5};
  ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
  world.run(Forwarder::kStartTime);
  Member& old = world.current();
  const NodeId old_id = world.forwarder.member();
  for (Member& member : world.members) member.history = {.id = 6, .number_base = 1000};
  old.history = {.id = 5};
  old.health = Health::kDegraded;  // it is alone now
  old.applied = 500;
  while (world.forwarder.member() == old_id && world.now < seconds(15)) world.ask();
  ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
  ASSERT_NE(world.forwarder.member(), old_id);

  old.health = Health::kReady;
  world.links = {old_id};
  for (int i = 0; i < 20; ++i) EXPECT_NE(world.ask(), RegistryOutcome::kDone);
}

TEST(Forwarder, BeginsWithTheHistoryThatWasRestoredLast) {
  for (const NodeId self : raft::NodeSet{0b111000}) {
    World world(self);
    world.members[0].history = world.members[2].history = {.id = 5};
    world.members[1].history = {.id = 6, .number_base = 1000};
    ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
    EXPECT_EQ(world.forwarder.member(), NodeId{2});
  }
}

TEST(Forwarder, LeavesItsFirstChoiceForARestoredHistoryWhoseOfferComesLate) {
  World world;
  world.members[0].history = world.members[2].history = {.id = 5};
  world.members[1].history = {.id = 6, .number_base = 1000};
  world.members[1].is_halted = true;
  ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
  world.members[1].is_halted = false;
  world.run(milliseconds(10));
  ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
  EXPECT_EQ(world.forwarder.member(), NodeId{2});
}

TEST(Forwarder, NeverMovesToAClusterThatBeganEmpty) {
  World world;
  for (Member& member : world.members) member.history = {.id = 5};
  ASSERT_EQ(world.ask(), RegistryOutcome::kDone);
  const NodeId stray = world.forwarder.member() == NodeId{1} ? NodeId{2} : NodeId{1};
  world.member(stray).history = {.id = 6};
  world.links = {stray};
  for (int i = 0; i < 20; ++i) EXPECT_NE(world.ask(), RegistryOutcome::kDone);
}

TEST(Forwarder, TellsNoConsensusFromNoQuorum) {
  World world;
  for (Member& member : world.members) member.health = Health::kNoMember;
  EXPECT_EQ(world.ask(), RegistryOutcome::kNoLeader);
  EXPECT_TRUE(world.forwarder.finds_no_consensus());
  EXPECT_LT(world.now, milliseconds(10));
  world.members[0].health = Health::kReady;
  world.run(seconds(1));
  EXPECT_FALSE(world.forwarder.finds_no_consensus());
  EXPECT_EQ(world.ask(), RegistryOutcome::kDone);
  world.links.clear();
  EXPECT_EQ(world.ask(), RegistryOutcome::kTimedOut);
  EXPECT_EQ(world.ask(), RegistryOutcome::kNoQuorum);
  EXPECT_FALSE(world.forwarder.finds_no_consensus());
}

TEST(Forwarder, RefusesWhatIsBeyondItsLimits) {
  World world;
  EXPECT_EQ(world.ask(kMessageBytes - 16), RegistryOutcome::kDone);
  EXPECT_EQ(world.ask(kMessageBytes - 15), RegistryOutcome::kTooLarge);
  for (std::size_t i = 0; i < Forwarder::kRequestsMax; ++i) world.submit();
  EXPECT_EQ(world.ask(), RegistryOutcome::kBusy);
}

void inject_fault(Member& member, std::uint64_t fault) {
  if (fault == 0) member.restart();
  if (fault == 1) member.is_halted = !member.is_halted;
  if (fault == 2 && !member.in.empty()) member.in.pop_front();
  if (fault == 3 && !member.out.empty()) member.out.pop_front();
  if (fault >= 4 && fault <= 6) member.health = static_cast<Health>(fault - 4);
}

TEST(Forwarder, AnswersEachRequestOnceUnderRandomFaults) {
  std::map<RegistryOutcome, int> seen;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Prng prng(seed);
    World world;
    for (int i = 0; i < 3000; ++i) {
      if (prng.below(10) == 0) world.submit(prng.below(10'000));
      inject_fault(world.members.at(prng.below(3)), prng.below(150));
      world.step();
    }
    for (Member& member : world.members) {
      member.is_halted = false;
      member.health = Health::kReady;
    }
    world.submit();
    world.run(seconds(2));
    ASSERT_EQ(world.outcomes.size(), world.bodies.size()) << "seed " << seed;
    ASSERT_EQ(world.ask(), RegistryOutcome::kDone) << "seed " << seed;
    for (const auto& [token, outcome] : world.outcomes) ++seen[outcome];
  }
  EXPECT_GT(seen[RegistryOutcome::kDone], 1000);
  EXPECT_GT(seen[RegistryOutcome::kTimedOut], 100);
}

TEST(ForwardServer, NodesShareOneBoundAndTheLongestQueueIsDropped) {
  Member handler;
  Server server(kMessageBytesMin, [](NodeId, Bytes, Bytes) { return false; }, handler, 100'000);
  server.set_health(Health::kReady);
  for (const NodeId node : {NodeId{1}, NodeId{2}}) {
    server.on_message(node, {{.type = Header::Type::kRequests, .connection = 7}, {}});
  }
  EXPECT_TRUE(server.reply(NodeId{1}, 7, Buffer(70'000)));
  EXPECT_TRUE(server.reply(NodeId{2}, 7, Buffer(40'000)));
  EXPECT_FALSE(server.reply(NodeId{1}, 7, Buffer(1)));
  server.flush(0);
  EXPECT_TRUE(server.reply(NodeId{2}, 7, Buffer(40'000)));
  EXPECT_FALSE(server.reply(NodeId{2}, 7, Buffer(40'000)));
}

}  // namespace
}  // namespace ringroad::forward
