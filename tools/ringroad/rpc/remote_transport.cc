#include "tools/ringroad/rpc/remote_transport.h"

#include <netdb.h>
#include <openssl/err.h>
#include <poll.h>
#include <sys/socket.h>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <algorithm>
#include <cerrno>
#include <limits>
#include <utility>

#include "control/tls/remote_peer.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

using control::RemoteEnd;
using control::RemotePeer;
using control::Tls;

constexpr const char* kNobody =
    "; fix: /control/remote/listen of the node's configuration, and let this port through";

int limited(std::size_t size) {
  return static_cast<int>(
      std::min(size, static_cast<std::size_t>(std::numeric_limits<int>::max())));
}

// ---- TCP ----

using Addresses = std::unique_ptr<addrinfo, Freed<freeaddrinfo>>;

absl::StatusOr<Addresses> look_up(const std::string& text) {
  const auto address = parse_remote(text);
  if (!address) return absl::InvalidArgumentError(cat(printable(text), ": no HOST:PORT"));
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = getaddrinfo(address->host.c_str(), address->port.c_str(), &wanted, &found);
  if (error == 0) return Addresses(found);
  return absl::UnavailableError(cat(printable(text), ": ", gai_strerror(error)));
}

// 0 or an errno.
int connect_one(const addrinfo& address, int segment_bytes, Deadline deadline,
                Interrupts& interrupts, FileDescriptor& descriptor) {
  descriptor = FileDescriptor{::socket(
      address.ai_family, address.ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, address.ai_protocol)};
  if (!descriptor.valid()) return errno;
  ::setsockopt(descriptor.get(), IPPROTO_TCP, TCP_MAXSEG, &segment_bytes, sizeof segment_bytes);
  if (::connect(descriptor.get(), address.ai_addr, address.ai_addrlen) == 0) return 0;
  if (errno != EINPROGRESS) return errno;
  const auto wake = interrupts.wait(descriptor.get(), POLLOUT, deadline);
  if (wake == Interrupts::Wake::kStopped) return ECANCELED;
  if (wake == Interrupts::Wake::kTimedOut) return ETIMEDOUT;
  int error = 0;
  socklen_t size = sizeof error;
  return ::getsockopt(descriptor.get(), SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

// `segment_bytes` 0: the kernel's choice.
absl::StatusOr<FileDescriptor> connect_tcp(const std::string& text, int segment_bytes,
                                           Deadline deadline, Interrupts& interrupts) {
  const auto addresses = look_up(text);
  if (!addresses.ok()) return addresses.status();
  int error = EADDRNOTAVAIL;
  for (const addrinfo* one = addresses->get(); one != nullptr; one = one->ai_next) {
    FileDescriptor descriptor;
    error = connect_one(*one, segment_bytes, deadline, interrupts, descriptor);
    if (error == 0) return descriptor;
    if (error == ECANCELED) return interrupted();
  }
  return absl::UnavailableError(
      cat("no control process answers at ", printable(text), ": ", reason_of(error), kNobody));
}

// ---- TLS ----

class RemoteTransport final : public Transport {
 public:
  RemoteTransport(std::string address, FileDescriptor socket, std::unique_ptr<RemotePeer> peer,
                  Tls tls)
      : address_(std::move(address)),
        socket_(std::move(socket)),
        peer_(std::move(peer)),
        tls_(std::move(tls)) {}

  absl::Status handshake(Deadline deadline, Interrupts& interrupts) {
    while (true) {
      ERR_clear_error();
      const int result = SSL_connect(tls_.get());
      if (result == 1) return absl::OkStatus();
      const int error = SSL_get_error(tls_.get(), result);
      if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) return refusal();
      const auto wake =
          interrupts.wait(socket_.get(), error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT, deadline);
      if (wake == Interrupts::Wake::kStopped) return interrupted();
      if (wake == Interrupts::Wake::kTimedOut) return too_late(address_, "did not begin TLS");
    }
  }

  Moved send(std::string_view bytes) override {
    ERR_clear_error();
    return moved(SSL_write(tls_.get(), bytes.data(), limited(bytes.size())));
  }
  Moved receive(std::span<char> room) override {
    ERR_clear_error();
    return moved(SSL_read(tls_.get(), room.data(), limited(room.size())));
  }
  absl::Status fault() const override {
    return absl::UnavailableError(cat("the connection to ", address_, " broke: ", reason_));
  }
  bool has_received() const override { return SSL_pending(tls_.get()) > 0; }
  bool has_hung_up() const override {
    char byte = 0;
    ERR_clear_error();
    const int result = SSL_peek(tls_.get(), &byte, 1);
    return result <= 0 && SSL_get_error(tls_.get(), result) != SSL_ERROR_WANT_READ;
  }
  int descriptor() const override { return socket_.get(); }

 private:
  absl::Status refusal() const {
    const std::string reason = control::take_openssl_error();
    if (!peer_->fault.empty()) return absl::FailedPreconditionError(peer_->fault);
    return absl::UnavailableError(
        cat(address_, " ended the TLS handshake (", reason,
            "); fix: the port that /control/remote/listen names, on a node that has its "
            "certificate"));
  }
  Moved moved(int result) {
    if (result > 0) return {.state = State::kDone, .bytes = static_cast<std::size_t>(result)};
    switch (SSL_get_error(tls_.get(), result)) {
      case SSL_ERROR_WANT_READ:
      case SSL_ERROR_WANT_WRITE:
        return {.state = State::kWaits};
      case SSL_ERROR_ZERO_RETURN:
      case SSL_ERROR_SYSCALL:
        return {.state = State::kHungUp};
      default:
        reason_ = control::take_openssl_error();
        return {.state = State::kFailed};
    }
  }

  const std::string address_;
  FileDescriptor socket_;
  const std::unique_ptr<RemotePeer> peer_;  // the TLS object points to it
  Tls tls_;
  std::string reason_;
};

// Without `credentials`: as a newcomer, who trusts peer->authority.
absl::StatusOr<std::unique_ptr<Transport>> connect(const std::string& address,
                                                   std::unique_ptr<RemotePeer> peer,
                                                   const control::Credentials* credentials,
                                                   double timeout_seconds, Interrupts& interrupts) {
  const Deadline deadline = deadline_in(timeout_seconds);
  // A new machine gets through a path that drops large packets, and can then name that fault.
  constexpr int kSmallestSegmentBytes = 536;
  auto socket = connect_tcp(address, credentials == nullptr ? kSmallestSegmentBytes : 0, deadline,
                            interrupts);
  if (!socket.ok()) return socket.status();
  peer->judge = "this machine";
  auto tls = credentials != nullptr
                 ? control::make_remote_tls(*credentials, RemoteEnd::kClient, *peer)
                 : control::make_newcomer_tls(*peer);
  if (!tls.ok()) return tls.status();
  SSL_set_mode(tls->get(), SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  // Lines say themselves whether they are whole.
  SSL_set_options(tls->get(), SSL_OP_IGNORE_UNEXPECTED_EOF);
  if (SSL_set_fd(tls->get(), socket->get()) != 1) {
    return absl::InternalError(cat("no TLS: ", control::take_openssl_error()));
  }
  auto transport = std::make_unique<RemoteTransport>(address, *std::move(socket), std::move(peer),
                                                     *std::move(tls));
  if (auto status = transport->handshake(deadline, interrupts); !status.ok()) return status;
  return transport;
}

}  // namespace

std::optional<RemoteAddress> parse_remote(const std::string& text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string::npos || text.find('/') != std::string::npos) return std::nullopt;
  RemoteAddress address{.host = text.substr(0, colon), .port = text.substr(colon + 1)};
  if (address.host.starts_with('[') && address.host.ends_with(']')) {
    address.host = address.host.substr(1, address.host.size() - 2);
  }
  const bool is_port = !address.port.empty() && address.port.size() <= 5 &&
                       address.port.find_first_not_of("0123456789") == std::string::npos;
  if (address.host.empty() || !is_port) return std::nullopt;
  return address;
}

absl::StatusOr<std::unique_ptr<Transport>> connect_remote(const std::string& address,
                                                          const std::string& identity,
                                                          double timeout_seconds,
                                                          Interrupts& interrupts) {
  if (identity.empty()) {
    return absl::InvalidArgumentError(
        "a node on another machine wants to know who asks; fix: --identity DIR, or "
        "RINGROAD_IDENTITY, a directory that ringroad cert create --operator NAME made");
  }
  const auto credentials = control::read_identity(identity);
  if (!credentials.ok()) return credentials.status();
  auto peer = std::make_unique<RemotePeer>();
  peer->cluster = control::parse_uri((*credentials)->uri())->cluster;
  return connect(address, std::move(peer), credentials->get(), timeout_seconds, interrupts);
}

absl::StatusOr<std::unique_ptr<Transport>> connect_newcomer(const std::string& address,
                                                            const std::string& authority,
                                                            double timeout_seconds,
                                                            Interrupts& interrupts) {
  auto peer = std::make_unique<RemotePeer>();
  peer->authority = authority;
  return connect(address, std::move(peer), nullptr, timeout_seconds, interrupts);
}

}  // namespace ringroad::cli
