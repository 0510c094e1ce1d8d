// A client's turn: it thinks, asks some node, and asks again after a refusal or a timeout.
#include "tests/sim/consensus/clients.h"

#include <algorithm>

#include "dataplane/base/check.h"
#include "tests/sim/consensus/chance.h"
#include "tests/sim/consensus/world.h"

namespace ringroad::raft::sim {

namespace {
constexpr Nanos kWayMax = milliseconds(1);  // between a client and a node
constexpr Nanos kPatienceMax = milliseconds(500);
constexpr std::uint32_t kAttemptsMin = 4;  // before a client gives up
constexpr std::uint32_t kOwnKeys = 1'000;  // places for a client's own keys
constexpr std::uint32_t kRestoredBytes = 400;
constexpr std::uint32_t kLeaseReaders = 3;  // clients that read by lease, where there are leases
}  // namespace

Clients::Clients(World& world, Prng prng)
    : world_(world), scenario_(world.scenario()), scheduler_(world.scheduler()), prng_(prng) {
  // The last one only restores.
  clients_.resize(scenario_.clients + scenario_.load.writers + 1);
  RR_CHECK(clients_.size() <= kClientsMax);
  for (std::uint32_t i = 0; i < clients_.size(); ++i) {
    clients_[i].id = i;
    clients_[i].think_us_max = scenario_.think_us_max;
    if (i < scenario_.clients) continue;
    clients_[i].own_keys = scenario_.load.keys;
    clients_[i].value_bytes_max = scenario_.load.value_bytes_max;
    clients_[i].think_us_max = scenario_.load.think_us_max;
  }
  Client& restoring = clients_.back();
  restoring.own_keys = kRestoredKeys;
  restoring.value_bytes_max = kRestoredBytes;
  restoring.think_us_max = 0;
  restoring.is_resting = true;
}

void Clients::start() {
  for (Client& client : clients_) {
    if (!client.is_resting) think(client);
  }
}

void Clients::restore() {
  Client& client = clients_.back();
  if (!client.is_resting || is_closing_) return;
  client.is_resting = false;
  client.left = kRestoredKeys;
  world_.operations().begin(Operation::kRestore, kAllNodes);
  begin(client);
}

void Clients::close() {
  is_closing_ = true;
  for (Client& client : clients_) client.left = client.is_resting ? 0 : 1;
}

// A write takes a round trip and a flush, and then half of `think_us_max` on average. Clients that
// also read are writers, too: they can fill a small log.
void Clients::slow_writers(std::uint32_t times, Nanos between_commits) {
  // A client waits for each answer, so its pause has to grow with the time that a write takes.
  const auto write_us = static_cast<std::uint32_t>(
      std::max(4'000L, between_commits.count / 1'000 * std::ssize(clients_)));
  for (Client& client : clients_) {
    client.think_us_max = (client.think_us_max + 2 * write_us) * times;
  }
}

bool Clients::are_resting() const {
  return std::ranges::all_of(clients_, [](const Client& c) { return c.is_resting; });
}

void Clients::think(Client& client) {
  client.operation = 0;
  if (client.left == 0) {
    client.is_resting = true;
    if (&client == &clients_.back()) world_.operations().end(Operation::kRestore, kAllNodes);
    return;
  }
  scheduler_.after(some_time(prng_, microseconds(client.think_us_max)),
                   [this, &client] { begin(client); });
}

// First each key once with a value of full length, so that the state is large from the start.
Command Clients::next_write(Client& client) {
  const std::uint64_t number = ++client.sequence;
  const bool is_first = number <= client.own_keys;
  const std::uint64_t key = is_first ? number - 1 : prng_.below(client.own_keys);
  const bool is_large = is_first || scenario_.load.are_all_large || prng_.below(4) == 0;
  return {.client = client.id,
          .kind = Kind::kPut,
          .key = static_cast<std::uint32_t>((client.id + 1) * kOwnKeys + key),
          .sequence = number,
          .argument = ++last_operation_,
          .padding_bytes_max = is_large ? client.value_bytes_max : client.value_bytes_max / 8};
}

Command Clients::draw_command(Client& client) {
  Command command;
  command.client = client.id;
  command.padding_bytes_max = scenario_.padding_bytes_max;
  command.key = static_cast<std::uint32_t>(prng_.below(scenario_.keys));
  command.argument = (std::uint64_t{client.id + 1} << 32) | ++last_operation_;
  static constexpr Kind kKinds[] = {Kind::kGet,
                                    Kind::kGet,
                                    Kind::kGet,
                                    Kind::kPut,
                                    Kind::kPut,
                                    Kind::kDelete,
                                    Kind::kCompareAndSwap,
                                    Kind::kCompareAndSwap};
  command.kind = kKinds[prng_.below(std::size(kKinds))];
  // The last request, after healing, has to commit.
  if (client.left == 1) command.kind = Kind::kPut;
  if (command.kind == Kind::kCompareAndSwap) command.expected = client.last_known[command.key];
  if (command.kind != Kind::kGet) command.sequence = ++client.sequence;
  return command;
}

void Clients::begin(Client& client) {
  client.command = client.only_writes() ? next_write(client) : draw_command(client);
  client.operation = last_operation_;
  client.attempt = 0;
  if (client.left != kNoEnd) --client.left;
  if (client.only_writes()) return attempt(client);
  const Command& c = client.command;
  const bool has_argument = c.kind == Kind::kPut || c.kind == Kind::kCompareAndSwap;
  client.recorded = history_.invoke({.client = client.id,
                                     .kind = c.kind,
                                     .key = c.key,
                                     .argument = has_argument ? c.argument : 0,
                                     .expected = c.expected},
                                    scheduler_.now());
  attempt(client);
}

void Clients::attempt(Client& client) {
  ++client.attempt;
  if (!is_closing_ && client.attempt > kAttemptsMin && prng_.below(4) == 0) {
    if (!client.only_writes()) history_.forget(client.recorded, scheduler_.now());
    think(client);
    return;
  }
  const bool is_known = client.favourite != kNoNode && prng_.below(4) != 0;
  NodeId to = is_known ? client.favourite : world_.some_node();
  const NodeId home{static_cast<std::uint16_t>(client.id % scenario_.voters + 1)};
  if (scenario_.has_routes && world_.node(home).is_running()) to = home;
  const bool by_lease =
      scenario_.replica.raft.read_mode == ReadMode::kLease && client.id < kLeaseReaders;
  const Request request{client.operation, client.command, by_lease};
  scheduler_.after(some_time(prng_, kWayMax),
                   [this, to, request] { world_.node(to).request(request); });
  client.favourite = to;
  // Longer each time, so that a slow cluster does not get ever more requests.
  const Nanos patience = std::min(scenario_.patience * std::int64_t{client.attempt},
                                  std::max(kPatienceMax, scenario_.patience));
  scheduler_.after(patience,
                   [this, &client, operation = client.operation, attempt_number = client.attempt] {
                     if (client.operation != operation || client.attempt != attempt_number) return;
                     client.favourite = kNoNode;
                     attempt(client);
                   });
}

void Clients::on_reply(const Reply& reply) {
  scheduler_.after(some_time(prng_, kWayMax), [this, reply] { take_reply(reply); });
}

void Clients::take_reply(const Reply& reply) {
  Client& client = clients_[reply.client];
  if (client.operation != reply.operation) return;  // of an earlier request
  if (!reply.is_done) {
    client.favourite = kNoNode;
    const auto again = [this, &client, operation = client.operation, number = client.attempt] {
      if (client.operation == operation && client.attempt == number) attempt(client);
    };
    scheduler_.after(milliseconds(2) + some_time(prng_, milliseconds(20)), again);
    return;
  }
  ++completed_;
  if (client.only_writes()) {
    ++written_;
    return think(client);
  }
  history_.complete(client.recorded, reply.result, scheduler_.now());
  const Command& c = client.command;
  if (c.kind == Kind::kGet) client.last_known[c.key] = reply.result;
  if (c.kind == Kind::kPut) client.last_known[c.key] = c.argument;
  if (c.kind == Kind::kDelete) client.last_known[c.key] = 0;
  think(client);
}

}  // namespace ringroad::raft::sim
