#include "tests/sim/balance/world.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <span>
#include <utility>

namespace ringroad::sim {
namespace {

constexpr double kWorkNs = 1e6;
constexpr Nanos kControlTick = milliseconds(100);
constexpr Nanos kTimeout = milliseconds(20);
constexpr int kAttemptsMax = 5;
constexpr std::size_t kJbsqBound = 2;
constexpr std::size_t kNone = std::numeric_limits<std::size_t>::max();
constexpr Nanos kWarmUp = seconds(1);

}  // namespace

struct World::Program {
  explicit Program(std::uint64_t seed) : caller(results, seed) {}

  BalanceResults results;
  BalanceCaller caller;
  std::array<BalanceResults::Totals, kNodesMax> told{};
};

const char* chooser_name(Chooser chooser) {
  constexpr const char* kNames[kChoosers] = {"round robin", "least loaded",    "latency",
                                             "adaptive",    "consistent hash", "random",
                                             "JBSQ(2)",     "oracle"};
  return kNames[static_cast<std::size_t>(chooser)];
}

World::World(const Scenario& scenario, Chooser chooser, std::uint64_t seed)
    : scenario_(scenario),
      chooser_(chooser),
      random_(seed),
      servers_(scenario.servers),
      balancer_(NodeId{1}, {.slow_start = milliseconds(500)}),
      table_(std::make_unique<BalanceTable>()) {
  std::vector<control::BalanceMember> members;
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    members.push_back({NodeId{static_cast<std::uint16_t>(i + 1)},
                       scenario.has_zones ? "zone-" + std::to_string(i + 1) : ""});
  }
  balancer_.set_members(members);
  capacity_ = static_cast<double>(servers_.size());
  for (const Trouble& trouble : scenario.troubles) {
    if (trouble.at.count == 0 && trouble.kind == Trouble::Kind::kSpeed)
      capacity_ += trouble.speed - 1;
  }
  balancer_.set_links(~std::uint64_t{0});
  for (std::size_t i = 0; i < scenario_.programs; ++i) {
    programs_.push_back(std::make_unique<Program>(seed * scenario_.programs + i + 1));
  }
}

World::~World() = default;

Outcome World::run(Nanos length) {
  look_as_control();
  plan(Nanos{0}, Kind::kArrival);
  for (std::size_t i = 0; i < scenario_.troubles.size(); ++i) {
    plan(scenario_.troubles[i].at, Kind::kTrouble, i);
  }
  while (!plan_.empty() && plan_.top().at < length) {
    const Event event = plan_.top();
    plan_.pop();
    now_ = event.at;
    handle(event);
  }
  outcome_.seconds = static_cast<double>((length - kWarmUp).count) / 1e9;
  return outcome_;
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
    case Kind::kControl:
      return look_as_control();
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
  if (server != kNone) {
    enqueue(server, request);
  } else if (chooser_ == Chooser::kJbsq) {
    held_.push_back(request);
  } else {
    ++outcome_.lost;
  }
}

std::size_t World::choose(const Request& request) {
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
  BalanceCaller& caller = programs_[request.program]->caller;
  if (!caller.is_fresh()) caller.look();
  const std::uint64_t session = random_.next();
  const std::uint32_t id =
      caller.choose(static_cast<BalanceAlgorithm>(chooser_), {}, *table_, &session, sizeof session);
  return id == 0 ? kNone : id - 1;
}

std::size_t World::choose_by_oracle() const {
  std::size_t best = 0;
  double soonest = std::numeric_limits<double>::max();
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    const Server& server = servers_[i];
    if (server.is_down) continue;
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
  if (chooser_ >= Chooser::kRandom) return;  // it does not go by results
  Program& program = *programs_[request.program];
  program.caller.end(index);
  program.results.report(index, true, static_cast<float>((now_ - request.sent).count),
                         program.caller.line(index));
  if (!scenario_.tells_queue) return;
  // The reply says how many requests are still there.
  program.results.hear(index, static_cast<std::uint32_t>(server.queue.size()), 0);
  program.caller.on_heard(index);
}

void World::fail(const Request& request, std::size_t index) {
  Program& program = *programs_[request.program];
  program.caller.end(index);
  program.results.report(index, false, 0, program.caller.line(index));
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
  }
  if (is_busy) plan(server.finish, Kind::kFinish, trouble.server, ++server.plan);
}

void World::look_as_control() {
  control::UserResults sums{.is_trusted = true};
  for (const std::unique_ptr<Program>& program : programs_) {
    program->results.tick(now_);
    for (std::size_t i = 0; i < servers_.size(); ++i) {
      const BalanceResults::Totals totals = program->results.totals(i);
      sums.nodes[i].add(
          {.successes = static_cast<std::uint32_t>(totals.successes - program->told[i].successes),
           .failures = static_cast<std::uint32_t>(totals.failures - program->told[i].failures),
           .failures_in_row = program->results.failures_in_row(i),
           .latency_ns = static_cast<double>(totals.latency_ns - program->told[i].latency_ns),
           .line = static_cast<double>(totals.line - program->told[i].line)});
      program->told[i] = totals;
    }
  }
  measure_servers();
  balancer_.tick({&sums, 1}, now_);
  publish();
  plan(now_ + kControlTick, Kind::kControl);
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
    balancer_.set_load(NodeId{static_cast<std::uint16_t>(i + 1)}, loads_.front()[i]);
  }
  loads_.pop_front();
}

void World::publish() {
  balancer_.fill(*nodes_);
  if (chooser_ == Chooser::kConsistentHash && nodes_->hash_version == 0) {
    const std::vector<std::uint8_t> hash = control::build_hash(balancer_.hash_weights());
    nodes_->hash_version = table_->write_hash(std::span<const std::uint8_t, kHashEntries>{hash});
  }
  table_->write(*nodes_);
  for (const std::unique_ptr<Program>& program : programs_) program->caller.adopt(*nodes_);
}

}  // namespace ringroad::sim
