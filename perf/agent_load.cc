// Loads a cluster through dist_agent.h: events into a kept topic, their replay, jobs, calls,
// or live events. Prints {"value": entries a second}, or for "call" and "job" the median round
// trip in ns. "fill" prepares a replay, and prints how many entries it has published.
#include <array>
#include <cstdio>
#include <deque>
#include <memory>
#include <span>
#include <thread>

#include "dataplane/base/prng.h"
#include "dataplane/client/dist_agent.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/spare_descriptor.h"
#include "perf/program.h"

namespace ringroad::perf {
namespace {

constexpr std::int64_t kTimeoutMs = 20'000;
using Agent = std::unique_ptr<dist_agent_t, decltype(&dist_agent_close)>;
using Source = std::unique_ptr<dist_agent_source_t, decltype(&dist_agent_source_close)>;

struct Load {
  std::string what, node;
  std::vector<std::string> others;
  std::size_t size = 256, window = 768, count = 50'000;
  double seconds = 1;
};

void must(dist_agent_error_t error) {
  if (error != DIST_AGENT_OK) std::exit(fail(dist_agent_last_error()));
}

Agent open_agent(const std::string& config) {
  dist_net_options_t where{};
  where.config_file = config.c_str();
  dist_agent_t* agent = nullptr;
  must(dist_agent_open(nullptr, &where, 0, kTimeoutMs, &agent));
  return {agent, dist_agent_close};
}

Source serve(const Agent& agent, std::size_t window) {
  dist_agent_source_t* source = nullptr;
  must(dist_agent_serve(agent.get(), "load", static_cast<std::uint32_t>(window), kTimeoutMs,
                        &source));
  return {source, dist_agent_source_close};
}

// False: the agent was interrupted.
bool take_one(const Source& source, std::size_t size, std::size_t reply_bytes = 0,
              std::int64_t timeout_ms = kTimeoutMs) {
  const dist_agent_message_t* message = nullptr;
  const dist_agent_error_t error = dist_agent_next(source.get(), timeout_ms, &message);
  if (error == DIST_AGENT_INTERRUPTED) return false;
  must(error);
  if (message->size != size || message->missed != 0) std::exit(fail("an entry is wrong or lost"));
  must(dist_agent_finish(message, message->data, reply_bytes));
  dist_agent_release(message);
  return true;
}

// Returns how many. 0: the agent was interrupted.
std::size_t take_events(const Source& source, std::size_t size) {
  std::array<const dist_agent_message_t*, 256> events;
  std::size_t count = 0;
  const auto error =
      dist_agent_next_many(source.get(), kTimeoutMs, events.data(), events.size(), &count);
  if (error != DIST_AGENT_INTERRUPTED) must(error);
  for (const dist_agent_message_t* event : std::span(events).first(count)) {
    if (event->size != size) std::exit(fail("an event is wrong"));
  }
  dist_agent_release_many(events.data(), count);
  return count;
}

Source follow(const Agent& agent, dist_agent_from_t from) {
  const dist_agent_follow_t how{DIST_AGENT_TOPIC, from, 0, nullptr};
  dist_agent_source_t* source = nullptr;
  must(dist_agent_follow(agent.get(), "load", &how, kTimeoutMs, &source));
  return {source, dist_agent_source_close};
}

// Live events a second, from the first one on.
double hear(const Load& load) {
  const Agent agent = open_agent(load.node);
  const Source source = follow(agent, DIST_AGENT_FROM_NOW);
  std::fputs("ready\n", stderr);
  take_events(source, load.size);
  std::size_t count = 0;
  const double took = run_for(load.seconds, [&] { count += take_events(source, load.size); });
  return static_cast<double>(count) / took;
}

double live(const Load& load, const std::vector<dist_agent_bytes_t>& batch) {
  const Agent agent = open_agent(load.node);
  std::size_t count = 0;
  const double took = run_for(load.seconds, [&] {
    for (int i = 0; i < 100; ++i, count += batch.size()) {
      must(
          dist_agent_publish(agent.get(), "load", batch.data(), batch.size(), kTimeoutMs, nullptr));
    }
  });
  return static_cast<double>(count) / took;
}

double topic(const Load& load, const std::vector<dist_agent_bytes_t>& batch) {
  const Agent agent = open_agent(load.node);
  must(dist_agent_declare(agent.get(), DIST_AGENT_TOPIC, "load", nullptr, kTimeoutMs));
  std::size_t count = 0;
  const auto publish = [&] {
    must(dist_agent_publish(agent.get(), "load", batch.data(), batch.size(), kTimeoutMs, nullptr));
    count += batch.size();
  };
  if (load.what == "publish") {
    const double took = run_for(load.seconds, publish);
    return static_cast<double>(count) / took;
  }
  while (count < load.count) publish();
  return static_cast<double>(count);
}

// Of what "fill" has published.
double replay(const Load& load) {
  const Agent agent = open_agent(load.node);
  const Nanos begin = monotonic_now();
  const Source source = follow(agent, DIST_AGENT_FROM_BEGINNING);
  std::size_t count = 0;
  while (count < load.count) count += take_events(source, load.size);
  return static_cast<double>(count) / seconds_since(begin);
}

// All are submitted, then all are taken, until the queue is empty.
double jobs(const Load& load, const std::vector<dist_agent_bytes_t>& batch) {
  const Agent agent = open_agent(load.node);
  must(dist_agent_declare(agent.get(), DIST_AGENT_QUEUE, "load", nullptr, kTimeoutMs));
  const Nanos begin = monotonic_now();
  std::size_t count = 0;
  for (; count < load.count; count += batch.size()) {
    must(dist_agent_submit(agent.get(), "load", batch.data(), batch.size(), nullptr, kTimeoutMs,
                           nullptr));
  }
  const Source source = serve(agent, load.window);
  for (std::size_t i = 0; i < count; ++i) take_one(source, load.size);
  const auto note = [](void* bytes, const dist_agent_stream_info_t* queue) {
    *static_cast<std::uint64_t*>(bytes) = queue->bytes;
  };
  for (std::uint64_t bytes = 1; bytes > 0;) {
    must(dist_agent_list_streams(agent.get(), DIST_AGENT_QUEUE, kTimeoutMs, note, &bytes));
  }
  return static_cast<double>(count) / seconds_since(begin);
}

// An agent whose thread replies to each call or job with its data.
class Echo {
 public:
  Echo(const std::string& config, std::size_t size)
      : agent_(open_agent(config)), source_(serve(agent_, 1)), thread_([this, size] {
          while (take_one(source_, size, size, kForever)) continue;
        }) {}
  ~Echo() { dist_agent_interrupt(agent_.get()); }

 private:
  static constexpr std::int64_t kForever = -1;

  const Agent agent_;
  const Source source_;
  const std::jthread thread_;
};

// `exchange` sends one request, and returns its reply.
double median_round_trip(double seconds, const auto& exchange) {
  std::vector<double> trips;
  run_for(seconds, [&] {
    const Nanos begin = monotonic_now();
    dist_agent_release(exchange());
    trips.push_back(static_cast<double>((monotonic_now() - begin).count));
  });
  return quantile(trips, 0.5);
}

double calls(const Load& load, const dist_agent_bytes_t& data) {
  const Agent caller = open_agent(load.node);
  const Echo callee(load.others.front(), data.size);
  return median_round_trip(load.seconds, [&] {
    const dist_agent_message_t* reply = nullptr;
    must(dist_agent_call(caller.get(), "load", data.data, data.size, kTimeoutMs, &reply));
    return reply;
  });
}

// One job at a time, from its submit to its result. The workers are spread over `others`.
double job(const Load& load, const dist_agent_bytes_t& data) {
  raise_file_limit();
  const Agent agent = open_agent(load.node);
  must(dist_agent_declare(agent.get(), DIST_AGENT_QUEUE, "load", nullptr, kTimeoutMs));
  std::deque<Echo> workers;
  for (std::size_t i = 0; i < load.count; ++i) {
    workers.emplace_back(load.others[i % load.others.size()], data.size);
  }
  dist_agent_source_t* source = nullptr;
  must(dist_agent_results(agent.get(), kTimeoutMs, &source));
  const Source results{source, dist_agent_source_close};
  const auto exchange = [&] {
    const dist_agent_message_t* result = nullptr;
    must(dist_agent_submit(agent.get(), "load", &data, 1, source, kTimeoutMs, nullptr));
    must(dist_agent_next(source, kTimeoutMs, &result));
    if (result->kind != DIST_AGENT_REPLY) std::exit(fail("a job has failed"));
    return result;
  };
  // Not counted: the workers are still sending their first requests.
  median_round_trip(load.seconds / 3, exchange);
  return median_round_trip(load.seconds, exchange);
}

}  // namespace
}  // namespace ringroad::perf

int main(int argc, char** argv) {
  using namespace ringroad::perf;
  Load load;
  ringroad::args::App app{"Loads a cluster through dist_agent.h."};
  app.add_option("what", load.what)
      ->required()
      ->check(ringroad::args::one_of(
          {"publish", "fill", "replay", "jobs", "job", "call", "live", "hear"}));
  app.add_option("--node", load.node, "its configuration")->required();
  app.add_option("--other", load.others, "those of the nodes of the callee or the workers");
  app.add_option("--size", load.size, "bytes of an entry");
  app.add_option("--window", load.window, "entries at once")
      ->check(ringroad::args::range(1, 65536));
  app.add_option("--count", load.count, "entries of fill, replay and jobs; workers of job");
  app.add_option("--seconds", load.seconds, "of the others");
  if (const auto code = ringroad::parse_command_line(app, argc, argv)) return *code;
  if (load.others.empty()) load.others = {load.node};
  // Random bytes, so that the log cannot compress them.
  std::vector<std::uint64_t> words(load.size * load.window / 8 + 1);
  ringroad::Prng prng(1);
  for (std::uint64_t& word : words) word = prng.next();
  std::vector<dist_agent_bytes_t> batch;
  for (std::size_t i = 0; i < load.window; ++i) {
    batch.push_back({reinterpret_cast<const char*>(words.data()) + i * load.size, load.size});
  }
  print_result({{"value", load.what == "call"     ? calls(load, batch.front())
                          : load.what == "job"    ? job(load, batch.front())
                          : load.what == "live"   ? live(load, batch)
                          : load.what == "hear"   ? hear(load)
                          : load.what == "replay" ? replay(load)
                          : load.what == "jobs"   ? jobs(load, batch)
                                                  : topic(load, batch)}});
}
