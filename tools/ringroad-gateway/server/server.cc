#include "tools/ringroad-gateway/server/server.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>

#include <array>
#include <cstdio>
#include <cstring>

#include "control/tls/sha256.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/log.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kReadBytes = 128 * 1024;  // of one client in one pass
constexpr std::size_t kEventsAtOnce = 128, kAcceptsAtOnce = 64;
constexpr std::size_t kJudgedPerTick = 500;  // a certificate takes a fifth of a millisecond
constexpr std::uint32_t kReportsPerTick = 10;
// One tick may come right after the process was halted, before the others are heard again.
constexpr std::uint32_t kTicksUntilCutOff = 2;

// In epoll's events, beside the addresses of connections.
enum Tag : std::uint64_t { kListenerTag = 1, kBellTag, kStopTag };

void add_to(const FileDescriptor& epoll, int descriptor, Tag tag) {
  epoll_event event{.events = EPOLLIN, .data = {.u64 = tag}};
  RR_CHECK(epoll_ctl(epoll.get(), EPOLL_CTL_ADD, descriptor, &event) == 0);
}

void set_option(int socket, int level, int option, int value) {
  setsockopt(socket, level, option, &value, sizeof value);
}

// Of either family.
struct SocketAddress {
  static SocketAddress of(const IpEndpoint& place) {
    SocketAddress made;
    if (place.address.is_ipv4()) {
      made.four = {AF_INET, htons(place.port), {htonl(place.address.ipv4().value)}};
    } else {
      made.six = {.sin6_family = AF_INET6, .sin6_port = htons(place.port)};
      std::memcpy(&made.six.sin6_addr, place.address.bytes.data(), sizeof made.six.sin6_addr);
    }
    return made;
  }
  IpEndpoint place() const {
    if (any.sa_family == AF_INET) {
      return {Ipv4Address{ntohl(four.sin_addr.s_addr)}, ntohs(four.sin_port)};
    }
    return {IpAddress(std::to_array(six.sin6_addr.s6_addr)), ntohs(six.sin6_port)};
  }

  union {
    sockaddr_in6 six{};
    sockaddr_in four;
    sockaddr any;
  };
  socklen_t size = sizeof six;
};

// A new socket has room for it.
void send_at_once(int socket, std::string_view text) {
  ::send(socket, text.data(), text.size(), MSG_NOSIGNAL);
}

std::string address_for_clients(const GatewayConfig& config, const Listener& listener) {
  if (!config.advertise.empty()) return config.advertise;
  std::array<char, 256> name{};
  const auto& [address, port] = listener.place;
  const bool has_name = (address.is_none() || address == IpAddress(Ipv4Address{})) &&
                        gethostname(name.data(), name.size() - 1) == 0;
  return has_name ? cat(name.data(), ":", port) : to_string(address, port);
}

}  // namespace

absl::StatusOr<Listener> Listener::open(const IpEndpoint& place) {
  SocketAddress address = SocketAddress::of(place);
  FileDescriptor owned{
      ::socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  const int socket = owned.get();
  if (owned.valid()) {
    set_option(socket, SOL_SOCKET, SO_REUSEADDR, 1);
    set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1);  // connections inherit it
    if (!place.address.is_ipv4()) set_option(socket, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  }
  if (!owned.valid() || ::bind(socket, &address.any, address.size) != 0 ||
      ::listen(socket, SOMAXCONN) != 0 || getsockname(socket, &address.any, &address.size) != 0) {
    const int error = errno;
    return absl::ErrnoToStatus(error,
                               cat("/gateway/listen: ", to_string(place.address, place.port)));
  }
  return Listener{std::move(owned), address.place()};
}

Server::Server(const NodeConfig& config, std::shared_ptr<const Door> door, Listener listener,
               const Cluster& cluster, int stop)
    : connection_shares_(config.gateway.connections_max),
      door_(std::move(door)),
      listener_(std::move(listener)),
      bell_(cluster.loop.bell()),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      info_{.id = cat("RINGROAD", absl::Hex(random_seed())),
            .name = dist_agent_name(cluster.agent),
            .cluster = config.cluster_name,
            .host = to_string(listener_.place.address),
            .port = listener_.place.port,
            .payload_bytes_max = config.gateway.payload_bytes_max,
            .has_tls = door_->has_tls(),
            .asks = door_->asks(),
            .needs_certificate = door_->needs_certificate()},
      broker_(*this,
              {.payload_bytes_max = config.gateway.payload_bytes_max,
               .pending_bytes_max = config.gateway.pending_bytes_max},
              Prng(random_seed())),
      router_(broker_, cluster, address_for_clients(config.gateway, listener_),
              Prng(random_seed())),
      buffer_(kReadBytes) {
  add_to(epoll_, listener_.socket.get(), kListenerTag);
  add_to(epoll_, bell_.descriptor(), kBellTag);
  add_to(epoll_, stop, kStopTag);
}

bool Server::poll(Nanos until) {
  std::array<epoll_event, kEventsAtOnce> events;
  const Nanos left = std::min(until, flush_at_) - monotonic_now();
  const int timeout_ms = static_cast<int>(
      std::clamp<std::int64_t>((left.count + 999'999) / 1'000'000, 0, has_paused_ ? 1 : 1000));
  const int count = epoll_wait(epoll_.get(), events.data(), events.size(), timeout_ms);
  const Nanos now = monotonic_now();
  bool goes_on = true;
  for (const epoll_event& event : std::span(events).first(std::max(count, 0))) {
    if (event.data.u64 == kListenerTag) {
      accept_clients(now);
    } else if (event.data.u64 == kBellTag) {
      bell_.quiet();
      router_.receive(now);
    } else if (event.data.u64 == kStopTag) {
      goes_on = false;
    } else {
      on_ready(*static_cast<Connection*>(event.data.ptr), event.events);
    }
    if (broker_.is_overfull()) relieve();
  }
  if (router_.peers().has_news()) tell_news();
  write_backlogs();
  flush_at_ = router_.flush(now);
  if (broker_.holds_pongs()) {
    flush_at_ = std::min(flush_at_, router_.release_pongs());
    write_backlogs();
  }
  if (has_paused_) resume_paused();
  return goes_on && failure().empty();
}

// ---- coming in ----

void Server::accept_clients(Nanos now) {
  const auto refuse = [this](int socket) {
    send_at_once(socket, info_line(info_, 0, {}) + "-ERR 'maximum connections exceeded'\r\n");
  };
  for (std::size_t i = 0; i < kAcceptsAtOnce; ++i) {
    SocketAddress address;
    FileDescriptor socket{
        accept4(listener_.socket.get(), &address.any, &address.size, SOCK_NONBLOCK | SOCK_CLOEXEC)};
    if (!socket.valid()) {
      if (!spare_.shed_connection(listener_.socket.get(), refuse)) return;
    } else if (!connection_shares_.has_space_for(to_string(address.place().address))) {
      refuse(socket.get());
    } else if (ticks_cut_off_ < kTicksUntilCutOff) {
      welcome(std::move(socket), address.place().address, now);
    }
  }
}

void Server::welcome(FileDescriptor socket, const IpAddress& address, Nanos now) {
  auto connection = std::make_unique<Connection>(broker_.pool());
  connection->socket = std::move(socket);
  connection->address = address;
  connection->claim = connection_shares_.claim(to_string(address));
  connection->id = ++last_id_;
  connection->events = EPOLLIN;
  const int descriptor = connection->socket.get();
  if (door_->has_tls()) {
    connection->tls = door_->make_tls(descriptor);
    if (connection->tls == nullptr) return;
  }
  epoll_event event{.events = EPOLLIN, .data = {.ptr = connection.get()}};
  if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) != 0) return;
  send_at_once(descriptor, info_line(info_, connection->id, to_string(address)));
  const bool must_greet = door_->has_tls() || door_->asks();
  broker_.open(*connection, must_greet ? std::nullopt : judge(*connection), now);
  connection->slot = connections_.size();
  connections_.push_back(std::move(connection));
}

std::optional<Permissions> Server::judge(Connection& connection) {
  connection.door = door_number_;
  auto permissions = door_->judge(connection.tls.get(), connection.token_hash);
  if (permissions.ok()) return *std::move(permissions);
  report(connection, cat("is refused: ", printable(message_of(permissions.status()))));
  return std::nullopt;
}

std::optional<std::string_view> Server::admit(Client& client, std::string_view json) {
  auto& connection = static_cast<Connection&>(client);
  const std::optional<Connect> connect = parse_connect(json);
  if (!connect) return "";
  connection.token_hash = connect->token.empty() ? "" : control::sha256_hex(connect->token);
  std::optional<Permissions> permissions = judge(connection);
  if (!permissions) return "Authorization Violation";
  client.greeting = connect->greeting;
  client.permissions = *std::move(permissions);
  return std::nullopt;
}

void Server::replace_door(std::shared_ptr<const Door> door) {
  door_ = std::move(door);
  ++door_number_;
  info_.asks = door_->asks();
  info_.needs_certificate = door_->needs_certificate();
}

// ---- reading and writing ----

void Server::on_ready(Connection& connection, std::uint32_t events) {
  if (connection.state == Client::State::kClosed) return;
  const bool is_broken = (events & (EPOLLERR | EPOLLHUP)) != 0;
  if ((events & EPOLLIN) != 0 || connection.is_shaking_hands()) {
    if (const std::optional<std::size_t> bytes = connection.read(buffer_)) {
      router_.on_read(monotonic_now());
      if (*bytes > 0 && connection.is_open()) broker_.receive(connection, {buffer_.data(), *bytes});
      connection.overloaded = router_.take_overloaded();
      if (connection.overloaded != 0 || connection.in_flight.is_full())
        has_paused_ = connection.is_paused = true;
    } else {
      connection.has_said_all = true;
      broker_.close(connection, {});
    }
  } else if (is_broken) {
    broker_.close(connection, {});
    broker_.evict(connection);
  }
  broker_.list(connection);
}

void Server::write_backlogs() {
  while (Client* const client = broker_.poll_client()) {
    auto& connection = static_cast<Connection&>(*client);
    const std::optional<std::size_t> bytes = connection.write();
    if (bytes.value_or(0) > 0) broker_.on_sent(connection, *bytes);
    if (!connection.is_open() &&
        (!bytes || connection.backlog.size() == 0 || connection.is_shaking_hands())) {
      drop(connection);
      continue;
    }
    // What it has sent before it went is still to be read.
    if (!bytes) broker_.on_sent(connection, connection.backlog.size());
    watch(connection);
  }
}

void Server::watch(Connection& connection) {
  const std::uint32_t events =
      (connection.is_paused || connection.has_said_all ? 0 : std::uint32_t{EPOLLIN}) |
      (connection.wants_room() ? std::uint32_t{EPOLLOUT} : 0);
  if (std::exchange(connection.events, events) == events) return;
  epoll_event event{.events = events, .data = {.ptr = &connection}};
  epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, connection.socket.get(), &event);
}

void Server::drop(Connection& connection) {
  if (!connection.fate.empty()) report(connection, cat("is cut off: ", connection.fate));
  if (connection.tls != nullptr && !connection.is_shaking_hands()) {
    SSL_shutdown(connection.tls.get());
    control::take_openssl_error();
  }
  router_.on_disconnect(connection);
  const std::size_t slot = connection.slot;
  connections_.back()->slot = slot;
  std::swap(connections_[slot], connections_.back());
  connections_.pop_back();
}

void Server::resume_paused() {
  has_paused_ = false;
  const Router::Queues full = router_.full_queues();
  for (const auto& connection : connections_) {
    if (!connection->is_paused) continue;
    connection->is_paused = (connection->overloaded & full) != 0 || connection->in_flight.is_full();
    has_paused_ |= connection->is_paused;
    watch(*connection);
  }
}

void Server::relieve() {
  while (broker_.is_overfull()) {
    broker_.evict(**std::ranges::max_element(
        connections_, {}, [](const auto& connection) { return Broker::bytes_of(*connection); }));
  }
}

// ---- now and then ----

bool Server::is_almost_cut_off() const { return ticks_cut_off_ + 1 == kTicksUntilCutOff; }

void Server::tick(Nanos now, bool has_quorum) {
  reports_ = 0;
  router_.tick(now);
  const bool was_cut_off = ticks_cut_off_ >= kTicksUntilCutOff;
  ticks_cut_off_ = has_quorum || !router_.peers().is_forsaken() ? 0 : ticks_cut_off_ + 1;
  const bool is_cut_off = ticks_cut_off_ >= kTicksUntilCutOff;
  if (is_cut_off != was_cut_off) {
    router_.receive(now);  // the last status of waiting pulls
    log(is_cut_off ? "the node is down or cut off: clients are sent to the other gateways"
                   : "the node is back: clients are welcome");
  }
  std::size_t judged = 0;
  for (const auto& connection : connections_) {
    connection->has_spoken |= connection->is_paused;
    broker_.tick(*connection, now);
    if (is_cut_off) broker_.close(*connection, {});
    if (connection->state != Client::State::kAdmitted || connection->door == door_number_ ||
        judged++ >= kJudgedPerTick) {
      continue;
    }
    if (std::optional<Permissions> permissions = judge(*connection)) {
      broker_.permit(*connection, *std::move(permissions));
    } else {
      broker_.close(*connection, "User Authentication Revoked");
    }
  }
  write_backlogs();
}

void Server::tell_news() {
  // Clients forget the addresses that are left out. A gateway that hears nobody may be the one that
  // is cut off, and its clients need them then.
  if (!router_.peers().is_forsaken()) info_.addresses = router_.peers().addresses();
  for (const auto& connection : connections_) {
    if (!connection->greeting.takes_news || !connection->has_pinged) continue;
    broker_.send(*connection, info_line(info_, connection->id, {}));
  }
}

void Server::leave() {
  router_.receive(monotonic_now());
  info_.is_leaving = true;
  tell_news();
  for (const auto& connection : connections_) broker_.close(*connection, {});
  write_backlogs();
  router_.flush(monotonic_now());
  router_.say_farewell();
  router_.flush(Nanos{});
}

void Server::report(const Connection& connection, std::string_view what) {
  if (++reports_ > kReportsPerTick) return;
  log(cat("client ", connection.id, " at ", to_string(connection.address), " ", what,
          reports_ == kReportsPerTick ? " (no more such lines in this second)" : ""));
}

}  // namespace ringroad::gateway
