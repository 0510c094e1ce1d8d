// The control loop of one interface: finds a peer, lets a Session shake hands, gives it up when the
// peer goes. All actions of a peer take effect in service(). A polling loop calls it in every turn,
// so it reads the descriptors only now and then.
#include "drivers/memif/interface.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "dataplane/base/check.h"
#include "drivers/memif/listener.h"

namespace ringroad::memif {
namespace {

// How often service() asks the kernel without a signal: seldom while packets flow, since the rings
// of a dead peer only stand still, and often during a handshake. The call counts bound it when the
// caller's clock stands still.
constexpr Nanos kLookIntervalConnected = milliseconds(1);
constexpr Nanos kLookIntervalUnconnected = microseconds(20);
constexpr std::uint32_t kLookCallsConnected = 4'096;
constexpr std::uint32_t kLookCallsUnconnected = 64;

// For each message of a handshake; a peer that takes longer is stuck. On an overloaded machine all
// of them together take longer. The session refuses a message that brings nothing new.
constexpr Nanos kHandshakeStepMax = seconds(1);
constexpr int kMessagesPerService = 16;

constexpr std::uint32_t kBufferBytesMin = 64, kBufferBytesMax = 65'536;

absl::Status check(const Config& config) {
  if (auto address = address_of(config.socket_path); !address.ok()) return address.status();
  const auto wrong = [&config](absl::string_view what, std::uint64_t value,
                               absl::string_view range) {
    return absl::InvalidArgumentError(absl::StrCat("memif socket \"", config.socket_path, "\" id ",
                                                   config.id, ": ", what, " is ", value, "; ",
                                                   range));
  };
  if (config.queues == 0) return wrong("queues", 0, "at least 1");
  if (config.secret.size() > kSecretBytes) {
    return wrong("length of the secret", config.secret.size(), "at most 24 bytes");
  }
  if (config.log2_ring_size < 1 || config.log2_ring_size > kRingSizeLog2Max) {
    return wrong("log2_ring_size", config.log2_ring_size, "1 to 14 (2 to 16,384 slots)");
  }
  if (config.buffer_bytes < kBufferBytesMin || config.buffer_bytes > kBufferBytesMax) {
    return wrong("buffer_bytes", config.buffer_bytes, "64 to 65,536");
  }
  return absl::OkStatus();
}

}  // namespace

// ---- making and ending ------------------------------------------------------------------------

absl::StatusOr<std::unique_ptr<Interface>> Interface::create(const Config& config) {
  if (absl::Status status = check(config); !status.ok()) return status;
  std::unique_ptr<Interface> made(new Interface(config));
  if (absl::Status status = made->open(); !status.ok()) return status;
  return made;
}

absl::Status Interface::open() {
  epoll_.reset(::epoll_create1(EPOLL_CLOEXEC));
  for (Queue& other : further_) {
    other.has_own_thread_ = config_.has_thread_per_queue;
    if (other.has_own_thread_) other.epoll_.reset(::epoll_create1(EPOLL_CLOEXEC));
  }
  timer_.reset(::timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC));
  if (absl::Status status = watch(timer_.get(), Source::kTimer); !status.ok()) return status;
  if (config_.role == Role::kSlave) return absl::OkStatus();

  absl::StatusOr<std::shared_ptr<Listener>> opened = Listener::open(config_.socket_path);
  if (!opened.ok()) return opened.status();
  listener_ = *std::move(opened);
  auto box = std::make_shared<Mailbox>(config_.id, config_.queues);
  if (absl::Status status = listener_->add(box); !status.ok()) return status;
  mailbox_ = std::move(box);
  if (absl::Status status = watch(mailbox_->descriptor(), Source::kMailbox); !status.ok()) {
    return status;
  }
  return config_.accepts ? watch(listener_->descriptor(), Source::kListener) : absl::OkStatus();
}

int Interface::epoll_of(std::size_t index) {
  return queue(config_.has_thread_per_queue ? index : 0).wait_descriptor();
}

absl::Status Interface::watch(int fd, Source source, std::size_t index) {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLRDHUP;
  if (source == Source::kBell) event.events |= EPOLLET;  // so it need not be read
  event.data.u64 = static_cast<std::uint64_t>(source);
  if (::epoll_ctl(epoll_of(index), EPOLL_CTL_ADD, fd, &event) == 0) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("memif socket \"", config_.socket_path,
                                                   "\": epoll: ", std::strerror(errno),
                                                   "; raise the limit of open files"));
}

Interface::~Interface() {
  if (session_) session_->disconnect("interface closed");
  if (mailbox_ != nullptr) listener_->remove(mailbox_.get());
}

// ---- service ----------------------------------------------------------------------------------

bool Interface::is_time_to_look(Nanos now) {
  const bool broken = is_broken();
  const Nanos interval = is_connected() ? kLookIntervalConnected : kLookIntervalUnconnected;
  const std::uint32_t calls = is_connected() ? kLookCallsConnected : kLookCallsUnconnected;
  ++calls_since_look_;
  if (!slept_ && !broken && calls_since_look_ < calls && now >= looked_at_ &&
      now - looked_at_ < interval) {
    return false;
  }
  slept_ = false;
  calls_since_look_ = 0;
  looked_at_ = now;
  return true;
}

bool Interface::has_broken_queue() {
  for (std::size_t i = 0; i < connected_queues(); ++i) {
    if (queue(i).has_own_thread_ ? session_->pairs()[i]->is_broken.load() : queue(i).is_broken()) {
      return true;
    }
  }
  return false;
}

std::uint32_t Interface::look(Nanos now) {
  std::array<epoll_event, 8> events;
  const int count = ::epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), 0);
  std::uint32_t work = 0;
  bool readable = false;
  for (int i = 0; i < count; ++i) {
    switch (static_cast<Source>(events[static_cast<std::size_t>(i)].data.u64)) {
      case Source::kListener:
        work += listener_->service();
        break;
      case Source::kTimer: {
        std::uint64_t expirations = 0;
        timer_fired_ |= ::read(timer_.get(), &expirations, sizeof expirations) > 0;
        break;
      }
      case Source::kSocket:
        readable = true;
        break;
      case Source::kMailbox:
      case Source::kBell:
        break;
    }
  }
  if (has_broken_queue()) {
    drop(absl::InvalidArgumentError("Ring index out of range"), true, now);
    ++work;
  } else if (readable) {
    work += read_socket(now);
  }
  if (mailbox_ != nullptr) work += read_letter(now);
  if (session_ && !is_connected() && (now >= handshake_deadline_ || timer_fired_)) {
    drop(absl::DeadlineExceededError("the peer did not finish its handshake"), true, now);
    ++work;
  }
  if (config_.role == Role::kSlave && !session_) work += maybe_connect(now);
  timer_fired_ = false;
  return work;
}

// A connection that a slave opened and the listener left for us. One that comes while another is
// up is refused; if the old peer has died, read_socket() has just dropped it.
std::uint32_t Interface::read_letter(Nanos now) {
  std::optional<Mailbox::Connection> pending = mailbox_->take();
  if (!pending.has_value()) return 0;
  if (session_) read_socket(now);
  Session newcomer(config_, std::move(pending->socket));
  if (session_) {
    newcomer.disconnect("Already connected");
    return 1;
  }
  if (absl::Status status = newcomer.accept(pending->init); !status.ok()) {
    last_error_ = std::string(status.message());
    ++statistics_.protocol_errors;
    newcomer.disconnect(status.message());
    return 1;
  }
  begin(std::move(newcomer), now);
  return 1;
}

std::uint32_t Interface::read_socket(Nanos now) {
  std::uint32_t work = 0;
  for (int i = 0; i < kMessagesPerService && session_; ++i) {
    Incoming incoming;
    switch (receive_message(session_->socket(), &incoming)) {
      case SocketResult::kAgain:
        return work;
      case SocketResult::kClosed:
        drop(absl::AbortedError("the peer closed its socket"), false, now);
        return work + 1;
      case SocketResult::kMalformed:
        drop(absl::InvalidArgumentError("Invalid message size"), true, now);
        return work + 1;
      case SocketResult::kDone:
        break;
    }
    ++work;
    if (absl::Status status = session_->on_message(std::move(incoming)); !status.ok()) {
      drop(status, true, now);
    } else if (!session_->is_connected()) {
      await_peer(now);
    } else if (!is_connected()) {
      on_connected();
    }
  }
  return work;
}

std::uint32_t Interface::maybe_connect(Nanos now) {
  if (now < connect_at_ && !timer_fired_) return 0;
  connect_at_ = now + config_.reconnect_interval;
  absl::StatusOr<FileDescriptor> socket = connect_to_master(config_.socket_path);
  if (!socket.ok()) {
    last_error_ = std::string(socket.status().message());
    set_timer(config_.reconnect_interval);
    return 0;
  }
  Config offer = config_;
  offer.queues = queues_offered_;
  begin(Session(offer, *std::move(socket)), now);
  return 1;
}

void Interface::begin(Session session, Nanos now) {
  session_.emplace(std::move(session));
  await_peer(now);
  if (absl::Status status = watch(session_->socket(), Source::kSocket); !status.ok()) {
    drop(status, true, now);
  }
}

void Interface::await_peer(Nanos now) {
  handshake_deadline_ = now + kHandshakeStepMax;
  timer_fired_ = false;
  set_timer(kHandshakeStepMax);
}

void Interface::on_connected() {
  handshake_deadline_ = kNever;
  set_timer(Nanos{0});
  ++statistics_.connects;
  last_error_.clear();
  // Without it we could be fed but never woken: not worth a connection.
  absl::Status status;
  for (std::size_t i = 0; i < session_->pairs().size(); ++i) {
    status.Update(watch(session_->pairs()[i]->inbound_bell.get(), Source::kBell, i));
    queue(i).hand_over(session_->pairs()[i]);
  }
  if (!status.ok()) drop(status, true, looked_at_);
}

void Interface::drop(const absl::Status& why, bool notify_peer, Nanos now) {
  if (notify_peer && !absl::IsAborted(why)) session_->disconnect(why.message());
  last_error_ = std::string(why.message());
  // DPDK's master announces 255 queues, and then refuses those that it does not have.
  if (last_error_.ends_with("Invalid ring index") && queues_offered_ > 1) --queues_offered_;
  if (is_connected()) queues_offered_ = config_.queues;
  statistics_.disconnects += is_connected();
  statistics_.protocol_errors += absl::IsInvalidArgument(why);
  // By hand: the peer may hold a bell open, and then closing ours would not end the watch.
  ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, session_->socket(), nullptr);
  for (std::size_t i = connected_queues(); i-- > 0;) {
    ::epoll_ctl(epoll_of(i), EPOLL_CTL_DEL, session_->pairs()[i]->inbound_bell.get(), nullptr);
    queue(i).hand_over(nullptr);
  }
  session_.reset();  // the last queue to let go closes its descriptors and unmaps its regions
  handshake_deadline_ = kNever;
  if (config_.role == Role::kSlave) {
    set_timer(std::max(Nanos{1}, std::min(connect_at_ - now, config_.reconnect_interval)));
  }
}

// Wakes a sleeping owner; 0 disarms.
void Interface::set_timer(Nanos delay) const {
  itimerspec spec{};
  spec.it_value.tv_sec = delay.count / seconds(1).count;
  spec.it_value.tv_nsec = delay.count % seconds(1).count;
  RR_CHECK(::timerfd_settime(timer_.get(), 0, &spec, nullptr) == 0);
}

}  // namespace ringroad::memif
