#include "tests/sim/agents/world.h"

namespace ringroad::agent {

namespace {
constexpr Nanos kStep = milliseconds(1);
}

class SimulatedLine final : public Line {
 public:
  explicit SimulatedLine(World& world) : world_(world) {}
  static SimulatedLine& of(Agent& agent) { return static_cast<SimulatedLine&>(agent.line()); }

  using Line::begin;
  Nanos now() const override { return world_.now(); }
  Nanos wall_clock() const override { return now(); }
  std::uint64_t draw() override { return world_.prng.next(); }
  void give_way() override { world_.step(); }

  void pass() {
    run_timers(now());
    is_attached_ = world_.cluster.runs(own_node());
    if (is_attached_) {
      link_.take_replies([this](Kind kind, const machine::Answer& answer) {
        if (kind != Kind::kWatch || answer.count > 0) ++world_.answered[kind];
      });
    } else {
      link_.lose();
    }
    for (const auto& [node, note] : std::exchange(notes_, {}))
      on_message(node, address().type, note);
    for (const auto& [token, outcome] : std::exchange(outcomes_, {})) on_outcome(token, outcome);
    client_.on_time(now());
    while (const auto end = client_.poll_end()) on_end(*end);
    if (is_attached_) send_requests();
    end_pass(now());
  }
  void stop() {
    is_stopped_ = true;
    drop_callbacks();
  }

  bool is_halted = false;

 private:
  bool await(Signal&, Nanos deadline, const std::function<bool()>& is_over) override {
    return world_.run_until(is_over, deadline - now());
  }
  std::uint16_t own_node() const { return static_cast<std::uint16_t>(address().node); }
  void wake_all() override {}
  void wake_before(Nanos) override {}
  void on_request(Nanos) override {}
  bool bind_shared(std::uint32_t, bool) override { return false; }
  dist_net_error_t transmit(const Address& to, Bytes note, std::uint64_t token) override {
    if (world_.loses_messages) {
      if (token != 0) outcomes_.emplace_back(token, DIST_NET_UNKNOWN);
      return DIST_NET_SUCCESS;
    }
    constexpr std::array kFaults = {DIST_NET_NOT_SENT, DIST_NET_NO_RECEIVER, DIST_NET_UNKNOWN};
    const std::uint32_t percent = world_.message_faults_percent;
    const bool fails = percent != 0 && world_.prng.below(100) < percent;
    if (fails && world_.prng.below(4) == 0) return DIST_NET_NOT_CONNECTED;
    const auto outcome = fails ? kFaults[world_.prng.below(kFaults.size())] : DIST_NET_DELIVERED;
    if (token != 0) outcomes_.emplace_back(token, outcome);
    if (!fails || (outcome == DIST_NET_UNKNOWN && world_.prng.below(2) == 0)) {
      of(*world_.agents_.at(to.type - kAgentTypeFirst))
          .notes_.emplace_back(own_node(), Buffer(note.begin(), note.end()));
    }
    return DIST_NET_SUCCESS;
  }

  consensus::Program program() {
    if (!world_.names_programs) return {};
    const consensus::Program program{.place = address().type - kAgentTypeFirst};
    world_.cluster.any(own_node()).programs().set_name(program, "agent");
    return program;
  }

  bool is_refused_by_drain(const host::RegistryRequestHeader& header, Bytes body) const {
    machine::Request request;
    return own_node() == world_.drained_node && (header.flags & host::kGoesOn) == 0 &&
           machine::decode(body, machine::kLevelKnown, request) == machine::Status::kOk &&
           machine::begins_work(request);
  }

  void send_requests() {
    while (const auto request = link_.next_request()) {
      const auto& [header, body] = *request;
      if (header.verb == host::RegistryVerb::kAsk) ++world_.requests[static_cast<Kind>(body[1])];
      if (header.verb == host::RegistryVerb::kRights) {
        if (body.empty()) link_.reply(header, host::RegistryOutcome::kDone, bytes_in("all\n"));
      } else if (header.verb == host::RegistryVerb::kCount) {
        link_.reply(header, host::RegistryOutcome::kDone, {});
      } else if (is_refused_by_drain(header, body)) {
        link_.reply(header, host::RegistryOutcome::kDraining, {});
      } else {
        link_.submit(own_node(), *request, program());
      }
    }
  }

  World& world_;
  consensus::ClientLink link_{world_.cluster, client_, [this](const auto& end) { on_end(end); }};
  std::vector<std::pair<raft_node_id_t, Buffer>> notes_;
  std::vector<std::pair<std::uint64_t, dist_net_outcome_t>> outcomes_;
};

World::World(std::uint64_t seed) : cluster(seed), prng(seed) { cluster.set_step(kStep); }

World::~World() {
  for (const auto& agent : agents_) {
    SimulatedLine::of(*agent).stop();
    while (!agent->sources.empty()) std::shared_ptr(*agent->sources.begin())->close();
    agent->clear();
  }
}

Agent& World::open(const std::string& name, std::uint16_t node, Nanos lease) {
  const Address address{node, kAgentTypeFirst + static_cast<std::uint32_t>(agents_.size())};
  Agent& agent = *agents_.emplace_back(
      std::make_shared<Agent>(std::make_unique<SimulatedLine>(*this), name, lease));
  SimulatedLine::of(agent).begin(address, consensus::ReplicaConfig{}.message_bytes_max);
  EXPECT_EQ(agent.open(false, soon()), DIST_AGENT_OK) << last_error();
  return agent;
}

void World::halt(Agent& agent, bool is_halted) { SimulatedLine::of(agent).is_halted = is_halted; }
bool World::is_halted(Agent& agent) { return SimulatedLine::of(agent).is_halted; }

void World::set_paths(const consensus::ReplicaCluster::Path& path,
                      consensus::ReplicaConfig config) {
  restart_on_paths(cluster, path, std::move(config));
}

void World::step() {
  cluster.run_for(kStep);
  for (const auto& action : actions_) action();
  for (const auto& agent : agents_) {
    if (!is_halted(*agent)) SimulatedLine::of(*agent).pass();
  }
}

void World::run_for(Nanos time) {
  (void)run_until([] { return false; }, time);
}

bool World::run_until(const std::function<bool()>& condition, Nanos limit) {
  for (const Nanos end = now() + limit; !condition(); step()) {
    if (now() >= end) return false;
  }
  return true;
}

}  // namespace ringroad::agent
