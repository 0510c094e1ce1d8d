#include "tests/unit/replica/replica_cluster.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "consensus/replica/byzantine_folder.h"
#include "dataplane/base/check.h"

namespace ringroad::consensus {

namespace {

constexpr Nanos kFlightTime = microseconds(50);
constexpr Nanos kWallClockAtZero = seconds(1'800'000'000);
constexpr std::size_t kSmallBufferBytes = 512;
constexpr char kCluster[] = "test";

const durable::LogConfig kLogConfig{.segment_bytes = 256 * 1024};

}  // namespace

void ReplicaCluster::Node::send(const raft::Message& message) {
  if (cluster->is_cut(id, message.to)) return;
  Flight flight{.at = cluster->now_ + kFlightTime, .from = id, .to = message.to, .bytes = {}};
  flight.bytes.resize(raft::encoded_bytes(message));
  raft::encode(message, flight.bytes);
  cluster->transmit(std::move(flight));
}

bool ReplicaCluster::Node::send_bytes(NodeId to, std::span<const std::byte> message) {
  if (buffers && !takes_small_buffer(to, message.size()) &&
      buffers_used(to, false) >= buffers->large) {
    ++cluster->messages_dropped_;
    return false;
  }
  const auto stamped = decode_stamped(message);
  const auto inner = stamped ? stamped->inner : message;
  Flight flight{cluster->now_ + kFlightTime, id, to, {inner.begin(), inner.end()}};
  if (cluster->tamper_ && !inner.empty()) cluster->tamper_(id, to, flight.bytes);
  const auto stamp = message.first(message.size() - inner.size());
  flight.bytes.insert(flight.bytes.begin(), stamp.begin(), stamp.end());
  cluster->transmit(std::move(flight));
  return true;
}

void ReplicaCluster::Node::submit(std::span<const byzantine::Check> checks) {
  for (const byzantine::Check& check : checks) results.push_back(sim::holds(check));
}

std::optional<bool> ReplicaCluster::Node::poll() {
  if (results.empty()) return std::nullopt;
  const bool is_good = results.front();
  results.pop_front();
  return is_good;
}

bool ReplicaCluster::Node::is_connected(NodeId peer) const {
  return !cluster->is_cut(id, peer) && cluster->nodes_.contains(peer.value) &&
         cluster->runs(peer.value);
}

Nanos ReplicaCluster::Node::round_trip(NodeId peer) const {
  const auto wire = cluster->wires_.find({id, peer});
  return wire == cluster->wires_.end() ? Nanos{} : wire->second.path.round_trip;
}

bool ReplicaCluster::Node::has_room(NodeId peer) const {
  return !buffers || !buffers->tells_room ||
         (buffers_used(peer, false) < buffers->large / 2 &&
          buffers_used(peer, true) <= buffers->small / 2);
}

std::size_t ReplicaCluster::Node::buffers_used(NodeId peer, bool are_small) const {
  const auto wire = cluster->wires_.find({id, peer});
  if (wire == cluster->wires_.end()) return 0;
  std::deque<Nanos>& held =
      are_small ? wire->second.small_held_until : wire->second.large_held_until;
  while (!held.empty() && held.front() <= cluster->now_) held.pop_front();
  return held.size();
}

bool ReplicaCluster::Node::takes_small_buffer(NodeId peer, std::size_t bytes) const {
  return buffers && bytes <= kSmallBufferBytes && buffers_used(peer, true) < buffers->small;
}

void ReplicaCluster::Node::on_answer(std::uint64_t client, RegistryOutcome outcome,
                                     const machine::Answer& answer,
                                     std::span<const std::byte> bytes) {
  const bool is_first =
      cluster->told_.insert({client, {outcome, answer, {bytes.begin(), bytes.end()}}}).second;
  EXPECT_TRUE(is_first) << "request " << client << " was answered twice";
}

ReplicaCluster::ReplicaCluster(std::uint16_t nodes, const ReplicaConfig& config, std::uint64_t seed)
    : config_(config), prng_(seed) {
  for (std::uint16_t i = 1; i <= nodes; ++i) first_members_.voters.insert(NodeId{i});
  for (std::uint16_t i = 1; i <= nodes; ++i) format(i);
  for (std::uint16_t i = 1; i <= nodes; ++i) start(i);
}

ReplicaCluster::ReplicaCluster(const Byzantine& mode, const ReplicaConfig& config,
                               std::uint64_t seed)
    : config_(config), prng_(seed) {
  byzantine::Founding founding{
      .cluster = kCluster, .checkpoint_bytes = mode.checkpoint_bytes, .members = {}};
  for (std::uint16_t i = 1; i <= mode.nodes; ++i) {
    const Node& node = add_node(i);
    if (i > mode.voters) continue;
    founding.members.apply({node.id, byzantine::Change::To::kVoter, node.signer->key()});
  }
  for (const auto& [id, node] : nodes_) {
    RR_CHECK(format_byzantine(*node->files, kLogConfig, node->id, {founding, ""}).ok());
  }
  founding_ = founding;
  for (std::uint16_t i = 1; i <= mode.nodes; ++i) start(i);
}

ReplicaCluster::Node& ReplicaCluster::add_node(std::uint16_t id) {
  Node& node = *(nodes_[id] = std::make_unique<Node>());
  node.cluster = this;
  node.id = NodeId{id};
  node.files = std::make_unique<durable::MemoryFileSystem>();
  node.signer = std::make_unique<sim::FakeSigner>(node.id);
  return node;
}

ReplicaCluster::~ReplicaCluster() = default;

void ReplicaCluster::start(std::uint16_t id) { ASSERT_TRUE(try_start(id)); }

bool ReplicaCluster::try_start(std::uint16_t id) {
  Node& node = *nodes_.at(id);
  const auto recovered = durable::recover(*node.files);
  if (!recovered.ok()) return false;
  auto log = durable::LogWriter::open(*node.files, kLogConfig, *recovered);
  if (!log.ok()) return false;
  node.log = std::move(*log);
  node.channel = std::make_unique<durable::LogChannel>(Replica::kJobs);
  node.service = std::make_unique<durable::LogService>(*node.log, *node.files, *node.channel);
  ReplicaConfig config = config_;
  config.raft.id = node.id;
  config.wall_clock = [this, &node] { return kWallClockAtZero + now_ + node.clock_error; };
  node.message_bytes_max = config.message_bytes_max;
  node.run = ++runs_;
  node.splitter = std::make_unique<forward::MessageSplitter>(
      config.message_bytes_max, node.run << 16,
      [this, from = node.id](NodeId to, forward::Bytes head, forward::Bytes rest) {
        Flight piece{now_ + kFlightTime, from, to, {head.begin(), head.end()}};
        piece.bytes.insert(piece.bytes.end(), rest.begin(), rest.end());
        launch(std::move(piece));
        return true;
      });
  absl::StatusOr<std::unique_ptr<Replica>> replica;
  if (founding_) {
    replica = ByzantineReplica::start(config, {*founding_, *node.signer, node}, *node.files,
                                      *recovered, *node.channel, node, node, prng_.fork(), now_);
  } else {
    replica = RaftReplica::start(config, *node.files, *recovered, *node.channel, node, node,
                                 prng_.fork(), now_);
  }
  if (!replica.ok()) {
    kill(id);
    return false;
  }
  node.replica = std::move(*replica);
  return true;
}

void ReplicaCluster::kill(std::uint16_t id) {
  Node& node = *nodes_.at(id);
  node.replica.reset();
  node.results.clear();
  node.service.reset();
  node.channel.reset();
  node.log.reset();
  // Its next run has new links.
  std::erase_if(flights_, [&](const Flight& flight) { return flight.to == node.id; });
}

void ReplicaCluster::cut_power(std::uint16_t id, durable::Unflushed unflushed) {
  kill(id);
  const auto& operations = files(id).operations;
  replace_files(
      id, after_crash(nodes_.at(id)->first_image, operations, operations.size(), unflushed, prng_));
}

void ReplicaCluster::format(std::uint16_t id, bool joins) {
  const Node& node = add_node(id);
  const raft::ConfState members = joins ? raft::ConfState{} : first_members_;
  RR_CHECK(durable::format(*node.files, kLogConfig, {kCluster, node.id, 1}, members).ok());
}

bool ReplicaCluster::is_cut(NodeId a, NodeId b) const {
  return cut_.contains({std::min(a, b).value, std::max(a, b).value});
}

void ReplicaCluster::cut(std::uint16_t a, std::uint16_t b) {
  cut_.insert({std::min(a, b), std::max(a, b)});
}

void ReplicaCluster::isolate(std::uint16_t node) {
  for (const auto& [other, unused] : nodes_) {
    if (other != node) cut(node, other);
  }
}

void ReplicaCluster::transmit(Flight flight) {
  forward::MessageSplitter& splitter = *nodes_.at(flight.from.value)->splitter;
  if (splits_ &&
      (flight.bytes.size() > splitter.link_bytes_max(flight.to) || splitter.has_queue(flight.to))) {
    (void)splitter.queue(flight.to, std::move(flight.bytes));
  } else {
    launch(std::move(flight));
  }
}

void ReplicaCluster::set_path(std::uint16_t a, std::uint16_t b, const Path& path) {
  wires_[{NodeId{a}, NodeId{b}}].path = wires_[{NodeId{b}, NodeId{a}}].path = path;
}

void ReplicaCluster::set_all_paths(const Path& path) {
  for (const auto& [a, unused] : nodes_) {
    for (std::uint16_t b = 1; b < a; ++b) set_path(a, b, path);
  }
}

Nanos ReplicaCluster::queue_delay(std::uint16_t from, std::uint16_t to) const {
  const auto wire = wires_.find({NodeId{from}, NodeId{to}});
  return wire == wires_.end() ? Nanos{} : std::max(wire->second.free_at, now_) - now_;
}

void ReplicaCluster::launch(Flight flight) {
  if (const auto found = wires_.find({flight.from, flight.to}); found != wires_.end()) {
    Wire& wire = found->second;
    const Path& path = wire.path;
    bytes_sent_ += flight.bytes.size();
    const std::uint64_t sending_ns = flight.bytes.size() * 8'000'000'000 / path.bits_per_second;
    wire.free_at = std::max(wire.free_at, now_) + Nanos{static_cast<std::int64_t>(sending_ns)};
    const Nanos resending = prng_.chance_ppm(path.loss_ppm) ? path.round_trip : Nanos{};
    flight.at = wire.last_arrival =
        std::max(wire.last_arrival, wire.free_at + path.round_trip / 2 + resending);
    if (const Node& from = *nodes_.at(flight.from.value); from.buffers) {
      const bool is_small = from.takes_small_buffer(flight.to, flight.bytes.size());
      (is_small ? wire.small_held_until : wire.large_held_until)
          .push_back(flight.at + path.round_trip / 2);
    }
  }
  const auto place = std::ranges::upper_bound(flights_, flight.at, {}, &Flight::at);
  flights_.insert(place, std::move(flight));
}

void ReplicaCluster::flush_pieces(Node& node) {
  for (const auto& [id, peer] : nodes_) {
    if (peer->id != node.id && node.is_connected(peer->id)) {
      node.splitter->on_link_up(peer->id, peer->run, peer->message_bytes_max);
    } else {
      node.splitter->on_link_down(peer->id);
    }
  }
  node.splitter->flush();
}

void ReplicaCluster::deliver(Flight flight) {
  if (flight.bytes.size() > lost_above_bytes_) return;
  // In both directions, since such a node would not raise the level beyond its own either.
  for (const NodeId end : {flight.from, flight.to}) {
    auto message = levels_.contains(end.value) ? stream::decode(flight.bytes) : std::nullopt;
    if (!message) continue;
    message->level = std::min(message->level, levels_.at(end.value));
    flight.bytes = stream::encode(*message);
  }
  Node &from = *nodes_.at(flight.from.value), &to = *nodes_.at(flight.to.value);
  const std::uint32_t bytes_max = std::min(from.message_bytes_max, to.message_bytes_max);
  if (are_links_limited_ && flight.bytes.size() > bytes_max) return;
  if (!splits_ || !forward::MessageSplitter::is_piece(flight.bytes)) {
    to.replica->on_message(flight.from, flight.bytes);
  } else if (const auto whole = to.splitter->receive(flight.from, flight.bytes)) {
    to.replica->on_message(flight.from, *whole);
  }
}

void ReplicaCluster::step() {
  now_ = now_ + step_;
  while (!flights_.empty() && flights_.front().at <= now_) {
    Flight flight = std::move(flights_.front());
    flights_.pop_front();
    if (!is_cut(flight.from, flight.to) && runs(flight.to.value)) deliver(std::move(flight));
  }
  for (const auto& [id, node] : nodes_) {
    if (node->replica == nullptr) continue;
    const machine::Machine* const machine = &node->replica->machine();
    const std::uint64_t work = machine->work();
    const bool is_bounded = machine->level() >= machine::kLevelBounds;
    node->replica->poll(now_);
    if (is_bounded && &node->replica->machine() == machine &&
        machine->work() > work + kPassWorkMax) {
      ADD_FAILURE() << "a pass of node " << id << " did " << machine->work() - work << " work";
    }
    if (splits_) flush_pieces(*node);
    if (node->is_stalled) continue;
    node->service->serve();
    if (prng_.below(64) == 0) node->service->tidy_up();
  }
}

void ReplicaCluster::run_for(Nanos duration) {
  const Nanos end = now_ + duration;
  while (now_ < end) step();
}

bool ReplicaCluster::run_until(const std::function<bool()>& condition, const std::string& what,
                               Nanos limit) {
  const Nanos end = now_ + limit;
  while (!condition()) {
    if (now_ >= end) {
      ADD_FAILURE() << "in vain waited for: " << what;
      return false;
    }
    step();
  }
  return true;
}

std::uint16_t ReplicaCluster::leader() {
  std::uint16_t leader = 0;
  run_until(
      [&] {
        leader = 0;
        Term highest;
        for (const auto& [id, node] : nodes_) {
          if (node->replica == nullptr || node->replica->is_stopped()) continue;
          const raft::Raft& raft = replica(id).raft();
          if (raft.role() == raft::Role::kLeader && raft.term() > highest) {
            leader = id;
            highest = raft.term();
          }
        }
        return leader != 0;
      },
      "a leader");
  return leader;
}

std::uint16_t ReplicaCluster::follower() {
  const std::uint16_t lead = leader();
  for (const auto& [id, node] : nodes_) {
    if (id != lead && node->replica != nullptr && !node->replica->is_stopped()) return id;
  }
  ADD_FAILURE() << "nobody follows";
  return 0;
}

std::uint64_t ReplicaCluster::ask(std::uint16_t node, const machine::Request& request,
                                  Nanos patience, Consistency consistency, bool waits) {
  const std::uint64_t number = ++asked_;
  const auto bytes = machine::encoded(request);
  const bool is_taken = any(node).submit({.client = number,
                                          .bytes = bytes,
                                          .consistency = consistency,
                                          .waits = waits,
                                          .deadline = now_ + patience,
                                          .program = program_,
                                          .share = share_},
                                         now_);
  EXPECT_TRUE(is_taken);
  return number;
}

std::uint64_t ReplicaCluster::ask(std::uint16_t node, const MemberChange& change) {
  const std::uint64_t number = ++asked_;
  EXPECT_TRUE(any(node).change_members(change, number, now_ + seconds(5)));
  return number;
}

std::optional<std::uint64_t> ReplicaCluster::submit(std::uint16_t node, ClientRequest request) {
  request.client = ++asked_;
  return any(node).submit(request, now_) ? std::optional(request.client) : std::nullopt;
}

std::optional<Told> ReplicaCluster::take_answer(std::uint64_t number) {
  auto told = told_.extract(number);
  return told ? std::optional(std::move(told.mapped())) : std::nullopt;
}

const Told* ReplicaCluster::answer(std::uint64_t number) const {
  const auto at = told_.find(number);
  return at == told_.end() ? nullptr : &at->second;
}

Told ReplicaCluster::told(std::uint16_t node, const machine::Request& request, Nanos patience,
                          Consistency consistency) {
  const std::uint64_t number = ask(node, request, patience, consistency);
  return await(number, patience + seconds(1));
}

Told ReplicaCluster::await(std::uint64_t number, Nanos limit) {
  run_until([&] { return answer(number) != nullptr; }, "an answer", limit);
  const Told* const told = answer(number);
  return told == nullptr ? Told{.outcome = RegistryOutcome::kTimedOut} : *told;
}

std::string ReplicaCluster::value_of(std::uint16_t node, const std::string& key,
                                     Consistency consistency) {
  const Told answered = told(node, machine::get(key), seconds(5), consistency);
  if (answered.outcome != RegistryOutcome::kDone) return std::string(name_of(answered.outcome));
  machine::AnswerReader reader(answered.bytes);
  machine::KeyItem item;
  return reader.take(item) ? machine::text_of(item.value) : "-";
}

}  // namespace ringroad::consensus
