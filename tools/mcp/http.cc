// Streamable HTTP. The caller's thread runs the event loop, and the server's threads post to it.
//
//   POST     a message. Its answer is JSON; that of subscriptions/listen is a stream of events
//   GET      the notifications of a session, as such a stream
//   DELETE   ends a session
//
// Streams cannot be resumed. So a client that hangs up has cancelled its request, in each version.
#include <unistd.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "asio/co_spawn.hpp"
#include "asio/detached.hpp"
#include "asio/posix/stream_descriptor.hpp"
#include "asio/post.hpp"
#include "control/base/wait_for_call.h"
#include "control/http/http_server.h"
#include "control/rpc/message.h"
#include "control/rpc/peer_check.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/text.h"
#include "tools/mcp/admission.h"
#include "tools/mcp/transports.h"

namespace ringroad::mcp {
namespace {

using control::HttpAnswer;
using control::HttpRequest;
using control::VisitPointer;

constexpr char kSessionField[] = "Mcp-Session-Id";
// Clients seldom end their sessions. For another one, the one that was unused longest ends.
constexpr std::size_t kSessionsMax = 16;
constexpr Nanos kKeepAlive = seconds(15);  // of a silent stream
constexpr Duration kLastWords{200};        // for answers to leave when the server ends

// Lines on their way to one connection.
struct Channel {
  explicit Channel(asio::io_context& loop) : wake(loop) {}

  void add(std::string line, bool is_last) {
    if (is_last || std::ranges::find(lines, line) == lines.end()) lines.push_back(std::move(line));
    has_ended = has_ended || is_last;
    wake.cancel();
  }

  asio::steady_timer wake;
  std::deque<std::string> lines;
  bool has_ended = false;
  std::uint64_t reader = 0;  // of a session: the number of the visit that reads it
};
using ChannelPointer = std::shared_ptr<Channel>;

struct HttpSession {
  ClientPointer client;
  ChannelPointer notifications;  // they wait for a GET
  std::uint64_t used = 0;
};

class Listener final : public control::HttpServer {
 public:
  Listener(asio::io_context& loop, Server& server, std::string token)
      : HttpServer(loop), events_(loop), server_(server), token_(std::move(token)) {}

  void end_sessions() {
    while (!sessions_.empty()) end_session(sessions_.begin()->first);
  }

 private:
  asio::awaitable<void> answer(VisitPointer visit, std::string text) override;
  asio::awaitable<void> on_post(VisitPointer visit, const HttpRequest& header);
  asio::awaitable<void> on_message(VisitPointer visit, const HttpRequest& header,
                                   std::string_view body);
  asio::awaitable<void> on_session(VisitPointer visit, const HttpRequest& header);
  asio::awaitable<bool> write_events(VisitPointer visit, ChannelPointer channel);

  Send sender_to(const ChannelPointer& channel);
  std::string begin_session(std::uint64_t now);
  void end_session(const std::string& id);

  asio::io_context& events_;
  Server& server_;
  const std::string token_;
  std::map<std::string, HttpSession, std::less<>> sessions_;
};

asio::awaitable<bool> write_answer(const VisitPointer& visit, const HttpAnswer& answer) {
  return control::write_http_bytes(visit->stream, control::http_text(answer, true));
}

HttpAnswer no_session() {
  return http_fault(404, nullptr, {Fault::kInvalidRequest, "no such session; initialize again"});
}

// Closes the visit when its client hangs up, or sends more than its request.
void watch_for_leaving(const VisitPointer& visit, const ChannelPointer& channel) {
  visit->deadline.cancel();
  visit->stream.socket().async_wait(asio::socket_base::wait_read,
                                    [visit, channel](asio::error_code) {
                                      visit->stream.close();
                                      channel->wake.cancel();
                                    });
}

// A weak pointer, since only the loop's thread may end a channel.
Send Listener::sender_to(const ChannelPointer& channel) {
  return [&loop = events_, weak = std::weak_ptr(channel)](std::string line, bool is_last) {
    asio::post(loop, [weak, text = std::move(line), is_last] {
      if (const auto open = weak.lock()) open->add(text, is_last);
    });
  };
}

std::string Listener::begin_session(std::uint64_t now) {
  if (sessions_.size() >= kSessionsMax) {
    end_session(std::ranges::min_element(sessions_, {}, [](const auto& one) {
                  return std::pair(one.second.notifications->reader != 0, one.second.used);
                })->first);
  }
  const std::string id =
      cat(absl::Hex(random_seed(), absl::kZeroPad16), absl::Hex(random_seed(), absl::kZeroPad16));
  const auto channel = std::make_shared<Channel>(events_);
  sessions_[id] = {std::make_shared<Client>(Client{sender_to(channel)}), channel, now};
  return id;
}

// `id` may be the key itself, which lives as long as the extracted node.
void Listener::end_session(const std::string& id) {
  const auto session = sessions_.extract(id);
  server_.part(session.mapped().client);
  session.mapped().notifications->add("", true);
}

asio::awaitable<void> Listener::answer(VisitPointer visit, std::string text) {
  const auto header = control::parse_http_request(text);
  std::optional<HttpAnswer> refusal;
  if (header) {
    const auto user = token_.empty() && visit->is_local(*header) ? visit->user() : std::nullopt;
    refusal = refusal_of(*header, {token_, visit->server.port(), user && control::is_owner(*user)});
  } else {
    refusal = http_fault(400, nullptr, {Fault::kInvalidRequest, "malformed, or a header too long"});
  }
  if (refusal) {
    visit->has_asked = false;  // so that strangers displace no client
    co_await write_answer(visit, *refusal);
  } else if (header->method == "POST") {
    co_await on_post(visit, *header);
  } else {
    co_await on_session(visit, *header);
  }
}

asio::awaitable<void> Listener::on_post(VisitPointer visit, const HttpRequest& header) {
  using State = control::HttpBodyDecoder::State;
  control::HttpBodyDecoder decoder(header, control::kRpcLineBytesMax);
  co_await control::read_http_body(visit->stream, header, decoder);
  if (decoder.state() == State::kComplete) {
    co_await on_message(visit, header, decoder.body());
  } else if (decoder.state() != State::kIncomplete) {
    const HttpAnswer refusal =
        decoder.state() == State::kTooLarge
            ? http_fault(413, nullptr, too_long())
            : http_fault(400, nullptr,
                         {Fault::kInvalidRequest, "a chunk of the body is malformed"});
    co_await write_answer(visit, refusal);
  }
}

asio::awaitable<void> Listener::on_message(VisitPointer visit, const HttpRequest& header,
                                           std::string_view body) {
  Request request = parse_request(body);
  const std::optional<Json> id = request.id;
  if (!request.fault) request.fault = mismatch_of(header, request);
  HttpAnswer answer{.status = 202, .type = "application/json"};
  if (request.fault) {
    // In a session, 404 would say that the session is gone.
    const bool has_no_method = request.fault->code == Fault::kNoMethod;
    const int status = !has_no_method ? 400 : request.is_stateless ? 404 : 200;
    answer = http_fault(status, id.value_or(nullptr), *request.fault);
    co_await write_answer(visit, answer);
    co_return;
  }
  std::string session_id(request.is_stateless ? "" : header.field(kSessionField).value_or(""));
  if (request.method == Method::kInitialize) {
    session_id = begin_session(visit->number);
    answer.more = cat(kSessionField, ": ", session_id, "\r\n");
  }
  ClientPointer client = std::make_shared<Client>();
  if (!session_id.empty()) {
    const auto session = sessions_.find(session_id);
    if (session == sessions_.end()) {
      answer = no_session();
      co_await write_answer(visit, answer);
      co_return;
    }
    session->second.used = visit->number;
    client = session->second.client;
  }
  if (request.method == Method::kInitialize) server_.doubt_all();
  const bool is_stream = request.method == Method::kListen;
  const auto channel = std::make_shared<Channel>(events_);
  server_.receive(client, std::move(request), sender_to(channel));
  if (!id) {
    co_await write_answer(visit, answer);
    co_return;
  }
  watch_for_leaving(visit, channel);
  bool is_delivered = false;
  if (is_stream) {
    is_delivered = co_await write_events(visit, channel);
  } else {
    while (visit->is_open() && !channel->has_ended) co_await control::wait_for_call(channel->wake);
    if (channel->has_ended) answer.body = channel->lines.back();
    answer.status = 200;
    if (answer.body.empty()) {  // it was cancelled
      answer.type = "text/event-stream";
      if (!session_id.empty() && !sessions_.contains(session_id)) answer = no_session();
    }
    renew_patience(visit);
    is_delivered = co_await write_answer(visit, answer);
  }
  is_delivered ? server_.on_delivered(client, *id) : server_.cancel(client, *id);
}

asio::awaitable<void> Listener::on_session(VisitPointer visit, const HttpRequest& header) {
  const auto id = header.field(kSessionField);
  const auto session = sessions_.find(id.value_or(""));
  HttpAnswer answer;
  if (!id) {
    answer = http_fault(405, nullptr, {Fault::kInvalidRequest, "without a session, POST only"});
    answer.more = "Allow: POST\r\n";
  } else if (session == sessions_.end()) {
    answer = no_session();
  } else if (header.method == "DELETE") {
    server_.confirm(session->second.client);
    end_session(session->first);
  } else {
    const ChannelPointer channel = session->second.notifications;
    watch_for_leaving(visit, channel);
    co_await write_events(visit, channel);
    co_return;
  }
  co_await write_answer(visit, answer);
}

// Server-sent events, until the channel ends or has a later reader. False: the client has left.
asio::awaitable<bool> Listener::write_events(VisitPointer visit, ChannelPointer channel) {
  channel->reader = visit->number;
  channel->wake.cancel();
  std::string bytes = control::open_http_header(
      {.type = "text/event-stream", .more = "X-Accel-Buffering: no\r\n", .body = ""});
  bool is_there = true;
  while (is_there && channel->reader == visit->number) {
    for (const std::string& line : std::exchange(channel->lines, {})) {
      if (!line.empty()) bytes += cat("data: ", line, "\n\n");
    }
    const bool is_last = channel->has_ended;
    if (bytes.empty()) bytes = ":\n\n";
    renew_patience(visit);
    is_there = co_await control::write_http_bytes(visit->stream, bytes);
    bytes.clear();
    if (is_last) break;
    visit->deadline.cancel();
    if (is_there && visit->is_open() && channel->lines.empty() &&
        channel->reader == visit->number) {
      co_await control::wait_for(channel->wake, kKeepAlive);
    }
    is_there = is_there && visit->is_open();
  }
  if (channel->reader == visit->number) channel->reader = 0;
  renew_patience(visit);
  co_return is_there;
}

}  // namespace

absl::Status serve_http(Server& server, const HttpTerms& terms, cli::Session& session,
                        int signals) {
  asio::io_context loop;
  const auto listener = std::make_shared<Listener>(loop, server, terms.token);
  const asio::ip::address_v4 address(terms.place.address.ipv4().value);
  if (const auto error = listener->listen({address, terms.place.port})) {
    return absl::InternalError(cat("cannot listen at ", to_string(terms.place.address), ":",
                                   terms.place.port, ": ", error.message(),
                                   "; fix: another --listen"));
  }
  if (!address.is_loopback()) {
    session.tell("HTTP is not encrypted: others on the network can read the token and all texts");
  }
  session.tell(cat("agent ", printable(server.agent_name()), " is ready at http://",
                   listener->address(), kHttpPath));
  asio::posix::stream_descriptor stop(loop, dup(signals));
  stop.async_wait(stop.wait_read, [&](asio::error_code) { loop.stop(); });
  if (session.interrupts.stop_signal() == 0) loop.run();
  // Requests that come from now on are refused by an interrupted agent.
  server.finish();
  listener->end_sessions();
  loop.restart();
  loop.run_for(kLastWords);
  listener->close();
  loop.poll();
  server.finish();
  return absl::OkStatus();
}

}  // namespace ringroad::mcp
