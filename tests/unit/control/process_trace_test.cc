// Traces: what a client gets when its node and a peer tell their halves, and who may not have one.
#include <future>

#include "control/core/trace_message.h"
#include "process_fixture.h"

namespace ringroad::control::test {
namespace {

class TraceTest : public ProcessTest {
 protected:
  // The latest message of the kind that control sent to the node.
  std::optional<TraceMessage> told_to(NodeId node, TraceMessage::Kind kind) {
    std::optional<TraceMessage> latest;
    for (const host::ControlCommand& command : sent_to(node, host::kSystemTrace)) {
      const auto message = decode_trace_message({command.payload, command.length});
      if (message && message->kind == kind) latest = message;
    }
    return latest;
  }
  void receive_from(NodeId node, const TraceMessage& message) {
    dataplane_->post_message(node, host::kSystemTrace, encode(message));
  }
  // As this node's dataplane hands it over.
  void record(const TraceRecord& half) {
    const auto bytes = std::as_bytes(std::span{&half, 1});
    dataplane_->capture({.time = monotonic_now(),
                         .length = sizeof half,
                         .captured_length = sizeof half,
                         .direction = host::kCaptureTrace},
                        {bytes.begin(), bytes.end()});
  }
  int count_of(ControlCommandKind kind) {
    return static_cast<int>(std::ranges::count_if(
        dataplane_->commands(), [kind](const auto& command) { return command.kind == kind; }));
  }
};

TEST_F(TraceTest, PutsTheHalvesOfBothNodesTogether) {
  start_dataplane();
  auto answer = std::async(std::launch::async, [this] {
    return call("trace", {{"peer_id", 2}, {"every", 1}, {"messages_max", 1}, {"seconds_max", 20}});
  });
  std::optional<TraceMessage> ask;
  ASSERT_TRUE(becomes_true([&] {
    ask = told_to(kTwo, TraceMessage::Kind::kAsk);
    return ask && count_of(ControlCommandKind::kStartTrace) == 1;
  }));
  EXPECT_FALSE(told_to(kThree, TraceMessage::Kind::kAsk)) << "not asked for";
  TestClient other(directory_ / "control.sock");
  EXPECT_EQ(kind_of(other.call("trace")), "conflict");

  const Nanos begin = monotonic_now();
  record({.event = TraceEvent::kSent,
          .priority = Priority{1},
          .from = kOne,
          .to = kTwo,
          .session = 5,
          .length = 64,
          .packet = 7,
          .called = begin,
          .committed = begin + Nanos{10},
          .taken = begin + Nanos{30},
          .first = begin + Nanos{60},
          .second = begin + Nanos{100}});
  const TraceRecord there{.event = TraceEvent::kReceived,
                          .priority = Priority{1},
                          .from = kOne,
                          .to = kTwo,
                          .session = 5,
                          .packet = 7,
                          .first = begin + Nanos{300},
                          .second = begin + Nanos{350},
                          .delivered = begin + Nanos{400}};
  receive_from(kTwo, {.kind = TraceMessage::Kind::kRecords,
                      .trace = ask->trace,
                      .machine = ask->machine,
                      .records = {there}});
  const Json result = answer.get();
  ASSERT_EQ(result["messages"].size(), 1u) << result;
  const Json& message = result["messages"][0];
  EXPECT_EQ(message["peer_id"], 2);
  EXPECT_EQ(message["total_nanoseconds"], 400);
  EXPECT_EQ(message["stages_nanoseconds"], (Json{{"program", 10},
                                                 {"ring", 20},
                                                 {"batch", 30},
                                                 {"seal", 40},
                                                 {"wire", 200},
                                                 {"open", 50},
                                                 {"deliver", 50}}));
  EXPECT_EQ(result["peers"],
            Json::array({{{"peer_id", 2}, {"answer", "watches"}, {"same_clock", true}}}));
  EXPECT_TRUE(becomes_true([&] {
    return told_to(kTwo, TraceMessage::Kind::kEnd) && count_of(ControlCommandKind::kStopTrace) == 1;
  })) << "both ends stop";
}

TEST_F(TraceTest, EndsWithItsClient) {
  start_dataplane();
  {
    TestClient leaving(directory_ / "control.sock");
    leaving.send(R"({"jsonrpc":"2.0","id":1,"method":"trace","params":{"seconds_max":60}})"
                 "\n");
    ASSERT_TRUE(becomes_true([&] { return count_of(ControlCommandKind::kStartTrace) == 1; }));
  }
  EXPECT_TRUE(becomes_true([&] { return count_of(ControlCommandKind::kStopTrace) == 1; }));
}

TEST_F(TraceTest, WatchesForOnePeerAtATime) {
  start_dataplane();
  const TraceMessage ask{
      .kind = TraceMessage::Kind::kAsk, .trace = 9, .every = 10, .time_ms = 60'000};
  receive_from(kTwo, ask);
  ASSERT_TRUE(
      becomes_true([&] { return told_to(kTwo, TraceMessage::Kind::kWatches).has_value(); }));
  receive_from(kThree, ask);
  EXPECT_TRUE(becomes_true([&] { return told_to(kThree, TraceMessage::Kind::kBusy).has_value(); }));
  const Json refused = client_->call("trace");
  EXPECT_EQ(kind_of(refused), "conflict");
  EXPECT_TRUE(says(refused, "node 2 traces"));

  record({.event = TraceEvent::kReceived,
          .from = kTwo,
          .to = kOne,
          .packet = 7,
          .first = Nanos{1},
          .second = Nanos{2},
          .delivered = Nanos{3}});
  ASSERT_TRUE(
      becomes_true([&] { return told_to(kTwo, TraceMessage::Kind::kRecords).has_value(); }));
  EXPECT_EQ(told_to(kTwo, TraceMessage::Kind::kRecords)->records.size(), 1u);
  receive_from(kTwo, {.kind = TraceMessage::Kind::kEnd, .trace = 9});
  EXPECT_TRUE(becomes_true([&] { return count_of(ControlCommandKind::kStopTrace) == 1; }));
}

TEST_F(TraceTest, IsNotStoppedByTheLateEndOfAPeersTrace) {
  start_dataplane();
  receive_from(kTwo, {.kind = TraceMessage::Kind::kAsk, .trace = 9, .time_ms = 1});
  ASSERT_TRUE(
      becomes_true([&] { return told_to(kTwo, TraceMessage::Kind::kWatches).has_value(); }));
  ASSERT_TRUE(becomes_true([&] {
    return client_->call("trace", {{"seconds_max", 0.01}}).contains("result");
  })) << "the peer's time is over";
  receive_from(kTwo, {.kind = TraceMessage::Kind::kEnd, .trace = 9});
  receive_from(kThree, {.kind = TraceMessage::Kind::kAsk, .trace = 10, .time_ms = 1});
  ASSERT_TRUE(
      becomes_true([&] { return told_to(kThree, TraceMessage::Kind::kWatches).has_value(); }));
  EXPECT_EQ(count_of(ControlCommandKind::kStopTrace), 1) << "its own end";
}

TEST_F(TraceTest, NamesWhatIsWrongWithAPeer) {
  start_dataplane();
  EXPECT_EQ(kind_of(call("trace", {{"peer_id", 9}})), "not_found");
  const Json unheard = call("trace", {{"peer_id", 2}, {"seconds_max", 0.01}});
  EXPECT_EQ(unheard["peers"][0]["answer"], "none");
  EXPECT_TRUE(unheard["messages"].empty());
}

}  // namespace
}  // namespace ringroad::control::test
