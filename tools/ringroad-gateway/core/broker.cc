#include "tools/ringroad-gateway/core/broker.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "tools/ringroad-gateway/core/shares.h"

namespace ringroad::gateway {
namespace {

using State = Client::State;

constexpr std::string_view kSlowConsumer = "Slow Consumer";
// Each has the host judge a certificate, and all subscriptions anew.
constexpr std::uint8_t kGreetingsMax = 8;
constexpr std::string_view kPong = "PONG\r\n";
constexpr std::uint16_t kHeldPongsMax = 4096;  // of one client

// About what a subscription takes, in the client's map and in the indexes.
std::size_t cost_of(std::string_view pattern, std::string_view group, std::string_view id) {
  constexpr std::size_t kNodeBytes = 256;
  const auto parts = static_cast<std::size_t>(std::ranges::count(pattern, '.')) + 1;
  return (parts + 1) * kNodeBytes + 3 * (pattern.size() + group.size()) + id.size();
}

char* put(char* to, std::string_view text) { return std::copy(text.begin(), text.end(), to); }

// MSG subject id [reply] bytes, or HMSG subject id [reply] header_bytes bytes.
void write_message(Backlog& backlog, const Message& message, std::string_view id,
                   std::string_view headers) {
  std::array<char, 48> digits;
  char* end = digits.data();
  const auto add_size = [&](std::size_t bytes) {
    *end++ = ' ';
    end = std::to_chars(end, end + 20, bytes).ptr;
  };
  if (!headers.empty()) add_size(headers.size());
  add_size(headers.size() + message.data.size());
  const std::array<std::string_view, 11> pieces = {
      headers.empty() ? std::string_view("MSG ") : std::string_view("HMSG "),
      message.shown.empty() ? message.subject : message.shown,
      " ",
      id,
      std::string_view(" ", message.reply.empty() ? 0 : 1),
      message.reply,
      {digits.data(), end},
      kLineEnd,
      headers,
      message.data,
      kLineEnd};
  std::size_t bytes = 0;
  for (const std::string_view piece : pieces) bytes += piece.size();
  if (char* to = backlog.claim(bytes)) {
#pragma GCC unroll 11  // the constant pieces become stores
    for (const std::string_view piece : pieces) to = put(to, piece);
    return;
  }
  for (const std::string_view piece : pieces) backlog.append(piece);
}

}  // namespace

// ---- a client's life ----

void Broker::open(Client& client, std::optional<Permissions> permissions, Nanos now) {
  client.ping_at = now + (permissions ? limits_.ping_interval : limits_.greeting_patience);
  if (!permissions) return;
  client.permissions = *std::move(permissions);
  client.state = State::kAdmitted;
}

void Broker::tick(Client& client, Nanos now) {
  if (client.backlog.size() == 0 || (std::exchange(client.has_read, false) && client.is_open())) {
    client.stuck_since = kNever;
  } else if (client.stuck_since == kNever) {
    client.stuck_since = now;
  } else if (now - client.stuck_since >= limits_.writing_patience) {
    if (!client.is_open()) return evict(client);
    close(client, kSlowConsumer);
  }
  if (client.state == State::kNew) {
    if (now >= client.ping_at) close(client, "Authentication Timeout");
  } else if (std::exchange(client.has_spoken, false)) {
    client.pings = 0;
    client.ping_at = now + limits_.ping_interval;
  } else if (now >= client.ping_at) {
    if (client.pings++ == limits_.pings_max) return close(client, "Stale Connection");
    client.ping_at = now + limits_.ping_interval;
    send(client, "PING\r\n");
  }
}

void Broker::permit(Client& client, Permissions permissions) {
  client.permissions = std::move(permissions);
  for (auto& [id, one] : client.subscriptions) {
    if (client.permissions.allow_subscribing(one.pattern, one.group)) continue;
    deny_subscription(client, one.pattern, one.group);
    finished_.push_back(&one);
  }
  end_finished();
}

void Broker::list(Client& client) {
  if (!std::exchange(client.is_listed, true)) listed_.push_back(&client);
}

void Broker::send(Client& client, std::string_view text) {
  if (!client.is_open()) return;
  if (client.backlog.size() > limits_.pending_bytes_max) return close(client, kSlowConsumer);
  client.backlog.append(text);
  list(client);
}

void Broker::confirm(Client& client) {
  if (client.greeting.is_verbose) send(client, "+OK\r\n");
}

void Broker::complain(Client& client, std::string_view error) {
  send(client, std::string("-ERR '").append(error).append("'\r\n"));
}

void Broker::close(Client& client, std::string_view error) {
  if (!client.is_open()) return;
  for (std::uint16_t i = 0; i < client.held_pongs; ++i) client.backlog.append(kPong);
  if (!error.empty()) client.backlog.append(std::string("-ERR '").append(error).append("'\r\n"));
  client.state = State::kClosing;
  client.stuck_since = kNever;
  client.fate = error;
  list(client);
}

void Broker::evict(Client& client) {
  if (client.is_open()) client.fate = kSlowConsumer;
  client.state = State::kClosed;
  client.backlog.consume(client.backlog.size());
  release(client);
  list(client);
}

void Broker::release(Client& client) {
  while (!client.subscriptions.empty()) end(client.subscriptions.begin()->second);
  if (std::exchange(client.held_pongs, 0) != 0)
    std::erase_if(held_pongs_, [&](const HeldPong& one) { return one.client == &client; });
  held_bytes_ -= client.partial.size();
  std::string().swap(client.partial);
}

std::size_t Broker::bytes_of(const Client& client) {
  return client.backlog.size() + client.partial.size() + client.subscription_bytes;
}

Client* Broker::poll_client() {
  if (listed_.empty()) return nullptr;
  Client* const client = listed_.back();
  listed_.pop_back();
  client->is_listed = false;
  if (!client->is_open()) release(*client);
  return client;
}

void Broker::on_sent(Client& client, std::size_t bytes) {
  client.backlog.consume(bytes);
  client.has_read = true;
}

// ---- operations ----

void Broker::receive(Client& client, std::string_view input) {
  client.has_spoken = true;
  std::string& partial = client.partial;
  held_bytes_ -= partial.size();
  // Only the operation that was begun is put together. The others are read where they lie.
  while (!partial.empty() && !input.empty() && client.is_open()) {
    const std::size_t size = parse_operation(partial, limits_.payload_bytes_max).size;
    const std::size_t wanted =
        size > 0 ? size - partial.size() : input.substr(0, kLineBytesMax).find('\n') + 1;
    const std::string_view more = input.substr(0, wanted > 0 ? wanted : kLineBytesMax);
    partial.append(more);
    input.remove_prefix(more.size());
    if (take_operations(client, partial) > 0) std::string().swap(partial);
  }
  input.remove_prefix(take_operations(client, input));
  if (client.is_open()) partial.append(input);
  held_bytes_ += partial.size();
}

std::size_t Broker::take_operations(Client& client, std::string_view input) {
  using Kind = Operation::Kind;
  std::size_t used = 0;
  while (client.is_open()) {
    const Operation operation = parse_operation(input.substr(used), limits_.payload_bytes_max);
    if (client.state == State::kNew && operation.kind != Kind::kConnect && operation.size > 0) {
      close(client, "Authorization Violation");
      break;
    }
    switch (operation.kind) {
      case Kind::kIncomplete:
        return used;
      case Kind::kWrong:
        close(client, operation.text);
        break;
      case Kind::kConnect:
        on_connect(client, operation.text);
        break;
      case Kind::kPing:
        on_ping(client);
        break;
      case Kind::kPong:
        break;
      case Kind::kPublishWithHeaders:
        if (!client.greeting.knows_headers) {
          close(client, {});
          break;
        }
        [[fallthrough]];
      case Kind::kPublish:
        on_publish(client, operation.message);
        break;
      case Kind::kSubscribe:
        on_subscribe(client, operation);
        break;
      case Kind::kUnsubscribe:
        on_unsubscribe(client, operation);
        break;
    }
    used += operation.size;
  }
  return used;
}

void Broker::on_connect(Client& client, std::string_view json) {
  if (client.greetings++ == kGreetingsMax) return close(client, "Authorization Violation");
  if (const auto error = host_.admit(client, json)) return close(client, *error);
  if (client.greeting.wants_no_responders && !client.greeting.knows_headers) {
    return close(client, "no responders requires headers support");
  }
  client.state = State::kAdmitted;
  permit(client, client.permissions);  // it may have greeted before, as somebody else
  confirm(client);
}

// A client takes each PONG for the answer to its oldest PING, so none may pass a held one.
void Broker::on_ping(Client& client) {
  client.has_pinged = true;
  std::optional<Nanos> since;
  if (client.held_pongs < kHeldPongsMax) {
    if (std::exchange(client.has_subscribed, false)) since = host_.hold_pong();
    if (!since && client.held_pongs > 0) since = held_pongs_.back().since;
  }
  if (!since) return send(client, kPong);
  ++client.held_pongs;
  held_pongs_.push_back({&client, *since});
}

void Broker::release_pongs(Nanos before) {
  while (!held_pongs_.empty() && held_pongs_.front().since < before) {
    Client& client = *held_pongs_.front().client;
    held_pongs_.pop_front();
    --client.held_pongs;
    send(client, kPong);
  }
}

void Broker::on_publish(Client& client, const Message& message) {
  const Permissions& may = client.permissions;
  if (client.greeting.is_pedantic && !is_literal(message.subject)) {
    complain(client, "Invalid Publish Subject");
  }
  const Reach reach{.subscribers = may.allow_sending(Right::kPublish, message.subject),
                    .groups = may.allow_sending(Right::kCall, message.subject),
                    .except = client.greeting.wants_echo ? nullptr : &client};
  const auto deny = [&](std::string_view what, std::string_view subject) {
    complain(client, std::string("Permissions Violation for Publish ")
                         .append(what)
                         .append(" \"")
                         .append(subject)
                         .append("\""));
  };
  if (!reach.subscribers && !reach.groups) return deny("to", message.subject);
  if (!message.reply.empty() && !may.allow_answers_to(message.reply)) {
    return deny("with Reply of", message.reply);
  }
  confirm(client);
  if (!host_.route(client, message, reach) && !message.reply.empty() &&
      client.greeting.wants_no_responders) {
    tell_no_responders(client, message.reply);
  }
}

void Broker::deny_subscription(Client& client, std::string_view pattern, std::string_view group) {
  std::string error = "Permissions Violation for Subscription to \"";
  error.append(pattern).append("\"");
  if (!group.empty()) error.append(" using queue \"").append(group).append("\"");
  complain(client, error);
}

void Broker::on_subscribe(Client& client, const Operation& operation) {
  const std::string_view pattern = operation.message.subject, group = operation.group;
  if (!is_pattern(pattern)) return complain(client, "Invalid Subject");
  if (!client.permissions.allow_subscribing(pattern, group)) {
    return deny_subscription(client, pattern, group);
  }
  const std::size_t cost = cost_of(pattern, group, operation.id);
  if (client.subscription_bytes + cost > limits_.subscription_bytes_max ||
      (!group.empty() && !has_space(limits_.group_bytes_max, group_bytes_, client.group_bytes))) {
    return complain(client, "maximum subscriptions exceeded");
  }
  const auto [at, is_new] = client.subscriptions.try_emplace(std::string(operation.id));
  if (is_new) {
    at->second = {.client = &client,
                  .id = at->first,
                  .pattern = std::string(pattern),
                  .group = std::string(group)};
    client.subscription_bytes += cost;
    if (!group.empty()) client.group_bytes += cost;
    held_bytes_ += cost;
    client.has_subscribed |= !pattern.starts_with(kInboxPrefix);
    if (index_.add(pattern, group, at->second)) on_interest(at->second, true);
  }
  confirm(client);
}

void Broker::on_interest(const Subscription& subscription, bool has_come) {
  if (!subscription.group.empty()) {
    const std::size_t cost = cost_of(subscription.pattern, subscription.group, {});
    group_bytes_ = has_come ? group_bytes_ + cost : group_bytes_ - cost;
  }
  host_.on_interest(subscription, has_come);
}

void Broker::on_unsubscribe(Client& client, const Operation& operation) {
  if (const auto at = client.subscriptions.find(operation.id); at != client.subscriptions.end()) {
    at->second.messages_max = operation.messages_max;
    if (at->second.delivered >= operation.messages_max) end(at->second);
  }
  confirm(client);
}

void Broker::end(Subscription& subscription) {
  Client& client = *subscription.client;
  const std::size_t cost = cost_of(subscription.pattern, subscription.group, subscription.id);
  client.subscription_bytes -= cost;
  if (!subscription.group.empty()) client.group_bytes -= cost;
  held_bytes_ -= cost;
  if (index_.remove(subscription.pattern, subscription.group, subscription)) {
    on_interest(subscription, false);
  }
  client.subscriptions.erase(client.subscriptions.find(subscription.id));
}

// ---- delivery ----

std::size_t Broker::deliver(const Message& message, const Reach& reach) {
  std::size_t count = 0;
  served_groups_.clear();
  served_clients_.clear();
  has_reached_inbox_ = false;
  for (const Index::Group* const group : index_.match(message.subject)) {
    if (!group->first.empty()) {
      if (reach.groups) groups_.push_back(group);
    } else if (reach.subscribers) {
      for (Subscription* const one : group->second) count += deliver_to(*one, message, reach);
    }
  }
  if (!groups_.empty()) count += deliver_to_groups(message, reach);
  if (!finished_.empty()) end_finished();
  return count;
}

// The members of one group may have different patterns. Each has the same chance.
std::size_t Broker::deliver_to_groups(const Message& message, const Reach& reach) {
  std::ranges::sort(groups_, [](const auto* a, const auto* b) { return a->first < b->first; });
  for (auto first = groups_.begin(), end = first; first != groups_.end(); first = end) {
    const std::string& name = (*first)->first;
    std::size_t members = 0;
    for (; end != groups_.end() && (*end)->first == name; ++end) members += (*end)->second.size();
    if (reach.takes_group != nullptr && !(*reach.takes_group)(name)) continue;
    const std::size_t chosen = prng_.below(members);
    for (std::size_t tried = 0; tried < members; ++tried) {
      std::size_t index = (chosen + tried) % members;
      auto group = first;
      for (; index >= (*group)->second.size(); ++group) index -= (*group)->second.size();
      Subscription& member = *(*group)->second[index];
      if (!deliver_to(member, message, reach)) continue;
      served_groups_.push_back(name);
      served_clients_.push_back(member.client->id);
      break;
    }
  }
  groups_.clear();
  return served_groups_.size();
}

bool Broker::deliver_to(Subscription& subscription, const Message& message, const Reach& reach) {
  Client& client = *subscription.client;
  if (&client == reach.except || !client.is_open()) return false;
  if (!message.origin.empty() &&
      !client.permissions.allow_delivery(message.subject, message.origin)) {
    return false;
  }
  has_reached_inbox_ |= subscription.pattern.starts_with(kInboxPrefix);
  if (client.backlog.size() > limits_.pending_bytes_max) {
    close(client, kSlowConsumer);
    return false;
  }
  write_message(client.backlog, message, subscription.id,
                client.greeting.knows_headers ? message.headers : std::string_view());
  list(client);
  if (++subscription.delivered == subscription.messages_max) finished_.push_back(&subscription);
  return true;
}

void Broker::tell_no_responders(Client& client, std::string_view reply) {
  for (const Index::Group* const group : index_.match(reply)) {
    const auto own = std::ranges::find(group->second, &client, &Subscription::client);
    if (own == group->second.end()) continue;
    deliver_to(**own, {.subject = reply, .headers = kNoResponders}, {});
    break;
  }
  end_finished();
}

void Broker::end_finished() {
  for (Subscription* const subscription : finished_) end(*subscription);
  finished_.clear();
}

}  // namespace ringroad::gateway
