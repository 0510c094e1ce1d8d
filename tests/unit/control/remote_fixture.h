// A node's listener for other machines, on a loopback port of the test's own, and identities to ask
// it with.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "asio/ip/tcp.hpp"
#include "asio/post.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/wait_for_call.h"
#include "control/remote/listener.h"
#include "spdlog/sinks/null_sink.h"
#include "tests/temporary_directory.h"
#include "tests/unit/control_tls/identity_files.h"

namespace ringroad::control::test {

// Answers every method with the client's role; without a client, "nobody". A registry.watch waits
// until a client is gone.
class Answering final : public RpcHandler {
 public:
  explicit Answering(asio::io_context& loop) : gone_(loop) {}

  asio::awaitable<RpcResult> call(std::string method, nlohmann::json,
                                  std::shared_ptr<RpcClient> client) override {
    if (method == "registry.watch") {
      ++watches;
      co_await wait_for_call(gone_);
      --watches;
    }
    if (client == nullptr) co_return nlohmann::json{{"role", "nobody"}};
    co_return nlohmann::json{{"role", client->role()}};
  }
  void on_gone(const RpcClient&) override { gone_.cancel(); }

  std::atomic<int> watches{0};

 private:
  asio::steady_timer gone_;
};

class RemoteTest : public ::testing::Test {
 protected:
  void SetUp() override {
    authority_ = authority_of(kCluster);
    write_node(authority_);
  }
  void TearDown() override {
    if (!thread_.joinable()) return;
    asio::post(loop_, [this] {
      listener_->stop();
      server_->stop();
    });
    thread_.join();
  }

  void start(Nanos patience = seconds(60)) {
    server_ = std::make_unique<RpcServer>(
        loop_, RpcServer::Options{.socket = directory_ / "control.sock", .group = "", .limits = {}},
        interface_, handler_, log_);
    ASSERT_TRUE(server_->start().ok());
    listener_ = std::make_unique<RemoteListener>(
        loop_,
        RemoteListener::Options{.listen = listen_,
                                .cluster = kCluster,
                                .node = NodeId{1},
                                .credentials =
                                    [this] {
                                      return Credentials::read(directory_ / "node", kCluster,
                                                               NodeId{1})
                                          .value_or(nullptr);
                                    },
                                .patience = patience},
        *server_, log_);
    if (taken_) {
      EXPECT_FALSE(listener_->start().ok());
      taken_.reset();
    }
    const auto status = listener_->start();
    ASSERT_TRUE(status.ok()) << status;
    const std::string address = listener_->address();
    port_ = static_cast<std::uint16_t>(std::stoi(address.substr(address.rfind(':') + 1)));
    thread_ = std::thread([this] { loop_.run(); });
  }

  static Identity authority_of(const std::string& cluster) {
    auto made = make_authority(cluster);
    EXPECT_TRUE(made.ok()) << made.status();
    return *std::move(made);
  }
  // A folder with an identity that `signer` signs and that believes `believed`.
  void write(const std::string& folder, const std::string& name, const std::string& uri,
             const Identity& signer, const Identity& believed, int days = kCertificateDays) {
    const auto made = issue_certificate(signer, uri, days);
    ASSERT_TRUE(made.ok()) << made.status();
    std::filesystem::create_directories(directory_ / folder);
    write_private(directory_ / (folder + "/ca.pem"), pem_of(believed.certificate.get()));
    write_private(directory_ / (folder + "/" + name + ".pem"), pem_of(made->certificate.get()));
    write_private(directory_ / (folder + "/" + name + ".key"), pem_of(made->key.get()));
  }
  void write_node(const Identity& authority) {
    write("node", "node", node_uri(kCluster, NodeId{1}), authority, authority);
  }

  TemporaryDirectory directory_;
  Identity authority_;
  asio::io_context loop_{1};
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
  RpcInterface interface_;
  Answering handler_{loop_};
  std::unique_ptr<RpcServer> server_;
  std::unique_ptr<RemoteListener> listener_;
  std::string listen_ = "127.0.0.1:0";
  std::optional<asio::ip::tcp::acceptor> taken_;  // has the port until the first try has failed
  std::uint16_t port_ = 0;
  std::thread thread_;
};

}  // namespace ringroad::control::test
