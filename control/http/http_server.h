// A server of HTTP/1.1 on a TCP port, with one request a connection. One event loop's.
//
// Each visit is a coroutine: it reads a request's header, has it answered, and hangs up. So no
// client waits for another's bytes. After an exception the visit ends without an answer.
//
// Clients are not trusted. At most kClientsMax are connected, for kPatienceMs each. For another
// one, one of the address with most connections makes room, and silent ones go first
// (system/seats.h). So those who say nothing, or take nothing, hold nobody up.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "asio/ip/tcp.hpp"
#include "asio/steady_timer.hpp"
#include "control/http/http_visit.h"
#include "control/rpc/socket_stream.h"

namespace ringroad::control {

// One client, from its coming to its going.
struct HttpVisit {
  HttpVisit(asio::io_context& loop, asio::ip::tcp::socket socket, std::uint64_t visit);

  bool is_open() { return stream.socket().is_open(); }
  // It comes over the loopback interface, and knows us as localhost or by a loopback address. So it
  // is no browser that another site has sent here.
  bool is_local(const HttpRequest& request) const;
  // Of a client on this machine. Nothing: it is not known.
  std::optional<uid_t> user() const;

  StreamOf<asio::ip::tcp::socket> stream;
  asio::steady_timer deadline;
  asio::ip::tcp::endpoint client, server;
  const std::uint64_t number;
  bool has_asked = false;
};
using VisitPointer = std::shared_ptr<HttpVisit>;

// Its coroutines share it, since they end after close().
class HttpServer : public std::enable_shared_from_this<HttpServer> {
 public:
  static constexpr std::size_t kClientsMax = 64;
  static constexpr int kPatienceMs = 10'000;

  explicit HttpServer(asio::io_context& loop) : loop_(loop) {}
  virtual ~HttpServer() = default;

  // After an error it may be called again.
  asio::error_code listen(const asio::ip::tcp::endpoint& place);
  std::string address() const;  // "127.0.0.1:9091"
  // Closes all connections. The loop then ends their coroutines.
  void close();

 protected:
  // `request` is as read_http_request() gives it.
  virtual asio::awaitable<void> answer(VisitPointer visit, std::string request) = 0;
  // The visit ends after kPatienceMs from now, unless its `deadline` is cancelled.
  static void renew_patience(const VisitPointer& visit);

 private:
  void receive(asio::ip::tcp::socket socket);
  asio::awaitable<void> serve(VisitPointer visit);
  asio::awaitable<void> converse(VisitPointer visit);

  asio::io_context& loop_;
  asio::ip::tcp::acceptor acceptor_{loop_};
  asio::steady_timer accept_pause_{loop_};
  std::set<VisitPointer> visits_;
  std::uint64_t count_ = 0;  // of visits
};

// "localhost", or an address of 127.0.0.0/8.
bool is_loopback_name(std::string_view host);
// "127.0.0.1:8901" or "[::1]:8901"
std::string endpoint_text(const asio::ip::tcp::endpoint& place);

}  // namespace ringroad::control
