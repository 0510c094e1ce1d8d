// Answers are made in turn, each followed by a pause as long as it took. So scrapers cannot keep
// the loop from its other work. Probes cost little, and do not wait behind them.
#include "control/metrics/metrics_server.h"

#include <optional>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_format.h"
#include "asio/io_context.hpp"
#include "asio/ip/tcp.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/turns.h"
#include "control/base/wait_for_call.h"
#include "control/metrics/node_collector.h"
#include "control/page/page_routes.h"
#include "dataplane/net/address.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using asio::ip::tcp;

constexpr char kExpositionFormat[] = "text/plain; version=0.0.4; charset=utf-8";
constexpr char kNotHere[] =
    "The page is for users of this machine, as http://127.0.0.1:PORT/page. From elsewhere:\n"
    "https://HOST:PORT/page of /control/remote/listen, with a viewer's certificate, or\n"
    "ssh -L 8901:127.0.0.1:PORT HOST, then http://127.0.0.1:8901/page\n";
constexpr char kIndex[] =
    "Ringroad node\n"
    "/page      the node and its cluster, live; for users of this machine\n"
    "/metrics   figures in Prometheus' text format\n"
    "/healthz   200 while the control process lives\n"
    "/readyz    200 when the node is ready, else 503 and why not\n"
    "/syncz     200 when it has a quorum, commits, has caught up, and its data is whole\n";

// The last line is the reason, or "ready".
HttpAnswer readiness(const MetricsSnapshot& snapshot) {
  std::string text;
  for (const std::string& warning : snapshot.verdict.warnings) text += "warning: " + warning + "\n";
  if (snapshot.verdict.unready.empty()) return {.body = text + "ready\n"};
  return {.status = 503, .body = text + snapshot.verdict.unready + "\n"};
}

HttpAnswer sync_state(const MetricsSnapshot& snapshot, bool must_vote) {
  if (!snapshot.verdict.unsynced.empty())
    return {.status = 503, .body = snapshot.verdict.unsynced + "\n"};
  if (must_vote && !snapshot.report.consensus.is_voter) {
    return {.status = 503, .body = "it is not a voter\n"};
  }
  return {.body = "in sync\n"};
}

bool is_probe(std::string_view text) {
  const auto request = parse_http_request(text);
  return request && (request->path == "/healthz" || request->path == "/readyz" ||
                     request->path == "/syncz" || request->path == "/syncz/voter");
}

// Browsers go to the live page, or learn how to reach it. Other clients get the list of routes.
HttpAnswer root_answer(const HttpRequest& request, const HttpVisit& visit) {
  if (request.field("Accept").value_or("").find("text/html") == std::string_view::npos) {
    return {.body = kIndex};
  }
  if (visit.is_local(request)) return redirect_to_page();
  return {.body = cat(kIndex, "\n", kNotHere)};
}

HttpAnswer answer_to(std::string_view text, const HttpVisit& visit, SnapshotSource& source) {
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
    return visit.is_local(*request) ? answer() : HttpAnswer{.status = 403, .body = kNotHere};
  };
  const auto page_json = [&] { return page_json_answer(source.page_json(visit.user())); };
  return answer_request(
      request->method, request->path,
      {{"/", [&] { return root_answer(*request, visit); }},
       {"/page", [&] { return if_seen(page_answer); }},
       {"/page.json", [&] { return if_seen(page_json); }},
       {"/metrics",
        [&] { return HttpAnswer{.type = kExpositionFormat, .body = exposition(*snapshot())}; }},
       {"/healthz", [] { return HttpAnswer{.body = "ok\n"}; }},
       {"/readyz", [&] { return readiness(*snapshot()); }},
       {"/syncz", [&] { return sync_state(*snapshot(), /*must_vote=*/false); }},
       {"/syncz/voter", [&] { return sync_state(*snapshot(), /*must_vote=*/true); }}});
}

absl::StatusOr<tcp::endpoint> parse_place(std::string_view listen) {
  const auto place = parse_ip_endpoint(listen);
  if (place) return tcp::endpoint(asio::ip::make_address(to_string(place->address)), place->port);
  return absl::InvalidArgumentError(absl::StrFormat(
      "metrics: \"%s\" is no place to listen at; an address, a colon and a port are, as in "
      "127.0.0.1:8901 or [::]:8901",
      listen));
}

}  // namespace

struct MetricsServer::Impl final : HttpServer {
  Impl(asio::io_context& loop, SnapshotSource& served)
      : HttpServer(loop), source(served), answer_pause(loop), answers(loop) {}

  asio::awaitable<void> answer(VisitPointer visit, std::string request) override;

  SnapshotSource& source;
  asio::steady_timer answer_pause;
  Turns answers;
  Nanos next_answer;
  std::string place;
};

asio::awaitable<void> MetricsServer::Impl::answer(VisitPointer visit, std::string request) {
  Turns::Turn turn;
  if (!is_probe(request)) {
    turn = co_await answers.take();
    if (visit->is_open()) co_await wait_for(answer_pause, next_answer - monotonic_now());
  }
  if (!visit->is_open()) co_return;  // it has made room, or the server is gone
  const Nanos begun = monotonic_now();
  const HttpAnswer made = answer_to(request, *visit, source);
  if (turn != nullptr) next_answer = monotonic_now() + (monotonic_now() - begun);
  turn.reset();
  co_await write_http_answer(visit->stream, made, !request.starts_with("HEAD "));
}

absl::StatusOr<std::unique_ptr<MetricsServer>> MetricsServer::start(asio::io_context& loop,
                                                                    const std::string& listen,
                                                                    SnapshotSource& source) {
  const auto asked = parse_place(listen);
  if (!asked.ok()) return asked.status();
  auto impl = std::make_shared<Impl>(loop, source);
  const asio::error_code error = impl->listen(*asked);
  if (error == asio::error::address_in_use) {
    return absl::ResourceExhaustedError(
        absl::StrFormat("metrics: another program or node listens at %s; fix: set /metrics/listen "
                        "to a free port, or to auto",
                        endpoint_text(*asked)));
  }
  if (error) {
    return absl::UnavailableError(absl::StrFormat("metrics: cannot listen at %s: %s",
                                                  endpoint_text(*asked), error.message()));
  }
  impl->place = impl->address();
  return std::unique_ptr<MetricsServer>(new MetricsServer(std::move(impl)));
}

MetricsServer::MetricsServer(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

MetricsServer::~MetricsServer() { impl_->close(); }

const std::string& MetricsServer::address() const { return impl_->place; }

}  // namespace ringroad::control
