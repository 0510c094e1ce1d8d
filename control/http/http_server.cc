#include "control/http/http_server.h"

#include <chrono>
#include <exception>
#include <utility>
#include <vector>

#include "asio/co_spawn.hpp"
#include "asio/detached.hpp"
#include "asio/ip/v6_only.hpp"
#include "control/base/accept_loop.h"
#include "control/metrics/tcp_user.h"
#include "dataplane/net/address.h"
#include "dataplane/system/seats.h"

namespace ringroad::control {
namespace {

constexpr int kLastReadsMax = 8;

// An IPv6 socket shows its IPv4 clients as ::ffff:10.0.0.1.
asio::ip::tcp::endpoint unmapped(const asio::ip::tcp::endpoint& place) {
  if (place.address().is_v6() && place.address().to_v6().is_v4_mapped()) {
    return {asio::ip::make_address_v4(asio::ip::v4_mapped, place.address().to_v6()), place.port()};
  }
  return place;
}

}  // namespace

std::string endpoint_text(const asio::ip::tcp::endpoint& place) {
  return to_string(parse_ip(place.address().to_string()).value_or(IpAddress{}), place.port());
}

bool is_loopback_name(std::string_view host) {
  const auto parsed = parse_ipv4(host);
  return parsed ? parsed->value >> 24 == 127 : host == "localhost";
}

HttpVisit::HttpVisit(asio::io_context& loop, asio::ip::tcp::socket socket, std::uint64_t visit)
    : stream(std::move(socket)), deadline(loop), number(visit) {
  asio::error_code ignored;  // it may have left
  client = unmapped(stream.socket().remote_endpoint(ignored));
  server = stream.socket().local_endpoint(ignored);
}

bool HttpVisit::is_local(const HttpRequest& request) const {
  return client.address().is_loopback() && is_loopback_name(request.host);
}

std::optional<uid_t> HttpVisit::user() const {
  if (!client.address().is_v4()) return std::nullopt;
  return user_of({.address = Ipv4Address{client.address().to_v4().to_uint()},
                  .port = client.port(),
                  .server_port = server.port()});
}

asio::error_code HttpServer::listen(const asio::ip::tcp::endpoint& place) {
  asio::error_code error, ignored;
  acceptor_.close(ignored);
  acceptor_.open(place.protocol(), error);
  if (!error) acceptor_.set_option(asio::socket_base::reuse_address(true), error);
  if (!error && place.address().is_v6()) acceptor_.set_option(asio::ip::v6_only(false), error);
  if (!error) acceptor_.bind(place, error);
  if (!error) acceptor_.listen(asio::socket_base::max_listen_connections, error);
  if (error) return error;
  const auto on_socket = [self = shared_from_this()](asio::ip::tcp::socket socket) {
    try {
      self->receive(std::move(socket));
    } catch (const std::exception&) {  // out of memory: hang up
    }
  };
  const auto say_nothing = [](const std::string&) {};
  asio::co_spawn(loop_, accept_loop(acceptor_, accept_pause_, say_nothing, on_socket),
                 asio::detached);
  return error;
}

std::string HttpServer::address() const {
  asio::error_code ignored;
  return endpoint_text(acceptor_.local_endpoint(ignored));
}

void HttpServer::close() {
  asio::error_code ignored;
  acceptor_.close(ignored);
  accept_pause_.cancel();
  for (const VisitPointer& visit : std::exchange(visits_, {})) visit->stream.close();
}

void HttpServer::renew_patience(const VisitPointer& visit) {
  visit->deadline.expires_after(std::chrono::milliseconds(kPatienceMs));
  visit->deadline.async_wait([visit](asio::error_code error) {
    if (!error) visit->stream.close();
  });
}

void HttpServer::receive(asio::ip::tcp::socket socket) {
  if (visits_.size() >= kClientsMax) {
    std::vector<Seat> seats;
    std::vector<VisitPointer> holders(visits_.begin(), visits_.end());
    for (const VisitPointer& visit : holders) {
      seats.push_back({.user = visit->client.address().to_string(),
                       .is_busy = visit->has_asked,
                       .last_active = visit->number});
    }
    const VisitPointer& displaced = holders[choose_displaced(seats)];
    displaced->stream.close();  // its coroutine ends by that
    visits_.erase(displaced);
  }
  const auto visit = std::make_shared<HttpVisit>(loop_, std::move(socket), ++count_);
  visits_.insert(visit);
  renew_patience(visit);
  asio::co_spawn(loop_, serve(visit), [self = shared_from_this()](const std::exception_ptr&) {});
}

asio::awaitable<void> HttpServer::serve(VisitPointer visit) {
  try {
    co_await converse(visit);
  } catch (const std::exception&) {  // out of memory: hang up
  }
  visit->deadline.cancel();
  visit->stream.close();
  visits_.erase(visit);
}

asio::awaitable<void> HttpServer::converse(VisitPointer visit) {
  const auto request = co_await read_http_request(visit->stream);
  if (!request) co_return;
  visit->has_asked = true;
  co_await answer(visit, *request);
  // A client that still sends would lose the answer if the connection were closed now.
  asio::error_code error;
  visit->stream.socket().shutdown(asio::socket_base::shutdown_send, error);
  std::string rest(kHttpRequestBytesMax, '\0');
  for (int reads = 0; !error && reads < kLastReadsMax; ++reads) {
    co_await visit->stream.read_some(asio::buffer(rest), error);
  }
}

}  // namespace ringroad::control
