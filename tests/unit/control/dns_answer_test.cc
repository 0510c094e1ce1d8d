// Answers to questions for services, as resolvers and attackers send them.
#include "control/discovery/dns_answer.h"

#include <gtest/gtest.h>

#include "tests/unit/control/dns_message.h"

namespace ringroad::control::test {
namespace {

const std::string kService = name_bytes({"_ringroad", "_udp", "Demo"});
const std::string kToService = "\xc0\x0c";  // a pointer to the question's name

std::optional<std::vector<DnsRecord>> parse(const std::string& message) {
  return parse_dns_answer(std::as_bytes(std::span(message)));
}

TEST(DnsAnswer, HasTheRecordsThatLeadToNodes) {
  const std::string instance = std::string("\x06Node.1") + kToService;
  const auto records = parse(answer_message(
      kService, {record_bytes(kToService, 12, 60, instance),
                 record_bytes(instance, 33, 50,
                              number_bytes(0) + number_bytes(0) + number_bytes(8899) +
                                  name_bytes({"a", "demo"})),
                 record_bytes(instance, 16, 40,
                              "\x0c"
                              "cluster=demo\x01x"),
                 record_bytes(name_bytes({"a", "demo"}), 1, 30, std::string("\x0a\x00\x01\x02", 4)),
                 record_bytes(name_bytes({"a", "demo"}), 28, 20,
                              std::string("\xfd", 1) + std::string(14, '\0') + "\x09"),
                 record_bytes(kToService, 99, 10, "skipped")}));
  ASSERT_TRUE(records);
  ASSERT_EQ(records->size(), 5u);
  EXPECT_EQ((*records)[0].name, "_ringroad._udp.demo");
  EXPECT_EQ((*records)[0].target, "node\\.1._ringroad._udp.demo");
  EXPECT_EQ((*records)[0].ttl_seconds, 60u);
  EXPECT_EQ((*records)[1].port, 8899);
  EXPECT_EQ((*records)[1].target, "a.demo");
  EXPECT_EQ((*records)[2].texts, (std::vector<std::string>{"cluster=demo", "x"}));
  EXPECT_EQ(to_string((*records)[3].address), "10.0.1.2");
  EXPECT_EQ(to_string((*records)[4].address), "fd00::9");
}

TEST(DnsAnswer, ThatIsCutWrongOrAnErrorIsNone) {
  const std::string whole =
      answer_message(kService, {record_bytes(kToService, 12, 60, kToService)});
  ASSERT_TRUE(parse(whole));
  for (std::size_t size = 0; size < whole.size(); ++size) {
    EXPECT_FALSE(parse(whole.substr(0, size))) << size;
  }
  const auto with = [&](std::size_t at, char value) {
    std::string changed = whole;
    changed[at] = value;
    return parse(changed).has_value();
  };
  EXPECT_FALSE(with(2, '\x01')) << "a question";
  EXPECT_FALSE(with(2, '\x82')) << "cut off";
  EXPECT_FALSE(with(3, '\x03')) << "no such name";
  EXPECT_FALSE(with(whole.size() - 1, static_cast<char>(whole.size() - 2))) << "a name in itself";
  EXPECT_FALSE(with(13, '\x07')) << "a control character in a name";
}

TEST(DnsAnswer, KeepsSpacesUtf8AndBackslashesInNames) {
  const auto records = parse(answer_message(
      kService, {record_bytes(kToService, 12, 60, name_bytes({"B\xc3\xbcro 1", "a\\007"})),
                 record_bytes(kToService, 16, 60, std::string(1, '\0'))}));
  ASSERT_TRUE(records);
  EXPECT_EQ(records->at(0).target, "b\xc3\xbcro 1.a\\\\007");
  EXPECT_EQ(records->at(1).texts, std::vector<std::string>{""});
}

TEST(DnsAnswer, MayBeEmpty) {
  const auto records = parse(answer_message(kService, {}));
  ASSERT_TRUE(records);
  EXPECT_TRUE(records->empty());
}

}  // namespace
}  // namespace ringroad::control::test
