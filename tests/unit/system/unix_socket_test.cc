// Unix sockets: who may listen at a path, and what a message carries.
#include "dataplane/system/unix_socket.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "dataplane/system/text.h"
#include "dataplane/system/unix_listener.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

class Listener : public testing::Test {
 protected:
  absl::StatusOr<UnixListener> open() { return UnixListener::open(path_, {}); }
  bool answers() { return connect_to(*unix_address(path_), SOCK_SEQPACKET).valid(); }
  // The socket file that a killed process leaves.
  void leave_stale_socket() {
    const FileDescriptor left{::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)};
    const auto address = unix_address(path_);
    ASSERT_EQ(::bind(left.get(), address->get(), address->size), 0);
  }

  TemporaryDirectory directory_;
  std::string path_ = directory_ / "socket";
};

TEST_F(Listener, TakesOverTheSocketOfAKilledProcess) {
  leave_stale_socket();
  EXPECT_FALSE(answers());
  const auto listener = open();
  ASSERT_TRUE(listener.ok()) << listener.status();
  EXPECT_TRUE(answers());
}

TEST_F(Listener, LeavesASocketInUseToItsOwner) {
  const auto owner = open();
  const auto second = open();
  ASSERT_EQ(second.status().code(), absl::StatusCode::kAlreadyExists);
  EXPECT_TRUE(message_of(second.status()).starts_with(path_ + " is in use by another process"));
  EXPECT_TRUE(answers());
}

TEST_F(Listener, RemovesAStaleSocketForOthers) {
  EXPECT_TRUE(remove_stale_socket(path_, SOCK_SEQPACKET).ok()) << "there is none";
  leave_stale_socket();
  EXPECT_TRUE(remove_stale_socket(path_, SOCK_SEQPACKET).ok());
  EXPECT_FALSE(std::filesystem::exists(path_));
  const auto owner = open();
  EXPECT_EQ(remove_stale_socket(path_, SOCK_SEQPACKET).code(), absl::StatusCode::kAlreadyExists);
  EXPECT_TRUE(answers());
  EXPECT_EQ(remove_stale_socket("", SOCK_STREAM).code(), absl::StatusCode::kInvalidArgument);
}

TEST_F(Listener, LeavesAnotherKindOfFileAlone) {
  std::ofstream(path_) << "text";
  const auto refused = open();
  ASSERT_EQ(refused.status().code(), absl::StatusCode::kAlreadyExists);
  EXPECT_TRUE(message_of(refused.status()).starts_with(path_ + " is there and is no socket"));
  EXPECT_EQ(std::filesystem::file_size(path_), 4U);
}

TEST_F(Listener, TakesTheNameFromALinkToADeploymentAndFromNoOther) {
  std::filesystem::create_symlink(directory_ / "other/socket", path_);
  EXPECT_EQ(open().status().code(), absl::StatusCode::kAlreadyExists);
  std::filesystem::remove(path_);
  std::filesystem::create_symlink(directory_ / "ringroad-0/socket", path_);
  const auto listener = open();
  ASSERT_TRUE(listener.ok()) << listener.status();
  EXPECT_TRUE(answers());
}

TEST_F(Listener, LastWordsArriveThoughItLeftAMessageUnread) {
  const auto listener = open();
  ASSERT_TRUE(listener.ok()) << listener.status();
  const FileDescriptor client = connect_to(*unix_address(path_), SOCK_SEQPACKET);
  FileDescriptor server{::accept(listener->get(), nullptr, nullptr)};
  std::array<std::byte, 4> words{};
  ASSERT_EQ(send_bytes(client.get(), words, {}), SocketResult::kDone);
  ASSERT_EQ(send_bytes(server.get(), words, {}), SocketResult::kDone);
  server.reset();
  EXPECT_EQ(receive_bytes(client.get(), words, {}).result, SocketResult::kDone);
  EXPECT_EQ(receive_bytes(client.get(), words, {}).result, SocketResult::kClosed);
}

TEST_F(Listener, MakesDirectoriesAndRemovesItsFileAtTheEnd) {
  path_ = directory_ / "deep/er/socket";
  auto listener = open();
  ASSERT_TRUE(listener.ok()) << listener.status();
  UnixListener moved = *std::move(listener);
  EXPECT_TRUE(answers());
  moved = {};
  EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(Listener, KeepsAFileThatReplacedItsOwn) {
  auto listener = open();
  ASSERT_TRUE(listener.ok());
  std::filesystem::rename(path_, directory_ / "old");
  leave_stale_socket();
  *listener = {};
  EXPECT_TRUE(std::filesystem::exists(path_));
}

TEST_F(Listener, GivesTheFileTheModeAskedForWhateverTheUmask) {
  const mode_t mask = ::umask(077);
  const auto listener = UnixListener::open(path_, {.mode = 0640});
  ::umask(mask);
  struct stat status{};
  ASSERT_EQ(::stat(path_.c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777, 0640U);
}

TEST_F(Listener, RefusesPathsAndGroupsThatCannotBe) {
  EXPECT_EQ(UnixListener::open(path_, {.group = "no-such-group-here"}).status().code(),
            absl::StatusCode::kNotFound);
  EXPECT_FALSE(std::filesystem::exists(path_));
  path_ = "/tmp/" + std::string(kSocketPathBytesMax, 'x');
  EXPECT_EQ(open().status().code(), absl::StatusCode::kInvalidArgument);
  path_ = "";
  EXPECT_EQ(open().status().code(), absl::StatusCode::kInvalidArgument);
  std::ofstream(directory_ / "file") << "text";
  path_ = directory_ / "file/socket";
  EXPECT_FALSE(open().ok());
}

TEST(AbstractSocket, HasANameAndNoFile) {
  const std::string name = cat("ringroad-test-", ::getpid());
  const auto listener = UnixListener::open_abstract(name, SOCK_SEQPACKET);
  ASSERT_TRUE(listener.ok()) << listener.status();
  EXPECT_TRUE(connect_to(*abstract_address(name), SOCK_SEQPACKET).valid());
  EXPECT_EQ(UnixListener::open_abstract(name, SOCK_SEQPACKET).status().code(),
            absl::StatusCode::kAlreadyExists);
  EXPECT_FALSE(std::filesystem::exists(name));
}

class Messages : public testing::Test {
 protected:
  Messages() {
    int ends[2];
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends), 0);
    ours_.reset(ends[0]);
    theirs_.reset(ends[1]);
    EXPECT_EQ(::pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
    reader_.reset(ends[0]);
    writer_.reset(ends[1]);
  }
  void send(std::size_t size, std::size_t writers) {
    const std::array<std::byte, 8> bytes{};
    const std::vector<int> descriptors(writers, writer_.get());
    ASSERT_EQ(send_bytes(theirs_.get(), std::span{bytes}.first(size), descriptors),
              SocketResult::kDone);
  }
  ReceivedBytes receive(std::size_t room) {
    return receive_bytes(ours_.get(), bytes_, std::span{descriptors_}.first(room));
  }
  // Our writer and all its copies are closed.
  bool pipe_has_ended() {
    writer_.reset();
    char byte;
    return ::read(reader_.get(), &byte, 1) == 0;
  }

  FileDescriptor ours_, theirs_, reader_, writer_;
  std::array<std::byte, 4> bytes_{};
  std::array<FileDescriptor, kDescriptorsMax> descriptors_;
};

TEST_F(Messages, CarryDescriptors) {
  EXPECT_EQ(receive(1).result, SocketResult::kAgain);
  send(4, 2);
  const ReceivedBytes received = receive(kDescriptorsMax);
  EXPECT_EQ(received.result, SocketResult::kDone);
  EXPECT_EQ(received.size, 4U);
  ASSERT_EQ(received.descriptor_count, 2U);
  EXPECT_FALSE(pipe_has_ended()) << "the copies are open";
  EXPECT_EQ(::write(descriptors_[1].get(), "x", 1), 1);
  theirs_.reset();
  EXPECT_EQ(receive(1).result, SocketResult::kClosed);
}

TEST_F(Messages, WithTooManyDescriptorsLeaveNoneOpen) {
  send(4, 3);
  EXPECT_EQ(receive(1).result, SocketResult::kMalformed);
  EXPECT_TRUE(pipe_has_ended());
}

TEST_F(Messages, WithoutBytesLeaveNoDescriptorOpen) {
  send(0, 1);
  EXPECT_EQ(receive(kDescriptorsMax).result, SocketResult::kMalformed);
  EXPECT_TRUE(pipe_has_ended());
}

TEST_F(Messages, LongerThanTheRoomAreMalformed) {
  send(5, 1);
  EXPECT_EQ(receive(kDescriptorsMax).result, SocketResult::kMalformed);
  EXPECT_TRUE(pipe_has_ended());
}

TEST_F(Messages, ComeFromAProcessTheKernelNames) {
  const auto peer = peer_credentials(ours_.get());
  ASSERT_TRUE(peer);
  EXPECT_EQ(peer->pid, ::getpid());
  EXPECT_EQ(peer->uid, ::geteuid());
  EXPECT_FALSE(peer_credentials(reader_.get())) << "a pipe has no peer";
}

}  // namespace
}  // namespace ringroad
