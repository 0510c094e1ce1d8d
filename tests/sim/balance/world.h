// A fleet of servers with queues, and the requests that the programs of a cluster (cluster.h) send
// them. The servers are the cluster's nodes, or the instances of one service. All happens in
// simulated time, and a seed replays a run exactly.
//
// A server works on one request at a time, in order of arrival. Work is exponential with a mean of
// 1 ms. A request to a server that is down fails after a timeout, and its program chooses again.
#pragma once

#include <cstdint>
#include <deque>
#include <queue>
#include <string>
#include <vector>

#include "dataplane/base/histogram.h"
#include "dataplane/base/prng.h"
#include "tests/sim/balance/cluster.h"

namespace ringroad::sim {

enum class Chooser : std::uint8_t {
  kRoundRobin,  // as BalanceAlgorithm
  kLeastLoaded,
  kLatency,
  kAdaptive,
  kConsistentHash,
  kRandom,
  kJbsq,    // one queue for all programs, and up to two requests at each server
  kOracle,  // knows all queues, and how fast the servers are
};
inline constexpr std::size_t kChoosers = 8;
const char* chooser_name(Chooser chooser);

// Something that happens to a server at a time.
struct Trouble {
  enum class Kind : std::uint8_t { kSpeed, kStall, kDown, kUp, kDeregister, kRegister };
  Nanos at{};
  std::size_t server = 0;
  Kind kind = Kind::kSpeed;
  double speed = 1;  // kSpeed
  Nanos time{};      // kStall
};

struct Scenario {
  std::string name;
  std::size_t servers = 16;
  double load = 0.7;       // of what the servers manage at the start
  double burst = 1;        // every second for 100 ms, this many times as many requests
  Nanos metrics_delay{};   // of the servers' loads, until control knows them
  bool is_steady = false;  // nothing changes during the run
  std::size_t programs = 4;
  bool tells_queue = true;  // replies say how many requests their server has
  bool has_zones = false;   // each server has its own, and the programs are in that of the first
  std::vector<Trouble> troubles = {};
  // Of a service: its type, its servers' slots from here on, and the index of each one's node.
  std::string service = {};
  std::uint32_t first_slot = 0;
  std::vector<std::size_t> nodes = {};
};

struct Outcome {
  Histogram latency;  // from the first attempt to the answer, in nanoseconds
  std::uint64_t answered = 0, lost = 0;
  std::uint64_t refused = 0;         // attempts that got no server
  std::uint64_t choices_digest = 0;  // of all choices, in order
  double seconds = 0;

  double mean_ms() const { return latency.mean() / 1e6; }
  double p99_ms() const { return static_cast<double>(latency.quantile(0.99)) / 1e6; }
  double throughput() const { return static_cast<double>(answered) / seconds; }
};

class World {
 public:
  // The cluster and the scenario outlive it.
  World(BalancedCluster& cluster, const Scenario& scenario, Chooser chooser, std::uint64_t seed);
  // The servers are the nodes of a cluster of their own.
  static Outcome run_alone(const Scenario& scenario, Chooser chooser, std::uint64_t seed,
                           Nanos length);

  void run_until(Nanos end);
  const Outcome& outcome() const { return outcome_; }

 private:
  struct Request {
    Nanos begun, sent;
    double work_ns = 0;
    std::size_t program = 0;
    int attempts = 0;
    ChosenInstance instance;  // of a service
  };
  struct Server {
    double speed = 1;
    bool is_down = false, is_registered = true;
    Nanos stalled_until;
    std::deque<Request> queue;  // the first is being worked on
    Nanos finish;               // of the first
    std::uint64_t plan = 0;     // the latest event of its finish; earlier ones are void
    Nanos busy;                 // since the last look of control
  };
  enum class Kind : std::uint8_t { kArrival, kFinish, kTrouble, kTimeout };
  struct Event {
    Nanos at;
    std::uint64_t number;
    Kind kind;
    std::size_t index;
    std::uint64_t plan;
    bool operator>(const Event& other) const {
      return at != other.at ? at > other.at : number > other.number;
    }
  };

  void plan(Nanos at, Kind kind, std::size_t index = 0, std::uint64_t plan = 0);
  void handle(const Event& event);
  void arrive();
  void send(Request request);
  void enqueue(std::size_t server, const Request& request);
  void begin_first(std::size_t server);
  void finish(std::size_t server);
  void fail(const Request& request, std::size_t server);
  void apply(const Trouble& trouble);
  void list_instances();
  void measure_servers();
  // Calls end(caller, member) for the program's choice of that server.
  template <typename End>
  void at_choice(const Request& request, std::size_t server, End end);
  std::size_t choose(Request& request);
  std::size_t choose_by_oracle() const;
  double exponential(double mean);

  BalancedCluster& cluster_;
  const Scenario& scenario_;
  const Chooser chooser_;
  Prng random_;
  double capacity_ = 0;  // in servers of full speed, at the start
  Nanos now_;
  std::uint64_t events_ = 0;
  std::priority_queue<Event, std::vector<Event>, std::greater<>> plan_;
  std::vector<Server> servers_;
  std::deque<Request> held_;  // of JBSQ
  std::vector<std::pair<std::size_t, Request>> timeouts_;
  std::deque<std::vector<control::MachineLoad>> loads_;  // the latest ones last
  Outcome outcome_;
};

}  // namespace ringroad::sim
