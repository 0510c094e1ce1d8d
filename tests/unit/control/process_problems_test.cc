// The problems that the control process finds in its node, and the answers that name them.
#include <regex>
#include <set>

#include "control/state/node_model.h"
#include "process_fixture.h"

namespace ringroad::control::test {
namespace {

TEST_F(ProcessTest, CallsANodeDownWhoseDataplaneStandsStillUntilItGoesOn) {
  start_dataplane();
  const auto state = [this] { return call("node.status")["state"].get<std::string>(); };
  dataplane_->keep_time(false);
  report_.time = monotonic_now() - seconds(150);
  dataplane_->set_report(report_);
  ASSERT_TRUE(becomes_true([&] { return state() == "down"; })) << state();
  const Json status = call("cluster.status");
  EXPECT_EQ(status["nodes"][0]["state"], "down");
  EXPECT_EQ(status["nodes"][1]["state"], "unknown") << "who stands still sees nobody";
  ASSERT_EQ(status["problems"].size(), 1u) << status["problems"];
  EXPECT_TRUE(says(status["problems"], "has not moved for 2 min")) << status["problems"];
  for (const auto& [method, params] : {std::pair<const char*, Json>{"ping", {{"peer_id", 2}}},
                                       {"link.reset", {{"peer_id", 2}}},
                                       {"capture.start", Json::object()}}) {
    const Json answer = call(method, params);
    EXPECT_EQ(kind_of(answer), "unreachable") << method;
    EXPECT_TRUE(says(answer, "has not moved")) << method << answer;
  }
  Json document = Json::parse(std::ifstream(path_));
  document["limits"]["dead_after_ms"] = 2'000;
  const Json refusal = call("config.apply", {{"document", document}});
  for (const char* part : {"unreachable", "nothing was changed: the dataplane has not moved",
                           "fix: restart it by hand: ringroad-dataplane --config FILE"}) {
    EXPECT_TRUE(says(refusal, part)) << part << refusal;
  }
  EXPECT_EQ(told(), std::vector<std::string>{});
  expect_told_in_each_view("its dataplane has not moved for 2 min");
  EXPECT_TRUE(call("app.list")["applications"][0]["does_read"].is_null()) << "it is not known";

  dataplane_->keep_time(true);
  EXPECT_TRUE(becomes_true([&] { return state() != "down"; }));
  EXPECT_TRUE(call("capture.start").contains("link_type"));
}

TEST_F(ProcessTest, NoticesADataplaneThatHangsBeforeItsFirstReport) {
  dataplane_ = std::make_unique<FakeDataplane>(directory_ / "node-1.sock", kOne, "");
  ASSERT_TRUE(becomes_true([this] { return says(call("cluster.status"), "has not moved"); }));
  const Json status = call("node.status");
  EXPECT_EQ(status["state"], "down");
  EXPECT_EQ(status["dataplane"]["moves"], false);
  EXPECT_TRUE(std::regex_match(status["dataplane"]["reason"].get<std::string>(),
                               std::regex("has not moved for [0-9]+ s: it is stopped, or stuck")));

  dataplane_->keep_time(true);
  dataplane_->set_report(report_);
  EXPECT_TRUE(becomes_true([this] { return call("node.status")["dataplane"]["moves"] == true; }));
}

// It is not known yet that it stands still: the question waits, and then it is.
TEST_F(ProcessTest, SaysOfADataplaneThatStoppedJustNowThatItDidOnceItMustHaveAnswered) {
  start_dataplane();
  dataplane_->keep_time(false);
  dataplane_->on_command(
      [](const host::ControlCommand&) -> FakeDataplane::Reply { return {.answered = false}; });
  const Json answer = call("link.reset", {{"peer_id", 2}});
  EXPECT_EQ(kind_of(answer), "unreachable");
  const std::string text = answer["error"]["message"];
  EXPECT_TRUE(std::regex_search(
      text, std::regex("has not moved for [0-9]+ s: it is stopped, or stuck; fix: ")))
      << text;
  static_assert(kAnswerPatience < seconds(5), "the CLI waits no longer than that");
  EXPECT_EQ(std::ranges::count(dataplane_->commands(), ControlCommandKind::kResetLink,
                               &host::ControlCommand::kind),
            1)
      << "its patience counts once";
}

TEST_F(ProcessTest, SaysWhyAPlainNodeHasNoLinkToOneThatEncrypts) {
  start_dataplane();
  report_.links[1].state = LinkState::kConnecting;
  report_.links[1].encrypts_otherwise = true;
  dataplane_->set_report(report_);
  EXPECT_TRUE(becomes_true([this] {
    return says(call("cluster.status")["problems"],
                "node 3 encrypts frames, and this node does not");
  }));
}

TEST_F(ProcessTest, NamesALinkThatLosesMuchWhileItDoes) {
  start_dataplane();
  Json link, status;
  // Each answer counts the frames of the last seconds. A second may pass between the two.
  ASSERT_TRUE(becomes_true([&] {
    report_.links[0].statistics.frames_sent += 100;
    report_.links[0].statistics.frames_lost += 4;
    dataplane_->set_report(report_);
    link = call("link.list", {{"peer_id", 2}})["links"][0];
    status = call("cluster.status");
    return !link["problems"].empty() && status["problems"][0] == link["problems"][0];
  })) << link
      << status;
  EXPECT_EQ(link["problems"][0]["text"].get<std::string>().find("node 1: link to node 2 loses 4."),
            0u)
      << link["problems"];
  EXPECT_NEAR(link["loss_share"].get<double>(), 0.04, 0.01);
  EXPECT_EQ(status["nodes"][0]["state"], "degraded");
}

TEST_F(ProcessTest, NamesWhatIsNotWellWithConsensusHereAndElsewhere) {
  report_.started = report_.time - seconds(100);
  report_.consensus.is_here = report_.consensus.is_voter = true;
  report_.consensus.leader = kTwo;
  start_dataplane();
  EXPECT_FALSE(says(call("cluster.status")["problems"], "entries of consensus"));
  report_.consensus.behind_for = seconds(38);
  report_.consensus.entries_behind = 1'234;
  dataplane_->set_report(report_);
  EXPECT_TRUE(becomes_true([this] {
    return says(call("node.status")["problems"], "node 1: it lacks 1234 entries of consensus");
  }));
  post_record(kTwo, {.summary = Summary{.problems = kProblemDiskSlow},
                     .trouble = ConsensusTrouble{.flush_time = milliseconds(310)}});
  EXPECT_TRUE(becomes_true([this] {
    return says(call("cluster.status")["problems"],
                "node 2: a flush of its consensus log takes 310 ms");
  }));
  report_.consensus.behind_for = Nanos{};
  dataplane_->set_report(report_);
  EXPECT_TRUE(becomes_true([this] { return call("node.status")["problems"].empty(); }));
}

TEST_F(ProcessTest, GossipsWhatItsReplicaFindsAndShowsBothLeaders) {
  report_.consensus.is_here = report_.consensus.is_voter = report_.consensus.is_leader = true;
  report_.consensus.leader = kOne;
  report_.consensus.agreement = {.history = 0xc0ffee, .lasting_leaders = 0b11};
  start_dataplane();
  NodeRecord own;
  ASSERT_TRUE(becomes_true([&] { return (own = record_sent_to(kTwo)).agreement.has_value(); }));
  EXPECT_EQ(own.history.id, 0xc0ffeeU);
  NodeRecord other{.summary = Summary{.consensus = ConsensusPart::kLeader},
                   .history = own.history,
                   .settings = own.settings};
  other.settings.values.at(0) = 262'144;
  Json status;
  ASSERT_TRUE(becomes_true([&] {
    post_record(kTwo, other);
    return says(status = call("cluster.status"), "settings_differ");
  }));
  EXPECT_TRUE(says(status,
                   "/limits/message_bytes_max differs between the nodes: 65536 on node 1; "
                   "262144 on node 2"))
      << status;
  EXPECT_TRUE(says(call("node.status")["problems"], "two leaders"));
  EXPECT_EQ(status["history"], "0000000000c0ffee");
  for (const int node : {0, 1}) {
    EXPECT_EQ(status["nodes"][node]["role"], "leader");
    EXPECT_EQ(status["nodes"][node]["history"], status["history"]);
  }
}

HealthVerdict verdict_of(const NodeModel& model) { return model.verdict(model.report().time); }

TEST(NodeModel, IsInSyncWithAQuorumTheLogAndWholeStreamsAndGossipsWhyNot) {
  const auto reason_with = [](auto ConsensusCounts::* field, auto value) {
    const auto report = std::make_unique<NodeReport>();
    report->time = seconds(100);
    report->port_count = 1;
    report->ports[0].is_up = true;
    report->consensus = {.is_here = true,
                         .leader = kTwo,
                         .behind_for = kInSyncBehindMax,
                         .entries_behind = kInSyncEntriesMax};
    report->consensus.*field = value;
    NodeModel model(NodeConfig{.local_node = {.node_id = kOne}}, report->time);
    model.on_attached(report->time);
    model.on_reports(*report, host::ApplicationsReport{}, report->time);
    model.tick(report->time);
    const std::string name = model.table().own().record.unsynced.value_or("nothing");
    EXPECT_EQ(verdict_of(model).unsynced.empty(), name.empty());
    return name + (verdict_of(model).unready.empty() ? "" : ", unready");
  };
  EXPECT_EQ(reason_with(&ConsensusCounts::is_here, false), "");
  EXPECT_EQ(reason_with(&ConsensusCounts::is_drained, true), "");
  EXPECT_EQ(reason_with(&ConsensusCounts::is_stopped, true), "consensus_stopped, unready");
  EXPECT_EQ(reason_with(&ConsensusCounts::wants_room, true), "no_room");
  EXPECT_EQ(reason_with(&ConsensusCounts::leader, kNoNode), "no_quorum, unready");
  EXPECT_EQ(reason_with(&ConsensusCounts::behind_for, kInSyncBehindMax * 2), "lagging");
  EXPECT_EQ(reason_with(&ConsensusCounts::entries_behind, kInSyncEntriesMax + 1), "lagging");
  EXPECT_EQ(reason_with(&ConsensusCounts::arriving_bytes_total, 1u), "lagging");
  EXPECT_EQ(reason_with(&ConsensusCounts::checks_streams, true), "streams_not_whole");
  EXPECT_EQ(reason_with(&ConsensusCounts::lost_files, LostFiles::kSegment), "files_lost, unready");
  StreamCounts full;
  full.health.set(StreamState::kDiskFull);
  EXPECT_EQ(reason_with(&ConsensusCounts::streams, full), "streams_disk_full");
  EXPECT_EQ(
      reason_with(&ConsensusCounts::agreement, ConsensusCounts::Agreement{.awaits_history = true}),
      "awaits_history");
}

TEST(NodeModel, IsUnreadyOnlyIfItsOwnProgramsAreAffectedByADisagreement) {
  const auto report = std::make_unique<NodeReport>();
  report->started = report->time = monotonic_now();
  report->port_count = 1;
  report->ports[0].is_up = true;
  ConsensusCounts& consensus = report->consensus;
  consensus.is_here = consensus.is_voter = true;
  consensus.leader = kTwo;
  NodeModel model(NodeConfig{.local_node = {.node_id = kOne}}, report->time);
  model.on_attached(report->time);
  const auto unready_with = [&](const ConsensusCounts::Agreement& agreement) {
    consensus.agreement = agreement;
    report->time = report->time + seconds(1);
    model.on_reports(*report, host::ApplicationsReport{}, report->time);
    model.tick(report->time);
    const bool goes_on_alone = agreement.of_other_history != 0 && consensus.leader != kNoNode;
    EXPECT_EQ(verdict_of(model).unsynced.empty(), !agreement.is_broken() || goes_on_alone);
    return verdict_of(model).unready;
  };
  EXPECT_EQ(unready_with({.state_differs_from = 0b100, .state_equals = 0b10}), "");
  EXPECT_TRUE(verdict_of(model).warnings.at(0).starts_with(
      "node 3: its replicated state differs from that of nodes 1 and 2"));
  EXPECT_TRUE(unready_with({.state_differs_from = 0b110})
                  .starts_with("node 1: its replicated state differs from that of nodes 2 and 3"));
  EXPECT_TRUE(
      unready_with({.commit_waits_for = seconds(9)})
          .starts_with("node 1: its writes do not commit: a test write has waited for 9 s"));
  EXPECT_NE(unready_with({.lasting_leaders = 0b11}), "");
  EXPECT_EQ(unready_with({.of_other_history = 0b100}), "");
  EXPECT_EQ(unready_with({}), "");
  consensus.leader = kNoNode;
  EXPECT_TRUE(unready_with({.of_other_history = 0b110}).contains("another history"));
}

TEST(NodeModel, IsUnreadyWhileItsConsensusLacksEntriesAndWarnsOfTheRest) {
  const Nanos now = monotonic_now();
  const auto report = std::make_unique<NodeReport>();
  report->time = now;
  report->started = now - seconds(100);
  report->port_count = 1;
  report->ports[0].is_up = true;
  ConsensusCounts& consensus = report->consensus;
  consensus.is_here = consensus.is_voter = true;
  consensus.leader = kTwo;
  NodeModel model(NodeConfig{.local_node = {.node_id = kOne}}, now);
  model.on_attached(now);
  const auto look = [&] {
    for (int i = 0; i < 2; ++i) {
      report->time = report->time + seconds(1);
      model.on_reports(*report, host::ApplicationsReport{}, report->time);
      model.tick(report->time);
    }
  };
  look();
  EXPECT_EQ(verdict_of(model).unready, "");
  EXPECT_TRUE(verdict_of(model).warnings.empty());
  consensus.behind_for = seconds(38);
  consensus.change_waits_for = seconds(5);
  look();
  EXPECT_EQ(verdict_of(model).unready, "node 1: it has lacked entries of consensus for 38 s");
  ASSERT_EQ(verdict_of(model).warnings.size(), 1u);
  EXPECT_TRUE(verdict_of(model).warnings[0].starts_with(
      "node 1: a change of the members of consensus waits for 5 s"));
  consensus.members = node_bit(kTwo);
  look();
  EXPECT_EQ(verdict_of(model).unready, "node 1: it is no member of consensus");
  consensus.is_stopped = true;
  look();
  EXPECT_TRUE(verdict_of(model).unready.starts_with("node 1: its consensus has stopped"));
  EXPECT_TRUE(verdict_of(model).warnings.empty());
}

TEST(NodeModel, StaysReadyWithAFullTableAndMakesItsHolderPrintable) {
  const auto report = std::make_unique<NodeReport>();
  report->time = monotonic_now();
  report->port_count = 1;
  report->ports[0].is_up = true;
  report->consensus.is_here = true;
  report->consensus.leader = kTwo;
  report->consensus.tables[1] = {9, 9, 8, {"topic \x1b[2J\n\xc2\x9b \xc3\xa9\xc3"}};
  report->consensus.tables[2].holder.fill('x');
  NodeModel model(NodeConfig{.local_node = {.node_id = kOne}}, report->time);
  model.on_attached(report->time);
  model.on_reports(*report, host::ApplicationsReport{}, report->time);
  EXPECT_EQ(model.report().consensus.tables[2].holder.data(), std::string(71, 'x'));
  EXPECT_EQ(verdict_of(model).unready, "");
  EXPECT_EQ(verdict_of(model).unsynced, "");
  ASSERT_EQ(verdict_of(model).warnings.size(), 1u);
  EXPECT_NE(verdict_of(model).warnings[0].find("9 of 9; topic ?[2J?? \xc3\xa9? holds 8;"),
            std::string::npos);
}

TEST(NodeModel, IsReadyOnOneOfTwoPortsAndFindsTheOneThatIsSilent) {
  const auto report = std::make_unique<NodeReport>();
  report->started = report->ports[0].since = report->time = monotonic_now();
  report->port_count = 2;
  report->ports[1].is_up = true;
  report->link_count = 1;
  report->links[0].peer = kTwo;
  NodeConfig config{.local_node = {.node_id = kOne}};
  config.ports.resize(2);
  NodeModel model(config, report->time);
  model.on_attached(report->time);
  const auto send_for = [&](int ticks) {
    for (int i = 0; i < ticks; ++i) {
      ++report->ports[1].statistics.packets_sent;
      report->time = report->time + seconds(1);
      model.on_reports(*report, host::ApplicationsReport{}, report->time);
      model.tick(report->time);
    }
    std::vector<std::string> warnings = verdict_of(model).warnings;
    std::erase_if(warnings, [](const std::string& text) { return text.contains("link to"); });
    return warnings;
  };
  EXPECT_EQ(send_for(3), std::vector<std::string>{
                             "node 1: port 0 is down for 3 s: messages take the other port"});
  EXPECT_EQ(verdict_of(model).unready, "");
  EXPECT_TRUE(
      send_for(3).back().starts_with("node 1: port 1 has sent 5 packets in 5 s and received none"));
  ++report->ports[1].statistics.packets_received;
  EXPECT_EQ(send_for(9).size(), 1u) << "a memif port that once received has only lost its peers";
  report->ports[1].is_up = false;
  send_for(1);
  EXPECT_TRUE(verdict_of(model).unready.starts_with("node 1: its port is down"));
  EXPECT_TRUE(verdict_of(model).has(ProblemKind::kPortDown));
}

TEST(NodeModel, NamesTheMembersOfABondThatAreNotActiveAlsoWhileItIsDown) {
  using State = ringroad::MemberState;
  const auto report = std::make_unique<NodeReport>();
  report->started = report->ports[0].since = report->time = monotonic_now();
  report->port_count = 1;
  NodeConfig config{.local_node = {.node_id = kOne}};
  config.ports = {{.kind = PortKind::kNic, .device = "bond0", .members = {{"eth0", "eth1"}}}};
  NodeModel model(config, report->time);
  model.on_attached(report->time);
  const auto verdict_with = [&](State first, State second) {
    report->ports[0].members = {first, second};
    report->ports[0].is_up = first == State::kActive;
    report->time = report->time + seconds(1);
    model.on_reports(*report, host::ApplicationsReport{}, report->time);
    model.tick(report->time);
    return verdict_of(model);
  };
  EXPECT_TRUE(verdict_with(State::kActive, State::kActive).warnings.empty());
  EXPECT_EQ(model.summary(report->time).problems & kProblemPortDown, 0);
  const std::vector<std::string> no_partner = {
      "node 1: port 0: member eth1 has a link, but the switch sends no LACP packets there; put its "
      "switch port into the aggregation group, with LACP on"};
  EXPECT_EQ(verdict_with(State::kActive, State::kNoPartner).warnings, no_partner);
  EXPECT_EQ(verdict_of(model).unready, "");
  EXPECT_NE(model.summary(report->time).problems & kProblemPortDown, 0) << "other nodes learn it";
  const auto down = verdict_with(State::kNoLink, State::kNoPartner);
  EXPECT_TRUE(down.unready.starts_with("node 1: its port is down"));
  EXPECT_EQ(std::ranges::count(down.warnings, no_partner.front()), 1);
}

TEST_F(ProcessTest, NamesAPathThatCarriesLessThanBothEnds) {
  report_.links[0].frame_bytes_max = report_.links[0].peer_frame_bytes_max = 8'972;
  report_.links[0].path_frame_bytes = 1'472;
  report_.links[0].backpressure[1] = Backpressure::kFlight;
  launch_dataplane();
  const auto link = [this] { return call("link.list", {{"peer_id", 2}})["links"][0]; };
  ASSERT_TRUE(becomes_true([&] { return !link()["problems"].empty(); }));
  EXPECT_EQ(link()["path_frame_bytes"], 1'472);
  EXPECT_EQ(link()["limited_by"], "mtu");
  const Json problem = link()["problems"][0];
  EXPECT_TRUE(
      says(problem, "the path to node 2 carries frames of 1472 bytes, where both ends take 8972"))
      << problem;
  EXPECT_EQ(call("cluster.status")["problems"][0], problem);
}

TEST_F(ProcessTest, NamesASilentPathAtEachOfItsLinksUntilItReplies) {
  start_dataplane();
  for (std::size_t index = 0; index < 2; ++index) {
    report_.links[0].path_silent_seconds[index] = 9;
    report_.links[1].path_silent_seconds[index] = 7;
    dataplane_->set_report(report_);
    const std::string text =
        "the path from port " + std::to_string(index) + " to nodes 2 and 3 is silent for 7 s";
    for (const int peer : {2, 3}) {
      EXPECT_TRUE(becomes_true([&] {
        return says(call("link.list", {{"peer_id", peer}})["links"][0]["problems"], text.c_str());
      }));
    }
    EXPECT_TRUE(becomes_true([this] {
      return record_sent_to(kTwo).silent_paths == (node_bit(kTwo) | node_bit(kThree));
    }));
    report_.links[0].path_silent_seconds = report_.links[1].path_silent_seconds = {};
    dataplane_->set_report(report_);
    EXPECT_TRUE(becomes_true([this] { return !says(call("cluster.status"), "path_silent"); }));
  }
}

TEST_F(ProcessTest, ShowsACardAndTellsOfThePauseFramesThatItCounts) {
  start_dataplane();
  CardReading card{0, "0000:3b:00.0", "net_ice", "4.20", {{"rx_xoff_packets", 0}}, 2};
  ASSERT_TRUE(becomes_true([&] {
    ++card.counters[0].value;
    dataplane_->set_cards({card});
    return record_sent_to(kTwo).card_troubles == kCardPaused;
  }));
  const auto port = [this] { return call("port.list")["ports"][0]; };
  EXPECT_EQ(port()["problems"][0]["name"], "pause_frames");
  EXPECT_EQ(port()["problems"][0]["port_index"], 0);
  const nlohmann::json shown = {{"device", "0000:3b:00.0"},
                                {"driver", "net_ice"},
                                {"firmware", "4.20"},
                                {"counters", {{"rx_xoff_packets", card.counters[0].value}}},
                                {"counters_omitted", 2}};
  EXPECT_TRUE(becomes_true([&] { return port()["cards"][0] == shown; })) << port();
}

TEST_F(ProcessTest, NamesTheWindowAsALinksLimit) {
  report_.links[0].backpressure[1] = Backpressure::kFlight;
  launch_dataplane();
  EXPECT_TRUE(becomes_true([this] {
    return call("link.list", {{"peer_id", 2}})["links"][0]["limited_by"] == "window";
  }));
}

TEST_F(ProcessTest, NamesTheReceiverAsALinksLimit) {
  report_.links[0].backpressure[1] = Backpressure::kByteCredit;
  launch_dataplane();
  EXPECT_TRUE(becomes_true([this] {
    return call("link.list", {{"peer_id", 2}})["links"][0]["limited_by"] == "receiver";
  }));
}

TEST_F(ProcessTest, NamesAnotherMachineWithItsAddress) {
  report_.started = report_.time - seconds(3'600);
  report_.stack.drops[static_cast<std::size_t>(DropReason::kArpConflict)] = 7;  // long ago
  start_dataplane();
  const auto is_named = [this] {
    return says(call("cluster.status")["problems"],
                "another live machine has this node's address, 10.0.1.1; fix: stop");
  };
  EXPECT_FALSE(is_named());
  EXPECT_TRUE(becomes_true([&] {
    ++report_.stack.drops[static_cast<std::size_t>(DropReason::kArpConflict)];
    dataplane_->set_report(report_);
    return is_named();
  }));
}

TEST(NodeModel, NamesBothAddressesOfTheNodeWhenAnotherMachineHasOne) {
  NodeConfig config;
  config.local_node = {.node_id = kOne, .bind_address = *parse_ip("10.0.1.1")};
  config.local_node.bind_address6 = parse_ip("fd00::1");
  const Nanos now = monotonic_now();
  const auto report = std::make_unique<NodeReport>();
  report->started = report->time = now;
  report->stack.drops[static_cast<std::size_t>(DropReason::kNdpConflict)] = 1;
  NodeModel model(config, now);
  model.on_attached(now);
  model.on_reports(*report, host::ApplicationsReport{}, now);
  model.tick(now);
  const std::vector<std::string> told = model.local_facts().discovery;
  ASSERT_EQ(told.size(), 1u);
  EXPECT_NE(told[0].find("address, 10.0.1.1 or fd00::1; fix: stop"), std::string::npos) << told[0];
}

TEST_F(ProcessTest, NamesTheSidesOfTheNetworkAndWhichNodesLiveBeyondACut) {
  EXPECT_TRUE(call("cluster.partitions")["partitioned"].is_null()) << "nothing is known yet";
  start_dataplane();
  const auto sides = [this] { return call("cluster.partitions")["sides"]; };
  ASSERT_TRUE(becomes_true([&] { return sides().size() == 1; }));
  EXPECT_EQ(sides()[0]["nodes"], Json::array({1, 2, 3}));

  report_.links[1].state = LinkState::kConnecting;
  dataplane_->set_report(report_);
  ASSERT_TRUE(becomes_true([&] { return sides().size() == 2; }));
  EXPECT_EQ(sides()[0]["nodes"], Json::array({1, 2}));
  EXPECT_EQ(sides()[1]["reach"], "silent");
  EXPECT_EQ(call("cluster.partitions")["partitioned"], false) << "one node is probably down";
  const Json events = call("cluster.partitions")["events"];
  ASSERT_EQ(events.size(), 1u);
  EXPECT_EQ(events[0]["kind"], "partition_began");

  // Its hellos arrive, and ours do not.
  ASSERT_TRUE(becomes_true([&] {
    ++report_.links[1].statistics.frames_received;
    dataplane_->set_report(report_);
    return sides()[1]["reach"] == "heard";
  }));
  EXPECT_EQ(call("cluster.partitions")["certain"], true);
  EXPECT_EQ(call("cluster.status")["problems"][0]["next"][0],
            "ringroad cluster partitions --node 1");
}

// Node 3 hears node 2, which does not hear it: as both say to node 1.
TEST_F(ProcessTest, NamesAOneWayCutBetweenTwoOthers) {
  start_dataplane();
  const auto cuts = [this] { return call("cluster.partitions")["cuts"]; };
  Nanos told;
  ASSERT_TRUE(becomes_true([&] {
    if (monotonic_now() - told < milliseconds(500)) return false;
    told = monotonic_now();
    const Summary summary{.node = kTwo, .links_up = node_bit(kOne)};
    post_summary(summary);
    post_record(kThree, {.hears = node_bit(kOne) | node_bit(kTwo), .summary = summary});
    return !cuts().empty();
  }));
  const Json cut = cuts()[0];
  EXPECT_EQ(cut["from_id"], 3);
  EXPECT_EQ(cut["to_id"], 2);
  EXPECT_EQ(cut["one_way"], true);
  EXPECT_EQ(cut["bridges"], Json::array({1}));
}

TEST_F(ProcessTest, TellsNoFiguresOfADataplaneThatIsGone) {
  start_dataplane();
  EXPECT_GE(call("port.list")["ports"][0]["since_seconds"].get<double>(), 59.0);
  dataplane_.reset();
  ASSERT_TRUE(becomes_true([this] { return !is_attached(); }));
  const Json status = call("node.status");
  for (const char* key : {"buffers_free", "applications", "messages_delivered_total", "drops"}) {
    EXPECT_TRUE(status[key].is_null()) << key << status[key];
  }
  EXPECT_EQ(status["loops"], Json::array());
  EXPECT_EQ(status["dataplane"]["mend"], "restart it by hand: ringroad-dataplane --config FILE");
  const Json port = call("port.list")["ports"][0];
  EXPECT_EQ(port["up"], false);
  EXPECT_LT(port["since_seconds"].get<double>(), 59.0) << "since it is down, not since it was up";
  EXPECT_TRUE(port["packets_sent_total"].is_null());
  EXPECT_TRUE(call("cluster.status")["nodes"][0]["messages_sent_per_second"].is_null());
  expect_told_in_each_view("no dataplane is attached");
}

TEST_F(ProcessTest, SaysOfALinkThatIsDownWhyAndNotHowFastItWas) {
  report_.links[1].state = LinkState::kConnecting;
  report_.links[1].since = report_.time - seconds(31);
  launch_dataplane();
  ASSERT_TRUE(becomes_true([this] { return links_up() == 1; }));
  const Json link = call("link.list", {{"peer_id", 3}})["links"][0];
  EXPECT_TRUE(link["round_trip_seconds"].is_null());
  EXPECT_TRUE(link["round_trip_p99_seconds"].is_null());
  ASSERT_EQ(link["problems"].size(), 1u) << link["problems"];
  EXPECT_EQ(
      link["problems"][0]["text"].get<std::string>().find("node 3: not heard by node 1 for 3"), 0u)
      << link["problems"];
  EXPECT_EQ(call("link.list", {{"peer_id", 2}})["links"][0]["problems"], Json::array());
}

TEST_F(ProcessTest, NamesTheProgramThatDoesNotReadAndMessagesThatFindNone) {
  start_dataplane();
  host::ApplicationsReport applications{};
  applications.count = 2;
  for (std::uint32_t i = 0; i < 2; ++i) {
    applications.rows[i].application_id = 7 + i;
    applications.rows[i].process_id = 4'711 + i;
    std::memcpy(applications.rows[i].name, "gen\xff", 4);
  }
  Json answer;
  ASSERT_TRUE(becomes_true([&] {
    // Both have too much to do at times; one of them goes on reading.
    ++applications.rows[0].counts.receive_busy;
    ++applications.rows[1].counts.receive_busy;
    applications.rows[0].counts.messages_received += 2;
    dataplane_->set_applications(applications);
    report_.node.messages_no_receiver += 100;
    dataplane_->set_report(report_);
    answer = call("app.list");
    return answer["problems"].size() == 2;
  })) << answer;
  EXPECT_EQ(answer["applications"][0]["does_read"], true);
  EXPECT_EQ(answer["applications"][1]["does_read"], false);
  EXPECT_EQ(answer["problems"][0]["text"],
            "node 1: messages wait for gen\xef\xbf\xbd (process 4712), which does not read: "
            "continue or restart it");
  EXPECT_TRUE(says(answer["problems"][1], "no program is bound"));
}

// A slow link: no credit at every look, and node 2 tells that no program of its is behind.
TEST_F(ProcessTest, BlamesASlowLinkOnceThePeerHadTimeToTellOfAProgram) {
  report_.links[0].unresolved[3] = 512;
  report_.links[0].backpressure[3] = Backpressure::kMessageCredit;
  launch_dataplane();
  Summary summary;
  summary.node = kTwo;
  summary.links_configured = 2;
  summary.links_up = node_bit(kOne) | node_bit(kThree);
  std::set<std::string> said;
  int looks = 0;
  EXPECT_TRUE(becomes_true([&] {
    // Node 2 tells nothing before, so that a busy machine does not miss the first of them.
    if (!said.empty() && looks++ % 20 == 0) post_summary(summary);
    const Json problems = call("link.list", {{"peer_id", 2}})["links"][0]["problems"];
    if (!problems.empty()) said.insert(problems[0]["text"].get<std::string>());
    return said.size() == 2;
  }));
  const std::string front =
      "node 1: 512 messages at priority 3 wait for node 2: the link does not carry them fast "
      "enough, ";
  EXPECT_EQ(said, (std::set<std::string>{front + "and no program there is behind with reading",
                                         front + "or a program there does not read"}));
}

TEST_F(ProcessTest, TellsItsClockAndReportsThatOfAPeerIfItDiffers) {
  start_dataplane();
  std::uint32_t clock = 0;
  ASSERT_TRUE(becomes_true([&] { return (clock = record_sent_to(kTwo).clock_seconds) != 0; }));
  EXPECT_TRUE(becomes_true([&] {
    post_record(kTwo, {.summary = Summary{}, .clock_seconds = clock + 3 * 86'400 + 3'600});
    return call("cluster.status").dump().find("node 2: its clock is 3 d ahead of node 1") !=
           std::string::npos;
  }));
}

}  // namespace
}  // namespace ringroad::control::test
