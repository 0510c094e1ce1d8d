// Each visit is a coroutine: it reads a request, takes a snapshot, prints it, writes it and hangs
// up. So no client waits for another's bytes. After an exception the visit ends without an answer.
//
// Answers are made in turn, each followed by a pause as long as it took. So scrapers cannot keep
// the loop from its other work. Probes cost little, and do not wait behind them.
//
// A port that is taken is no reason not to start: the next free one of a few is.
#include "control/metrics/metrics_server.h"

#include <algorithm>
#include <chrono>
#include <exception>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_format.h"
#include "asio/co_spawn.hpp"
#include "asio/detached.hpp"
#include "asio/io_context.hpp"
#include "asio/ip/tcp.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/accept_loop.h"
#include "control/base/turns.h"
#include "control/metrics/node_collector.h"
#include "control/metrics/tcp_user.h"
#include "control/page/http_visit.h"
#include "control/rpc/socket_stream.h"
#include "dataplane/net/address.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/seats.h"

namespace ringroad::control {
namespace {

using asio::ip::tcp;

constexpr int kLastReadsMax = 8;
constexpr char kExpositionFormat[] = "text/plain; version=0.0.4; charset=utf-8";
constexpr char kNotHere[] =
    "The page is for users of this machine, as http://127.0.0.1:PORT/page. From elsewhere:\n"
    "https://HOST:PORT/page of /control/remote/listen, with a viewer's certificate, or\n"
    "ssh -L 9090:127.0.0.1:PORT HOST, then http://127.0.0.1:9090/page\n";
constexpr char kIndex[] =
    "Ringroad node\n"
    "/page      the node and its cluster, live; for users of this machine\n"
    "/metrics   figures in Prometheus' text format\n"
    "/healthz   200 while the control process lives\n"
    "/readyz    200 when the node is ready, else 503 and why not\n";

// Both ends of a client's connection.
struct Ends {
  tcp::endpoint client, server;
};

bool is_loopback(std::string_view address) {
  const auto parsed = parse_ipv4(address);
  return parsed.has_value() && parsed->value >> 24 == 127;
}

// See the header.
bool may_see_page(const HttpRequest& request, const Ends& ends) {
  return ends.client.address().is_loopback() &&
         (request.host == "localhost" || is_loopback(request.host));
}

std::optional<uid_t> reader_of(const Ends& ends) {
  return user_of({.address = Ipv4Address{ends.client.address().to_v4().to_uint()},
                  .port = ends.client.port(),
                  .server_port = ends.server.port()});
}

// The last line is the reason, or "ready".
HttpAnswer readiness(const MetricsSnapshot& snapshot) {
  std::string text;
  for (const std::string& warning : snapshot.warnings) text += "warning: " + warning + "\n";
  if (snapshot.ready) return {.body = text + "ready\n"};
  return {.status = 503, .body = text + snapshot.unready + "\n"};
}

bool is_probe(std::string_view text) {
  const auto request = parse_http_request(text);
  return request && (request->path == "/healthz" || request->path == "/readyz");
}

HttpAnswer answer_to(std::string_view text, const Ends& ends, SnapshotSource& source) {
  const auto request = parse_http_request(text);
  if (!request) {
    return {.status = 400,
            .body = absl::StrFormat("malformed, or longer than %d bytes\n",
                                    MetricsServer::kRequestBytesMax)};
  }
  const auto snapshot = [&] {
    auto copy = std::make_unique<MetricsSnapshot>();
    source.snapshot(*copy);
    return copy;
  };
  const auto if_seen = [&](const auto& answer) {
    return may_see_page(*request, ends) ? answer() : HttpAnswer{.status = 403, .body = kNotHere};
  };
  const auto page_json = [&] { return page_json_answer(source.page_json(reader_of(ends))); };
  return answer_request(
      request->method, request->path,
      {{"/", [] { return HttpAnswer{.body = kIndex}; }},
       {"/page", [&] { return if_seen(page_answer); }},
       {"/page.json", [&] { return if_seen(page_json); }},
       {"/metrics",
        [&] { return HttpAnswer{.type = kExpositionFormat, .body = exposition(*snapshot())}; }},
       {"/healthz", [] { return HttpAnswer{.body = "ok\n"}; }},
       {"/readyz", [&] { return readiness(*snapshot()); }}});
}

absl::StatusOr<tcp::endpoint> parse_place(std::string_view listen) {
  const auto place = parse_ip_endpoint(listen);
  if (place && place->address.is_ipv4()) {
    return tcp::endpoint(asio::ip::address_v4(place->address.ipv4().value), place->port);
  }
  return absl::InvalidArgumentError(absl::StrFormat(
      "metrics: \"%s\" is no place to listen at; an IPv4 address, a colon and a port are, as in "
      "127.0.0.1:9090",
      listen));
}

std::string text_of(const tcp::endpoint& place) {
  return absl::StrFormat("%s:%d", place.address().to_string(), place.port());
}

// One client, from its coming to its going.
struct Visit {
  Visit(asio::io_context& loop, tcp::socket socket, std::uint64_t visit)
      : stream(std::move(socket)), deadline(loop), number(visit) {
    asio::error_code ignored;  // it may have left
    ends = {stream.socket().remote_endpoint(ignored), stream.socket().local_endpoint(ignored)};
  }

  StreamOf<tcp::socket> stream;
  asio::steady_timer deadline;
  Ends ends;
  const std::uint64_t number;
  bool has_asked = false;
};
using VisitPointer = std::shared_ptr<Visit>;

}  // namespace

// Its coroutines share it, since they end after the server.
struct MetricsServer::Impl : std::enable_shared_from_this<Impl> {
  Impl(asio::io_context& on, SnapshotSource& served) : loop(on), source(served) {}

  asio::error_code listen(const tcp::endpoint& place);
  void receive(tcp::socket socket);
  asio::awaitable<void> serve(VisitPointer visit);
  asio::awaitable<void> answer(VisitPointer visit);

  asio::io_context& loop;
  SnapshotSource& source;
  tcp::acceptor acceptor{loop};
  asio::steady_timer accept_pause{loop}, answer_pause{loop};
  Turns answers{loop};
  Nanos next_answer;
  std::set<VisitPointer> visits;
  std::uint64_t count = 0;  // of visits
  std::string address;
  bool has_moved = false;
};

asio::error_code MetricsServer::Impl::listen(const tcp::endpoint& place) {
  asio::error_code error, ignored;
  acceptor.close(ignored);
  acceptor.open(place.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor.bind(place, error);
  if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
  return error;
}

void MetricsServer::Impl::receive(tcp::socket socket) {
  if (visits.size() >= kClientsMax) {
    std::vector<Seat> seats;
    std::vector<VisitPointer> holders(visits.begin(), visits.end());
    for (const VisitPointer& visit : holders) {
      seats.push_back({.user = visit->ends.client.address().to_string(),
                       .is_busy = visit->has_asked,
                       .last_active = visit->number});
    }
    const VisitPointer& displaced = holders[choose_displaced(seats)];
    displaced->stream.close();  // its coroutine ends by that
    visits.erase(displaced);
  }
  const auto visit = std::make_shared<Visit>(loop, std::move(socket), ++count);
  visits.insert(visit);
  visit->deadline.expires_after(std::chrono::milliseconds(kPatienceMs));
  visit->deadline.async_wait([visit](asio::error_code error) {
    if (!error) visit->stream.close();
  });
  asio::co_spawn(loop, serve(visit), [self = shared_from_this()](const std::exception_ptr&) {});
}

asio::awaitable<void> MetricsServer::Impl::serve(VisitPointer visit) {
  try {
    co_await answer(visit);
  } catch (const std::exception&) {  // out of memory: hang up
  }
  visit->deadline.cancel();
  visit->stream.close();
  visits.erase(visit);
}

asio::awaitable<void> MetricsServer::Impl::answer(VisitPointer visit) {
  const auto request = co_await read_http_request(visit->stream);
  if (!request) co_return;
  visit->has_asked = true;
  Turns::Turn turn;
  if (!is_probe(*request)) {
    turn = co_await answers.take();
    if (visits.contains(visit)) co_await wait_for(answer_pause, next_answer - monotonic_now());
  }
  if (!visits.contains(visit)) co_return;  // it has made room, or the server is gone
  const Nanos begun = monotonic_now();
  const HttpAnswer answer = answer_to(*request, visit->ends, source);
  if (turn != nullptr) next_answer = monotonic_now() + (monotonic_now() - begun);
  turn.reset();
  co_await write_http_answer(visit->stream, answer, !request->starts_with("HEAD "));
  // A client that still sends would lose the answer if the connection were closed now.
  asio::error_code error;
  visit->stream.socket().shutdown(tcp::socket::shutdown_send, error);
  std::string rest(kRequestBytesMax, '\0');
  for (int reads = 0; !error && reads < kLastReadsMax; ++reads) {
    co_await visit->stream.read_some(asio::buffer(rest), error);
  }
}

absl::StatusOr<std::unique_ptr<MetricsServer>> MetricsServer::start(asio::io_context& loop,
                                                                    const std::string& listen,
                                                                    SnapshotSource& source) {
  const auto asked = parse_place(listen);
  if (!asked.ok()) return asked.status();
  auto impl = std::make_shared<Impl>(loop, source);
  const int ports = asked->port() == 0 ? 1 : std::min<int>(kPortsMax, 0x10000 - asked->port());
  tcp::endpoint place = *asked;
  asio::error_code error;
  for (int i = 0; i < ports; ++i) {
    place.port(static_cast<std::uint16_t>(asked->port() + i));
    error = impl->listen(place);
    impl->has_moved = i > 0;
    if (error != asio::error::address_in_use) break;
  }
  if (error == asio::error::address_in_use) {
    return absl::ResourceExhaustedError(absl::StrFormat(
        "metrics: cannot listen at %s nor at a port up to %d; \"metrics\": {\"listen\": ...} in "
        "the configuration chooses another",
        text_of(*asked), place.port()));
  }
  if (error) {
    return absl::UnavailableError(
        absl::StrFormat("metrics: cannot listen at %s: %s", text_of(place), error.message()));
  }
  impl->address = text_of(impl->acceptor.local_endpoint());
  const auto receive = [impl](tcp::socket socket) {
    try {
      impl->receive(std::move(socket));
    } catch (const std::exception&) {  // out of memory: hang up
    }
  };
  const auto say_nothing = [](const std::string&) {};
  asio::co_spawn(loop, accept_loop(impl->acceptor, impl->accept_pause, say_nothing, receive),
                 asio::detached);
  return std::unique_ptr<MetricsServer>(new MetricsServer(std::move(impl)));
}

MetricsServer::MetricsServer(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

MetricsServer::~MetricsServer() {
  asio::error_code ignored;
  impl_->acceptor.close(ignored);
  impl_->accept_pause.cancel();
  for (const VisitPointer& visit : std::exchange(impl_->visits, {})) visit->stream.close();
}

const std::string& MetricsServer::address() const { return impl_->address; }

bool MetricsServer::has_moved() const { return impl_->has_moved; }

}  // namespace ringroad::control
