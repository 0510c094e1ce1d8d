// Messages in C++20. dist_net.h has the contract of each call, and says which threads may make it.
//
//   ringroad::Node node;
//   node.bind(7);
//   node.send({.node = 2, .type = 7}, "hello").check();
//   node.wait();
//   node.receive([](const ringroad::Received& message) { std::cout << message.text(); }).check();
#ifndef RINGROAD_MESSAGES_HPP
#define RINGROAD_MESSAGES_HPP

#include "ringroad_result.hpp"

namespace ringroad::inline agents_v1 {

struct Destination {
  raft_node_id_t node = 0;  // or DIST_NET_BROADCAST, or load_balancer_service()
  std::uint32_t type = 0;
  std::uint32_t priority = DIST_NET_PRIORITY_NORMAL;
  std::optional<std::uint64_t> token = {};  // requests the outcome, which returns this token

  dist_net_outgoing_t with(Data data) const noexcept {
    return {
        node,        type,        priority, token ? DIST_NET_WANT_OUTCOME : 0U, token.value_or(0),
        data.data(), data.size(), 0};
  }
};

// A view of a received message. It is valid only during the callback that receives it.
class Received {
 public:
  explicit Received(const dist_net_message_t& message) noexcept : message_(&message) {}

  std::string_view text() const noexcept {
    return {static_cast<const char*>(message_->payload), message_->size};
  }
  std::span<const std::byte> bytes() const noexcept { return std::as_bytes(std::span(text())); }
  raft_node_id_t from() const noexcept { return message_->from; }
  std::uint32_t type() const noexcept { return message_->type; }
  std::uint32_t priority() const noexcept { return message_->priority; }

 private:
  const dist_net_message_t* message_;
};

// A buffer in which to write a message without a copy. The destructor frees it unless it was
// committed. Destroy it before its Node, and before a reconnect().
class Claim {
 public:
  Claim(dist_net_context_t* context, dist_net_claim_t claim) noexcept
      : context_(context), claim_(claim) {}
  Claim(Claim&& other) noexcept
      : context_(other.context_), claim_(std::exchange(other.claim_, {})) {}
  Claim& operator=(Claim other) noexcept {
    std::swap(context_, other.context_);
    std::swap(claim_, other.claim_);
    return *this;
  }
  ~Claim() {
    if (claim_.data != nullptr) dist_net_abandon(context_, &claim_);
  }

  // The buffer. It is empty after a successful commit().
  std::span<std::byte> bytes() const noexcept {
    return {static_cast<std::byte*>(claim_.data), claim_.size};
  }
  // Sends the first `size` bytes, by default all of them. After an error, the Claim still owns the
  // buffer.
  [[nodiscard]] Status commit(const Destination& to, std::size_t size = SIZE_MAX) noexcept {
    dist_net_outgoing_t message = to.with({});
    message.size = size == SIZE_MAX ? claim_.size : size;
    return dist_net_commit(context_, &claim_, &message);
  }

 private:
  dist_net_context_t* context_;
  dist_net_claim_t claim_;
};

// An attachment to a node. The constructor, info(), bind() and unbind() throw NetError. Any thread
// may send, but only one at a time may call receive() and wait(). The destructor waits for messages
// in flight, like dist_net_close().
class Node {
 public:
  static constexpr std::size_t kBurst = 64;

  explicit Node(const NodeOptions& options = {}) {
    dist_net_context_t* context = nullptr;
    Status(dist_net_open(&options, &context)).check();
    context_.reset(context);
  }

  dist_net_node_info_t info() const {
    dist_net_node_info_t info{};
    Status(dist_net_get_node_info(handle(), &info)).check();
    return info;
  }
  bool is_connected(raft_node_id_t node) const noexcept {
    return dist_net_is_connected(handle(), node);
  }
  void bind(std::uint32_t type, dist_net_bind_mode_t mode = DIST_NET_BIND_EXCLUSIVE) {
    Status(dist_net_bind(handle(), type, mode)).check();
  }
  void unbind(std::uint32_t type, dist_net_bind_mode_t mode = DIST_NET_BIND_EXCLUSIVE) {
    Status(dist_net_unbind(handle(), type, mode)).check();
  }
  [[nodiscard]] Status reconnect() noexcept { return dist_net_reconnect(handle()); }

  // Sends a copy, and never blocks.
  [[nodiscard]] Status send(const Destination& to, Data data) noexcept {
    dist_net_outgoing_t message = to.with(data);
    return sent(dist_net_send(handle(), &message, 1), 1);
  }
  // Sends a copy, and waits up to `timeout` for buffer space and for the link.
  [[nodiscard]] Status send(const Destination& to, Data data, Timeout timeout) noexcept {
    dist_net_outgoing_t message = to.with(data);
    return sent(dist_net_send_within(handle(), &message, 1, timeout.microseconds()), 1);
  }
  // Sends messages that Destination::with() has built. The value is the number of accepted
  // messages, even after an error.
  Result<std::size_t> send(std::span<dist_net_outgoing_t> messages) noexcept {
    return sent(dist_net_send(handle(), messages.data(), count_of(messages)), messages.size());
  }
  Result<Claim> claim(std::size_t size) noexcept {
    dist_net_claim_t claim{};
    const Status status = dist_net_claim(handle(), size, &claim);
    return {status, Claim(handle(), status ? claim : dist_net_claim_t{})};
  }
  // Collects outcomes without blocking, and returns the part of `reports` that it has filled.
  Result<std::span<dist_net_outcome_report_t>> poll_outcomes(
      std::span<dist_net_outcome_report_t> reports) noexcept {
    const auto count =
        internal::counted(dist_net_poll_outcomes(handle(), reports.data(), count_of(reports)));
    return {count, reports.first(*count)};
  }

  // Calls `on_message` for up to kBurst messages that have arrived, releases them, and returns
  // their number. Never blocks. If `on_message` throws, the next call delivers the remaining
  // messages.
  template <typename OnMessage>
  Result<std::size_t> receive(OnMessage&& on_message) {
    Burst& burst = *burst_;
    if (burst.next == burst.count) {
      const auto count =
          internal::counted(dist_net_receive(handle(), burst.messages.data(), kBurst));
      burst.next = 0;
      burst.count = *count;
      if (*count == 0) return count;
    }
    const Releaser releaser{handle(), burst, burst.next};
    while (burst.next < burst.count) on_message(Received(burst.messages[burst.next++]));
    return {{}, burst.count - releaser.first};
  }
  // The number of messages of DIST_NET_BIND_LIVE types that this attachment has missed so far.
  std::uint64_t missed() const noexcept {
    std::uint64_t count = 0;
    (void)dist_net_get_missed(handle(), &count);
    return count;
  }
  // Waits for a message, an outcome, free space or a change of a link. Returns DIST_NET_TIMEOUT if
  // nothing has happened.
  Status wait(Timeout timeout = kForever) noexcept {
    return burst_->next < burst_->count ? Status()
                                        : dist_net_wait(handle(), timeout.microseconds());
  }

  // The C handle, for the other functions of dist_net.h. The Node owns it.
  dist_net_context_t* handle() const noexcept { return context_.get(); }

 private:
  struct Burst {
    std::array<dist_net_message_t, kBurst> messages;
    std::size_t next = 0, count = 0;
  };
  struct Releaser {
    dist_net_context_t* context;
    const Burst& burst;
    std::size_t first;
    ~Releaser() {
      dist_net_release(context, &burst.messages[first],
                       static_cast<std::uint32_t>(burst.next - first));
    }
  };

  template <typename T>
  static std::uint32_t count_of(std::span<T> items) noexcept {
    return static_cast<std::uint32_t>(std::min<std::size_t>(items.size(), INT32_MAX));
  }
  static Result<std::size_t> sent(std::size_t count, std::size_t wanted) noexcept {
    return {count == wanted ? DIST_NET_SUCCESS : dist_net_error_details().error, count};
  }

  internal::Owned<dist_net_context_t, dist_net_close> context_;
  std::unique_ptr<Burst> burst_ = std::make_unique<Burst>();
};

}  // namespace ringroad::inline agents_v1

#endif
