// A backup of the registry as a file, which is not to be trusted.
#include "tools/ringroad/formats/registry_backup.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "control/tls/sha256.h"

namespace ringroad::cli {
namespace {

RegistryBackup sample() {
  RegistryBackup backup{.cluster = "demo", .revision = 17, .keys = {}};
  backup.keys["color"] = {.value = "blue"};
  backup.keys[std::string("\x00\xff", 2)] = {.value = "two\nlines", .lease = 5};
  backup.keys["empty"] = {.value = ""};
  return backup;
}

std::string write_backup(const RegistryBackup& backup) {
  const auto bytes = [](const std::string& text) -> nlohmann::json {
    const bool is_plain = std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
    return is_plain ? nlohmann::json(text) : nlohmann::json{{"hex", absl::BytesToHexString(text)}};
  };
  BackupWriter writer(backup.cluster, backup.revision, backup.keys.size());
  for (const auto& [key, item] : backup.keys) writer.add(bytes(key), bytes(item.value), item.lease);
  EXPECT_EQ(writer.keys(), backup.keys.size());
  EXPECT_EQ(writer.leased(), backup.leased());
  return writer.finish();
}

// The lines with their checksum, as only somebody with bad intentions would write them.
std::string sealed(const std::string& lines) {
  return lines + R"({"sha256":")" + control::sha256_hex(lines) + "\"}\n";
}

std::string fault(const std::string& text) {
  const auto backup = read_backup(text);
  return backup.ok() ? "" : std::string(backup.status().message());
}

const std::string kHead =
    R"({"format":"ringroad-registry","version":1,"cluster":"demo","revision":17,"keys":1})"
    "\n";

TEST(RegistryBackup, ComesBackAsItWas) {
  const auto back = read_backup(write_backup(sample()));
  ASSERT_TRUE(back.ok()) << back.status();
  EXPECT_EQ(back->cluster, "demo");
  EXPECT_EQ(back->revision, 17U);
  EXPECT_EQ(back->keys, sample().keys);
  EXPECT_EQ(back->leased(), 1U);
}

// People's scripts may read these lines.
TEST(RegistryBackup, HasALineForEachKey) {
  EXPECT_EQ(
      write_backup(sample()),
      sealed(R"({"cluster":"demo","format":"ringroad-registry","keys":3,"revision":17,"version":1}
{"key":{"hex":"00ff"},"lease":5,"value":{"hex":"74776f0a6c696e6573"}}
{"key":"color","value":"blue"}
{"key":"empty","value":""}
)"));
}

TEST(RegistryBackup, OfAnEmptyRegistryIsOneToo) {
  const auto back = read_backup(write_backup({}));
  ASSERT_TRUE(back.ok()) << back.status();
  EXPECT_TRUE(back->keys.empty());
}

TEST(RegistryBackup, ThatWasCutOrChangedAnywhereIsRefused) {
  const std::string text = write_backup(sample());
  for (std::size_t i = 0; i < text.size(); ++i) {
    EXPECT_NE(fault(text.substr(0, i)), "") << "cut after " << i;
    std::string changed = text;
    changed[i] = static_cast<char>(changed[i] ^ 1);
    EXPECT_NE(fault(changed), "") << "changed at " << i;
  }
}

TEST(RegistryBackup, NamesTheLineThatIsWrong) {
  EXPECT_EQ(fault(sealed(kHead + R"({"key":"a","value":"b"})" + "\n")), "");
  // No release can store an empty key.
  EXPECT_EQ(fault(sealed(kHead + R"({"key":"","value":"b"})" + "\n")), "line 2: /key: it is empty");
  EXPECT_EQ(fault(sealed("[]\n")), "line 1: this is no backup of a registry");
  EXPECT_EQ(fault(sealed(kHead + "[[[[\n")), "line 2: it is no JSON object");
  EXPECT_EQ(fault(sealed(kHead)), "line 1: /keys: 1, but 0 keys follow");
  EXPECT_NE(fault(sealed(kHead + R"({"key":7,"value":"b"})" + "\n")).find("line 2: /key: "),
            std::string::npos);
  EXPECT_NE(fault(sealed(kHead + R"({"key":"a","value":{"hex":"0"}})" + "\n")).find("/value: "),
            std::string::npos);
  EXPECT_NE(
      fault(sealed(kHead + R"({"key":")" + std::string(1025, 'k') + R"(","value":""})" + "\n"))
          .find("/key: "),
      std::string::npos);
  const std::string line = R"({"key":"a","value":"b"})"
                           "\n";
  EXPECT_EQ(fault(sealed(kHead + line + line)),
            "line 3: /key: it does not follow the key before it");
  EXPECT_NE(fault(sealed(kHead + std::string(3 << 20, ' ') + "\n")).find("line 2: longer than "),
            std::string::npos);
}

}  // namespace
}  // namespace ringroad::cli
