// Where the server listens, and that it goes away when told to. How it answers, and how it bears
// hostile clients, is tested end to end.
#include "control/metrics/metrics_server.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <optional>
#include <thread>
#include <vector>

#include "asio/ip/tcp.hpp"
#include "asio/post.hpp"
#include "asio/write.hpp"
#include "control/metrics/tcp_user.h"
#include "tests/unit/control_metrics/sample_snapshot.h"

namespace ringroad::control {
namespace {

using asio::ip::tcp;

class Sample final : public SnapshotSource {
 public:
  void snapshot(MetricsSnapshot& out) override { out = *snapshot_; }
  std::string page_json(std::optional<uid_t> reader) override {
    return reader ? std::to_string(*reader) : "nobody";
  }

 private:
  std::unique_ptr<MetricsSnapshot> snapshot_ = full_snapshot();
};

std::string at(std::uint16_t port) { return "127.0.0.1:" + std::to_string(port); }

tcp::endpoint loopback(std::uint16_t port) { return {asio::ip::address_v4::loopback(), port}; }

// A server on a loop with a thread of its own. The loop has to end with the server.
class Served {
 public:
  Served(const std::string& listen, SnapshotSource& source)
      : server_(MetricsServer::start(loop_, listen, source)), thread_([this] { loop_.run(); }) {}
  ~Served() {
    if (ok()) asio::post(loop_, [this] { server_->reset(); });
    thread_.join();
  }
  bool ok() const { return server_.ok(); }
  const absl::Status& status() const { return server_.status(); }
  const std::string& address() const { return (*server_)->address(); }

 private:
  asio::io_context loop_{1};
  absl::StatusOr<std::unique_ptr<MetricsServer>> server_;
  std::thread thread_;
};

std::uint16_t port_of(const Served& server) {
  return static_cast<std::uint16_t>(
      std::stoul(server.address().substr(server.address().rfind(':') + 1)));
}

// The whole answer to a client that says this.
std::string answer_to(const std::string& said, const Served& server) {
  tcp::iostream client(loopback(port_of(server)));
  client << said << std::flush;
  return {std::istreambuf_iterator<char>(client), {}};
}

// Has a port that the kernel chose.
class Taken {
 public:
  std::uint16_t port() const { return acceptor_.local_endpoint().port(); }

 private:
  asio::io_context loop_;
  tcp::acceptor acceptor_{loop_, loopback(0)};
};

std::unique_ptr<Served> started(const std::string& listen, SnapshotSource& source) {
  auto server = std::make_unique<Served>(listen, source);
  EXPECT_TRUE(server->ok()) << server->status();
  return server->ok() ? std::move(server) : nullptr;
}

TEST(MetricsServer, LetsTheKernelChooseAPortAndTellsWhich) {
  Sample sample;
  const auto server = started("127.0.0.1:0", sample);
  ASSERT_NE(server, nullptr);
  EXPECT_NE(port_of(*server), 0);
  EXPECT_TRUE(answer_to("GET /healthz HTTP/1.0\r\n\r\n", *server).ends_with("\r\n\r\nok\n"));
}

TEST(MetricsServer, ServesBothFamiliesAtTheIpv6Wildcard) {
  Sample sample;
  const auto server = started("[::]:0", sample);
  ASSERT_NE(server, nullptr);
  EXPECT_TRUE(server->address().starts_with("[::]:")) << server->address();
  const std::string request = "GET /page.json HTTP/1.1\r\nHost: localhost\r\n\r\n";
  EXPECT_TRUE(answer_to(request, *server).ends_with("\r\n\r\n" + std::to_string(::geteuid())));
  tcp::iostream client(tcp::endpoint(asio::ip::address_v6::loopback(), port_of(*server)));
  client << request << std::flush;
  EXPECT_TRUE(std::string(std::istreambuf_iterator<char>(client), {}).ends_with("nobody"));
}

TEST(MetricsServer, TakesLinesThatEndWithoutACarriageReturn) {
  Sample sample;
  const auto server = started("127.0.0.1:0", sample);
  ASSERT_NE(server, nullptr);
  for (const char* said : {"GET /healthz HTTP/1.0\n\n", "GET /healthz HTTP/1.0\r\n\n",
                           "GET /page.json HTTP/1.1\nAccept: */*\nHost: localhost\n\r\n"}) {
    EXPECT_TRUE(answer_to(said, *server).starts_with("HTTP/1.1 200 ")) << said;
  }
}

TEST(MetricsServer, SaysThatARequestIsTooLong) {
  Sample sample;
  const auto server = started("127.0.0.1:0", sample);
  ASSERT_NE(server, nullptr);
  const std::string heard = answer_to(
      "GET /healthz HTTP/1.1\r\nCookie: " + std::string(MetricsServer::kRequestBytesMax, 'a') +
          "\r\n\r\n",
      *server);
  EXPECT_TRUE(heard.starts_with("HTTP/1.1 400 ")) << heard;
  EXPECT_TRUE(heard.ends_with("\r\n\r\nmalformed, or longer than 8192 bytes\n")) << heard;
}

TEST(MetricsServer, KnowsWhichUserReadsThePage) {
  Sample sample;
  const auto server = started("127.0.0.1:0", sample);
  ASSERT_NE(server, nullptr);
  EXPECT_TRUE(answer_to("GET /page.json HTTP/1.1\r\nHost: localhost\r\n\r\n", *server)
                  .ends_with("\r\n\r\n" + std::to_string(::geteuid())));
}

TEST(TcpUser, HoldsTheClientsEndAndIsNobodyWhereThatIsNotCertain) {
  const std::string head =
      "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when uid\n";
  const auto row = [](const std::string& ends, const std::string& state, int user) {
    return "   0: " + ends + " " + state + " 00000000:00000000 00:00000000 00000000  " +
           std::to_string(user) + "        0 12345 1 0000000000000000 20 4 30 10 -1\n";
  };
  const std::string server = row("0100007F:2382 0100007F:D431", "01", 7);
  const std::string client = row("0100007F:D431 0100007F:2382", "01", 1000);
  const TcpClient asked{.address = Ipv4Address{0x7f000001}, .port = 0xd431, .server_port = 0x2382};
  EXPECT_EQ(user_in_table(head + server + client, asked), 1000u);
  EXPECT_EQ(user_in_table(head + client + server + client, asked), 1000u) << "the same row twice";
  EXPECT_EQ(user_in_table(head + server, asked), std::nullopt);
  EXPECT_EQ(user_in_table(head + row("0100007F:D431 0100007F:2382", "05", 0), asked), std::nullopt)
      << "the kernel names root where the program has let go of the connection";
  EXPECT_EQ(user_in_table(client + row("0100007F:D431 0200007F:2382", "01", 8), asked),
            std::nullopt);
}

TEST(MetricsServer, FailsInsteadOfMovingWhenItsPortIsTaken) {
  Sample sample;
  const Taken taken;
  const Served server(at(taken.port()), sample);
  ASSERT_TRUE(absl::IsResourceExhausted(server.status())) << server.status();
  EXPECT_NE(server.status().message().find(at(taken.port()) + "; fix: set /metrics/listen"),
            std::string::npos);
}

TEST(MetricsServer, RefusesWhatIsNoPlaceToListenAt) {
  Sample sample;
  for (const char* listen : {"", ":", "9090", "127.0.0.1", "127.0.0.1:", ":9090", "127.0.0.1:65536",
                             "127.0.0.1:-1", "127.0.0.1:+1", "127.0.0.1: 1", "127.0.0.1:9090s",
                             "127.0.0.1:1,127.0.0.1:2", "localhost:9090", "127.0.0:9090"}) {
    const Served server(listen, sample);
    ASSERT_FALSE(server.ok()) << listen;
    EXPECT_EQ(server.status().message(),
              std::string("metrics: \"") + listen +
                  "\" is no place to listen at; an address, a colon and a port are, as in "
                  "127.0.0.1:8901 or [::]:8901");
  }
}

TEST(MetricsServer, SaysWhyItCannotListenAtAnAddressOfSomebodyElse) {
  Sample sample;
  // Set aside for documentation (RFC 5737): no host has it.
  const Served server("192.0.2.1:9090", sample);
  ASSERT_FALSE(server.ok());
  EXPECT_EQ(server.status().message(),
            "metrics: cannot listen at 192.0.2.1:9090: Cannot assign requested address");
}

TEST(MetricsServer, PrintsNothingWhateverHappens) {
  testing::internal::CaptureStdout();
  testing::internal::CaptureStderr();
  {
    Sample sample;
    const Taken taken;
    EXPECT_FALSE(Served(at(taken.port()), sample).ok());
    const auto server = started("127.0.0.1:0", sample);
    ASSERT_NE(server, nullptr);
    answer_to("\x01\x02 garbage\r\n\r\n", *server);
  }
  EXPECT_EQ(testing::internal::GetCapturedStdout(), "");
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
}

// Clients that say nothing, that have said half of what they want, and that do not take their
// answer.
TEST(MetricsServer, AnswersAndGoesAtOnceWhateverOthersDo) {
  Sample sample;
  auto server = started("127.0.0.1:0", sample);
  ASSERT_NE(server, nullptr);
  asio::io_context loop;
  std::vector<tcp::socket> clients;
  for (const char* said : {"", "GET /metr", "GET /metrics HTTP/1.1\r\n\r\n"}) {
    for (std::size_t i = 0; i < MetricsServer::kClientsMax; ++i) {
      tcp::socket& client = clients.emplace_back(loop, tcp::v4());
      client.set_option(asio::socket_base::receive_buffer_size(1'024));
      client.connect(loopback(port_of(*server)));
      asio::error_code ignored;  // it may have made room for another one
      asio::write(client, asio::buffer(std::string(said)), ignored);
    }
    EXPECT_TRUE(answer_to("GET /healthz HTTP/1.1\r\n\r\n", *server).ends_with("ok\n")) << said;
  }
  // A server that waited for this silent client would need all its patience.
  const auto before = std::chrono::steady_clock::now();
  clients.emplace_back(loop).connect(loopback(port_of(*server)));
  EXPECT_TRUE(answer_to("GET /healthz HTTP/1.1\r\n\r\n", *server).ends_with("ok\n"));
  server.reset();
  EXPECT_LT(std::chrono::steady_clock::now() - before,
            std::chrono::milliseconds(MetricsServer::kPatienceMs));
}

}  // namespace
}  // namespace ringroad::control
