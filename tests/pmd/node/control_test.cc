// The control process as a node sees it, over the real channel: its commands, messages between two
// nodes' control processes, and the reports it can read.
#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <vector>

#include "dataplane/host/control_attachment.h"
#include "dataplane/loop/loop.h"
#include "dataplane/process/control_endpoint.h"
#include "dataplane/process/node_changes.h"
#include "dataplane/system/clock.h"
#include "tests/pmd/node/node_pair.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

using host::ControlAttachment;
using host::ControlCommand;
using host::ControlCommandKind;
using host::ControlEvent;
using host::ControlEventKind;
using host::ControlResult;

template <typename Parameters>
std::string bytes_of(const Parameters& parameters) {
  return {reinterpret_cast<const char*>(&parameters), sizeof parameters};
}

// All that stands around one node's control process, without its threads: step() is their work.
struct ControlSide {
  ControlSide(Node& attached_node, const std::string& socket) : node(attached_node) {
    host::HostServerConfig config;
    config.socket = socket;
    config.self = node.sender().self();
    config.started_config = "as it was started";
    server = *host::HostServer::create(config);
    endpoint = std::make_unique<ControlEndpoint>(lanes);
    changes = std::make_unique<NodeChanges>(
        NodeChanges::Parts{.lanes = lanes,
                           .server = server.get(),
                           .control = endpoint.get(),
                           .has_room = [this](std::size_t) { return has_room; },
                           .next_seed = [] { return 7; }});
    RR_CHECK(loop.add(*changes).ok());
  }
  void step(Nanos now) {
    server->service(monotonic_now());
    changes->poll(now);
    changes->serve(now);
    if (attachment == nullptr || !reads) return;
    ControlEvent event;
    while (attachment->poll_event(event)) events.push_back(event);
  }

  Node& node;
  Loop loop{Loop::Options{}};
  Lanes lanes{node, loop};
  std::unique_ptr<host::HostServer> server;
  std::unique_ptr<ControlEndpoint> endpoint;
  std::unique_ptr<NodeChanges> changes;
  std::unique_ptr<ControlAttachment> attachment;
  std::vector<ControlEvent> events;
  bool has_room = true;
  bool reads = true;  // false: a control process that hangs
};

class Control : public NodePair {
 protected:
  void SetUp() override {
    NodePair::SetUp();
    for (int i = 0; i < 2; ++i) {
      sides_[i] = std::make_unique<ControlSide>(*nodes_[i], socket_of(i));
    }
    ASSERT_TRUE(connect());
  }
  void TearDown() override {
    // Nodes first: they tell their endpoints what became of their messages no more.
    NodePair::TearDown();
    sides_[0].reset();
    sides_[1].reset();
  }
  void after_pass() override {
    for (auto& side : sides_) {
      if (side) side->step(now_);
    }
  }

  std::string socket_of(int i) const {
    return directory_ / ("node-" + std::to_string(i + 1) + ".sock");
  }
  void attach(int i) {
    auto connected = ControlAttachment::connect(socket_of(i));
    ASSERT_TRUE(connected.ok()) << connected.status();
    auto attachment = std::move(*connected);
    ASSERT_TRUE(
        run_until([&] { return attachment->greet() == ControlAttachment::Greeting::kAttached; }));
    sides_[i]->attachment = std::move(attachment);
    ASSERT_TRUE(run_until([&] { return sides_[i]->server->has_control(); }));
  }
  void detach(int i) {
    sides_[i]->attachment.reset();
    ASSERT_TRUE(run_until([&] { return !sides_[i]->server->has_control(); }));
  }

  // False when the ring is full. The command has the number request_.
  bool post(int i, ControlCommandKind kind, std::uint16_t node = 0, std::uint64_t value = 0,
            const std::string& payload = "", std::uint32_t type = 0) {
    ControlCommand command{};
    command.kind = kind;
    command.node = node;
    command.type = type;
    command.request = ++request_;
    command.value = value;
    command.length = static_cast<std::uint32_t>(payload.size());
    std::memcpy(command.payload, payload.data(), std::min(payload.size(), sizeof command.payload));
    return sides_[i]->attachment->post_command(command);
  }
  // Posts a command and returns its result's event; kNone when none came.
  ControlEvent ask(int i, ControlCommandKind kind, std::uint16_t node = 0, std::uint64_t value = 0,
                   const std::string& payload = "", std::uint32_t type = 0) {
    EXPECT_TRUE(post(i, kind, node, value, payload, type));
    const auto find = [&] {
      return std::ranges::find_if(sides_[i]->events, [&](const ControlEvent& event) {
        return event.kind == ControlEventKind::kResult && event.request == request_;
      });
    };
    if (!run_until([&] { return find() != sides_[i]->events.end(); })) return {};
    return *find();
  }
  // Until a report of the first node fulfils the condition. Reports are long: one is read every
  // millisecond, and not after each pass.
  template <typename Condition>
  bool run_until_reported(NodeReport& report, Condition condition) {
    Nanos next = now_;
    return run_until([&] {
      if (now_ < next) return false;
      next = now_ + milliseconds(1);
      return sides_[0]->attachment->read_report(report) && condition();
    });
  }
  // Sends a command, waits for it, and returns its result.
  ControlResult run(int i, ControlCommandKind kind, std::uint16_t node = 0, std::uint64_t value = 0,
                    const std::string& payload = "", std::uint32_t type = 0) {
    const ControlEvent event = ask(i, kind, node, value, payload, type);
    EXPECT_EQ(event.kind, ControlEventKind::kResult) << "no answer";
    return event.result;
  }
  // Node 1's control process sends a message to that of node 2.
  ControlResult send_to_other(const std::string& text) {
    return run(0, ControlCommandKind::kSend, 2, 0, text, host::kSystemControl);
  }
  std::string peer_at(std::uint16_t node, std::uint16_t port = kUdpPortDefault,
                      const IpAddress& second_address = {}, std::uint16_t second_port = 0) {
    return bytes_of(host::PeerParameters{.address = Ipv4Address{0x0a4d0000u + node},
                                         .second_address = second_address,
                                         .port = port,
                                         .second_port = second_port});
  }

  TemporaryDirectory directory_;
  std::unique_ptr<ControlSide> sides_[2];
  std::uint64_t request_ = 1'000;
};

TEST_F(Control, APingGoesThroughTheLinkAndTellsItsTime) {
  attach(0);
  const ControlEvent pong = ask(0, ControlCommandKind::kPing, 2, 0, std::string(1'024, 'p'));
  EXPECT_EQ(pong.result, ControlResult::kDone);
  EXPECT_GT(pong.value, 0u);
  EXPECT_LT(pong.value, 1'000'000u) << "passes of 5 us";
  EXPECT_EQ(run(0, ControlCommandKind::kPing, 9), ControlResult::kNoSuchNode);
}

TEST_F(Control, MessagesReachTheOtherControlProcessOrAreToldToHaveNoReceiver) {
  attach(0);
  EXPECT_EQ(send_to_other("hello"), ControlResult::kNoReceiver);
  attach(1);
  EXPECT_EQ(send_to_other("hello"), ControlResult::kDone);
  ASSERT_EQ(sides_[1]->events.size(), 1u);
  const ControlEvent& event = sides_[1]->events.front();
  EXPECT_EQ(event.kind, ControlEventKind::kMessage);
  EXPECT_EQ(event.node, 1);
  EXPECT_EQ(event.type, host::kSystemControl);
  EXPECT_EQ(std::string(reinterpret_cast<const char*>(event.payload), event.length), "hello");
}

TEST_F(Control, AControlProcessThatHangsHoldsUpNobodyElsesMessages) {
  attach(0);
  attach(1);
  sides_[1]->reads = false;
  int done = 0, refused = 0;
  for (std::uint32_t i = 0; i < 2 * host::kControlRing; ++i) {
    const auto result = send_to_other("summary");
    done += result == ControlResult::kDone;
    refused += result == ControlResult::kNoReceiver;
  }
  EXPECT_EQ(done + refused, static_cast<int>(2 * host::kControlRing));
  EXPECT_GT(done, 0);
  EXPECT_GT(refused, 0);
  EXPECT_EQ(run(0, ControlCommandKind::kPing, 2), ControlResult::kDone);
}

TEST_F(Control, DatagramsReachTheControlProcessThatWantsThem) {
  attach(0);
  attach(1);
  const std::string header = bytes_of(
      host::DatagramParameters{.address = kDiscoveryGroup, .port = kDiscoveryPort, .reserved = {}});
  const auto send_datagram = [&](const std::string& bytes) {
    return run(0, ControlCommandKind::kSendDatagram, 0, 0, header + bytes);
  };
  EXPECT_EQ(send_datagram("early"), ControlResult::kDone);
  EXPECT_EQ(run(1, ControlCommandKind::kReceiveDatagrams, 0, 2), ControlResult::kMalformed);
  EXPECT_EQ(run(1, ControlCommandKind::kReceiveDatagrams, 0, 1), ControlResult::kDone);
  sides_[1]->events.clear();
  EXPECT_EQ(send_datagram(""), ControlResult::kMalformed);
  EXPECT_EQ(send_datagram(std::string(kDatagramBytesMax + 1, 'x')), ControlResult::kMalformed);
  EXPECT_EQ(send_datagram("beacon"), ControlResult::kDone);
  ASSERT_TRUE(run_until([&] { return !sides_[1]->events.empty(); }));
  const ControlEvent event = sides_[1]->events.front();
  EXPECT_EQ(event.kind, ControlEventKind::kDatagram);
  ASSERT_EQ(event.length, header.size() + 6);
  EXPECT_EQ(std::memcmp(event.payload + header.size(), "beacon", 6), 0);

  detach(1);
  attach(1);
  EXPECT_EQ(send_datagram("late"), ControlResult::kDone);
  EXPECT_EQ(run(1, ControlCommandKind::kPing, 1), ControlResult::kDone);
  EXPECT_EQ(sides_[1]->events.size(), 2u) << "the next control process has not asked";
}

TEST_F(Control, ApplicationsNeverSeeTheSystemsMessages) {
  attach(0);
  ASSERT_EQ(nodes_[1]->bind(0, MessageType{}, BindMode::kCatchAll), BindResult::kBound);
  EXPECT_EQ(send_to_other("hello"), ControlResult::kNoReceiver);
  EXPECT_TRUE(endpoints_[1].received.empty());
}

TEST_F(Control, AnAnswerNeverReachesTheNextControlProcess) {
  attach(0);
  ASSERT_TRUE(post(0, ControlCommandKind::kPing, 2));
  const std::uint64_t unanswered = request_;
  nodes_[0]->poll(now_);  // it leaves, and is not answered yet
  detach(0);
  attach(0);
  EXPECT_EQ(run(0, ControlCommandKind::kPing, 2), ControlResult::kDone);
  for (const ControlEvent& event : sides_[0]->events) EXPECT_NE(event.request, unanswered);
}

TEST_F(Control, ManyPingsAtOnceAreEachAnsweredOnce) {
  attach(0);
  std::vector<std::uint64_t> asked;
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(post(0, ControlCommandKind::kPing, 2));
    asked.push_back(request_);
  }
  ASSERT_TRUE(run_until([&] { return sides_[0]->events.size() >= asked.size(); }));
  std::map<std::uint64_t, int> answers;
  int done = 0;
  for (const ControlEvent& event : sides_[0]->events) {
    ++answers[event.request];
    done += event.result == ControlResult::kDone;
  }
  for (const std::uint64_t request : asked) EXPECT_EQ(answers[request], 1);
  EXPECT_GE(done, 100) << "the others were refused as too many";
}

// Sends more commands than the events' ring could hold, while control does not read and another
// node's messages arrive. Commands without room wait in their ring; none is lost or answered twice.
TEST_F(Control, EachCommandIsAnsweredOnceHoweverLateItsControlProcessReads) {
  attach(0);
  attach(1);
  sides_[0]->reads = false;
  sides_[0]->has_room = false;
  std::map<std::uint64_t, int> answers;
  // One before the threes, so that the ring's last places fall in the middle of three.
  ASSERT_TRUE(post(0, ControlCommandKind::kResetLink, 9));
  answers[request_] = 0;
  bool is_full = false;
  for (std::uint16_t i = 0; i < 200 && !is_full; ++i) {
    const auto peer = static_cast<std::uint16_t>(3 + i % 60);
    const bool took_all = post(0, ControlCommandKind::kAddPeer, peer, 0, peer_at(peer)) &&
                          post(0, ControlCommandKind::kPing, 2) &&
                          post(0, ControlCommandKind::kResetLink, 9);
    for (std::uint64_t k = request_ - 2; took_all && k <= request_; ++k) answers[k] = 0;
    is_full = !took_all;
    EXPECT_EQ(run(1, ControlCommandKind::kPing, 1), ControlResult::kDone);
  }
  EXPECT_TRUE(is_full) << "control is told that no more can be posted";
  EXPECT_GT(answers.size(), host::kControlRing) << "those in both rings";
  EXPECT_TRUE(run_until([&] { return sides_[0]->endpoint->arm(); }))
      << "commands that may not be taken keep no loop awake";
  sides_[0]->endpoint->disarm();
  sides_[0]->reads = true;
  const auto is_answered = [&] {
    for (const ControlEvent& event : sides_[0]->events) {
      if (event.kind == ControlEventKind::kResult) ++answers[event.request];
    }
    sides_[0]->events.clear();
    return std::ranges::all_of(answers, [](const auto& one) { return one.second > 0; });
  };
  ASSERT_TRUE(run_until(is_answered));
  for (const auto& [request, count] : answers) EXPECT_EQ(count, 1) << request;
  const auto report = std::make_unique<NodeReport>();
  EXPECT_TRUE(run_until_reported(
      *report, [&] { return report->control.commands == report->control.answers; }));
  EXPECT_EQ(report->control.unanswered, 0u);
}

TEST_F(Control, CountsCommandsWhoseControlProcessHasGone) {
  attach(0);
  nodes_[1].reset();  // so that a ping stays unanswered
  sides_[1].reset();
  ASSERT_TRUE(post(0, ControlCommandKind::kPing, 2));
  nodes_[0]->poll(now_);
  detach(0);
  attach(0);
  const auto report = std::make_unique<NodeReport>();
  EXPECT_TRUE(run_until_reported(*report, [&] { return report->control.unanswered == 1; }));
  EXPECT_EQ(report->control.commands, 1u);
  EXPECT_EQ(report->control.answers, 0u);
}

TEST_F(Control, ALinkIsResetAndComesBack) {
  attach(0);
  const std::uint64_t sessions = nodes_[0]->link(NodeId{2})->statistics().sessions;
  EXPECT_EQ(run(0, ControlCommandKind::kResetLink, 2), ControlResult::kDone);
  EXPECT_TRUE(
      run_until([&] { return nodes_[0]->link(NodeId{2})->statistics().sessions == sessions + 1; }));
  EXPECT_EQ(run(0, ControlCommandKind::kResetLink, 3), ControlResult::kNoSuchNode);
}

TEST_F(Control, TimersAndIdlePolicyChangeWithinTheirRange) {
  attach(0);
  EXPECT_EQ(run(0, ControlCommandKind::kSetDeadAfter, 0, 100), ControlResult::kDone);
  EXPECT_EQ(run(0, ControlCommandKind::kSetDeadAfter, 0, 1), ControlResult::kMalformed);
  EXPECT_EQ(run(0, ControlCommandKind::kSetIdle, 0, 1), ControlResult::kDone);
  EXPECT_TRUE(sides_[0]->server->never_sleeps());
  EXPECT_EQ(run(0, ControlCommandKind::kSetIdle, 0, 2), ControlResult::kMalformed);
  auto report = std::make_unique<NodeReport>();
  EXPECT_TRUE(run_until_reported(*report, [&] {
    return report->idle == IdlePolicy::kPoll && report->dead_after == milliseconds(100);
  })) << "what control set is reported";
  // The new time holds: a peer that falls silent is dead after 100 ms, not after a second.
  nodes_[1].reset();
  sides_[1].reset();
  ASSERT_EQ(send(0, "anybody there?", 1), SendResult::kAccepted);
  const Nanos before = now_;
  ASSERT_TRUE(run_until([&] { return !nodes_[0]->sender().is_connected(NodeId{2}); }));
  EXPECT_LT((now_ - before).count, milliseconds(400).count);
}

TEST_F(Control, APeerIsAddedSpeaksAndIsRemoved) {
  attach(0);
  // Node 2 leaves and comes back under node 1's eyes.
  EXPECT_EQ(run(0, ControlCommandKind::kRemovePeer, 2), ControlResult::kDone);
  EXPECT_EQ(nodes_[0]->link(NodeId{2}), nullptr);
  EXPECT_EQ(send(0, "x", 1), SendResult::kNoSuchNode);
  EXPECT_TRUE(nodes_[0]->sender().peers().empty());
  EXPECT_EQ(run(0, ControlCommandKind::kRemovePeer, 2), ControlResult::kNoSuchNode);
  EXPECT_EQ(run(0, ControlCommandKind::kAddPeer, 2, 0, peer_at(2)), ControlResult::kDone);
  EXPECT_EQ(nodes_[0]->sender().peers().size(), 1U);
  ASSERT_TRUE(connect_and_bind());
  ASSERT_EQ(send(0, "again", 2), SendResult::kAccepted);
  ASSERT_TRUE(run_until([&] { return !endpoints_[0].outcomes.empty(); }));
  EXPECT_EQ(endpoints_[1].received, std::vector<std::string>{"again"});
}

// Nobody is at its first endpoint.
TEST_F(Control, AnAddedPeerIsFoundAtItsSecondEndpoint) {
  attach(0);
  ASSERT_EQ(run(0, ControlCommandKind::kRemovePeer, 2), ControlResult::kDone);
  std::string parameters = peer_at(99, kUdpPortDefault, Ipv4Address{0x0a4d0002u}, kUdpPortDefault);
  ASSERT_EQ(run(0, ControlCommandKind::kAddPeer, 2, 0, parameters), ControlResult::kDone);
  EXPECT_TRUE(run_until([&] { return nodes_[0]->sender().is_connected(NodeId{2}); }));
}

TEST_F(Control, TheSumsOverLinksKeepTheCountsOfARemovedOne) {
  attach(0);
  ASSERT_EQ(nodes_[1]->bind(0, MessageType{7}, BindMode::kExclusive), BindResult::kBound);
  ASSERT_EQ(send(0, "counted", 1), SendResult::kAccepted);
  ASSERT_TRUE(run_until([&] { return !endpoints_[0].outcomes.empty(); }));
  const std::uint64_t sent = nodes_[0]->link(NodeId{2})->statistics().messages_sent;
  EXPECT_EQ(run(0, ControlCommandKind::kRemovePeer, 2), ControlResult::kDone);
  auto report = std::make_unique<NodeReport>();
  ASSERT_TRUE(run_until_reported(*report, [&] { return report->link_count == 0; }));
  EXPECT_EQ(report->sum_of_links().messages_sent, sent);
  EXPECT_GE(sent, 1u);
}

TEST_F(Control, PeersThatCannotComeAreRefusedWithTheReason) {
  attach(0);
  const auto add = [&](std::uint16_t node, const std::string& parameters) {
    return run(0, ControlCommandKind::kAddPeer, node, 0, parameters);
  };
  EXPECT_EQ(add(2, peer_at(2)), ControlResult::kExists);
  EXPECT_EQ(add(1, peer_at(1)), ControlResult::kExists) << "the node itself";
  EXPECT_EQ(add(0, peer_at(3)), ControlResult::kMalformed);
  EXPECT_EQ(add(65, peer_at(3)), ControlResult::kMalformed);
  EXPECT_EQ(add(3, "short"), ControlResult::kMalformed);
  EXPECT_EQ(add(3, peer_at(3, 0)), ControlResult::kMalformed);
  EXPECT_EQ(add(3, peer_at(3, kUdpPortDefault, Ipv4Address{1}, 0)), ControlResult::kMalformed);
  sides_[0]->has_room = false;
  EXPECT_EQ(add(3, peer_at(3)), ControlResult::kNoRoom);
  EXPECT_EQ(nodes_[0]->link(NodeId{3}), nullptr);
}

// A message under way to a peer that is removed ends, and is told.
TEST_F(Control, WhatIsOnItsWayToARemovedPeerEnds) {
  attach(0);
  endpoints_[1].busy = true;
  ASSERT_EQ(nodes_[1]->bind(0, MessageType{7}, BindMode::kExclusive), BindResult::kBound);
  const std::string text(100, 'x');
  for (std::uint64_t token = 1; token <= 50; ++token) {
    ASSERT_EQ(send(0, text, token), SendResult::kAccepted);
  }
  EXPECT_EQ(run(0, ControlCommandKind::kRemovePeer, 2), ControlResult::kDone);
  EXPECT_EQ(endpoints_[0].outcomes.size(), 50u);
}

TEST_F(Control, TheReportCountsWhatTheNodeDid) {
  attach(0);
  ASSERT_EQ(nodes_[1]->bind(0, MessageType{7}, BindMode::kExclusive), BindResult::kBound);
  ASSERT_EQ(send(0, "counted", 1), SendResult::kAccepted);
  auto report = std::make_unique<NodeReport>();
  ASSERT_TRUE(run_until_reported(*report, [&] {
    return report->link_count == 1 && report->links[0].statistics.outcome(Outcome::kDelivered) == 1;
  }));
  EXPECT_EQ(sides_[0]->attachment->started_config(), "as it was started");
  EXPECT_EQ(report->links[0].peer, NodeId{2});
  EXPECT_EQ(report->links[0].address, Ipv4Address{0x0a4d0002u});
  EXPECT_EQ(report->links[0].port, kUdpPortDefault);
  EXPECT_EQ(report->links[0].state, LinkState::kUp);
  EXPECT_GE(report->links[0].statistics.round_trip.count(), 1u);
  EXPECT_EQ(report->buffers, 2'047u);
  EXPECT_GT(report->buffers_free, 0u);
}

TEST_F(Control, ACaptureSeesBothDirectionsCutToItsLength) {
  attach(0);
  const std::string parameters = bytes_of(host::CaptureParameters{
      .snap_bytes = 64, .directions = host::kCaptureIn | host::kCaptureOut});
  ASSERT_EQ(run(0, ControlCommandKind::kStartCapture, 0, 0, parameters), ControlResult::kDone);
  EXPECT_EQ(run(0, ControlCommandKind::kStartCapture, 0, 0, parameters), ControlResult::kExists);
  EXPECT_EQ(run(0, ControlCommandKind::kPing, 2, 0, std::string(500, 'p')), ControlResult::kDone);
  int seen[2] = {};
  host::CapturedPacket packet;
  std::span<const std::byte> bytes;
  while (sides_[0]->attachment->poll_packet(packet, bytes)) {
    ++seen[packet.direction == host::kCaptureOut];
    EXPECT_LE(bytes.size(), 64u);
    EXPECT_GE(packet.length, bytes.size());
    ASSERT_GE(bytes.size(), 14u);
    EXPECT_EQ(bytes[12], std::byte{0x08}) << "IPv4 or ARP";
  }
  EXPECT_GE(seen[0], 1);
  EXPECT_GE(seen[1], 1);
  ASSERT_EQ(run(0, ControlCommandKind::kStopCapture), ControlResult::kDone);
  EXPECT_EQ(run(0, ControlCommandKind::kPing, 2), ControlResult::kDone);
  EXPECT_FALSE(sides_[0]->attachment->poll_packet(packet, bytes)) << "captured after the end";
}

std::string trace_parameters(std::uint32_t time_ms, std::uint16_t to, std::uint16_t from) {
  return bytes_of(
      host::TraceParameters{.every = 1, .time_ms = time_ms, .to = to, .from = from, .reserved = 0});
}

// The first record that the node's dataplane hands over; kNone when there is none.
TraceRecord first_record(ControlAttachment& attachment) {
  host::CapturedPacket packet;
  std::span<const std::byte> bytes;
  TraceRecord record;
  if (!attachment.poll_packet(packet, bytes)) return {};
  EXPECT_EQ(packet.direction, host::kCaptureTrace);
  EXPECT_EQ(bytes.size(), sizeof record);
  std::memcpy(&record, bytes.data(), std::min(bytes.size(), sizeof record));
  return record;
}

TEST_F(Control, BothNodesTellTheirHalfOfATracedMessage) {
  attach(0);
  attach(1);
  ASSERT_EQ(nodes_[1]->bind(0, MessageType{7}, BindMode::kExclusive), BindResult::kBound);
  const auto start = [&](int i, const std::string& parameters) {
    return run(i, ControlCommandKind::kStartTrace, 0, 0, parameters);
  };
  ASSERT_EQ(start(1, trace_parameters(10'000, 0, 1)), ControlResult::kDone);
  ASSERT_EQ(start(0, trace_parameters(10'000, 2, 0)), ControlResult::kDone);
  ASSERT_NE(endpoints_[0].trace, nullptr);
  EXPECT_EQ(endpoints_[1].trace, nullptr) << "what programs there send is of no interest";

  ASSERT_EQ(send(0, "traced", 5), SendResult::kAccepted);
  endpoints_[0].trace->on_taken(reinterpret_cast<const std::byte*>(texts_.back().data()), 0,
                                monotonic_now());
  TraceRecord sent, received;
  ASSERT_TRUE(run_until([&] {
    if (sent.event == TraceEvent::kNone) sent = first_record(*sides_[0]->attachment);
    if (received.event == TraceEvent::kNone) received = first_record(*sides_[1]->attachment);
    return sent.event != TraceEvent::kNone && received.event != TraceEvent::kNone;
  }));
  EXPECT_EQ(sent.event, TraceEvent::kSent);
  EXPECT_EQ(received.event, TraceEvent::kReceived);
  EXPECT_EQ(sent.length, 6u);
  EXPECT_EQ(sent.committed, Nanos{}) << "there was no stamp";
  EXPECT_EQ(sent.packet, received.packet);
  EXPECT_EQ(sent.session, received.session);
  EXPECT_EQ(sent.to, received.to);
  const Nanos times[] = {sent.taken,     sent.first,      sent.second,
                         received.first, received.second, received.delivered};
  EXPECT_TRUE(std::ranges::is_sorted(times));
  EXPECT_EQ(endpoints_[1].received, std::vector<std::string>{"traced"});

  ASSERT_EQ(run(0, ControlCommandKind::kStopTrace), ControlResult::kDone);
  EXPECT_EQ(endpoints_[0].trace, nullptr);
}

TEST_F(Control, ATraceEndsWithItsTimeOrItsControlProcess) {
  attach(0);
  const auto start = [&](std::uint32_t time_ms) {
    return run(0, ControlCommandKind::kStartTrace, 0, 0, trace_parameters(time_ms, 2, 0));
  };
  EXPECT_EQ(start(0), ControlResult::kMalformed);
  EXPECT_EQ(start(host::kTraceMsMax + 1), ControlResult::kMalformed);
  EXPECT_EQ(endpoints_[0].trace, nullptr);
  ASSERT_EQ(start(300), ControlResult::kDone);
  ASSERT_NE(endpoints_[0].trace, nullptr);
  EXPECT_TRUE(run_until([&] { return endpoints_[0].trace == nullptr; }, seconds(1)));
  ASSERT_EQ(start(10'000), ControlResult::kDone);
  ASSERT_NE(endpoints_[0].trace, nullptr);
  detach(0);
  EXPECT_TRUE(run_until([&] { return endpoints_[0].trace == nullptr; }));
}

TEST_F(Control, NonsenseIsAnsweredAsMalformed) {
  attach(0);
  EXPECT_EQ(run(0, static_cast<ControlCommandKind>(200)), ControlResult::kMalformed);
  EXPECT_EQ(run(0, ControlCommandKind::kSend, 2, 0, "x", host::kSystemEchoReply),
            ControlResult::kMalformed);
  EXPECT_EQ(run(0, ControlCommandKind::kStartCapture, 0, 0, "x"), ControlResult::kMalformed);
  EXPECT_EQ(run(0, ControlCommandKind::kPing, 2, 0, std::string(2'000, 'x')),
            ControlResult::kMalformed);
}

}  // namespace
}  // namespace ringroad
