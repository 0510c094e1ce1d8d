// The problems that the control process finds in the cluster, and their texts.
#include "control/core/problems.h"

#include <gtest/gtest.h>

#include "summaries.h"

namespace ringroad::control {
namespace {

class Problems : public testing::Test {
 protected:
  Problems() : table_(kOne, std::array{kTwo, kThree}, kStart) {
    facts_.attached = true;
    facts_.buffers = facts_.buffers_free = 1'000;
    facts_.links = {{.peer = kTwo, .up = true, .since = kStart},
                    {.peer = kThree, .up = true, .since = kStart}};
    table_.on_links(bits({kTwo, kThree}), {}, kStart);
    tell(table_, told(kOne, bits({kTwo, kThree})), now_);
    tell(table_, told(kTwo, bits({kOne, kThree})), now_);
    tell(table_, told(kThree, bits({kOne, kTwo})), now_);
  }

  std::vector<Problem> find() {
    table_.tick(now_);
    return find_problems(table_, facts_, now_);
  }
  void tells(NodeId node, std::uint16_t problems) {
    Summary summary = told(node, bits({kOne, kTwo, kThree}) & ~node_bit(node));
    summary.problems = problems;
    tell(table_, summary, now_);
  }
  // The only one there is.
  Problem only() {
    const std::vector<Problem> found = find();
    EXPECT_EQ(found.size(), 1u);
    return found.empty() ? Problem{} : found[0];
  }

  Nanos now_ = kStart + seconds(38);
  NodeTable table_;
  LocalFacts facts_;
};

TEST_F(Problems, AreNoneWhenAllIsWell) { EXPECT_TRUE(find().empty()); }

TEST_F(Problems, AdviseABackupWhenAnyMemberHasLostFiles) {
  for (const auto& [lost, what] : {std::pair{LostFiles::kDirectory, "its log directory"},
                                   {LostFiles::kIdentity, "an identity file of its log"},
                                   {LostFiles::kSegment, "a segment of its log"},
                                   {LostFiles::kSnapshot, "the latest snapshot of its log"},
                                   {LostFiles{200}, "a file of its log"}}) {
    const std::string text =
        std::string(what) +
        " was deleted, moved or replaced, so a restart may lose its data; fix: " + kLostFilesFix;
    facts_.lost_files = lost;
    EXPECT_EQ(only().text, "node 1: " + text);
    facts_.lost_files = LostFiles::kNone;
    NodeRecord sent;
    sent.lost_files = lost;
    table_.at(kTwo).record.lost_files =
        decode_record(kTwo, encode(sent)).value_or(NodeRecord{}).lost_files;
    const Problem found = only();
    EXPECT_EQ(found.text, "node 2: " + text);
    EXPECT_EQ(found.severity, ProblemSeverity::kWrong);
    EXPECT_STREQ(found.name(), "files_lost");
    EXPECT_EQ(table_.at(kTwo).state, NodeState::kDegraded);
    table_.at(kTwo).record.lost_files = LostFiles::kNone;
  }
}

TEST_F(Problems, NameASilentPathOnce) {
  facts_.silent_paths = {{.index = 1, .peers = bits({kTwo, kThree}), .silence = seconds(38)}};
  table_.at(kTwo).record.silent_paths = table_.at(kThree).record.silent_paths = bits({kOne});
  const Problem found = only();
  EXPECT_EQ(found.text,
            "node 1: the path from port 1 to nodes 2 and 3 is silent for 38 s: messages take the "
            "other path, and no spare is left; fix: check that port's cable, switch, route and "
            "firewall at both ends, and endpoints/1 in /cluster_nodes");
  EXPECT_EQ(found.severity, ProblemSeverity::kWarning);
  EXPECT_STREQ(found.name(), "path_silent");
  facts_.silent_paths.clear();  // now between two other nodes
  table_.at(kThree).record.silent_paths = bits({kTwo});
  EXPECT_TRUE(only().text.starts_with("node 3: one of its two paths to node 2 is silent"));
  table_.at(kTwo).record.silent_paths = bits({kThree});
  EXPECT_EQ(only().next.front(), "ringroad link show 3 --node 2");
}

TEST_F(Problems, NameAMemberThatRunsWithoutConsensus) {
  Summary summary = told(kThree, bits({kOne, kTwo}));
  summary.uptime = seconds(10);
  tell(table_, summary, now_);
  facts_.members = bits({kOne, kTwo});
  EXPECT_TRUE(find().empty()) << "node 3 is no member, and node 2 has just started";
  facts_.members |= node_bit(kThree);
  EXPECT_STREQ(only().name(), "member_absent");
  EXPECT_EQ(only().next.back(), "ringroad cluster remove 3 --keep-access");
  summary.consensus = ConsensusPart::kFollower;
  tell(table_, summary, now_);
  EXPECT_TRUE(find().empty());
}

TEST_F(Problems, WarnOfEachTableBeforeItIsFullAndAreGraveIfItRefusesWrites) {
  for (std::size_t i = 0; i < kStateTableNames.size(); ++i) {
    const std::string name = kStateTableNames[i];
    SCOPED_TRACE(name);
    facts_.tables = {};
    StateTableUse& use = facts_.tables[i];
    use.used = 799;
    EXPECT_TRUE(find().empty()) << "it has no limit";
    use.limit = 1'000;
    EXPECT_TRUE(find().empty());
    for (const std::uint64_t used : {800U, 989U}) {
      use.used = used;
      EXPECT_STREQ(only().name(), "table_nearly_full");
      EXPECT_EQ(only().severity, ProblemSeverity::kWarning);
    }
    use.used = 990;
    EXPECT_STREQ(only().name(), "table_full");
    EXPECT_EQ(only().severity == ProblemSeverity::kWarning,
              name == "running_jobs" || name == "unacknowledged");
  }
}

TEST_F(Problems, NameAFullTablesHolderAndTheMemberThatSetsItsLimit) {
  facts_.tables[0] = {61'000'000, 60'000'000, 59'500'000, {"bucket notes"}};
  facts_.smallest_member = kThree;
  EXPECT_EQ(only().text,
            "node 1: the cluster's table memory_bytes is full, so writes are refused: 61.0 MB of "
            "60.0 MB; bucket notes holds 59.5 MB; the budget of node 3 sets the limit; fix: delete "
            "data, or raise /memory/budget_mb on the smallest members");
}

TEST_F(Problems, ReportTheLimitOfStreamsOnce) {
  facts_.streams.set(StreamState::kLimitReached, true);
  EXPECT_TRUE(only().text.starts_with("node 1: limit reached"));
  facts_.tables[static_cast<std::size_t>(StateTable::kStreams)] = {7, 7};
  EXPECT_STREQ(only().name(), "table_full");
}

constexpr ConsensusCounts::Byzantine kFourVoters{
    .is_on = true, .voters = 0b1111, .liars_max = 1, .quorum = 3};

TEST_F(Problems, NameAProvenLiarOnceAndToTheOperatorOfThisNode) {
  facts_.byzantine = kFourVoters;
  EXPECT_TRUE(find().empty());
  facts_.byzantine.accused = facts_.byzantine.forgers = bits({kThree});
  const Problem problem = only();
  EXPECT_EQ(problem.severity, ProblemSeverity::kWrong);
  EXPECT_EQ(problem.text,
            "node 1: it has proof that node 3 is a liar: that member signed two votes that "
            "contradict each other");
  EXPECT_EQ(problem.next, (std::vector<std::string>{"ringroad audit evidence --node 1",
                                                    "ringroad cluster remove 3"}));
  EXPECT_TRUE(concerns(problem, kOne));
}

TEST_F(Problems, NameAPeerThatSendsFalseSignatures) {
  facts_.byzantine = kFourVoters;
  facts_.byzantine.forgers = bits({kTwo});
  EXPECT_EQ(only().text,
            "node 1: node 2 sends false signatures: it has another founding file, or is a liar");
}

TEST_F(Problems, NameAVoterThatAbstainsAfterDamage) {
  facts_.byzantine = kFourVoters;
  facts_.byzantine.abstains = true;
  EXPECT_TRUE(only().text.starts_with("node 1: its disk has damaged records, so it casts no vote"));
}

TEST_F(Problems, DoNotNameAForgerThatIsNoPeerAnyMore) {
  facts_.byzantine = kFourVoters;
  facts_.byzantine.forgers = bits({NodeId{4}});
  EXPECT_TRUE(find().empty());
}

TEST_F(Problems, NameAPeerOfTheOtherModeAsTheReasonWhyNobodyLeads) {
  facts_.of_other_mode = bits({kTwo});
  facts_.leaderless_looks = 10;
  EXPECT_TRUE(only().text.starts_with(
      "node 1: node 2 runs consensus in the Byzantine mode, and this node with Raft"));
  facts_.byzantine = kFourVoters;
  EXPECT_TRUE(only().text.starts_with(
      "node 1: node 2 runs consensus with Raft, and this node in the Byzantine mode"));
  facts_.of_other_mode = 0;
  EXPECT_TRUE(only().text.starts_with("node 1: it reaches no quorum of the voters"));
}

TEST_F(Problems, WarnOfVotersThatSurviveNoLiar) {
  facts_.byzantine = {.is_on = true, .voters = 0b111, .liars_max = 0, .quorum = 2};
  EXPECT_EQ(only().severity, ProblemSeverity::kWarning);
  EXPECT_TRUE(only().text.starts_with("node 1: 3 voters survive no liar"));
}

TEST_F(Problems, NameACertificateThatEndsWithItsDateAndMend) {
  facts_.certificate = {.directory = "/tls",
                        .fault = "",
                        .expiry = 1,
                        .valid_until = "2027-03-20 14:05 UTC",
                        .is_expired = false,
                        .is_old = true,
                        .expires_soon = true,
                        .list_ended = ""};
  auto found = find();
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].severity, ProblemSeverity::kWarning);
  EXPECT_EQ(found[0].text,
            "node 1: its certificate expires on 2027-03-20 14:05 UTC; fix: ringroad cert renew "
            "DIR --nodes 1, where DIR has the authority, then copy DIR/node-1 to /tls");
  EXPECT_EQ(found[0].next.front(), "ringroad cert show /tls");

  facts_.certificate.is_expired = true;
  facts_.certificate.list_ended = "2027-01-01 00:00 UTC";
  found = find();
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(found[0].severity, ProblemSeverity::kWrong);
  EXPECT_NE(found[1].text.find("its revocation list was due to be replaced on 2027-01-01"),
            std::string::npos);

  facts_.certificate = {};
  tells(kTwo, kProblemCertificate);
  found = find();
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].node, kTwo);
}

TEST_F(Problems, NameACutLinkAndWhoStillSeesTheNode) {
  facts_.links[1].up = false;
  table_.on_links(bits({kTwo}), {}, now_);
  const Problem found = only();
  EXPECT_EQ(found.text, "node 1: link to node 3 is down for 38 s; node 2 sees node 3");
  EXPECT_EQ(found.severity, ProblemSeverity::kWrong);
  EXPECT_EQ(found.node, kOne);
  EXPECT_EQ(found.peer, kThree);
  EXPECT_EQ(found.restart, Restart::kNetwork);
  EXPECT_EQ(found.next, (std::vector<std::string>{"ringroad link show 3 --node 1",
                                                  "ringroad doctor --node 3"}));
}

TEST_F(Problems, BlameNoNetworkBeforeTheOthersCouldTellWhetherTheyMissThePeer) {
  facts_.links[1] = {.peer = kThree, .up = false, .since = now_ - seconds(1)};
  table_.on_links(bits({kTwo}), {}, now_);
  EXPECT_EQ(only().restart, Restart::kNothing);
}

TEST_F(Problems, TellADeadNodeOnceWhoeverMissesIt) {
  facts_.links[1].up = false;
  table_.on_links(bits({kTwo}), {}, now_);
  tell(table_, told(kTwo, bits({kOne})), now_);
  const Problem found = only();
  EXPECT_EQ(found.text,
            "node 3: down for 38 s: no other node hears it; its dataplane is dead or stopped, or "
            "its network is cut");
  EXPECT_EQ(found.next[0], "ringroad node show --node 3");
  EXPECT_EQ(found.restart, Restart::kDataplane);
  EXPECT_TRUE(concerns(found, kOne)) << "its link to node 3 is down";
}

TEST_F(Problems, DoNotClaimThatNobodyHearsANodeWhileAWitnessIsSilent) {
  now_ = now_ + NodeTable::kFresh;
  facts_.links[1].up = false;
  table_.on_links(bits({kTwo}), {}, now_);
  tell(table_, told(kOne, bits({kTwo})), now_);  // and node 2 has told nothing for long
  const auto found = find();
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(found[1].text.find("node 2: its link is up, but its control process has told nothing"),
            0u)
      << found[1].text;
  EXPECT_EQ(found[0].text,
            "node 3: not heard by node 1 for 43 s, and node 2 tells nothing: whether it is down, "
            "or only a link to it, is not known");
  EXPECT_EQ(found[0].node, kThree);
  EXPECT_EQ(found[0].restart, Restart::kNothing);
  EXPECT_EQ(found[0].next[0], "ringroad link show 3 --node 1");
  EXPECT_TRUE(concerns(found[0], kOne));
}

TEST_F(Problems, AskNoNodeThatIsDownWhatItHears) {
  constexpr NodeId kFour{4};
  table_.set_peers(std::array{kTwo, kThree, kFour}, kStart);
  facts_.links.push_back({.peer = kFour, .up = false, .since = kStart});
  facts_.links[1].up = false;
  now_ = now_ + NodeTable::kFresh;
  table_.on_links(bits({kTwo}), {}, now_);
  tell(table_, told(kOne, bits({kTwo})), now_);
  tell(table_, told(kTwo, bits({kOne})), now_);
  const auto found = find();
  ASSERT_EQ(found.size(), 2u);
  for (const Problem& problem : found) {
    EXPECT_NE(problem.text.find("no other node hears it"), std::string::npos) << problem.text;
  }
}

TEST_F(Problems, TellAPartitionOnceAndNotEachNodeBeyondIt) {
  constexpr NodeId kFour{4};
  table_.set_peers(std::array{kTwo, kThree, kFour}, kStart);
  facts_.links[1].up = false;
  facts_.links.push_back({.peer = kFour, .up = false, .since = kStart});
  table_.on_links(bits({kTwo}), {}, now_);
  tell(table_, told(kTwo, bits({kOne})), now_);
  facts_.network.sides = {
      {.reach = Reach::kReached, .nodes = bits({kOne, kTwo}), .quorum = Quorum::kNo},
      {.reach = Reach::kSilent, .nodes = bits({kThree, kFour}), .since = now_ - seconds(7)}};
  const Problem found = only();
  EXPECT_EQ(found.text,
            "node 1: no link leads to nodes 3 and 4 from this side (nodes 1 and 2), which has no "
            "quorum, for 7 s: the network is cut, or they are down");
  EXPECT_EQ(found.next[0], "ringroad cluster partitions --node 1");
  EXPECT_TRUE(concerns(found, kTwo));

  facts_.network.sides[1].reach = Reach::kHeard;
  EXPECT_TRUE(only().text.ends_with("for 7 s: the network is cut")) << only().text;
}

TEST_F(Problems, TellOfANetworkThatIsGoneOnce) {
  for (auto& link : facts_.links) link.up = false;
  table_.on_links(bits({}), {}, now_);
  const Problem found = only();
  EXPECT_EQ(found.text,
            "node 1: all its 2 links are down for 38 s, and its port is up: no other node is "
            "heard, its network is cut, or they are all down");
  EXPECT_EQ(found.restart, Restart::kNetwork);
}

TEST_F(Problems, NameMessagesThatNoProgramIsBoundFor) {
  facts_.unclaimed_per_second = 120;
  tells(kTwo, kProblemNoReceiver);
  const auto found = find();
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(found[0].text,
            "node 1: 120 messages a second are dropped there: no program is bound to their type "
            "(no receiver)");
  EXPECT_EQ(found[0].subject, ProblemSubject::kProgram);
  EXPECT_EQ(found[1].text,
            "node 2: messages are dropped there: no program is bound to their type (no receiver)");
  EXPECT_FALSE(concerns(found[1], kOne));
}

TEST_F(Problems, TellOfAnotherNodesConsensusThatStoppedOrHasNoRoom) {
  Summary two = told(kTwo, bits({kOne, kThree}));
  two.consensus = ConsensusPart::kStopped;
  Summary three = told(kThree, bits({kOne, kTwo}));
  three.consensus = ConsensusPart::kFollower;
  three.problems = kProblemNoRoom;
  tell(table_, two, now_);
  tell(table_, three, now_);
  table_.tick(now_);
  EXPECT_EQ(table_.find(kTwo)->state, NodeState::kDegraded);
  const auto found = find();
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(found[0].text,
            "node 2: its consensus has stopped: its log could not be read, written or applied");
  EXPECT_EQ(found[0].restart, Restart::kNothing) << "of a damaged log it mends nothing";
  EXPECT_EQ(found[1].text,
            "node 3: its disk has no space for another segment of the log: consensus waits until "
            "there is");
  EXPECT_EQ(found[1].next[0], "ringroad raft status --node 3");
}

TEST_F(Problems, AccuseNobodyOfWaitingForAProgramThatIsKnownNotToRead) {
  facts_.links[0].waiting = true;
  tells(kTwo, kProblemUnread);
  EXPECT_EQ(only().node, kTwo);
}

TEST_F(Problems, TellALinkBetweenTwoOthersOnce) {
  tell(table_, told(kTwo, bits({kOne})), now_);
  tell(table_, told(kThree, bits({kOne})), now_);
  const Problem found = only();
  EXPECT_EQ(found.node, kTwo);
  EXPECT_EQ(found.text, "node 2: link to node 3 is down; node 1 sees node 3");
}

TEST_F(Problems, NameTheNodeWhoseClockDiffersFromTheOthers) {
  constexpr std::uint32_t kNoon = 1'800'000'000;
  const auto set_clocks = [&](std::uint32_t one, std::uint32_t two, std::uint32_t three) {
    table_.at(kOne).record.clock_seconds = one;
    table_.at(kTwo).record.clock_seconds = two;
    table_.at(kThree).record.clock_seconds = three;
  };
  set_clocks(kNoon, kNoon + 120, 0);
  EXPECT_TRUE(find().empty()) << "node 3 has told no time";
  set_clocks(kNoon + 3 * 86'400 - 1, kNoon, kNoon + 1);
  EXPECT_TRUE(only().text.starts_with("node 1: its clock is 3 d ahead of nodes 2 and 3, "))
      << only().text;
  EXPECT_TRUE(only().text.ends_with("sudo timedatectl set-ntp true"));
  set_clocks(kNoon, kNoon, kNoon - 600);
  EXPECT_TRUE(only().text.starts_with("node 3: its clock is 10 min behind nodes 1 and 2, "))
      << only().text;
  set_clocks(kNoon, kNoon, kNoon - 122);
  EXPECT_STREQ(only().name(), "clock_differs");
  table_.at(kThree).told = now_ - seconds(4);
  EXPECT_TRUE(find().empty()) << "the age of a record is no difference";
}

TEST_F(Problems, NameADeadControlProcess) {
  now_ = now_ + seconds(12);
  tell(table_, told(kOne, bits({kTwo, kThree})), now_);
  tell(table_, told(kTwo, bits({kOne, kThree})), now_);
  const Problem found = only();
  EXPECT_EQ(found.node, kThree);
  EXPECT_EQ(found.text,
            "node 3: its link is up, but its control process has told nothing for 12 s: is "
            "ringroad-control running there? If its disk hangs, a restart does not help");
}

TEST_F(Problems, BlameALinkThatIsSlowWhenNoProgramBehindItIs) {
  facts_.links[0].waiting = true;
  facts_.links[0].waiting_looks = 6;
  facts_.links[0].waiting_messages = 512;
  facts_.links[0].waiting_priority = 3;
  const Problem found = only();
  EXPECT_EQ(found.text,
            "node 1: 512 messages at priority 3 wait for node 2: the link does not carry them fast "
            "enough, and no program there is behind with reading");
  EXPECT_EQ(found.severity, ProblemSeverity::kWarning);
  EXPECT_EQ(found.next[0], "ringroad link show 2 --node 1");
}

TEST_F(Problems, BlameNeitherLinkNorProgramBeforeThePeerCouldTellOfAProgram) {
  facts_.links[0].waiting = true;
  facts_.links[0].waiting_looks = 5;
  facts_.links[0].waiting_messages = 512;
  const std::string either =
      "node 1: 512 messages at priority 0 wait for node 2: the link does not carry them fast "
      "enough, or a program there does not read";
  ASSERT_EQ(find().size(), 1u);
  EXPECT_EQ(find()[0].text, either);
  EXPECT_EQ(find()[0].next, (std::vector<std::string>{"ringroad link show 2 --node 1",
                                                      "ringroad app show --node 2"}));
  // Nor when its control process is silent.
  facts_.links[0].waiting_looks = 60;
  now_ = now_ + NodeTable::kFresh;
  tell(table_, told(kOne, bits({kTwo, kThree})), now_);
  tell(table_, told(kThree, bits({kOne, kTwo})), now_);
  const auto found = find();
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(found[1].text, either);
}

TEST_F(Problems, ClaimNothingOfWhyMessagesWaitBetweenOthers) {
  Summary other = told(kTwo, bits({kOne, kThree}));
  other.links_waiting = bits({kThree});
  tell(table_, other, now_);
  EXPECT_EQ(only().text,
            "node 2: messages wait for node 3: the link does not carry them fast enough, or a "
            "program there does not read");
}

TEST_F(Problems, NameTheNodeWhereMessagesAreNotRead) {
  facts_.unread = true;
  facts_.unread_programs = "sink (process 4711)";
  tells(kTwo, kProblemUnread);
  const auto found = find();
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(found[0].text,
            "node 1: messages wait for sink (process 4711), which does not read: continue or "
            "restart it");
  EXPECT_EQ(found[1].text, "node 2: messages wait for a program there that does not read them");
  EXPECT_EQ(found[1].next[0], "ringroad app show --node 2");
}

TEST_F(Problems, NameAProgramThatReadsTooSlowly) {
  facts_.slow_programs = "sink (process 4711)";
  EXPECT_EQ(only().text, "node 1: messages wait for sink (process 4711), which reads too slowly");
}

TEST_F(Problems, NameTheNodeOfAnotherProgramThatReadsTooSlowly) {
  tells(kTwo, kProblemSlowReader);
  EXPECT_EQ(only().text, "node 2: messages wait for a program there that reads too slowly");
  EXPECT_EQ(only().next[0], "ringroad app show --node 2");
}

TEST_F(Problems, NamePortBuffersAndDropsTheGravestFirst) {
  facts_.drops_per_second = 120;
  facts_.drop_reason = "udp checksum";
  facts_.buffers_free = 12;
  facts_.port_up = false;
  facts_.port_since = now_ - seconds(3);
  const auto found = find();
  ASSERT_EQ(found.size(), 3u);
  EXPECT_EQ(found[0].text, "node 1: its port is down for 3 s: nothing goes in or out");
  EXPECT_EQ(found[1].text, "node 1: packet buffers are nearly gone: 12 of 1000 are free");
  EXPECT_EQ(found[2].text, "node 1: 120 packets a second are dropped, most as: udp checksum");
  facts_.drop_reason = "source";
  EXPECT_EQ(find()[2].text,
            "node 1: 120 packets a second are dropped, most as: source (of a machine that is no "
            "peer, or of a second one with the id of a peer)");
}

TEST_F(Problems, NameWhereTheNodeDoesNotRunAsConfigured) {
  facts_.gaps = {.file_fault = "n.json: /cpu: what?",
                 .unmet = {"adding node 4: no room"},
                 .restarts = {{"ringroad-control", {"/metrics/listen"}},
                              {"ringroad-dataplane", {"/ports/0/mtu", "/eal_extra"}}}};
  const auto found = find();
  ASSERT_EQ(found.size(), 4u);
  EXPECT_EQ(found[0].severity, ProblemSeverity::kWarning);
  EXPECT_EQ(found[0].text,
            "node 1: its configuration file is wrong, and what was read before stays in force: "
            "n.json: /cpu: what?");
  EXPECT_EQ(found[1].text,
            "node 1: its dataplane differs from the configuration: adding node 4: no room");
  EXPECT_EQ(found[2].text, "node 1: /metrics/listen changes only at a restart of ringroad-control");
  EXPECT_EQ(found[3].text,
            "node 1: /ports/0/mtu, /eal_extra change only at a restart of ringroad-dataplane");
  EXPECT_EQ(found[3].next[0], "ringroad node show --node 1");
}

TEST_F(Problems, SayOfADataplaneThatStandsStillAndAccuseNobodyElse) {
  facts_.still_for = seconds(7);
  now_ = now_ + seconds(30);  // so that nobody's summary is fresh
  const Problem found = only();
  EXPECT_EQ(found.node, kOne);
  EXPECT_EQ(found.text, "node 1: its dataplane has not moved for 7 s: it is stopped, or stuck");
}

TEST_F(Problems, SayOfALostDataplaneWhyAndNothingElse) {
  facts_.attached = false;
  facts_.away_reason = "nobody listens";
  facts_.away_since = now_ - seconds(300);
  table_.on_links(std::nullopt, {}, now_);
  EXPECT_EQ(only().text, "node 1: no dataplane is attached for 5 min: nobody listens");
}

class Loss : public Problems {};

TEST_F(Loss, IsAWarningAboutTheLinkWithWhatToTypeNext) {
  facts_.links[1].loss = {.sent = 29'000, .lost = 1'234};
  const Problem found = only();
  EXPECT_EQ(found.text,
            "node 1: link to node 3 loses 4.3 % of its frames (1234 of 29000 in 10 s), and sends "
            "them again");
  EXPECT_EQ(found.severity, ProblemSeverity::kWarning);
  EXPECT_EQ(found.next, (std::vector<std::string>{"ringroad link show 3 --node 1",
                                                  "ringroad port show --node 3"}));
  facts_.links[1].up = false;
  for (const Problem& problem : find()) {
    EXPECT_EQ(problem.text.find("loses"), std::string::npos) << "it is down, which is worse";
  }
}

// Without frames that are known to be lost: a link that has little to send probes for what it sent.
TEST_F(Loss, OfALinkWithLittleToSendIsToldByWhatItSendsAgain) {
  facts_.links[0].loss = {.sent = 736, .lost = 2, .messages_sent = 251, .resent = 79};
  const Problem found = only();
  EXPECT_EQ(found.text,
            "node 1: link to node 2 sends 31.5 % of its messages again (79 of 251 in 10 s), since "
            "frames are lost");
  EXPECT_EQ(found.next, (std::vector<std::string>{"ringroad link show 2 --node 1",
                                                  "ringroad doctor --node 2"}));
}

TEST_F(Loss, IsNotAssertedWhileNoFrameIsKnownToBeLost) {
  facts_.links[0].loss = {.sent = 736, .messages_sent = 21, .resent = 1'024};
  EXPECT_TRUE(only().text.ends_with("not acknowledged in time; no frame is known to be lost"));
}

TEST_F(Loss, IsNotBlamedOnTheLinkWhileAReceiverIsHalted) {
  facts_.links[0].loss = {.sent = 736, .lost = 2, .messages_sent = 251, .resent = 79};
  tells(kTwo, kProblemUnread);
  EXPECT_EQ(only().subject, ProblemSubject::kProgram);
}

TEST_F(Loss, OfSecrecyIsTold) {
  facts_.links[0].is_plain = true;
  const Problem found = only();
  EXPECT_TRUE(found.text.starts_with("node 1: link to node 2 is plain")) << found.text;
}

TEST_F(Loss, OfAnotherNodeIsToldWithWhereToLook) {
  tells(kTwo, kProblemLoss);
  const Problem found = only();
  EXPECT_EQ(
      found.text,
      "node 2: one of its links loses much of what it sends, or gets no acknowledgement in time");
  EXPECT_EQ(found.next[0], "ringroad link show --node 2");
  EXPECT_EQ(table_.find(kTwo)->state, NodeState::kDegraded);
}

// ---- consensus ----

TEST_F(Loss, OfALeaderIsToldOnceAnElectionMustHaveEndedAndNothingElseExplainsIt) {
  facts_.leaderless_looks = 4;
  EXPECT_TRUE(find().empty());
  facts_.leaderless_looks = 5;
  const Problem found = only();
  EXPECT_EQ(found.text,
            "node 1: nobody leads consensus: registry and log take nothing until somebody does");
  EXPECT_EQ(found.next[0], "ringroad raft status --node 1");
  facts_.links[0].up = false;
  for (const Problem& problem : find()) {
    EXPECT_EQ(problem.text.find("nobody leads"), std::string::npos) << problem.text;
  }
}

TEST_F(Loss, OfTheDiskStopsConsensusAndIsTold) {
  facts_.consensus_wants_room = true;
  EXPECT_EQ(find()[0].text,
            "node 1: its disk has no space for another segment of the log: consensus waits until "
            "there is");
  facts_.consensus_stopped = true;
  ASSERT_EQ(find().size(), 1u);
  EXPECT_EQ(find()[0].next[0], "ringroad raft status --node 1") << "which says what mends it";
}

TEST_F(Problems, OneOfTwoPortsDownIsAWarningThatNamesIt) {
  facts_.port_faults = {{.index = 1, .since = now_ - seconds(3)}};
  EXPECT_EQ(only().text, "node 1: port 1 is down for 3 s: messages take the other port");
  EXPECT_EQ(only().severity, ProblemSeverity::kWarning);
  facts_.port_faults.clear();
  tells(kTwo, kProblemPortDown);
  EXPECT_EQ(only().text, "node 2: one of its ports is down");
  EXPECT_EQ(only().severity, ProblemSeverity::kWarning);
}

TEST_F(Problems, PauseFramesAndThrottlingAreWarningsHereAndOnOtherNodes) {
  for (const auto& [counter, bit, kind] :
       {std::tuple("tx_pause_frames", kCardPaused, ProblemKind::kPauseFrames),
        {"pps_allowance_exceeded", kCardThrottled, ProblemKind::kCloudThrottling}}) {
    facts_.card_troubles = {{.port = 1, .signal = signal_of(counter), .counter = counter}};
    table_.at(kTwo).record.card_troubles = 0;
    EXPECT_EQ(only().kind, kind);
    EXPECT_EQ(only().severity, ProblemSeverity::kWarning);
    EXPECT_TRUE(only().text.starts_with("node 1: port 1: the c")) << only().text;
    facts_.card_troubles.clear();
    table_.at(kTwo).record.card_troubles = bit;
    EXPECT_EQ(only().kind, kind);
    EXPECT_EQ(only().next[0], "ringroad port show --node 2");
  }
}

TEST_F(Problems, NameAPortThatSendsAndNeverReceives) {
  facts_.port_faults = {{.is_silent = true, .since = now_ - seconds(9), .packets_sent = 14}};
  EXPECT_TRUE(
      only().text.starts_with("node 1: port 0 has sent 14 packets in 9 s and received none"));
}

}  // namespace
}  // namespace ringroad::control
