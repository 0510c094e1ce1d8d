// The vhost socket in a device's arguments, and how the socket's path is kept free.
#include "drivers/vhost_socket.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <filesystem>
#include <string>

#include "dataplane/system/unix_listener.h"
#include "dataplane/system/unix_socket.h"
#include "tests/temporary_directory.h"

namespace ringroad {
namespace {

TEST(VhostSocket, OnlyAVirtioUserThatConnectsHasToBeMadeAnew) {
  EXPECT_TRUE(connects_once("net_virtio_user0", "path=/run/a.sock"));
  EXPECT_TRUE(connects_once("net_virtio_user3", "queues=2,server=0,path=/run/a.sock"));
  EXPECT_TRUE(connects_once("net_virtio_user0", "path=/dev/shm/a.sock"));
  EXPECT_FALSE(connects_once("net_virtio_user0", "path=/run/a.sock,server=1"));
  EXPECT_FALSE(connects_once("net_virtio_user0", "path=/dev/vhost-net,iface=rr0"));
  EXPECT_FALSE(connects_once("net_vhost0", "iface=/run/a.sock"));
  EXPECT_FALSE(connects_once("0000:3b:00.0", ""));
}

class VhostSocketPath : public ::testing::Test {
 protected:
  const TemporaryDirectory directory_;
  const std::string path_ = directory_ / "pair.sock";
  const std::string of_vhost_ = "queues=2,iface=" + path_;
  const std::string of_virtio_ = "path=" + path_ + ",queues=2";
};

TEST_F(VhostSocketPath, APeerIsThereWhileItListens) {
  EXPECT_FALSE(is_vhost_peer_there(of_virtio_));
  EXPECT_FALSE(is_vhost_peer_there("queues=2"));
  const auto peer = UnixListener::open(path_, {.type = SOCK_STREAM});
  ASSERT_TRUE(peer.ok()) << peer.status();
  EXPECT_TRUE(is_vhost_peer_there(of_virtio_));
}

TEST_F(VhostSocketPath, IsFreedOfWhatAKilledProcessLeft) {
  {
    const FileDescriptor left{::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    const auto address = unix_address(path_);
    ASSERT_EQ(::bind(left.get(), address->get(), address->size), 0);
  }
  EXPECT_TRUE(free_vhost_socket("net_vhost0", of_vhost_ + ",client=1").ok());
  EXPECT_TRUE(free_vhost_socket("net_virtio_user0", of_virtio_).ok());
  EXPECT_TRUE(std::filesystem::exists(path_)) << "those do not listen there";
  EXPECT_TRUE(free_vhost_socket("net_vhost0", of_vhost_).ok());
  EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(VhostSocketPath, IsNotTakenFromSomebodyWhoListens) {
  const auto other = UnixListener::open(path_, {.type = SOCK_STREAM});
  ASSERT_TRUE(other.ok()) << other.status();
  const absl::Status status = free_vhost_socket("net_vhost0", of_vhost_);
  EXPECT_NE(std::string(status.message()).find(" is in use by another process; fix: "),
            std::string::npos)
      << status;
  EXPECT_TRUE(std::filesystem::exists(path_));
}

}  // namespace
}  // namespace ringroad
