#include "tools/ringroad-kernels/commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstring>
#include <sstream>

#include "nlohmann/json.hpp"

namespace ringroad::kernels_tool {
namespace {

using nlohmann::json;
using ::testing::HasSubstr;

const KernelsRequest kNone{"auto", "/dataplane/kernels"};

struct Answer {
  int code = 0;
  std::string out, err;
};

Answer list_of(const KernelsRequest& request, bool is_json = false) {
  std::ostringstream out, err;
  const int code = list(request, is_json, out, err);
  return {code, out.str(), err.str()};
}

TEST(KernelsTool, ListsEverySetWithWhatItLacksAndTheChosenOne) {
  const Answer answer = list_of(kNone);
  EXPECT_EQ(answer.code, kExitOk);
  const std::string best = kernel_set_name(best_kernels().set);
  EXPECT_THAT(answer.out, HasSubstr("a node started here uses " + best));
  const json told = json::parse(list_of(kNone, true).out);
  EXPECT_EQ(told["chosen"], best);
  ASSERT_EQ(told["sets"].size(), all_kernels().size());
  for (const json& set : told["sets"]) {
    EXPECT_EQ(set["runs"], set["missing"] == "") << set;
    EXPECT_EQ(set["chosen"], set["name"] == best) << set;
    EXPECT_THAT(answer.out, HasSubstr(set["name"].get<std::string>()));
  }
}

TEST(KernelsTool, ExplainsARequestThatCannotBeMetBelowTheList) {
  const Answer answer = list_of({"sse9", "RINGROAD_KERNELS"});
  EXPECT_EQ(answer.code, kExitUsage);
  EXPECT_THAT(answer.out, HasSubstr("portable  runs here\n"));
  EXPECT_THAT(answer.err, HasSubstr("ringroad-kernels: RINGROAD_KERNELS: \"sse9\" names no"));
  EXPECT_EQ(json::parse(list_of({"sse9", "RINGROAD_KERNELS"}, true).out)["chosen"], nullptr);
}

// Copies, and damages the last byte.
std::uint32_t damages_a_byte(std::uint32_t crc, std::byte* to, const Piece* pieces,
                             std::size_t count, std::size_t bytes) {
  const std::uint32_t got = kPortableKernels.gather(crc, to, pieces, count, bytes);
  if (bytes > 0) to[bytes - 1] ^= std::byte{1};
  return got;
}

TEST(KernelsTool, FailsWhenAKernelIsWrong) {
  std::ostringstream out;
  const std::array good{&kPortableKernels};
  EXPECT_EQ(check(good, false, out), kExitOk);
  EXPECT_THAT(out.str(), HasSubstr("portable  ok, "));

  Kernels broken = kPortableKernels;
  broken.gather = damages_a_byte;
  const std::array<const Kernels*, 2> sets{&broken, &kPortableKernels};
  out.str("");
  EXPECT_EQ(check(sets, false, out), kExitFailed);
  EXPECT_THAT(out.str(), HasSubstr("wrong: portable kernels: gather is wrong for 1 bytes"));
  out.str("");
  EXPECT_EQ(check(sets, true, out), kExitFailed);
  const json told = json::parse(out.str());
  EXPECT_EQ(told["ok"], false);
  EXPECT_NE(told["sets"][0]["problem"], "");
  EXPECT_EQ(told["sets"][1]["problem"], "");
}

TEST(KernelsTool, MeasuresEachSetBesideItsBaseline) {
  std::ostringstream out;
  EXPECT_EQ(measure(all_kernels(), true, out), kExitOk);
  const json rows = json::parse(out.str())["rows"];
  ASSERT_GE(rows.size(), 3u);
  for (const json& row : rows) {
    for (const char* name : {"portable", "memcpy_isal"}) {
      // From a loaded machine under a sanitizer to more than any memory carries.
      EXPECT_GT(row["bytes_per_second"][name], 1e6) << row;
      EXPECT_LT(row["bytes_per_second"][name], 1e13) << row;
    }
  }
}

}  // namespace
}  // namespace ringroad::kernels_tool
