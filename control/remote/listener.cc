#include "control/remote/listener.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "asio/co_spawn.hpp"
#include "control/base/accept_loop.h"
#include "control/base/rethrow.h"
#include "control/remote/page_visit.h"
#include "dataplane/net/address.h"

namespace ringroad::control {
namespace {

using asio::ip::tcp;

constexpr Nanos kMembersInterval = seconds(5);     // between two looks at those who were let in
constexpr unsigned kSilentNetworkMs = 60'000;      // then a connection is given up
constexpr std::size_t kFirstLineBytesMax = 4'096;  // of a client that is not believed

std::optional<tcp::endpoint> endpoint_of(const std::string& listen) {
  const auto place = parse_ip_endpoint(listen);
  if (!place) return std::nullopt;
  return tcp::endpoint(asio::ip::make_address(to_string(place->address)), place->port);
}

// Answers leave at once, and a client that the network has lost does not keep its seat.
void set_up(tcp::socket& socket) {
  asio::error_code ignored;
  socket.set_option(tcp::no_delay(true), ignored);
  socket.set_option(asio::socket_base::keep_alive(true), ignored);
  const int descriptor = socket.native_handle();
  const int idle_seconds = 30;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds);
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, &kSilentNetworkMs,
               sizeof kSilentNetworkMs);
}

// Why the client is not believed; empty: it is.
std::string refusal_of(const RemotePeer& peer, bool is_browser) {
  if (!peer.uri.empty()) return "";
  if (!peer.fault.empty()) return peer.fault;
  return is_browser ? "no certificate was shown; fix: import one into the browser, as PKCS #12; "
                      "ringroad cert create --viewer NAME makes it"
                    : "no certificate was shown; fix: ask with --identity DIR, as ringroad cert "
                      "create --operator NAME makes it";
}

RpcRole role_of(const std::string& uri) {
  const auto name = parse_uri(uri);
  return name && name->kind == "operator" ? RpcRole::kOperator : RpcRole::kViewer;
}

}  // namespace

struct RemoteListener::Guest {
  Guest(asio::io_context& loop, std::unique_ptr<TlsStream> tls, std::string from)
      : stream(std::move(tls)), deadline(loop), address(std::move(from)) {}

  void close() {
    if (stream != nullptr) stream->close();
  }

  std::unique_ptr<TlsStream> stream;  // null once it is the server's
  asio::steady_timer deadline;
  const std::string address;
};

RemoteListener::RemoteListener(asio::io_context& loop, Options options, RpcServer& server, Log& log)
    : loop_(loop),
      options_(std::move(options)),
      server_(server),
      log_(log),
      acceptor_(loop),
      pause_(loop) {}

RemoteListener::~RemoteListener() = default;

absl::Status RemoteListener::start() {
  const auto endpoint = endpoint_of(options_.listen);
  if (!endpoint) {
    return absl::InvalidArgumentError(absl::StrCat("/control/remote/listen: \"", options_.listen,
                                                   "\" is not an address and port"));
  }
  asio::error_code error;
  acceptor_.open(endpoint->protocol(), error);
  if (!error) acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor_.bind(*endpoint, error);
  if (!error) acceptor_.listen(asio::socket_base::max_listen_connections, error);
  if (error) {
    asio::error_code ignored;
    acceptor_.close(ignored);  // so that another start() may find the port free
    return absl::UnavailableError(
        absl::StrCat("/control/remote/listen: ", options_.listen, ": ", error.message(),
                     "; fix: a free port and an address of this machine"));
  }
  asio::co_spawn(loop_,
                 accept_loop(acceptor_, pause_, telling(log_, "accept of remote access"),
                             [this](tcp::socket socket) { receive(std::move(socket)); }),
                 rethrow);
  return absl::OkStatus();
}

void RemoteListener::stop() {
  if (is_stopped_) return;
  is_stopped_ = true;
  asio::error_code ignored;
  acceptor_.close(ignored);
  pause_.cancel();
  for (const GuestPointer& guest : guests_) guest->close();
}

void RemoteListener::tick(Nanos now) {
  if (now < next_look_ || is_stopped_) return;
  next_look_ = now + kMembersInterval;
  std::erase_if(members_, [](const auto& member) { return member.expired(); });
  const auto credentials = options_.credentials();
  if (credentials == nullptr) return;
  for (const auto& member : members_) {
    const std::shared_ptr<TlsStream> stream = member.lock();
    const std::string fault = stream == nullptr ? "" : stream->fault_by(*credentials);
    if (fault.empty()) continue;
    log_.info("remote access ends", {{"who", stream->peer().uri}, {"reason", fault}});
    server_.note_refused(stream->peer().uri, fault);
    server_.hang_up(*stream);
  }
}

std::string RemoteListener::address() const {
  asio::error_code error;
  const tcp::endpoint endpoint = acceptor_.local_endpoint(error);
  if (error) return "";
  return to_string(parse_ip(endpoint.address().to_string()).value_or(IpAddress{}), endpoint.port());
}

void RemoteListener::receive(tcp::socket socket) {
  const auto credentials = options_.credentials();
  if (credentials == nullptr) {
    ++counts_.failed;
    return;
  }
  set_up(socket);
  asio::error_code ignored;
  const std::string address = socket.remote_endpoint(ignored).address().to_string();
  auto stream =
      TlsStream::create(std::move(socket), *credentials, absl::StrCat("node ", options_.node.value),
                        absl::AsciiStrToLower(options_.cluster));
  if (!stream.ok()) {
    ++counts_.failed;
    return log_.error(std::string(stream.status().message()));
  }
  if (guests_.size() >= kGuestsMax) {
    guests_.front()->close();  // its coroutine ends by that
    guests_.pop_front();
  }
  const auto guest = std::make_shared<Guest>(loop_, *std::move(stream), address);
  guests_.push_back(guest);
  guest->deadline.expires_after(std::chrono::nanoseconds(options_.patience.count));
  guest->deadline.async_wait([guest](asio::error_code error) {
    if (!error) guest->close();
  });
  asio::co_spawn(loop_, greet(guest), rethrow);
}

asio::awaitable<void> RemoteListener::greet(GuestPointer guest) {
  asio::error_code error;
  co_await guest->stream->handshake(error);
  const std::string uri = guest->stream->peer().uri;
  if (error) {
    if (const std::uint64_t count = ++counts_.failed; is_worth_a_line(count)) {
      log_.warning("remote access: no TLS with a client",
                   {{"address", guest->address}, {"reason", error.message()}, {"failed", count}});
    }
  } else if (guest->stream->is_browser()) {
    std::string refusal = refusal_of(guest->stream->peer(), true);
    if (!refusal.empty()) note_refusal(*guest, refusal);
    co_await answer_browser(*guest->stream, std::move(refusal), options_.page_json);
  } else if (uri.empty()) {
    co_await refuse(guest);
  } else if (!is_stopped_) {
    ++counts_.accepted;
    log_.debug("remote access", {{"who", uri}, {"address", guest->address}});
    const std::shared_ptr<TlsStream> stream = std::move(guest->stream);
    members_.push_back(stream);
    server_.welcome(stream, {.name = uri, .role = role_of(uri), .user = std::nullopt});
  }
  guest->deadline.cancel();
  guest->close();
  guests_.remove(guest);
}

void RemoteListener::note_refusal(const Guest& guest, const std::string& reason) {
  server_.note_refused(guest.address, reason);
  if (const std::uint64_t count = ++counts_.refused; is_worth_a_line(count)) {
    log_.warning("remote access refused",
                 {{"address", guest.address}, {"reason", reason}, {"refused", count}});
  }
}

// Its first line is read before it is answered: a connection closed with bytes unread takes the
// answer with it. Only the methods of joining may be asked so.
asio::awaitable<void> RemoteListener::refuse(GuestPointer guest) {
  TlsStream& stream = *guest->stream;
  const std::string reason = refusal_of(stream.peer(), false);
  std::string chunk(kFirstLineBytesMax, '\0');
  std::size_t read = 0;
  asio::error_code error;
  while (!error && read < chunk.size() && chunk.find('\n') == std::string::npos) {
    const std::size_t got = co_await stream.read_some(asio::buffer(chunk) + read, error);
    read += got;
  }
  if (error) {  // it left: half a question is none, and uses no token up
    ++counts_.failed;
    co_return;
  }
  std::string line = chunk.substr(0, std::min(chunk.find('\n'), read));
  RpcError refusal = RpcError::denied(reason);
  const RpcServer::LastWord answer =
      co_await server_.answer_unauthenticated(std::move(line), std::move(refusal));
  if (answer.is_refusal) note_refusal(*guest, reason);
  for (std::size_t written = 0; !error && written < answer.line.size();) {
    const std::size_t taken =
        co_await stream.write_some(asio::buffer(answer.line) + written, error);
    written += taken;
  }
}

}  // namespace ringroad::control
