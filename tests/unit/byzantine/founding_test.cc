// The text of a founding.
#include "consensus/byzantine/founding.h"

#include <gtest/gtest.h>

#include "absl/strings/str_replace.h"
#include "dataplane/base/hex.h"
#include "tests/unit/byzantine/cluster.h"

namespace ringroad::byzantine::test {
namespace {

Founding some_founding() {
  Founding founding = sim::fake_founding(kVoters, 7);
  founding.id.back() = std::byte{0xab};
  founding.checkpoint_bytes = 5'000;
  return founding;
}

std::string founding_with(const std::string& old_text, const std::string& new_text) {
  return absl::StrReplaceAll(text_of(some_founding()), {{old_text, new_text}});
}

TEST(Founding, IsReadAsItWasWrittenWithAnyEndsOfLinesAndComments) {
  const std::string text = text_of(some_founding());
  for (const std::string& variant : {text, founding_with("\n", "\r\n"), founding_with(" ", " \t "),
                                     "\xef\xbb\xbf" + text, "# ours\n\n" + text}) {
    const absl::StatusOr<Founding> read = read_founding(variant);
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(*read, some_founding());
  }
}

TEST(Founding, AnErrorNamesItsLine) {
  const std::string text = text_of(some_founding());
  const std::string key = hex_of(sim::FakeSigner(kOne).key());
  const std::pair<std::string, std::string> cases[] = {
      {"", "it lacks the line \"ringroad-byzantine ...\""},
      {founding_with("cluster fake\n", ""), "it lacks the line \"cluster ...\""},
      {founding_with("voter", "# voter"), "it lacks the line \"voter ...\""},
      {founding_with("byzantine 1", "byzantine 2"), "line 1: it is of a later release"},
      {founding_with("fake", "two words"), "line 2: expected a name and a value"},
      {founding_with("cluster", "flock"), "line 2: this is no line of a founding"},
      {founding_with("ab\n", "xy\n"), "line 3: id: expected 32 hex digits"},
      {founding_with("slots 7", "slots 0"), "line 4: window-slots: expected 1 to 1024"},
      {founding_with("5000", "4095"), "line 5: checkpoint-bytes: expected 4096 to"},
      {founding_with("voter 1", "voter 65"), "line 6: expected voter, a node from 1 to 64"},
      {founding_with(key, key + "00"), "line 6: expected voter"},
      {founding_with("voter 2", "voter 1"), "line 7: node 1, or its key, stands there twice"},
      {text + "voter 5 " + key, "line 10: node 5, or its key, stands there twice"},
      {text + "cluster other", "line 10: cluster stands there twice"},
  };
  for (const auto& [wrong, error] : cases) {
    EXPECT_EQ(std::string(read_founding(wrong).status().message().substr(0, error.size())), error);
  }
}

TEST(Founding, AnotherIdIsAnotherCluster) {
  sim::FakeSigner signer(kOne);
  Founding other = some_founding();
  other.id.front() = std::byte{1};
  EXPECT_NE(other.digest(signer), some_founding().digest(signer));
}

}  // namespace
}  // namespace ringroad::byzantine::test
