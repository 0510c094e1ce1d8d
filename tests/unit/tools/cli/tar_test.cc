// Archives that tar reads.
#include "tools/ringroad/formats/tar.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

#include "tests/temporary_directory.h"

namespace ringroad::cli {
namespace {

TEST(Tar, IsReadByTar) {
  const TemporaryDirectory folder;
  const std::string odd(1'000, 'x'), even(1'024, 'y');
  const std::string archive =
      tar_of({{"a/odd", odd}, {"a/even", even}, {"empty", ""}}, 1'700'000'000);
  EXPECT_EQ(archive.size() % 512, 0U);
  std::ofstream(folder / "all.tar", std::ios::binary) << archive;
  const std::string command = "tar -C " + folder.path() + " -xf " + folder.path() + "/all.tar";
  ASSERT_EQ(std::system(command.c_str()), 0);
  EXPECT_EQ(file_text(folder / "a/odd"), odd);
  EXPECT_EQ(file_text(folder / "a/even"), even);
  EXPECT_EQ(file_text(folder / "empty"), "");
}

}  // namespace
}  // namespace ringroad::cli
