#include "dataplane/client/attachment.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <utility>

#include "dataplane/client/error.h"

namespace ringroad::client {
namespace {

// How long the dataplane may take for one answer. It may be populating tens of megabytes.
constexpr int kAnswerMilliseconds = 5'000;

constexpr const char* kNoFiles =
    "this program has as many open files as it may; fix: close some, or raise that limit";

bool has_free_file(int socket) {
  return FileDescriptor{::fcntl(socket, F_DUPFD_CLOEXEC, 0)}.valid();
}

}  // namespace

Attachment::~Attachment() {
  if (data_ != nullptr) ::munmap(data_, offer_.geometry.segment_bytes);
}

dist_net_error_t Attachment::lost() {
  is_closed_ = true;
  return fail(DIST_NET_DISCONNECTED, "the dataplane hung up");
}

dist_net_error_t Attachment::attach(const std::string& socket, const std::string& name,
                                    std::uint32_t flags) {
  const auto address = unix_address(socket);
  if (!address || name.size() >= host::kApplicationNameMax) {
    return fail(DIST_NET_INVALID_ARGUMENT, "a socket's path has 1 to 107 bytes, a name up to 31");
  }
  socket_ = connect_to(*address, SOCK_SEQPACKET);
  if (!socket_.valid()) {
    if (errno == EMFILE || errno == ENFILE) return fail(DIST_NET_NO_MEMORY, kNoFiles);
    const int error = errno;
    const std::string text = socket + ": " + std::strerror(error);
    if (error != EACCES)
      return fail(DIST_NET_UNAVAILABLE, text + " (is ringroad-dataplane running?)");
    return fail_without_access(
        text + " (run as the node's user, or join the group that /host/group names)");
  }
  auto hello = host::make_message<host::Hello>();
  hello.version = host::kChannelVersion;
  hello.flags = flags & ~kLcoreFlags;
  std::memcpy(hello.name, name.data(), name.size());
  // A dataplane without room may have hung up already: its reason can still be read.
  (void)host::send_message(socket_.get(), hello);
  host::SocketMessage message;
  dist_net_error_t error = wait_for_message(message);
  if (error != DIST_NET_SUCCESS) return error;
  if (message.kind() == host::Kind::kAnswer) {
    error = read_answer(message, receive_reason());
    return error == DIST_NET_SUCCESS ? lost() : error;
  }
  error = map(message);
  return error == DIST_NET_SUCCESS ? confirm_mapping(flags) : error;
}

dist_net_error_t Attachment::confirm_mapping(std::uint32_t flags) {
  auto mapped = host::make_message<host::Mapped>();
  mapped.home = host::Mapped::kAnyHome;
  const char* const variable =
      (flags & DIST_NET_TOOL) == 0 ? std::getenv("RINGROAD_LCORE") : nullptr;
  const std::uint32_t flagged = (flags & kLcoreFlags) / DIST_NET_ON_LCORE(0);
  std::string asked = variable == nullptr ? "" : variable;
  if (flagged != 0) asked = std::to_string(flagged - 1);
  const std::uint32_t count = std::max(lanes(), 1U);
  for (std::uint32_t lcore = 0; lcore < count; ++lcore) {
    if (asked == std::to_string(lcore)) mapped.home = lcore;
  }
  if (!asked.empty() && mapped.home == host::Mapped::kAnyHome) {
    return fail(DIST_NET_CONFIGURATION,
                (flagged != 0 ? "the program asks for io lcore " : "RINGROAD_LCORE is ") + asked +
                    ", but the node's last one is " + std::to_string(count - 1) +
                    "; ask for another, or raise /dataplane/io_lcores");
  }
  return ask(mapped, true);
}

dist_net_error_t Attachment::map(host::SocketMessage& message) {
  const auto* offer = message.as<host::Offer>();
  if (offer == nullptr || message.descriptor_count != 3) {
    return fail(DIST_NET_VERSION, "the dataplane made an offer this library cannot read");
  }
  offer_ = *offer;
  struct stat status{};
  const bool has_size = ::fstat(message.descriptors[0].get(), &status) == 0 &&
                        static_cast<std::uint64_t>(status.st_size) == offer_.geometry.segment_bytes;
  void* at = has_size ? ::mmap(nullptr, offer_.geometry.segment_bytes, PROT_READ | PROT_WRITE,
                               MAP_SHARED, message.descriptors[0].get(), 0)
                      : MAP_FAILED;
  if (at == MAP_FAILED) return fail(DIST_NET_NO_MEMORY, "the shared memory cannot be mapped");
  data_ = static_cast<std::byte*>(at);
  dataplane_bell_ = std::move(message.descriptors[1]);
  bell_ = std::move(message.descriptors[2]);
  return DIST_NET_SUCCESS;
}

dist_net_error_t Attachment::wait_for_message(host::SocketMessage& message) {
  while (true) {
    const SocketResult result = host::receive_message(socket_.get(), message);
    if (result == SocketResult::kDone) return DIST_NET_SUCCESS;
    if (result == SocketResult::kMalformed && !has_free_file(socket_.get())) {
      return fail(DIST_NET_NO_MEMORY, kNoFiles);  // so the descriptors were cut off
    }
    if (result != SocketResult::kAgain) return lost();
    pollfd waiting{socket_.get(), POLLIN, 0};
    const int ready = ::poll(&waiting, 1, kAnswerMilliseconds);
    if (ready == 0) return fail(DIST_NET_TIMEOUT, "the dataplane does not answer");
    if (ready < 0 && errno != EINTR) return lost();
  }
}

// What the dataplane adds to a refusal. May be empty.
std::string Attachment::receive_reason() {
  host::SocketMessage message;
  if (receive_reply(message) != DIST_NET_SUCCESS) return "";
  const auto* reason = message.as<host::Reason>();
  return reason == nullptr ? ""
                           : std::string{reason->text, ::strnlen(reason->text, reason->kBytes)};
}

dist_net_error_t Attachment::receive_reply(host::SocketMessage& reply) {
  while (true) {
    const dist_net_error_t error = wait_for_message(reply);
    if (error != DIST_NET_SUCCESS || !take_unasked(reply)) return error;
  }
}

bool Attachment::take_unasked(host::SocketMessage& message) {
  const auto* incoming = message.as<host::Incoming>();
  if (incoming == nullptr || message.descriptor_count != 2) return false;
  incoming_.push_back(
      {incoming->channel,
       std::string{incoming->from, ::strnlen(incoming->from, host::kApplicationNameMax)},
       incoming->by_reference != 0, incoming->arena_bytes, std::move(message.descriptors[0]),
       std::move(message.descriptors[1])});
  return true;
}

bool Attachment::listen() {
  const std::scoped_lock lock{mutex_};
  host::SocketMessage message;
  while (!is_closed_) {
    const SocketResult result = host::receive_message(socket_.get(), message);
    if (result == SocketResult::kAgain) break;
    // Nothing else comes unasked from a dataplane.
    if (result != SocketResult::kDone || !take_unasked(message)) is_closed_ = true;
  }
  return !is_closed_;
}

bool Attachment::has_incoming() {
  const std::scoped_lock lock{mutex_};
  return !incoming_.empty();
}

bool Attachment::take_incoming(IncomingChannel& incoming) {
  const std::scoped_lock lock{mutex_};
  if (incoming_.empty()) return false;
  incoming = std::move(incoming_.front());
  incoming_.pop_front();
  return true;
}

void Attachment::before_fork(std::span<std::byte> held) {
  payloads_at_ = held.data();
  if (!held.empty()) payloads_.copy(held.data(), held.size());
}

void Attachment::after_fork(bool is_child) {
  if (is_child) {
    payloads_.replace(data_, offer_.geometry.segment_bytes, payloads_at_);
    // Else the dataplane would not notice that the parent has ended.
    socket_.reset();
    dataplane_bell_.reset();
    bell_.reset();
    incoming_.clear();
  }
  payloads_.drop();
}

void Attachment::close_channel(std::uint32_t id) {
  const std::scoped_lock lock{mutex_};
  auto close = host::make_message<host::Close>();
  close.channel = id;
  // Should the dataplane be gone, so is its count of our channels.
  [[maybe_unused]] const auto result = host::send_message(socket_.get(), close);
}

bool Attachment::wake_dataplane(std::uint32_t reasons) {
  if (offer_.never_sleeps != 0) return false;
  // Pairs with the dataplane's fence between setting its flag and looking at the rings again.
  host::full_fence();
  std::atomic<std::uint32_t>& asleep = control().dataplane_asleep.value;
  if ((asleep.load(std::memory_order_relaxed) & reasons) == 0) return false;
  // Rung once a sleep, however many are sending.
  if ((asleep.exchange(0, std::memory_order_relaxed) & reasons) == 0) return false;
  ::eventfd_write(dataplane_bell_.get(), 1);
  return true;
}

dist_net_error_t Attachment::read_answer(const host::SocketMessage& reply,
                                         const std::string& reason) {
  const auto* answer = reply.as<host::Answer>();
  if (answer == nullptr) return fail(DIST_NET_VERSION, "the dataplane gave another answer");
  // In the order of the replies.
  static constexpr std::pair<dist_net_error_t, const char*> kErrors[] = {
      {DIST_NET_SUCCESS, ""},
      {DIST_NET_VERSION, host::kNodeIsOlder},
      {DIST_NET_LIMIT_REACHED, "this program, or its node, has all it may have"},
      {DIST_NET_NO_MEMORY, "the dataplane has no memory for it"},
      {DIST_NET_TYPE_TAKEN, ""},
      {DIST_NET_NO_SUCH_PROGRAM, ""},
      {DIST_NET_NAME_TAKEN, ""},
      {DIST_NET_WOULD_BLOCK, "the other program has not accepted earlier channels"}};
  const auto index = static_cast<std::size_t>(answer->reply);
  if (index >= std::size(kErrors)) {
    return fail(DIST_NET_VERSION, "the dataplane gave an unknown answer");
  }
  const auto& [error, text] = kErrors[index];
  return error == DIST_NET_SUCCESS ? error : fail(error, reason.empty() ? text : reason);
}

}  // namespace ringroad::client
