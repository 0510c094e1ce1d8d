// The messages of a service, read at the manager's end of NOTIFY_SOCKET.
#include "dataplane/system/service_notifier.h"

#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <string>

#include "dataplane/system/unix_socket.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

// A manager's socket. While it lives, the environment is that of a service of systemd.
class FakeManager {
 public:
  explicit FakeManager(const char* watchdog_microseconds) {
    start();
    setenv("NOTIFY_SOCKET", path_.c_str(), 1);
    if (watchdog_microseconds != nullptr) setenv("WATCHDOG_USEC", watchdog_microseconds, 1);
  }
  ~FakeManager() {
    unsetenv("NOTIFY_SOCKET");
    unsetenv("WATCHDOG_USEC");
    unsetenv("WATCHDOG_PID");
  }

  // The next message, or empty. It does not wait: a datagram has arrived when its send returns.
  std::string take() {
    std::array<char, 1'024> bytes;
    const ssize_t count = recv(socket_.get(), bytes.data(), bytes.size(), 0);
    return count < 0 ? "" : std::string(bytes.data(), static_cast<std::size_t>(count));
  }
  void stop() {
    socket_.reset();
    unlink(path_.c_str());
  }
  void start() {
    socket_.reset(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const auto address = unix_address(path_);
    EXPECT_EQ(bind(socket_.get(), address->get(), address->size), 0);
  }

 private:
  TemporaryDirectory directory_;
  std::string path_ = directory_ / "notify";
  FileDescriptor socket_;
};

TEST(ServiceNotifier, SaysNothingWithoutAManager) {
  ServiceNotifier service;
  EXPECT_FALSE(service.is_heard());
  EXPECT_FALSE(service.ping_interval());
  service.ready("up");
  service.ping();
  service.stopping();
}

TEST(ServiceNotifier, ExtendsAStartOnceASecond) {
  FakeManager manager(nullptr);
  ServiceNotifier service;
  for (const int ms : {1'000, 1'500, 2'000})
    service.extend_start(std::to_string(ms), milliseconds(ms));
  EXPECT_EQ(manager.take(), "EXTEND_TIMEOUT_USEC=300000000\nSTATUS=1000");
  EXPECT_EQ(manager.take(), "EXTEND_TIMEOUT_USEC=300000000\nSTATUS=2000");
}

TEST(ServiceNotifier, TellsReadinessStatusPingsAndItsEnd) {
  FakeManager manager("2000000");
  ServiceNotifier service;
  EXPECT_TRUE(service.is_heard());
  service.ready("node 1: 0 of 2 links up");
  EXPECT_EQ(manager.take(), "READY=1\nSTATUS=node 1: 0 of 2 links up");
  service.ping();
  EXPECT_EQ(manager.take(), "WATCHDOG=1");
  service.stopping();
  EXPECT_EQ(manager.take(), "STOPPING=1\nSTATUS=stopping");
  EXPECT_EQ(manager.take(), "");
}

TEST(ServiceNotifier, TellsAStatusOnce) {
  FakeManager manager(nullptr);
  ServiceNotifier service;
  service.ready("one link");
  (void)manager.take();
  service.status("one link");
  EXPECT_EQ(manager.take(), "");
  service.status("two links");
  EXPECT_EQ(manager.take(), "STATUS=two links");
}

TEST(ServiceNotifier, AStatusCannotSmuggleAnotherAssignmentIn) {
  FakeManager manager(nullptr);
  ServiceNotifier service;
  service.status("a name\nMAINPID=1");
  EXPECT_EQ(manager.take(), "STATUS=a name MAINPID=1");
}

TEST(ServiceNotifier, PingsFourTimesInTheManagersPatience) {
  FakeManager manager("10000000");
  EXPECT_EQ(ServiceNotifier().ping_interval()->count, seconds(10).count / 4);
  setenv("WATCHDOG_PID", "1", 1);  // asked of another process
  EXPECT_FALSE(ServiceNotifier().ping_interval());
  setenv("WATCHDOG_PID", std::to_string(getpid()).c_str(), 1);
  EXPECT_TRUE(ServiceNotifier().ping_interval());
  setenv("WATCHDOG_USEC", "18446744073709551614", 1);
  EXPECT_LE(ServiceNotifier().ping_interval()->count, seconds(3'600).count);
  setenv("WATCHDOG_USEC", "nonsense", 1);
  EXPECT_FALSE(ServiceNotifier().ping_interval());
}

TEST(ServiceNotifier, OutlivesARestartOfItsManager) {
  FakeManager manager("2000000");
  ServiceNotifier service;
  manager.stop();
  service.ready("up");
  manager.start();
  service.ping();
  EXPECT_EQ(manager.take(), "WATCHDOG=1");
}

}  // namespace
}  // namespace ringroad
