#include "tools/ringroad-gen/application_driver.h"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "dataplane/client/dist_net.h"
#include "dataplane/host/socket_path.h"
#include "dataplane/host/spin.h"
#include "dataplane/system/clock.h"
#include "tools/ringroad-gen/claiming_sender.h"
#include "tools/ringroad-gen/node_choice.h"
#include "tools/ringroad-gen/node_ports.h"

namespace ringroad::gen {
namespace {

absl::Status status_of(dist_net_error_t error) {
  const std::string text = dist_net_last_error();  // begins with the error's name
  switch (error) {
    case DIST_NET_SUCCESS:
      return absl::OkStatus();
    case DIST_NET_UNAVAILABLE:
    case DIST_NET_DISCONNECTED:
      return absl::UnavailableError(text);
    case DIST_NET_CONFIGURATION:
    case DIST_NET_INVALID_ARGUMENT:
      return absl::InvalidArgumentError(text);
    case DIST_NET_TYPE_TAKEN:
      return absl::AlreadyExistsError(text);
    default:
      return absl::InternalError(text);
  }
}

class ApplicationDriver final : public Host {
 public:
  explicit ApplicationDriver(dist_net_context_t* context);
  ~ApplicationDriver() override { dist_net_close(context_); }
  ApplicationDriver(const ApplicationDriver&) = delete;
  ApplicationDriver& operator=(const ApplicationDriver&) = delete;

  absl::Status learn(const NodeChoice& choice, std::optional<std::uint32_t> spin_us);
  const Surroundings& node() const override { return facts_; }
  bool discards_packets() override;
  absl::StatusOr<std::vector<CardReading>> cards() override;
  absl::Status bind(const Role& role) override;
  absl::Status run(Role& role) override;
  void stop() override { stop_.store(true, std::memory_order_relaxed); }

 private:
  class Attached;
  absl::StatusOr<std::uint32_t> receive(Role& role);
  bool give_next(Role& role);
  absl::StatusOr<std::uint32_t> collect_outcomes(Role& role);
  absl::Status wait(const Role& role);

  static constexpr std::uint32_t kBurst = 1'024;

  dist_net_context_t* context_;
  Surroundings facts_;
  std::optional<bool> has_only_null_ports_;  // by its configuration, if that is known
  std::string control_socket_;
  host::Spin spin_ = host::spin_on(std::thread::hardware_concurrency());
  bool is_bound_ = false;
  std::atomic<bool> stop_{false};
  std::vector<dist_net_message_t> received_;  // taken from the node, not all given to the role yet
  std::size_t received_from_ = 0, received_end_ = 0;  // those of them that it has not had
  std::vector<std::span<const std::byte>> payloads_;  // scratch of give_next()
  std::vector<dist_net_outcome_report_t> outcomes_;
  std::vector<OutboundMessage> ended_;  // scratch of collect_outcomes()
};

// The node, as it looks through the C API.
class ApplicationDriver::Attached final : public ClaimingSender {
 public:
  Attached(dist_net_context_t* context, const Surroundings& facts, Role& role)
      : context_(context), facts_(facts), role_(role) {}

  SendResult send(const OutboundMessage& message) override {
    SendResult refusal = SendResult::kAccepted;
    (void)send_burst({&message, 1}, refusal);
    return refusal;
  }

  std::uint32_t send_burst(std::span<const OutboundMessage> messages,
                           SendResult& refusal) override {
    const auto count = static_cast<std::uint32_t>(messages.size());
    if (outgoing_.size() < count) outgoing_.resize(count);
    dist_net_outgoing_t* out = outgoing_.data();
    for (const OutboundMessage& m : messages) {
      out->node = m.to.value;
      out->type = m.type.value;
      out->priority = m.priority.value;
      out->flags = DIST_NET_WANT_OUTCOME;
      out->token = m.token;
      out->payload = m.payload;
      out->size = m.length;
      ++out;
    }
    std::uint32_t sent = 0;
    while (sent < count) {
      const std::uint32_t accepted = dist_net_send(context_, &outgoing_[sent], count - sent);
      unresolved_ += accepted;
      sent += accepted;
      if (sent == count) break;
      const auto error = dist_net_error_details().error;
      // Without a dataplane too, of which the next call for messages tells.
      if (error == DIST_NET_WOULD_BLOCK || error == DIST_NET_NOT_CONNECTED ||
          error == DIST_NET_DISCONNECTED) {
        refusal = SendResult::kQueueFull;
        return sent;
      }
      // Never to be sent: the node said no to this one, not to now.
      role_.on_outcome(messages[sent].to, messages[sent].token, Outcome::kNotSent);
      ++sent;
    }
    return count;
  }

  std::span<const dist_net_claim_t> claim(std::uint32_t length, std::uint32_t count) override {
    claimed_ = static_cast<std::uint32_t>(std::max(
        dist_net_claim_burst(context_, length, claims_.data(), std::min(count, kBurst)), 0));
    return {claims_.data(), claimed_};
  }

  std::uint32_t commit(const OutboundMessage& first) override {
    const dist_net_outgoing_t common{.node = first.to.value,
                                     .type = first.type.value,
                                     .priority = first.priority.value,
                                     .flags = DIST_NET_WANT_OUTCOME,
                                     .token = first.token};
    const std::uint32_t sent = dist_net_commit_burst(context_, claims_.data(), claimed_, &common);
    for (std::uint32_t i = sent; i < claimed_; ++i) dist_net_abandon(context_, &claims_[i]);
    unresolved_ += sent;
    return sent;
  }

  bool awaits_outcomes() const { return unresolved_ != 0; }
  void on_resolved(std::uint32_t count) { unresolved_ -= count; }

  NodeId self() const override { return facts_.self; }
  std::span<const NodeId> peers() const override { return facts_.peers; }
  bool is_connected(NodeId peer) const override {
    return dist_net_is_connected(context_, peer.value);
  }
  Backpressure backpressure(NodeId, Priority) const override { return Backpressure::kNone; }

 private:
  dist_net_context_t* context_;
  const Surroundings& facts_;
  Role& role_;
  std::uint64_t unresolved_ = 0;
  std::vector<dist_net_claim_t> claims_{kBurst};
  std::uint32_t claimed_ = 0;
  std::vector<dist_net_outgoing_t> outgoing_;  // scratch of send_burst()
};

ApplicationDriver::ApplicationDriver(dist_net_context_t* context)
    : context_(context), received_(kBurst), outcomes_(kBurst), ended_(kBurst) {
  payloads_.reserve(kBurst);
}

absl::Status ApplicationDriver::learn(const NodeChoice& choice,
                                      std::optional<std::uint32_t> spin_us) {
  dist_net_node_info_t info;
  char kernels[16];
  auto error = dist_net_get_node_info(context_, &info);
  if (error == DIST_NET_SUCCESS) error = dist_net_get_kernels(context_, kernels);
  if (error != DIST_NET_SUCCESS) return status_of(error);
  facts_ = {.self = NodeId{static_cast<std::uint16_t>(info.node_id)},
            .peers = {},
            .message_bytes_max = info.message_bytes_max,
            .medium = choice.medium,
            .encrypts = choice.encrypts,
            .kernels = kernels,
            .link = choice.link};
  for (std::uint32_t i = 0; i < info.peer_count; ++i) {
    facts_.peers.emplace_back(static_cast<std::uint16_t>(info.peers[i]));
  }
  has_only_null_ports_ = choice.has_only_null_ports;
  control_socket_ = choice.control_socket;
  if (control_socket_.empty()) {
    const std::string directory = std::filesystem::absolute(choice.socket).parent_path();
    control_socket_ = host::socket_in(directory, facts_.self, host::kControlSuffix);
  }
  if (spin_us) {
    spin_.us = *spin_us;
    dist_net_set_spin(context_, *spin_us);
  }
  return absl::OkStatus();
}

bool ApplicationDriver::discards_packets() {
  if (has_only_null_ports_) return *has_only_null_ports_;
  const auto is_connected = [this](NodeId peer) {
    return dist_net_is_connected(context_, peer.value);
  };
  if (std::ranges::any_of(facts_.peers, is_connected)) return false;
  const auto ports = ask_for_ports(control_socket_);
  return ports.ok() && ports->are_all_null;
}

absl::StatusOr<std::vector<CardReading>> ApplicationDriver::cards() {
  auto ports = ask_for_ports(control_socket_);
  if (!ports.ok()) return ports.status();
  return std::move(ports->cards);
}

absl::Status ApplicationDriver::bind(const Role& role) {
  if (std::exchange(is_bound_, true)) return absl::OkStatus();
  for (const Role::Binding& binding : role.bindings()) {
    const auto mode = binding.shared ? DIST_NET_BIND_SHARED : DIST_NET_BIND_EXCLUSIVE;
    const auto error = dist_net_bind(context_, binding.type.value, mode);
    if (error == DIST_NET_TYPE_TAKEN) {
      return absl::AlreadyExistsError(
          absl::StrCat("--type: another program on node ", facts_.self.value, " receives type ",
                       binding.type.value, "; stop it, or give both ends another --type"));
    }
    if (error != DIST_NET_SUCCESS) return status_of(error);
  }
  return absl::OkStatus();
}

absl::Status ApplicationDriver::run(Role& role) {
  if (auto status = bind(role); !status.ok()) return status;
  Attached node{context_, facts_, role};
  while (!role.done() && !stop_.load(std::memory_order_relaxed)) {
    const Nanos now = monotonic_now();
    const auto received = receive(role);
    if (!received.ok()) return received.status();
    // An embedded node makes a pass when it has no outcome. A sink that always asked would receive
    // two bursts for each one that it reads, and overflow its ring.
    const auto resolved = node.awaits_outcomes() ? collect_outcomes(role) : 0U;
    if (!resolved.ok()) return resolved.status();
    node.on_resolved(*resolved);
    const std::uint32_t polled = role.poll(now, node);
    for (int i = 0; i < 2; ++i) role.publish();  // twice a pass, as a node does
    if (*received + *resolved + polled == 0 && spin_.us != kSpinsForEver) {
      if (auto status = wait(role); !status.ok()) return status;
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::uint32_t> ApplicationDriver::receive(Role& role) {
  if (received_from_ == received_end_) {
    received_from_ = 0;
    const std::int32_t count = dist_net_receive(context_, received_.data(), kBurst);
    received_end_ = static_cast<std::size_t>(std::max(count, 0));
    if (count < 0) return status_of(static_cast<dist_net_error_t>(count));
  }
  const std::size_t first = received_from_;
  while (received_from_ < received_end_ && give_next(role)) {
  }
  const auto handled = static_cast<std::uint32_t>(received_from_ - first);
  if (handled > 0) dist_net_release(context_, received_.data() + first, handled);
  return handled;
}

// Gives the role the next messages that differ in nothing but their payloads: together, as a node
// does, and what it leaves one by one. Returns false when it takes no more now.
bool ApplicationDriver::give_next(Role& role) {
  const dist_net_message_t& first = received_[received_from_];
  payloads_.clear();
  for (const dist_net_message_t& m : std::span{&first, received_end_ - received_from_}) {
    if (m.from != first.from || m.type != first.type || m.priority != first.priority) break;
    payloads_.emplace_back(static_cast<const std::byte*>(m.payload), m.size);
  }
  const InboundBurst burst{.from = NodeId{static_cast<std::uint16_t>(first.from)},
                           .type = MessageType{first.type},
                           .priority = Priority{static_cast<std::uint8_t>(first.priority)},
                           .payloads = payloads_};
  const std::size_t taken = payloads_.size() > 1 ? role.on_messages(burst) : 0;
  received_from_ += taken;
  if (taken == payloads_.size()) return true;
  // Behind the one that has to come by itself, others may go together again.
  for (const auto& payload : burst.payloads.subspan(taken, taken == 0 ? payloads_.size() : 1)) {
    if (role.on_message({.from = burst.from,
                         .type = burst.type,
                         .priority = burst.priority,
                         .length = static_cast<std::uint32_t>(payload.size()),
                         .pieces = {&payload, 1}}) == DeliverResult::kBusy) {
      return false;
    }
    ++received_from_;
  }
  return true;
}

absl::StatusOr<std::uint32_t> ApplicationDriver::collect_outcomes(Role& role) {
  const std::int32_t count = dist_net_poll_outcomes(context_, outcomes_.data(), kBurst);
  if (count < 0) return status_of(static_cast<dist_net_error_t>(count));
  // The role gets runs with the same node and outcome.
  for (auto left = std::span(outcomes_).first(static_cast<std::size_t>(count)); !left.empty();) {
    const dist_net_outcome_report_t first = left.front();
    std::size_t run = 0;
    for (const dist_net_outcome_report_t& report : left) {
      if (report.node != first.node || report.outcome != first.outcome) break;
      ended_[run].to = NodeId{static_cast<std::uint16_t>(first.node)};
      ended_[run++].token = report.token;
    }
    role.on_outcomes(std::span(ended_).first(run), static_cast<Outcome>(first.outcome));
    left = left.subspan(run);
  }
  return static_cast<std::uint32_t>(count);
}

absl::Status ApplicationDriver::wait(const Role& role) {
  const Nanos now = monotonic_now();
  const Nanos gap = role.next_deadline() - now;
  // A sleep shorter than its own cost would only make the next message late.
  if (gap < microseconds(spin_.us) && !spin_.is_over({}, now)) {
    spin_.pause();
    return absl::OkStatus();
  }
  // The deadline may have passed, and a negative timeout would wait for ever.
  const std::int64_t wait_us = std::clamp<std::int64_t>(gap.count / 1'000, 0, 20'000);
  const auto error = dist_net_wait(context_, wait_us);
  return error == DIST_NET_TIMEOUT ? absl::OkStatus() : status_of(error);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Host>> attach_to(const std::string& node,
                                                std::optional<std::uint32_t> spin_us) {
  const auto choice = choose_node(node);
  if (!choice.ok()) return choice.status();
  const dist_net_options_t options{
      .config_file = choice->config_file.empty() ? nullptr : choice->config_file.c_str(),
      .socket = choice->socket.empty() ? nullptr : choice->socket.c_str(),
      .name = nullptr,
      .node_id = choice->node.value,
      .flags = 0};
  dist_net_context_t* context = nullptr;
  if (const auto error = dist_net_open(&options, &context); error != DIST_NET_SUCCESS) {
    return status_of(error);
  }
  auto driver = std::make_unique<ApplicationDriver>(context);
  if (auto status = driver->learn(*choice, spin_us); !status.ok()) return status;
  return driver;
}

}  // namespace ringroad::gen
