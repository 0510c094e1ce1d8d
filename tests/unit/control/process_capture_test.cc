// Captures: what is let through, what ends them, and filters that are none.
#include "absl/strings/escaping.h"
#include "process_fixture.h"
#include "tools/ringroad/formats/filter_text.h"

namespace ringroad::control::test {
namespace {

// Ethernet, IPv4, UDP to the port.
std::vector<std::byte> packet_to(std::uint16_t port) {
  std::vector<std::byte> bytes(60);
  bytes[12] = std::byte{0x08};
  bytes[14] = std::byte{0x45};
  bytes[17] = std::byte{46};
  bytes[23] = std::byte{17};
  bytes[36] = static_cast<std::byte>(port >> 8);
  bytes[37] = static_cast<std::byte>(port & 0xff);
  return bytes;
}

TEST_F(ProcessTest, CapturesWhatTheFilterLetsThrough) {
  start_dataplane();
  EXPECT_EQ(kind_of(call("capture.stop")), "not_found");
  EXPECT_EQ(kind_of(call("capture.start", {{"port", 1}})), "not_found");
  const Json params = {
      {"program", *cli::compile_filter("udp port 8801")}, {"packets_max", 2}, {"snap_bytes", 60}};
  EXPECT_EQ(call("capture.start", params)["link_type"], 1);
  TestClient other(directory_ / "control.sock");
  EXPECT_EQ(kind_of(other.call("capture.start")), "conflict");
  for (const int port : {8'801, 99, 8'801, 8'801}) {
    auto bytes = packet_to(static_cast<std::uint16_t>(port));
    const host::CapturedPacket packet{.time = monotonic_now(),
                                      .length = 60,
                                      .captured_length = 60,
                                      .direction = host::kCaptureOut};
    dataplane_->capture(packet, std::move(bytes));
  }
  for (int i = 0; i < 2; ++i) {
    const Json told = Json::parse(client_->line().value_or("{}"));
    ASSERT_EQ(told["method"], "capture.packet") << told;
    EXPECT_EQ(interface_.check_notification("capture.packet", told["params"]), "");
    EXPECT_EQ(told["params"]["direction"], "out");
    std::string bytes;
    ASSERT_TRUE(absl::Base64Unescape(told["params"]["bytes"].get<std::string>(), &bytes));
    EXPECT_EQ(bytes.size(), 60u);
    EXPECT_GT(told["params"]["time_nanoseconds"].get<std::int64_t>(), 1'600'000'000'000'000'000);
  }
  const Json end = Json::parse(client_->line().value_or("{}"));
  EXPECT_EQ(end["method"], "capture.end");
  EXPECT_EQ(interface_.check_notification("capture.end", end["params"]), "");
  EXPECT_EQ(end["params"]["reason"], "packets");
  EXPECT_EQ(end["params"]["packets"], 2);
  EXPECT_EQ(end["params"]["filtered"], 1);
}

// Instructions and no text: nothing is compiled or looked up here, and no program can run for ever.
TEST_F(ProcessTest, TakesNoFilterThatCouldHoldItUp) {
  start_dataplane();
  constexpr unsigned kLoad = 0x28, kJump = 0x05, kReturn = 0x06, kStore = 0x02;
  const Json end = {kReturn, 0, 0, 1}, load = {kLoad, 0, 0, 12};
  const struct {
    const char* what;
    Json program;
  } kWrong[] = {
      {"a text with a host's name", "host www.example.org"},
      {"no end", {load}},
      {"a jump to itself", {{kJump, 0, 0, 0xffffffff}, end}},
      {"a jump back", {load, {kJump, 0, 0, 0xfffffffe}, end}},
      {"a jump out of it", {{kJump, 0, 0, 1}, end}},
      {"a write outside its memory", {{kStore, 0, 0, 99}, end}},
      {"a code too large", {{0x10000, 0, 0, 0}, end}},
      {"no instruction", {{kLoad, 0, 0}, end}},
      {"too many", std::vector<Json>(PacketFilter::kInstructionsMax + 1, end)},
      {"what libpcap loops for", *cli::compile_filter("ip6 protochain 17")},
  };
  for (const auto& wrong : kWrong) {
    const Json answer = client_->call("capture.start", {{"program", wrong.program}});
    EXPECT_EQ(answer["error"]["code"], -32602) << wrong.what << answer;
  }
  EXPECT_EQ(client_->call("capture.start", {{"filter", "host x"}})["error"]["code"], -32602);
  const Json most = std::vector<Json>(PacketFilter::kInstructionsMax, end);
  EXPECT_EQ(call("capture.start", {{"program", most}})["link_type"], 1);
}

TEST_F(ProcessTest, EndsACaptureWithItsTimeItsClientOrItsDataplane) {
  start_dataplane();
  call("capture.start", {{"seconds_max", 0.01}});
  EXPECT_EQ(Json::parse(client_->line().value_or("{}"))["params"]["reason"], "seconds");
  call("capture.start");
  call("capture.stop");
  EXPECT_EQ(Json::parse(client_->line().value_or("{}"))["params"]["reason"], "stopped");
  {
    TestClient other(directory_ / "control.sock");
    EXPECT_TRUE(other.call("capture.start").contains("result"));
  }
  ASSERT_TRUE(becomes_true([this] { return call("capture.start").contains("link_type"); }))
      << "the client of the one before is gone";
  dataplane_.reset();
  EXPECT_EQ(Json::parse(client_->line().value_or("{}"))["params"]["reason"], "dataplane gone");
}

TEST_F(ProcessTest, EndsACaptureThatMayStartLateAndOneThatWasLeft) {
  start_dataplane();
  // The dataplane's own state, and whether it answers.
  std::atomic<bool> is_capturing{false}, answers{false};
  std::atomic<int> asked{0};
  dataplane_->on_command([&](const host::ControlCommand& command) -> FakeDataplane::Reply {
    if (command.kind == ControlCommandKind::kStopCapture) is_capturing = false;
    if (command.kind != ControlCommandKind::kStartCapture) return {};
    ++asked;
    if (is_capturing) return {.result = ControlResult::kExists};
    is_capturing = true;
    return {.answered = answers};
  });
  EXPECT_EQ(kind_of(call("capture.start")), "timed_out");
  static_assert(kAnswerPatience < seconds(5), "the CLI waits no longer than that");
  EXPECT_EQ(asked, 1) << "its patience counts once";
  EXPECT_TRUE(becomes_true([&] { return !is_capturing; }));

  is_capturing = answers = true;
  EXPECT_TRUE(call("capture.start").contains("link_type"));
  EXPECT_TRUE(is_capturing);
  dataplane_.reset();
}

}  // namespace
}  // namespace ringroad::control::test
