// Answers as text: the cluster at a glance, top's frames, captured packets, redrawing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>

#include "tools/ringroad/formats/capture_line.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/screen.h"
#include "tools/ringroad/terminal/top_frame.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;
using ::testing::HasSubstr;
using ::testing::Not;

json node(std::uint64_t id, double sent) {
  return {{"node_id", id},
          {"name", "a-rather-long-name-of-node-" + std::to_string(id)},
          {"zone", "a-zone-with-a-long-name"},
          {"state", id % 2 == 0 ? "up" : "degraded"},
          {"role", "follower"},
          {"messages_sent_per_second", sent},
          {"messages_received_per_second", 999'999.0},
          {"round_trip_p99_seconds", 123e-6},
          {"links_up", 63},
          {"links_total", 63},
          {"sees", {1, 2}},
          {"since_seconds", 7'000},
          {"told_seconds", 1.0}};
}

json cluster(std::uint64_t count) {
  json answer = {{"cluster", std::string(200, 'c')}, {"plain", true}, {"leader", 2}};
  answer["nodes"] = json::array();
  for (std::uint64_t id = 1; id <= count; ++id) {
    answer["nodes"].push_back(node(id, static_cast<double>(id) * 1e6));
  }
  answer["problems"] = {{{"severity", "wrong"},
                         {"text",
                          "node 3: link to node 1 is down for 38 s, and this goes on for "
                          "longer than a line has room for"},
                         {"next", {"ringroad link show 1-3", "ringroad doctor --node 3"}}}};
  return answer;
}

void expect_fits(const std::string& text, std::size_t columns, std::size_t rows) {
  std::size_t lines = 0;
  for (std::size_t begin = 0; begin < text.size(); ++lines) {
    const std::size_t end = std::min(text.find('\n', begin), text.size());
    EXPECT_LE(width_of(text.substr(begin, end - begin)), columns)
        << text.substr(begin, end - begin);
    begin = end + 1;
  }
  EXPECT_LE(lines, rows) << text;
}

TEST(ClusterText, FitsAndNamesWhatIsWrongAndNext) {
  const std::string text = cluster_text(cluster(64), {});
  expect_fits(text, 80, 100);
  EXPECT_THAT(text, HasSubstr("frames are NOT encrypted"));
  EXPECT_THAT(text, HasSubstr("leader node 2"));
  EXPECT_THAT(text, HasSubstr("! node 3: link to node 1 is down"));
  EXPECT_THAT(text, HasSubstr("  next: ringroad link show 1-3      ringroad doctor --node 3\n"));
  EXPECT_THAT(text, HasSubstr("does not see nodes 3-64"));
  EXPECT_THAT(text, HasSubstr("and 60 more nodes do not see all"));
}

TEST(ClusterText, NamesTheCipherOfEachLinkWhereThereIsRoom) {
  json answer = cluster(2);
  answer["nodes"][1]["cipher"] = "aes-256-gcm";
  Look look;
  EXPECT_THAT(cluster_text(answer, look), Not(HasSubstr("aes-256-gcm")));
  look.is_wide = true;
  EXPECT_THAT(cluster_text(answer, look), HasSubstr("aes-256-gcm"));
}

TEST(ClusterText, SaysWhenAllSeeEachOther) {
  EXPECT_THAT(cluster_text(cluster(2), {}), HasSubstr("all nodes see each other\n"));
}

TEST(ClusterText, ShowsTheIdOfTheHistoryOnceThereIsOne) {
  json answer = cluster(2);
  EXPECT_THAT(cluster_text(answer, {}), Not(HasSubstr("history")));
  answer["history"] = "0000000000c0ffee";
  EXPECT_THAT(cluster_text(answer, {}), HasSubstr("\nhistory 0000000000c0ffee\n"));
}

TEST(ClusterText, SaysNothingOfWhomASilentNodeSees) {
  json answer = cluster(2);
  for (const json& nobody : {json(nullptr), json::array()}) {
    answer["nodes"][0]["sees"] = nobody;
    answer["nodes"][0]["links_up"] = nullptr;
    answer["nodes"][0]["told_seconds"] = 5.1;
    const std::string text = cluster_text(answer, {});
    EXPECT_THAT(text, Not(HasSubstr("node 1 does not see"))) << nobody;
    EXPECT_THAT(text, Not(HasSubstr("all nodes see each other"))) << nobody;
  }
  answer["nodes"][0]["sees"] = json::array();
  answer["nodes"][0]["links_up"] = 0;
  EXPECT_THAT(cluster_text(answer, {}), HasSubstr("node 1 does not see node 2\n"));
}

TEST(ClusterText, CountsDegradedNodesAsUp) {
  json answer = cluster(3);
  answer["cluster"] = "demo";
  answer["leader"] = nullptr;
  answer["nodes"][0]["state"] = "down";
  EXPECT_THAT(cluster_text(answer, {}), HasSubstr("3 nodes, 2 up (1 degraded)"));
}

TEST(ClusterText, NamesTheCommandThatMendsWhole) {
  json answer = cluster(1);
  const std::string mend = "tools/deploy_distributed.sh restart 3 dataplane --directory /tmp/where";
  answer["problems"][0]["mend"] = mend;
  EXPECT_THAT(cluster_text(answer, {}), HasSubstr("\n  fix: " + mend + "\n"));
}

TEST(ClusterText, ShowsBothLinesOfAProblem) {
  json answer = cluster(1);
  answer["problems"][0]["text"] = "the first line\nthe second line";
  const std::string text = cluster_text(answer, {});
  EXPECT_THAT(text, HasSubstr("the first line"));
  EXPECT_THAT(text, HasSubstr(" the second line"));
  EXPECT_EQ(text.find("line?"), std::string::npos) << text;
}

TEST(ClusterText, AnyProblemAndAnyNodeThatIsNotUpIsUnhealthy) {
  json answer = cluster(1);
  answer["nodes"][0]["state"] = "up";
  EXPECT_EQ(judge_problems(answer), ExitCode::kUnhealthy);
  answer["problems"][0]["severity"] = "warning";
  EXPECT_EQ(judge_problems(answer), ExitCode::kUnhealthy);
  answer["problems"] = json::array();
  EXPECT_EQ(judge_problems(answer), ExitCode::kOk);
  answer["nodes"][0]["state"] = "unknown";
  EXPECT_EQ(judge_problems(answer), ExitCode::kUnhealthy);
  EXPECT_EQ(judge_problems(json(3)), ExitCode::kOk);
}

json top_answer(std::uint64_t nodes, std::uint64_t links) {
  json answer = {{"cluster", cluster(nodes)}, {"links", {{"node_id", 1}}}};
  answer["links"]["links"] = json::array();
  for (std::uint64_t peer = 2; peer < 2 + links; ++peer) {
    json link = node(peer, 5.0);
    link["peer_id"] = peer;
    answer["links"]["links"].push_back(link);
  }
  answer["node"] = {{"drops", {{"no_buffer", 12}}},
                    {"loops", {{{"name", "io 0"}, {"busy_share", 0.5}}}}};
  return answer;
}

TEST(TopFrame, FitsEveryTerminal) {
  for (const std::size_t rows : {24U, 30U, 50U}) {
    for (const std::uint64_t links : {0U, 1U, 63U}) {
      expect_fits(top_frame(top_answer(64, links), SortKey::kNode, {}, rows, "note"), 80, rows);
    }
  }
}

// Whatever has to give way, what is wrong is there, and where the rest of it is.
TEST(TopFrame, NamesEveryProblemOrHowManyMoreThereAre) {
  json answer = top_answer(64, 63);
  json& problems = answer["cluster"]["problems"];
  for (int i = 2; i <= 12; ++i) {
    json problem = problems[0];
    problem["text"] = "problem " + std::to_string(i);
    problems.push_back(problem);
  }
  for (const std::size_t rows : {14U, 20U, 24U, 30U, 50U}) {
    const std::string text = top_frame(answer, SortKey::kNode, {}, rows, "note");
    expect_fits(text, 80, std::max<std::size_t>(rows, 14));
    std::size_t shown = 0, at = 0;
    while ((at = text.find("\n! ", at)) != std::string::npos) ++shown, ++at;
    const std::string rest = shown == 12   ? "(whole: ringroad cluster status)"
                             : shown == 11 ? "(whole, 1 more problem: ringroad cluster status)"
                                           : "(whole, " + std::to_string(12 - shown) +
                                                 " more problems: ringroad cluster status)";
    if (text.find("  next: ") == std::string::npos) {
      EXPECT_THAT(text, HasSubstr(rest)) << rows;
    }
  }
  EXPECT_THAT(top_frame(answer, SortKey::kNode, {}, 0, ""), HasSubstr("problem 12\n"));
}

TEST(TopFrame, WrapsAFault) {
  const std::string fault = "! " + std::string(50, 'a') + " " + std::string(50, 'b');
  const std::string text = top_frame(top_answer(2, 1), SortKey::kNode, {}, 40, fault);
  EXPECT_THAT(text, HasSubstr("! " + std::string(50, 'a') + "\n  " + std::string(50, 'b') + "\n"));
}

TEST(CommandLines, GoOnBehindABackslashWhichAShellTakes) {
  EXPECT_EQ(command_lines("  fix: ", "short one", 80), "  fix: short one\n");
  const std::string directory = "/tmp/" + std::string(60, 'd');
  EXPECT_EQ(
      command_lines("  fix: ", "tools/deploy_distributed.sh restart 3 --directory " + directory,
                    80),
      "  fix: tools/deploy_distributed.sh restart 3 --directory \\\n         " + directory + "\n");
  // A word stays whole, however long.
  EXPECT_EQ(command_lines("next: ", std::string(90, 'x'), 80),
            "next: " + std::string(90, 'x') + "\n");
}

TEST(Wrapped, BreaksAWordThatIsLongerThanALine) {
  EXPECT_EQ(wrapped("a " + std::string(25, 'x') + " b", 10, "  "),
            "a xxxxxxxx\n  xxxxxxxx\n  xxxxxxxx\n  x b");
  EXPECT_EQ(wrapped("one two three", 9, "  "), "one two\n  three");
  EXPECT_EQ(wrapped("", 5, ""), "");
}

TEST(TopFrame, ShowsEverythingWhereThereIsRoom) {
  const auto text = top_frame(top_answer(64, 63), SortKey::kNode, {}, 0, "");
  EXPECT_THAT(text, Not(HasSubstr("more")));
  EXPECT_THAT(text, HasSubstr("dropped no_buffer 12"));
}

TEST(TopFrame, TheLargestComeFirst) {
  const auto text = top_frame(top_answer(64, 1), SortKey::kSent, {}, 24, "");
  EXPECT_LT(text.find("\n  64  "), text.find("\n  63  "));
  EXPECT_THAT(text, HasSubstr("more nodes)"));
}

TEST(TopFrame, KeysAndWordsNameTheSame) {
  for (const auto& word : sort_words()) {
    EXPECT_EQ(sort_key_of_letter(word.front()), sort_key_of_word(word)) << word;
  }
  EXPECT_EQ(sort_key_of_letter('x'), std::nullopt);
}

TEST(FrameUpdate, ClearsWhatStoodThere) {
  EXPECT_EQ(frame_update("a\nb\n", 24), "\x1b[Ha\x1b[K\r\nb\x1b[K\x1b[J");
  const std::string cut = frame_update("a\nb\nc\nd\n", 3);
  EXPECT_THAT(cut, HasSubstr("a\x1b[K\r\nb\x1b[K\r\n(2 more lines"));
}

TEST(EndpointText, PutsBracketsAroundAnIpv6Address) {
  EXPECT_EQ(endpoint_text({{"address", "10.77.0.1"}, {"port", 8801}}), "10.77.0.1:8801");
  EXPECT_EQ(endpoint_text({{"address", "fd00::1"}, {"port", 8801}}), "[fd00::1]:8801");
}

TEST(CaptureLine, ReadsAsMuchAsIsThere) {
  std::array<unsigned char, 42> packet{};
  packet[12] = 0x08;
  packet[14] = 0x45;
  packet[23] = 17;
  packet[26] = 10;
  packet[29] = 1;
  packet[30] = 10;
  packet[33] = 2;
  packet[34] = 0x22;
  packet[35] = 0x61;
  const auto bytes = std::as_bytes(std::span{packet});
  EXPECT_EQ(capture_line(86'400'000'000'001, true, 1'066, bytes),
            "00:00:00.000000001 out  1,066 B  10.0.0.1:8801 > 10.0.0.2:0 UDP\n");
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_TRUE(capture_line(0, false, 42, bytes.first(size)).ends_with("\n"));
  }
}

TEST(CaptureLine, TellsWhatAnIpv6PacketIs) {
  std::array<unsigned char, 78> packet{};
  packet[12] = 0x86;
  packet[13] = 0xdd;
  packet[14] = 0x60;
  packet[20] = 17;
  packet[22] = packet[38] = 0xfd;
  packet[37] = 1;
  packet[53] = 2;
  packet[54] = 0x22;
  packet[55] = 0x61;
  const auto text = [&] {
    const std::string line = capture_line(0, false, 78, std::as_bytes(std::span{packet}));
    return line.substr(line.find("B  ") + 3);
  };
  EXPECT_EQ(text(), "[fd00::1]:8801 > [fd00::2]:0 UDP\n");
  packet[20] = 6;
  EXPECT_EQ(text(), "fd00::1 > fd00::2 next header 6\n");
  packet[20] = 58;
  EXPECT_EQ(text(), "fd00::1 > fd00::2 ICMPv6\n");
  packet[54] = 135;
  EXPECT_EQ(text(), "fd00::1 > fd00::2 who has ::?\n");
  packet[54] = 136;
  EXPECT_EQ(text(), "fd00::1 > fd00::2 has ::\n");
  for (std::size_t size = 0; size < packet.size(); ++size) {
    const auto cut = std::as_bytes(std::span{packet}).first(size);
    EXPECT_TRUE(capture_line(0, false, 78, cut).ends_with("\n"));
  }
}

}  // namespace
}  // namespace ringroad::cli
