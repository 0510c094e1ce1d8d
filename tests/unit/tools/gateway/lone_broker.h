// A broker whose host delivers only to its own clients, for tests and the fuzzer.
#pragma once

#include <array>
#include <deque>

#include "tools/ringroad-gateway/core/broker.h"

namespace ringroad::gateway::test {

class LoneBroker : Broker::Host {
 public:
  explicit LoneBroker(const BrokerLimits& limits = {}) : broker(*this, limits, Prng(1)) {}
  virtual ~LoneBroker() = default;

  // It has not greeted, and may do everything.
  Client& add() {
    Client& client = clients.emplace_back(broker.pool());
    broker.open(client, Permissions{.grant = Rights::kEverything}, Nanos{});
    return client;
  }

  // Takes its backlog.
  std::string heard_by(Client& client) {
    while (broker.poll_client() != nullptr) {
    }
    std::string text;
    for (std::array<std::string_view, 1> piece; client.backlog.peek(piece) == 1;) {
      text += piece[0];
      broker.on_sent(client, piece[0].size());
    }
    return text;
  }

  Broker broker;
  std::deque<Client> clients;
  int patterns = 0;  // that anybody subscribes to
  std::optional<Nanos> pongs_held_at;

 private:
  std::optional<std::string_view> admit(Client& client, std::string_view) override {
    client.greeting = {.is_verbose = false, .knows_headers = true};
    return std::nullopt;
  }
  bool route(const Client&, const Message& message, const Reach& reach) override {
    return broker.deliver(message, reach) > 0;
  }
  void on_interest(const Subscription&, bool has_come) override { patterns += has_come ? 1 : -1; }
  std::optional<Nanos> hold_pong() override { return pongs_held_at; }
};

}  // namespace ringroad::gateway::test
