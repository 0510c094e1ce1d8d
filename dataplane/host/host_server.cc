#include "dataplane/host/host_server.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace ringroad::host {
namespace {

// Connections that have not attached yet; for another one, one of them makes room.
constexpr std::size_t kAttachingMax = 16;
constexpr std::size_t kAcceptBurst = 32;
constexpr Nanos kDeafFor = milliseconds(100);
constexpr Nanos kApplicationsInterval = milliseconds(250);

}  // namespace

HostServerConfig host_server_config(const NodeConfig& config) {
  HostServerConfig host;
  host.socket = config.host.socket;
  host.group = config.host.group;
  host.self = config.local_node.node_id;
  for (const PeerConfig& peer : config.cluster_nodes) host.peers.push_back(peer.node_id);
  host.bind_address = config.local_node.bind_address.ipv4();
  host.bind_port = config.local_node.bind_port;
  host.limits = config.limits;
  host.rights = config.rights;
  host.never_sleeps = config.cpu.idle_of_io() == IdlePolicy::kPoll;
  return host;
}

absl::StatusOr<std::unique_ptr<HostServer>> HostServer::create(const HostServerConfig& config) {
  if (config.limits.applications_max > kEndpointsMax) {
    return absl::InvalidArgumentError("applications_max is over the limit");
  }
  auto server = std::unique_ptr<HostServer>(new HostServer(config));
  if (auto opened = server->open(); !opened.ok()) return opened;
  return server;
}

HostServer::~HostServer() {
  for (const auto& client : clients_) {
    if (client->endpoint != nullptr) client->endpoint->publish_verdict(Verdict::kStopped);
  }
}

absl::Status HostServer::open() {
  auto listening = UnixListener::open(config_.socket, {.group = config_.group});
  if (!listening.ok()) return listening.status();
  listener_ = std::move(*listening);
  events_ = FileDescriptor{::epoll_create1(EPOLL_CLOEXEC)};
  while (wakes_.size() < config_.lanes) wakes_.emplace_back(::epoll_create1(EPOLL_CLOEXEC));
  notice_bell_ = FileDescriptor{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  ends_ = FileDescriptor{::epoll_create1(EPOLL_CLOEXEC)};
  const bool watched = events_.valid() && std::ranges::all_of(wakes_, &FileDescriptor::valid) &&
                       notice_bell_.valid() && ends_.valid() &&
                       watch(listener_.get(), &listener_) &&
                       watch(notice_bell_.get(), &notice_bell_) && watch(ends_.get(), &ends_);
  return watched ? absl::OkStatus() : absl::ErrnoToStatus(errno, "descriptors of the host channel");
}

bool HostServer::watch(int descriptor, void* what) {
  epoll_event event{.events = EPOLLIN | EPOLLRDHUP, .data = {.ptr = what}};
  return ::epoll_ctl(events_.get(), EPOLL_CTL_ADD, descriptor, &event) == 0;
}

// Edge-triggered and never read: a program that shares an eventfd can neither swallow the wake-up
// of another nor make a reader block.
bool HostServer::wake_by(const Client& client) {
  epoll_event ring{.events = EPOLLIN | EPOLLET, .data = {.ptr = nullptr}};
  return ::epoll_ctl(wake_descriptor(client.home), EPOLL_CTL_ADD, client.application.get(),
                     &ring) == 0;
}

// --- The io lcore's side -------------------------------------------------------------------------

void HostServer::clear_wake(std::size_t lane) {
  std::array<epoll_event, kEndpointsMax + 1> rung;
  while (::epoll_wait(wake_descriptor(lane), rung.data(), static_cast<int>(rung.size()), 0) < 0 &&
         errno == EINTR) {
  }
}

// --- The slow thread's side ----------------------------------------------------------------------

std::uint32_t HostServer::service(Nanos now) {
  chooser_.look(now);  // first: a program that attaches now may send at once
  std::array<epoll_event, 64> ready;
  const int count = ::epoll_wait(events_.get(), ready.data(), static_cast<int>(ready.size()), 0);
  std::uint32_t work = 0;
  for (int i = 0; i < count; ++i) {
    void* const what = ready[static_cast<std::size_t>(i)].data.ptr;
    if (what == &listener_) {
      work += accept_all(now);
    } else if (what == &ends_) {
      work += reap_ended();
    } else if (what == &notice_bell_) {
      eventfd_t ignored;
      ::eventfd_read(notice_bell_.get(), &ignored);
    } else {
      work += read_requests(*static_cast<Client*>(what), now);
    }
  }
  work += reap_broken();
  work += expire(now);
  if (now >= deaf_until_) listen_again(now);
  report_applications(now);
  std::erase_if(clients_, [](const auto& client) { return client->is_gone(); });
  return work;
}

Nanos HostServer::next_deadline() const {
  Nanos next = std::min(deaf_until_, control_ == nullptr ? kNever : applications_time_);
  for (const auto& client : clients_) {
    if (client->is_attaching()) next = std::min(next, client->deadline);
  }
  return next;
}

std::size_t HostServer::attached_count() const {
  return static_cast<std::size_t>(std::ranges::count_if(clients_, [](const auto& client) {
    return client->state == Client::State::kLive && !client->is_control();
  }));
}

std::uint32_t HostServer::accept_all(Nanos now) {
  std::uint32_t work = 0;
  for (; work < kAcceptBurst; ++work) {
    FileDescriptor socket{
        ::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)};
    if (!socket.valid()) {
      const int error = errno;
      if (error != EMFILE && error != ENFILE) break;
      const bool is_shed = spare_.shed_connection(listener_.get(), [error](int refused) {
        refuse(refused, Reply::kNoMemory, missing_text(error));
      });
      if (is_shed) {
        ++statistics_.refused;
        continue;
      }
      // It would keep the listener readable, and so this thread busy.
      epoll_event nothing{.events = 0, .data = {.ptr = &listener_}};
      ::epoll_ctl(events_.get(), EPOLL_CTL_MOD, listener_.get(), &nothing);
      deaf_until_ = now + kDeafFor;
      break;
    }
    ++statistics_.connections;
    take_in(std::move(socket), now);
  }
  return work;
}

void HostServer::take_in(FileDescriptor socket, Nanos now) {
  const auto attaching =
      std::ranges::count_if(clients_, [](const auto& client) { return client->is_attaching(); });
  if (static_cast<std::size_t>(attaching) >= kAttachingMax) displace_attaching();
  auto client = std::make_unique<Client>();
  const auto peer = peer_credentials(socket.get());
  if (!peer) return;
  client->process = peer->pid;
  client->user = peer->uid;
  client->attached = now;
  client->group = peer->gid;
  client->socket = std::move(socket);
  client->deadline = now + seconds(2);
  if (!watch(client->socket.get(), client.get())) return;
  // Without it, or in another namespace of processes, only the socket tells when it ends.
  client->process_end =
      FileDescriptor{static_cast<int>(::syscall(SYS_pidfd_open, client->process, 0))};
  epoll_event end{.events = EPOLLIN, .data = {.ptr = client.get()}};
  if (client->process_end.valid()) {
    ::epoll_ctl(ends_.get(), EPOLL_CTL_ADD, client->process_end.get(), &end);
  }
  clients_.push_back(std::move(client));
  // Who has said hello already need not fear for his seat.
  read_requests(*clients_.back(), now);
}

void HostServer::listen_again(Nanos now) {
  epoll_event event{.events = EPOLLIN, .data = {.ptr = &listener_}};
  ::epoll_ctl(events_.get(), EPOLL_CTL_MOD, listener_.get(), &event);
  deaf_until_ = kNever;
  accept_all(now);
}

// Processes that have ended while a child of theirs holds the socket: it may not use it.
std::uint32_t HostServer::reap_ended() {
  std::array<epoll_event, 64> ended;
  const int count = ::epoll_wait(ends_.get(), ended.data(), static_cast<int>(ended.size()), 0);
  for (int i = 0; i < count; ++i) {
    Client& client = *static_cast<Client*>(ended[static_cast<std::size_t>(i)].data.ptr);
    ::epoll_ctl(ends_.get(), EPOLL_CTL_DEL, client.process_end.get(), nullptr);
    hang_up(client);
  }
  return static_cast<std::uint32_t>(std::max(0, count));
}

std::uint32_t HostServer::expire(Nanos now) {
  std::uint32_t work = 0;
  for (const auto& client : clients_) {
    if (!client->is_attaching() || client->deadline > now) continue;
    ++statistics_.late;
    ++work;
    hang_up(*client);
  }
  return work;
}

std::uint32_t HostServer::reap_broken() {
  std::uint32_t work = 0;
  for (const auto& client : clients_) {
    const bool is_broken = client->state == Client::State::kLive && client->endpoint != nullptr &&
                           client->endpoint->is_broken();
    if (!is_broken) continue;
    ++statistics_.broken;
    ++work;
    hang_up(*client);
  }
  return work;
}

// Lists the attached programs for the control process, a few times a second while it is there.
void HostServer::report_applications(Nanos now) {
  if (!has_control() || now < applications_time_) return;
  applications_time_ = now + kApplicationsInterval;
  ApplicationsReport& report = *applications_;
  report = {};
  report.all = statistics_;
  for (const auto& client : clients_) {
    if (client->state != Client::State::kLive || client->is_control()) continue;
    ApplicationsReport::Row& row = report.rows[report.count++];
    row.application_id = client->index + 1u;
    row.process_id = static_cast<std::uint32_t>(client->process);
    row.user_id = client->user;
    row.binding_count = static_cast<std::uint32_t>(client->bindings.size());
    row.lcore = client->home;
    row.attached = static_cast<std::uint64_t>(client->attached.count);
    client->name.copy(row.name, sizeof row.name - 1);
    row.counts = client->endpoint->counts();
  }
  control_->control->write_applications(report);
}

void HostServer::report_cards(std::span<const CardReading> cards) {
  if (has_control()) control_->control->write_cards(cards);
}

// Ends a connection that either side has closed. The client is destroyed at the end of the pass.
void HostServer::hang_up(Client& client) {
  const Client::State before = std::exchange(client.state, Client::State::kGone);
  if (before == Client::State::kGone) return;
  ::epoll_ctl(events_.get(), EPOLL_CTL_DEL, client.socket.get(), nullptr);
  ::shutdown(client.socket.get(), SHUT_RDWR);
  if (client.is_control()) {
    node_->set_control(nullptr);
  } else if (before == Client::State::kLive) {
    node_->detach(client.index);
    ++statistics_.detached;
  }
  client.has_place = false;
  // A fork of this process may have a copy, and the registration would outlive the client.
  ::epoll_ctl(ends_.get(), EPOLL_CTL_DEL, client.process_end.get(), nullptr);
  client.process_end.reset();
  // The application still holds its end: the registration would outlive our descriptor.
  if (client.application.valid()) {
    ::epoll_ctl(wake_descriptor(client.home), EPOLL_CTL_DEL, client.application.get(), nullptr);
  }
  std::erase_if(channels_, [&](const ClientPair& channel) { return channel.is_of(client); });
  if (client.is_control()) {
    control_ = nullptr;
  } else if (client.index != Client::kNoIndex) {
    indices_.reset(client.index);
  }
}

}  // namespace ringroad::host
