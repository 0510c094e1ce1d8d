// The output of `ringroad trace`.
#include "tools/ringroad/formats/trace_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace ringroad::cli {
namespace {

using nlohmann::json;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

json message(std::int64_t wire) {
  return {{"peer_id", 2},
          {"priority", 1},
          {"bytes", 64},
          {"total_nanoseconds", 800 + wire},
          {"stages_nanoseconds",
           {{"program", 100},
            {"ring", 200},
            {"batch", 100},
            {"seal", 100},
            {"wire", wire},
            {"open", 100},
            {"deliver", 200}}}};
}

json answer(json messages, json writes = json::array()) {
  return {{"schema_version", 1},
          {"node_id", 1},
          {"every", 100},
          {"seconds", 2.04},
          {"peers", {{{"peer_id", 2}, {"answer", "watches"}, {"same_clock", true}}}},
          {"messages", std::move(messages)},
          {"writes", std::move(writes)}};
}

TEST(TraceTable, MarksTheLargestStageAndGivesItsShare) {
  const std::string text =
      trace_table_text(answer({message(1'200), message(1'200), message(9'200)}), {});
  EXPECT_THAT(text, HasSubstr("node 1: 3 messages of its programs in 2.0 s, one in 100\n"));
  EXPECT_THAT(text, ContainsRegex("wire +1,200 +9,200 +83 % +<- largest"));
  EXPECT_THAT(text, ContainsRegex("total +2,000 +10,000 +100 %"));
  EXPECT_EQ(text.find("<- largest"), text.rfind("<- largest")) << text;
  EXPECT_THAT(text, Not(HasSubstr("flush")));
  EXPECT_THAT(text, Not(HasSubstr("!")));
}

TEST(TraceTable, WritesHaveATableOfTheirOwn) {
  const json write = {
      {"peer_id", 1},
      {"priority", 1},
      {"bytes", 20},
      {"total_nanoseconds", 1'000},
      {"stages_nanoseconds", {{"program", 50}, {"ring", 50}, {"raft", 300}, {"flush", 600}}}};
  const std::string text = trace_table_text(answer(json::array(), json::array({write})), {});
  EXPECT_THAT(text, HasSubstr("1 write of its programs"));
  EXPECT_THAT(text, ContainsRegex("flush +600 +60 % +<- largest"));
  EXPECT_THAT(text, Not(HasSubstr("wire")));
  EXPECT_EQ(no_trace_table_text(answer(json::array(), json::array({write}))), "");
}

TEST(TraceTable, ASingleOneIsTheMedian) {
  const std::string text =
      single_trace_table_text(answer({message(9'200), message(200), message(1'200)}), {});
  EXPECT_THAT(text, HasSubstr("node 1: a message to node 2 of 64 bytes, the median of 3\n"));
  EXPECT_THAT(text, ContainsRegex("total +2,000 "));
  EXPECT_THAT(text, Not(HasSubstr("p99")));
}

TEST(TraceTable, SaysWhatItDoesNotCover) {
  json old = message(1'200);
  old["stages_nanoseconds"].erase("program");
  old["stages_nanoseconds"].erase("ring");
  json mixed = answer(json::array({old}));
  mixed["peers"][0]["same_clock"] = false;
  mixed["peers"].push_back({{"peer_id", 3}, {"answer", "busy"}, {"same_clock", false}});
  const std::string text = trace_table_text(mixed, {});
  EXPECT_THAT(text, ContainsRegex("program +- +-\n"));
  EXPECT_THAT(text, HasSubstr("! node 2 has another clock"));
  EXPECT_THAT(text, HasSubstr("! node 3 takes part in another trace"));
  for (std::size_t begin = 0; begin < text.size(); begin = text.find('\n', begin) + 1) {
    EXPECT_LE(text.find('\n', begin) - begin, 80u) << text;
  }
}

TEST(TraceTable, OfNothingNamesWhyAndAMend) {
  EXPECT_THAT(no_trace_table_text(answer(json::array())), HasSubstr("no program here sent"));
  json away = answer(json::array());
  away["peers"][0]["answer"] = "none";
  EXPECT_THAT(no_trace_table_text(away), HasSubstr("node 2 does not answer"));
  away["peers"] = json::array();
  EXPECT_THAT(no_trace_table_text(away), HasSubstr("no link is up; fix: ringroad link show"));
}

// Answers are not trusted.
TEST(TraceTable, ShowsATableOrTheReasonForNoneWhateverTheJson) {
  for (const json& wrong : {json(), json(7), json::array(), json{{"messages", 7}},
                            json{{"messages", {7, nullptr, "x"}}, {"peers", {1, 2}}}}) {
    EXPECT_NE(trace_table_text(wrong, {}).empty(), no_trace_table_text(wrong).empty()) << wrong;
    EXPECT_NE(single_trace_table_text(wrong, {}).empty(), no_trace_table_text(wrong).empty())
        << wrong;
  }
}

}  // namespace
}  // namespace ringroad::cli
