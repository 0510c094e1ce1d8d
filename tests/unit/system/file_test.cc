// Files read whole, made and replaced.
#include "dataplane/system/file.h"

#include <gtest/gtest.h>
#include <sys/inotify.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fcntl.h>
#include <cerrno>
#include <csignal>
#include <fstream>

#include "dataplane/system/file_descriptor.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

TEST(TextFile, ReadsAlikeFromEveryEditor) {
  const TemporaryDirectory directory;
  for (const char* text :
       {"x y\n\n z\n", "\xef\xbb\xbfx y\r\n\r\n z\r\n", "x y \t\n  \n\xef\xbb\xbf z \r\n"}) {
    std::ofstream(directory / "file") << text;
    EXPECT_EQ(read_text_file(directory / "file", 100).value_or(""), "x y\n\n z\n");
  }
  for (const char* wide : {"\xff\xfex\0", "\xfe\xff\0x", "x\0y\0", "\0x\0y", "caf\xe9"}) {
    std::ofstream(directory / "file").write(wide, 4);
    EXPECT_NE(read_text_file(directory / "file", 100).status().ToString().find("not UTF-8"),
              std::string::npos);
  }
}

TEST(OpenFile, TakesAPipeOnlyWithItsOtherEnd) {
  const TemporaryDirectory directory;
  const std::string pipe = directory / "pipe";
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  EXPECT_EQ(open_file(directory.path(), O_RDONLY, Pipes::kAllowed).fault,
            "is a directory, not a regular file");
  EXPECT_EQ(open_file(pipe, O_RDONLY, Pipes::kRefused).fault, "is a pipe, not a regular file");
  EXPECT_EQ(open_file(pipe, O_RDONLY, Pipes::kAllowed).fault,
            "is a pipe that no program writes to");
  EXPECT_EQ(open_file(pipe, O_WRONLY, Pipes::kAllowed).fault, "is a pipe that no program reads");
  FileDescriptor slow_writer{open(pipe.c_str(), O_RDWR)};
  const OpenedFile reader = open_file(pipe, O_RDONLY, Pipes::kAllowed);
  ASSERT_EQ(write(slow_writer.get(), "late", 4), 4);
  slow_writer.reset();
  EXPECT_EQ(read_to_end(reader.file.get(), 100), "late");
}

TEST(File, IsReadToItsEndOrToTheLimit) {
  const TemporaryDirectory directory;
  const std::string text(200'000, 'x');
  std::ofstream(directory / "file") << text;
  EXPECT_EQ(read_file(directory / "file", 1'000'000), text);
  EXPECT_EQ(read_file(directory / "file", 100'000), text.substr(0, 100'000));
}

TEST(File, OfTheKernelIsReadThoughItHasNoSize) {
  EXPECT_TRUE(read_file("/proc/self/status", 1'000'000).value_or("").starts_with("Name:"));
}

TEST(File, ThatCannotBeReadLeavesTheReasonInErrno) {
  const TemporaryDirectory directory;
  EXPECT_EQ(read_file(directory / "missing", 1), std::nullopt);
  EXPECT_EQ(errno, ENOENT);
  EXPECT_EQ(read_file(directory.path(), 1), std::nullopt);
  EXPECT_EQ(errno, EISDIR);
}

TEST(File, IsReadWholeOrNamedInAnError) {
  const TemporaryDirectory directory;
  const std::string path = directory / "file";
  EXPECT_EQ(read_whole_file(path, 4).status(),
            absl::NotFoundError(path + ": No such file or directory"));
  std::ofstream(path) << "text";
  EXPECT_EQ(read_whole_file(path, 4).value_or(""), "text");
  std::ofstream(path) << std::string((1 << 20) + 1, 'x');
  EXPECT_EQ(read_whole_file(path, 1 << 20).status(),
            absl::FailedPreconditionError(path + ": larger than 1 MB"));
}

TEST(File, OverItsLimitIsRefusedUnread) {
  const TemporaryDirectory directory;
  const std::string path = directory / "sparse";
  std::ofstream(path) << "text";
  ASSERT_EQ(::truncate(path.c_str(), off_t{3} << 30), 0);
  const FileDescriptor reads{::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)};
  if (::inotify_add_watch(reads.get(), path.c_str(), IN_ACCESS) < 0) GTEST_SKIP() << "no inotify";
  char events[256];
  EXPECT_TRUE(absl::IsFailedPrecondition(read_whole_file(path, 1 << 20).status()));
  EXPECT_LT(::read(reads.get(), events, sizeof events), 0);
  EXPECT_EQ(read_file(path, 4), "text");
  EXPECT_GT(::read(reads.get(), events, sizeof events), 0) << "a read is noticed";
}

TEST(File, IsMadeWhereNoneWas) {
  const TemporaryDirectory directory;
  const std::string path = directory / "file";
  ASSERT_TRUE(make_file({path, "text", 0640}).ok());
  struct stat facts{};
  ASSERT_EQ(::stat(path.c_str(), &facts), 0);
  EXPECT_EQ(facts.st_mode & 0777, 0640u);
  EXPECT_EQ(make_file({path, "other", 0600}), absl::AlreadyExistsError(path + ": File exists"));
  EXPECT_EQ(read_file(path, 100), "text");
}

// The limit on the size of files is reached in the midst of it, as the end of a disk would be.
TEST(File, ThatCannotBeWrittenWholeIsNotMade) {
  const TemporaryDirectory directory;
  const std::string path = directory / "file";
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit little{100, before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &little), 0);
  const absl::Status made = make_file({path, std::string(200, 'x'), 0640});
  ::setrlimit(RLIMIT_FSIZE, &before);
  std::signal(SIGXFSZ, handler);
  EXPECT_EQ(made.message(), path + ": File too large");
  EXPECT_TRUE(make_file({path, "text", 0640}).ok()) << "nothing is in the way";
}

TEST(Files, AreReplacedTogetherOrNotAtAll) {
  const TemporaryDirectory directory;
  const std::string one = directory / "one", two = directory / "two";
  std::ofstream(one) << "old";
  ASSERT_TRUE(replace_files({{one, "new", 0600}, {two, "another", 0644}}).ok());
  EXPECT_EQ(read_file(one, 100), "new");
  EXPECT_EQ(read_file(two, 100), "another");
  struct stat facts{};
  ASSERT_EQ(::stat(one.c_str(), &facts), 0);
  EXPECT_EQ(facts.st_mode & 0777, 0600u);

  const std::string nowhere = directory / "missing/three";
  const auto status = replace_files({{one, "newer", 0600}, {nowhere, "", 0600}});
  EXPECT_EQ(status, absl::NotFoundError(nowhere + ".new: No such file or directory"));
  EXPECT_EQ(read_file(one, 100), "new");
  EXPECT_EQ(read_file(one + ".new", 100), std::nullopt) << "nothing is left over";
}

}  // namespace
}  // namespace ringroad
