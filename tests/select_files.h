// Several tests share a program, and each names its source files on the command line.
#pragma once

#include <gtest/gtest.h>

#include <cstdio>
#include <set>
#include <string>
#include <string_view>

namespace ringroad {

// Call it after InitGoogleTest(). Keeps only the cases of the files in `argv`, unless there are
// none or --gtest_filter was given. False if one has no cases here, or a header defines a case: no
// test would run that.
[[nodiscard]] inline bool select_files(int argc, char** argv) {
  if (argc < 2 || argv[1][0] == '-' || GTEST_FLAG_GET(filter) != "*") return true;
  const auto in_tree = [](std::string_view path) {
    const std::size_t at = path.rfind("tests/");
    return std::string(at == path.npos ? path : path.substr(at));
  };
  std::set<std::string> wanted;
  for (int i = 1; i < argc; ++i) wanted.insert(in_tree(argv[i]));
  std::set<std::string> wrong = wanted;
  std::string filter;
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int s = 0; s < all.total_test_suite_count(); ++s) {
    const testing::TestSuite& suite = *all.GetTestSuite(s);
    for (int t = 0; t < suite.total_test_count(); ++t) {
      const testing::TestInfo& test = *suite.GetTestInfo(t);
      const std::string file = in_tree(test.file());
      if (!file.ends_with("_test.cc")) wrong.insert(file);
      if (!wanted.contains(file)) continue;
      wrong.erase(file);
      filter.append(suite.name()).append(".").append(test.name()).append(":");
    }
  }
  for (const std::string& file : wrong) {
    std::fprintf(stderr, "%s is no *_test.cc with cases in this program\n", file.c_str());
  }
  GTEST_FLAG_SET(filter, filter);
  return wrong.empty();
}

}  // namespace ringroad
