#include "tools/ringroad-log/founding_commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "consensus/log/posix_file_system.h"
#include "consensus/replica/byzantine_folder.h"
#include "dataplane/aead/p256.h"
#include "dataplane/base/hex.h"
#include "dataplane/system/text.h"
#include "tests/temporary_directory.h"

namespace ringroad::log_tool {
namespace {

using ::testing::HasSubstr;

// Keys of nodes 1 to 7, and a founding of the first four.
class Founded : public ::testing::Test {
 protected:
  Founded() {
    for (std::uint32_t node = 1; node <= 7; ++node) {
      keys_[node] = p256::make_key();
      std::ofstream(path(node, ".key")) << keys_[node];
      std::ofstream(path(node, ".pem")) << p256::pem_of(*p256::read_public_key(keys_[node]));
    }
    EXPECT_EQ(run_found({.cluster = "orchard", .checkpoint_kb = 8, .voters = voters(4)}), kExitOk);
    founding_ = out_.str();
    std::ofstream(path(0, "")) << founding_;
  }

  std::string path(std::uint32_t node, const char* end) const {
    return cat(directory_.path(), "/", node, end);
  }
  std::vector<std::string> voters(std::uint32_t count) const {
    std::vector<std::string> words;
    for (std::uint32_t node = 1; node <= count; ++node) {
      words.push_back(cat(node, "=", path(node, ".pem")));
    }
    return words;
  }
  FormatOptions options_of(std::uint32_t node, std::uint32_t key) const {
    FormatOptions options;
    options.folder = path(node, ".log");
    options.mode = "byzantine";
    options.node = node;
    options.founding = path(0, "");
    options.key = path(key, ".key");
    return options;
  }
  int run_found(const FoundOptions& options) {
    out_.str("");
    err_.str("");
    return found(options, out_, err_);
  }
  // What format() says. It has to end as wrong usage, and to make no folder.
  std::string refusal_of(const FormatOptions& options) {
    err_.str("");
    EXPECT_EQ(format(options, out_, err_), kExitUsage);
    EXPECT_FALSE(std::filesystem::exists(options.folder));
    EXPECT_THAT(err_.str(), HasSubstr("\n  fix: "));
    return err_.str();
  }

  TemporaryDirectory directory_;
  std::array<std::string, 8> keys_;
  std::string founding_;
  std::ostringstream out_, err_;
};

TEST_F(Founded, AFoundingNamesEachVotersKeyAndHasANewId) {
  const auto founding = byzantine::read_founding(founding_);
  ASSERT_TRUE(founding.ok()) << founding.status();
  EXPECT_EQ(founding->cluster, "orchard");
  EXPECT_EQ(founding->checkpoint_bytes, 8192u);
  EXPECT_EQ(founding->members.voters.count(), 4u);
  EXPECT_EQ(founding->members.keys[3], *p256::read_public_key(keys_[3]));
  ASSERT_EQ(run_found({.voters = voters(4)}), kExitOk);
  EXPECT_NE(byzantine::read_founding(out_.str())->id, founding->id);
  ASSERT_EQ(run_found({.id = hex_of(founding->id), .voters = voters(4)}), kExitOk);
  EXPECT_EQ(byzantine::read_founding(out_.str())->id, founding->id);
}

TEST_F(Founded, ItSaysHowManyLiarsAreSurvivedAndWhenAVoterAddsNothing) {
  const auto told = [this](std::uint32_t count) {
    EXPECT_EQ(run_found({.voters = voters(count)}), kExitOk);
    return err_.str();
  };
  EXPECT_EQ(told(3), "3 voters survive no liar: that takes 4\n");
  EXPECT_EQ(told(4), "4 voters survive 1 liar\n");
  EXPECT_EQ(told(6), "6 voters survive 1 liar, as 4 do: two add nothing; 7 would survive 2\n");
  EXPECT_EQ(told(7), "7 voters survive 2 liars\n");
}

TEST_F(Founded, WrongVotersNamesAndIdsAreRefusedAndNothingIsPrinted) {
  const std::string first = voters(1).front();
  const std::pair<FoundOptions, std::string> cases[] = {
      {{.voters = {path(1, ".pem")}}, "expected NODE=FILE"},
      {{.voters = {"65=" + path(1, ".pem")}}, "from 1 to 64"},
      {{.voters = {first, "1=" + path(2, ".pem")}}, "node 1 stands there twice"},
      {{.voters = {first, "2=" + path(1, ".pem")}}, "node 1 has the same key"},
      {{.voters = {"1=" + path(1, ".none")}}, path(1, ".none")},
      {{.voters = {"1=" + path(0, "")}}, "no certificate or key"},
      {{.cluster = "two words", .voters = {first}}, "--cluster: \"two words\""},
      {{.id = "12", .voters = {first}}, "--id: \"12\""}};
  for (const auto& [options, why] : cases) {
    EXPECT_EQ(run_found(options), kExitUsage) << why;
    EXPECT_THAT(err_.str(), HasSubstr(why));
    EXPECT_EQ(out_.str(), "");
  }
}

TEST_F(Founded, AFolderHasFoundingAndKeyAndShowsItsMode) {
  ASSERT_EQ(format(options_of(2, 2), out_, err_), kExitOk) << err_.str();
  const auto files = raft::durable::PosixFileSystem::open_folder(path(2, ".log"));
  const auto folder = consensus::read_byzantine_folder(**files);
  ASSERT_TRUE(folder.ok()) << folder.status();
  EXPECT_EQ(text_of(folder->founding), founding_);
  EXPECT_EQ(folder->key, keys_[2]);
  EXPECT_EQ(inspect(**files, {}, out_, err_), kExitOk);
  EXPECT_THAT(out_.str(), HasSubstr("mode           byzantine"));
  EXPECT_EQ(format(options_of(2, 2), out_, err_), kExitFailed);
  EXPECT_THAT(err_.str(), HasSubstr("there is a log already"));
}

TEST_F(Founded, ANodeThatTheFoundingDoesNotNameIsToldHowItIsAdded) {
  ASSERT_EQ(format(options_of(5, 5), out_, err_), kExitOk) << err_.str();
  EXPECT_THAT(out_.str(), HasSubstr("ask 2 voters: ringroad cluster add 5"));
}

TEST_F(Founded, OnlyTheNodesOwnPrivateKeyIsTaken) {
  EXPECT_THAT(refusal_of(options_of(2, 3)), HasSubstr("the key of node 3, not of node 2"));
  EXPECT_THAT(refusal_of(options_of(5, 3)), HasSubstr("the key of node 3, not of node 5"));
  EXPECT_THAT(refusal_of(options_of(2, 5)), HasSubstr("names another key for node 2"));
  FormatOptions options = options_of(2, 2);
  options.key = path(2, ".pem");
  EXPECT_THAT(refusal_of(options), HasSubstr("no private key"));
}

TEST_F(Founded, OptionsOfTheOtherModeAndOfAnotherClusterAreRefused) {
  FormatOptions options = options_of(2, 2);
  options.cluster = "meadow";
  EXPECT_THAT(refusal_of(options), HasSubstr("founds \"orchard\""));
  options.members = {1, 2};
  EXPECT_THAT(refusal_of(options), HasSubstr("--members: is for --mode raft"));
  options.mode = "raft";
  EXPECT_THAT(refusal_of(options), HasSubstr("add --mode byzantine"));
  options.members.clear();
  options.founding = options.key = "";
  EXPECT_THAT(refusal_of(options), HasSubstr("--members is required"));
  options.mode = "byzantine";
  EXPECT_THAT(refusal_of(options), HasSubstr("it needs --founding FILE and --key FILE"));
}

TEST_F(Founded, AFoundingThatCannotBeReadIsRefusedWithItsCause) {
  std::ofstream(path(0, "")) << founding_ << "voter 9 00\n";
  EXPECT_THAT(refusal_of(options_of(2, 2)), HasSubstr("line 10: "));
  std::ofstream(path(0, "")) << "\xff\xfer";
  EXPECT_THAT(refusal_of(options_of(2, 2)), HasSubstr("not UTF-8"));
}

}  // namespace
}  // namespace ringroad::log_tool
