#include "tests/sim/balance/world.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

namespace ringroad::sim {
namespace {

constexpr double kWorkNs = 1e6;
constexpr Nanos kTimeout = milliseconds(20);
constexpr int kAttemptsMax = 5;
constexpr std::size_t kJbsqBound = 2;
constexpr std::size_t kNone = std::numeric_limits<std::size_t>::max();
constexpr Nanos kWarmUp = seconds(1);

}  // namespace

const char* chooser_name(Chooser chooser) {
  constexpr const char* kNames[kChoosers] = {"round robin", "least loaded",    "latency",
                                             "adaptive",    "consistent hash", "random",
                                             "JBSQ(2)",     "oracle"};
  return kNames[static_cast<std::size_t>(chooser)];
}

World::World(BalancedCluster& cluster, const Scenario& scenario, Chooser chooser,
             std::uint64_t seed)
    : cluster_(cluster),
      scenario_(scenario),
      chooser_(chooser),
      random_(seed),
      capacity_(static_cast<double>(scenario.servers)),
      servers_(scenario.servers) {
  if (!scenario.service.empty()) {
    list_instances();
  } else if (chooser == Chooser::kConsistentHash) {
    cluster.build_hash();
  }
  plan(Nanos{0}, Kind::kArrival);
  for (std::size_t i = 0; i < scenario.troubles.size(); ++i) {
    const Trouble& trouble = scenario.troubles[i];
    plan(trouble.at, Kind::kTrouble, i);
    if (trouble.at.count == 0 && trouble.kind == Trouble::Kind::kSpeed)
      capacity_ += trouble.speed - 1;
  }
}

Outcome World::run_alone(const Scenario& scenario, Chooser chooser, std::uint64_t seed,
                         Nanos length) {
  std::vector<std::string> zones(scenario.servers);
  for (std::size_t i = 0; i < zones.size() && scenario.has_zones; ++i) {
    zones[i] = "zone-" + std::to_string(i + 1);
  }
  BalancedCluster cluster(zones, scenario.programs, seed);
  World world(cluster, scenario, chooser, seed);
  for (Nanos now; now < length; now = now + kControlTick) {
    world.measure_servers();
    cluster.tick(now);
    world.run_until(now + kControlTick);
  }
  return world.outcome();
}

void World::run_until(Nanos end) {
  while (!plan_.empty() && plan_.top().at < end) {
    const Event event = plan_.top();
    plan_.pop();
    now_ = event.at;
    handle(event);
  }
  outcome_.seconds = static_cast<double>((end - kWarmUp).count) / 1e9;
}

void World::list_instances() {
  std::vector<control::ServiceInstance>& listed = cluster_.services()[scenario_.service] = {};
  for (std::uint32_t i = 0; i < servers_.size(); ++i) {
    const NodeId node{static_cast<std::uint16_t>(scenario_.nodes[i] + 1)};
    if (servers_[i].is_registered)
      listed.push_back({scenario_.first_slot + i, node, std::to_string(i)});
  }
}

template <typename End>
void World::at_choice(const Request& request, std::size_t server, End end) {
  if (chooser_ >= Chooser::kRandom) return;  // it does not go by results
  BalancedCluster::Program& program = cluster_.program(request.program);
  if (scenario_.service.empty()) return end(program.nodes, server);
  program.services.at(request.instance, end);
}

void World::plan(Nanos at, Kind kind, std::size_t index, std::uint64_t plan) {
  plan_.push({at, events_++, kind, index, plan});
}

void World::handle(const Event& event) {
  switch (event.kind) {
    case Kind::kArrival:
      return arrive();
    case Kind::kFinish:
      if (servers_[event.index].plan == event.plan) finish(event.index);
      return;
    case Kind::kTrouble:
      return apply(scenario_.troubles[event.index]);
    case Kind::kTimeout: {
      const auto [server, request] = timeouts_[event.index];
      return fail(request, server);
    }
  }
}

double World::exponential(double mean) {
  return -std::log((static_cast<double>(random_.next() >> 11) + 0.5) * 0x1p-53) * mean;
}

void World::arrive() {
  const bool is_burst = scenario_.burst > 1 && now_.count % seconds(1).count < 100'000'000;
  const double gap = kWorkNs / (scenario_.load * capacity_);
  plan(now_ + Nanos{static_cast<std::int64_t>(exponential(gap / (is_burst ? scenario_.burst : 1)))},
       Kind::kArrival);
  Request request;
  request.begun = now_;
  request.work_ns = exponential(kWorkNs);
  request.program = random_.below(scenario_.programs);
  send(request);
}

void World::send(Request request) {
  request.sent = now_;
  ++request.attempts;
  const std::size_t server = choose(request);
  outcome_.choices_digest = Prng{outcome_.choices_digest + server}.next();
  if (server != kNone) {
    enqueue(server, request);
  } else if (chooser_ == Chooser::kJbsq) {
    held_.push_back(request);
  } else {
    ++outcome_.refused;
    ++outcome_.lost;
  }
}

std::size_t World::choose(Request& request) {
  switch (chooser_) {
    case Chooser::kRandom:
      return random_.below(servers_.size());
    case Chooser::kOracle:
      return choose_by_oracle();
    case Chooser::kJbsq: {
      const auto least = std::ranges::min_element(servers_, {}, [](const Server& server) {
        return server.is_down ? kNone : server.queue.size();
      });
      return least->queue.size() < kJbsqBound ? static_cast<std::size_t>(least - servers_.begin())
                                              : kNone;
    }
    default:
      break;
  }
  BalancedCluster::Program& program = cluster_.program(request.program);
  const auto algorithm = static_cast<BalanceAlgorithm>(chooser_);
  const std::uint64_t session = random_.next();
  const std::uint64_t key = BalanceCaller::hash_key(&session, sizeof session);
  if (!scenario_.service.empty()) {
    request.instance =
        program.services.choose(program.services.find(scenario_.service), algorithm, {}, key);
    if (request.instance.node == 0) return kNone;
    return request.instance.type - kServiceMessageTypes - scenario_.first_slot;
  }
  BalanceCaller& caller = program.nodes;
  if (!caller.is_fresh()) caller.look();
  const std::uint32_t id = chooser_ == Chooser::kConsistentHash
                               ? caller.consistent_hash(cluster_.file().nodes, key)
                               : caller.choose(algorithm);
  return id == 0 ? kNone : id - 1;
}

std::size_t World::choose_by_oracle() const {
  std::size_t best = 0;
  double soonest = std::numeric_limits<double>::max();
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const Server& server = servers_[i];
    if (server.is_down || !server.is_registered) continue;
    const auto stall = static_cast<double>(std::max(Nanos{}, server.stalled_until - now_).count);
    const double done =
        stall + kWorkNs * static_cast<double>(server.queue.size() + 1) / server.speed;
    if (done < soonest) {
      soonest = done;
      best = i;
    }
  }
  return best;
}

void World::enqueue(std::size_t index, const Request& request) {
  Server& server = servers_[index];
  if (server.is_down) {
    timeouts_.emplace_back(index, request);
    return plan(now_ + kTimeout, Kind::kTimeout, timeouts_.size() - 1);
  }
  server.queue.push_back(request);
  if (server.queue.size() == 1) begin_first(index);
}

void World::begin_first(std::size_t index) {
  Server& server = servers_[index];
  const auto time = static_cast<std::int64_t>(server.queue.front().work_ns / server.speed);
  server.finish = std::max(now_, server.stalled_until) + Nanos{time};
  server.busy = server.busy + Nanos{time};
  plan(server.finish, Kind::kFinish, index, ++server.plan);
}

void World::finish(std::size_t index) {
  Server& server = servers_[index];
  const Request request = server.queue.front();
  server.queue.pop_front();
  if (!server.queue.empty()) begin_first(index);
  if (request.begun >= kWarmUp) {
    outcome_.latency.record(static_cast<std::uint64_t>((now_ - request.begun).count));
    ++outcome_.answered;
  }
  if (chooser_ == Chooser::kJbsq && !held_.empty()) {
    const Request next = held_.front();
    held_.pop_front();
    enqueue(index, next);
  }
  at_choice(request, index, [&](BalanceCaller& caller, std::size_t member) {
    caller.report(member, true, static_cast<std::uint64_t>((now_ - request.sent).count));
    // The reply says how many requests are still there.
    if (scenario_.tells_queue)
      caller.hear(member, static_cast<std::uint32_t>(server.queue.size()), 0);
  });
}

void World::fail(const Request& request, std::size_t index) {
  at_choice(request, index,
            [](BalanceCaller& caller, std::size_t member) { caller.report(member, false, 0); });
  if (request.attempts < kAttemptsMax) return send(request);
  ++outcome_.lost;
  if (request.begun >= kWarmUp) {
    outcome_.latency.record(static_cast<std::uint64_t>((now_ - request.begun).count));
  }
}

void World::apply(const Trouble& trouble) {
  Server& server = servers_[trouble.server];
  const bool is_busy = !server.queue.empty();
  switch (trouble.kind) {
    case Trouble::Kind::kSpeed:
      if (is_busy) {
        const auto left = static_cast<double>((server.finish - now_).count);
        server.finish =
            now_ + Nanos{static_cast<std::int64_t>(left * server.speed / trouble.speed)};
      }
      server.speed = trouble.speed;
      break;
    case Trouble::Kind::kStall:
      server.stalled_until = now_ + trouble.time;
      if (is_busy) server.finish = server.finish + trouble.time;
      break;
    case Trouble::Kind::kDown:
      server.is_down = true;
      ++server.plan;
      for (const Request& request : std::exchange(server.queue, {})) {
        timeouts_.emplace_back(trouble.server, request);
        plan(std::max(now_, request.sent + kTimeout), Kind::kTimeout, timeouts_.size() - 1);
      }
      return;
    case Trouble::Kind::kUp:
      server.is_down = false;
      return;
    case Trouble::Kind::kDeregister:
    case Trouble::Kind::kRegister:
      server.is_registered = trouble.kind == Trouble::Kind::kRegister;
      return list_instances();
  }
  if (is_busy) plan(server.finish, Kind::kFinish, trouble.server, ++server.plan);
}

void World::measure_servers() {
  std::vector<control::MachineLoad>& latest = loads_.emplace_back();
  for (Server& server : servers_) {
    const double busy =
        static_cast<double>(server.busy.count) / static_cast<double>(kControlTick.count);
    server.busy = {};
    latest.push_back({.cpu = static_cast<float>(std::min(busy, 1.0)),
                      .queue_depth = static_cast<std::uint32_t>(server.queue.size())});
  }
  if (kControlTick * static_cast<std::int64_t>(loads_.size() - 1) < scenario_.metrics_delay) return;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    cluster_.balancer().set_load(NodeId{static_cast<std::uint16_t>(i + 1)}, loads_.front()[i]);
  }
  loads_.pop_front();
}

}  // namespace ringroad::sim
