#include "tests/sim/link/link_world.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <unordered_map>
#include <utility>

#include "dataplane/kernels/choose.h"
#include "tests/unit/core/frame_records.h"

namespace ringroad::sim {

namespace {

constexpr std::uint32_t kIdMask = (1u << 30) - 1;
constexpr std::uint32_t kNobody = 1u << 30;  // in a message's type: no receiver is bound to it
constexpr std::uint16_t kOwners = 4;

struct InsideLink {
  InsideLink() { inside_link = true; }
  ~InsideLink() { inside_link = false; }
};
struct OutsideLink {
  OutsideLink() : was(inside_link) { inside_link = false; }
  ~OutsideLink() { inside_link = was; }
  bool was;
};

}  // namespace

class LinkWorld::Node final : public LinkSink {
 public:
  Node(LinkWorld& node_world, std::uint8_t node_index, std::uint64_t seed)
      : world(node_world), index(node_index) {
    LinkConfig config = world.scenario_.link;
    config.self = NodeId{static_cast<std::uint16_t>(1 + index)};
    config.peer = NodeId{static_cast<std::uint16_t>(2 - index)};
    if (index == 1 && world.scenario_.frame_bytes_max_of_1 != 0) {
      config.frame_bytes_max = world.scenario_.frame_bytes_max_of_1;
    }
    config.features = world.scenario_.features[index];
    config.extensions = world.scenario_.extensions[index];
    link = std::make_unique<Link>(config, *this, Prng{seed}, world.now_);
  }
  ~Node() {
    link.reset();
    if (!held.empty()) world.fail("frames were not released at the end of a link");
  }

  DeliverResult on_message(const InboundMessage& message) override {
    const OutsideLink outside;
    const std::uint8_t p = message.priority.value;
    std::uint64_t id = message.type.value & kIdMask;
    if (message.length >= sizeof id) {
      scratch.resize(std::max<std::size_t>(scratch.size(), message.length));
      message.copy_to(scratch.data());
      std::memcpy(&id, scratch.data(), sizeof id);
      id = id_of(id);
    }
    const std::uint8_t sender = 1 - index;
    if (!world.healed_ && world.now_ < busy_until[p]) return DeliverResult::kBusy;
    if (id == 0 || id >= world.ledger_.size()) {
      world.fail("a message that was never sent");
      return DeliverResult::kDelivered;
    }
    Entry& entry = world.ledger_[id];
    if (entry.sender != sender || entry.priority != p || entry.length != message.length) {
      world.fail("a message that is not as it was sent: " + std::to_string(id));
    }
    if (id <= world.last_id_[sender][p]) {
      world.fail("out of order or twice: " + std::to_string(id) + " after " +
                 std::to_string(world.last_id_[sender][p]));
    }
    world.last_id_[sender][p] = id;
    if (!matches(message, id, scratch)) world.fail("a damaged payload: " + std::to_string(id));
    if ((message.type.value & kNobody) != 0) {
      ++entry.refused;
      return DeliverResult::kNoReceiver;
    }
    ++entry.delivered;
    ++world.report_.delivered;
    world.report_.delivered_bytes += message.length;
    return DeliverResult::kDelivered;
  }

  // As many as can be delivered; sometimes, as an endpoint may, fewer.
  std::size_t on_messages(const InboundBurst& burst) override {
    const OutsideLink outside;
    const bool is_busy = !world.healed_ && world.now_ < busy_until[burst.priority.value];
    if (is_busy || (burst.type.value & kNobody) != 0) return 0;
    const std::size_t most = bursts++ % 7 == 0 ? 2 : burst.payloads.size();
    for (std::size_t i = 0; i < std::min(most, burst.payloads.size()); ++i) {
      std::array<std::span<const std::byte>, 2> pieces;
      if (on_message(burst.message(i, pieces)) != DeliverResult::kDelivered) return i;
      world.report_.joined += !pieces[1].empty();
    }
    world.report_.bursts += 1;
    return std::min(most, burst.payloads.size());
  }

  void on_outcome(const OutboundMessage& message, Outcome outcome) override {
    const OutsideLink outside;
    Entry& entry = world.ledger_[message.token];
    if (entry.outcome != 0) {
      world.fail("a second outcome for " + std::to_string(message.token));
      return;
    }
    entry.outcome = static_cast<std::uint8_t>(outcome);
    entry.payload.free();
    --unresolved;
    ++world.report_.outcomes[static_cast<std::size_t>(outcome)];
    // Truths that hold already now.
    if (outcome == Outcome::kDelivered && entry.delivered != 1) {
      world.fail("told delivered, was not: " + std::to_string(message.token));
    }
    if (outcome == Outcome::kNoReceiver && entry.refused != 1) {
      world.fail("told no receiver, was not refused: " + std::to_string(message.token));
    }
    if (wants_more > 0) {
      --wants_more;
      world.offer_one(index, entry.length, entry.priority);
    }
  }

  void release_frame(std::uintptr_t handle) override {
    const OutsideLink outside;
    const auto found = held.find(handle);
    if (found == held.end()) {
      world.fail("released a frame that is not held");
      return;
    }
    // A link that still reads it gets wrong bytes.
    std::fill_n(found->second->bytes.begin(), found->second->size, std::byte{0xee});
    world.paths_[1 - index]->give_back(std::move(found->second));
    held.erase(found);
  }

  const std::byte* copy_frame(std::span<const std::byte> frame, std::uintptr_t& handle) override {
    const OutsideLink outside;
    handle = ++last_handle;
    if (!world.healed_ && handle % 50 == 0) return nullptr;
    auto buffer = world.paths_[1 - index]->take_buffer(
        std::max(world.scenario_.link.frame_bytes_max, world.scenario_.frame_bytes_max_of_1));
    buffer->size = frame.size();
    std::ranges::copy(frame, buffer->bytes.begin());
    return held.emplace(handle, std::move(buffer)).first->second->bytes.data();
  }

  void on_link_state(NodeId, LinkState) override {}

  const Kernels& kernels() const override { return best_kernels(); }
  AeadLibrary* aead() override { return &library; }

  // Takes all that has arrived.
  void receive(SimulatedPath& path) {
    std::vector<ReceivedFrame> frames;
    while (path.next_arrival() <= world.now_) {
      std::unique_ptr<Buffer> buffer = path.arrive();
      if (buffer->size > link->config().frame_bytes_max)
        world.fail("a frame is longer than its receiver takes");
      frames.push_back(
          {.bytes = std::span(buffer->bytes).first(buffer->size), .handle = ++last_handle});
      held.emplace(last_handle, std::move(buffer));
    }
    if (frames.empty()) return;
    const FrameArrival arrival{.silence = world.now_ - std::exchange(heard, world.now_),
                               .are_borrowed = world.scenario_.are_frames_borrowed};
    for (std::span rest{frames}; !rest.empty();) {
      const InsideLink inside;
      const std::size_t taken = link->on_frames(rest, arrival, world.now_);
      for (const ReceivedFrame& frame : rest.first(taken)) {
        if (frame.error != FrameError::kNone) ++world.report_.refused_frames;
        if (frame.disposition == FrameDisposition::kDone) release_frame(frame.handle);
      }
      rest = rest.subspan(taken);
    }
    if (held.size() > world.scenario_.link.held_frames_max) world.fail("too many frames are held");
  }

  void note_statistics() {
    const LinkStatistics& statistics = link->statistics();
    world.report_.sessions += statistics.sessions;
    world.report_.retransmitted += statistics.messages_retransmitted;
    world.report_.held_full += statistics.held_frames_full;
  }

  LinkWorld& world;
  const std::uint8_t index;
  std::unordered_map<std::uintptr_t, std::unique_ptr<Buffer>> held;
  std::uintptr_t last_handle = 0;
  Nanos heard = world.now_;  // the latest frame
  std::array<Nanos, kPriorities> busy_until{};
  std::uint64_t unresolved = 0;
  std::uint64_t bursts = 0;
  std::uint32_t wants_more = 0;  // messages to offer from within outcomes
  std::vector<std::byte> scratch;
  struct Note {
    LinkWorld& world;
    void operator()(std::uint64_t key, const AeadNonce& nonce) const {
      const OutsideLink outside;
      if (!world.nonces_.note(key, nonce)) world.fail("a key and nonce closed a second frame");
    }
  };
  NotingLibrary<Note> library{Note{world}};
  std::unique_ptr<Link> link;
};

LinkWorld::LinkWorld(const Scenario& scenario) : scenario_(scenario), prng_(scenario.seed) {
  ledger_.reserve(scenario.messages + 1);
  ledger_.emplace_back();  // id 0 is nobody's
  for (std::uint8_t i = 0; i < 2; ++i) {
    paths_[i] =
        std::make_unique<SimulatedPath>(prng_.fork(), scenario.latency, scenario.bits_per_second);
    paths_[i]->faults = scenario.faults[i];
    nodes_[i] = std::make_unique<Node>(*this, i, prng_.next());
  }
}

LinkWorld::~LinkWorld() = default;

void LinkWorld::fail(const std::string& what) {
  if (report_.failure.empty()) {
    report_.failure = what + " (at " + std::to_string(now_.count) + " ns)";
  }
}

std::uint8_t LinkWorld::draw_priority() {
  return static_cast<std::uint8_t>(kPriorities - 1 - prng_.below(scenario_.priorities));
}

std::uint32_t LinkWorld::draw_length() {
  const bool rare = prng_.below(64) == 0;
  return static_cast<std::uint32_t>(
      prng_.below((rare ? scenario_.rare_size_max : scenario_.size_max) + std::uint64_t{1}));
}

OutboundMessage LinkWorld::draw_message(std::size_t from, std::uint64_t id, std::uint32_t length,
                                        std::uint8_t priority) {
  OutboundMessage message{};
  message.to = nodes_[from]->link->config().peer;
  message.priority = Priority{priority};
  message.owner = static_cast<std::uint16_t>(prng_.below(kOwners));
  message.length = length;
  const bool nobody = prng_.chance_ppm(scenario_.no_receiver_ppm);
  message.type = MessageType{(length < sizeof id ? static_cast<std::uint32_t>(id) : 0) |
                             (nobody ? kNobody : 0)};
  message.token = id;
  return message;
}

void LinkWorld::note_accepted(std::size_t from, const OutboundMessage& message, Payload payload) {
  ledger_.push_back({std::move(payload), message.length, static_cast<std::uint8_t>(from),
                     message.priority.value});
  ledger_.back().owner = message.owner;
  ++nodes_[from]->unresolved;
}

bool LinkWorld::offer_one(std::size_t from, std::uint32_t length, std::uint8_t priority) {
  const std::uint64_t id = ledger_.size();
  OutboundMessage message = draw_message(from, id, length, priority);
  const bool is_made = refused_.id == id && refused_.length == length;
  Payload payload = is_made ? std::move(refused_.payload) : Payload(length, id);
  payload.put_into(message);
  SendResult result;
  {
    const InsideLink inside;
    result = nodes_[from]->link->offer(message);
  }
  if (result != SendResult::kAccepted) {
    refused_ = {id, length, std::move(payload)};
    return false;
  }
  note_accepted(from, message, std::move(payload));
  return true;
}

// Messages of one priority together, as programs offer them. The queue may lack room for the last.
void LinkWorld::offer_burst(std::size_t from, std::uint64_t most) {
  Link& link = *nodes_[from]->link;
  const auto priority = draw_priority();
  const std::uint64_t room = link.config().queue_messages_max - link.unresolved(Priority{priority});
  if (link.state() != LinkState::kUp || room == 0) return;
  most = std::min({most, room + 1, scenario_.messages + 1 - ledger_.size()});
  std::vector<OutboundMessage> burst;
  std::vector<Payload> payloads;
  while (burst.size() < most) {
    const std::uint64_t id = ledger_.size() + burst.size();
    const bool is_alike = !burst.empty() && prng_.chance_ppm(scenario_.alike_ppm);
    const std::uint32_t length = is_alike ? burst.back().length : draw_length();
    OutboundMessage message = draw_message(from, id, length, priority);
    if (is_alike) message.owner = burst.back().owner;
    payloads.emplace_back(length, id).put_into(message);
    burst.push_back(message);
  }
  SendResult refusal = SendResult::kAccepted;
  std::size_t accepted = 0;
  while (accepted < burst.size() && refusal == SendResult::kAccepted) {
    const InsideLink inside;
    accepted += link.offer_burst(std::span(burst).subspan(accepted), refusal);
  }
  for (std::size_t i = 0; i < accepted; ++i) {
    note_accepted(from, burst[i], std::move(payloads[i]));
  }
}

void LinkWorld::application_turn(std::size_t from) {
  Node& node = *nodes_[from];
  if (ledger_.size() <= scenario_.messages) {
    std::uint64_t n = prng_.below(scenario_.burst_max + std::uint64_t{1});
    if (prng_.below(2) == 0) offer_burst(from, std::exchange(n, 0));
    std::optional<std::uint32_t> length;
    for (; n > 0; --n) {
      if (ledger_.size() > scenario_.messages) break;
      const auto priority = draw_priority();
      const bool is_alike =
          length && scenario_.alike_ppm > 0 && prng_.chance_ppm(scenario_.alike_ppm);
      if (!is_alike) length = draw_length();
      if (!offer_one(from, *length, priority)) break;
    }
  }
  if (node.link->has_stalled()) {
    const InsideLink inside;
    node.link->redeliver(now_);
  }
}

void LinkWorld::restart(std::size_t which) {
  ++report_.restarts;
  nodes_[which]->note_statistics();
  for (Entry& entry : ledger_) {
    if (entry.sender != which || !entry.payload.is_there()) continue;
    entry.orphaned = true;
    entry.payload.free();
  }
  nodes_[which] = nullptr;
  nodes_[which] = std::make_unique<Node>(*this, static_cast<std::uint8_t>(which), prng_.next());
}

void LinkWorld::cause_trouble() {
  if (healed_) return;
  const auto some_time = [this](Nanos most) {
    return now_ + Nanos{static_cast<std::int64_t>(
                      prng_.below(static_cast<std::uint64_t>(most.count) + 1))};
  };
  Node& node = *nodes_[prng_.below(2)];
  if (prng_.chance_ppm(scenario_.busy_ppm)) {
    node.busy_until[draw_priority()] = some_time(milliseconds(20));
  }
  if (prng_.chance_ppm(scenario_.blackout_ppm)) {
    const Nanos until = some_time(scenario_.blackout_max);
    const auto which = prng_.below(3);
    if (which != 1) paths_[0]->faults.blackout_until = until;
    if (which != 0) paths_[1]->faults.blackout_until = until;
  }
  if (prng_.chance_ppm(scenario_.forget_ppm)) {
    const auto owner = static_cast<std::uint16_t>(prng_.below(kOwners));
    node.wants_more = 0;  // The owner is gone: it offers nothing from its last outcomes.
    {
      const InsideLink inside;
      node.link->forget_owner(owner);
    }
    for (const Entry& entry : ledger_) {
      if (entry.sender == node.index && entry.owner == owner && entry.payload.is_there()) {
        fail("a forgotten owner's message goes on");
      }
    }
  }
  if (prng_.chance_ppm(scenario_.forget_ppm)) node.wants_more += 10;
  if (prng_.chance_ppm(scenario_.restart_ppm)) restart(prng_.below(2));
}

// Programs and trouble keep their pace in round trips.
void LinkWorld::follow_routes() {
  const std::size_t count = scenario_.routes.size();
  if (routes_taken_ == count || ledger_.size() < scenario_.messages * routes_taken_ / count) return;
  const Route& route = scenario_.routes[routes_taken_++];
  scenario_.latency = route.round_trip / 2;
  scenario_.bits_per_second = route.megabits * 1'000'000;
  scenario_.tick = std::max({Scenario{}.tick, route.round_trip / 16, route.time_of(4)});
  buffer_ = route.buffer;
  for (auto& path : paths_) {
    path->change(scenario_.latency, scenario_.bits_per_second);
    path->faults = route.faults;
  }
}

void LinkWorld::heal() {
  healed_ = true;
  for (auto& path : paths_) path->faults = {};
  for (auto& node : nodes_) node->wants_more = 0;
}

// As two control processes do: the lower node first, the other a little later, and only that one
// sends with it at once.
void LinkWorld::give_secrets() {
  if (!scenario_.link.encrypts) return;
  const bool is_under_way = secret_time_[0] != kNever || secret_time_[1] != kNever;
  const bool is_wanted = now_ >= wanted_secret_time_ &&
                         (nodes_[0]->link->wants_secret() || nodes_[1]->link->wants_secret());
  if (!is_under_way && (is_wanted || (!healed_ && prng_.chance_ppm(scenario_.renew_ppm)))) {
    for (std::byte& byte : secret_.bytes) byte = std::byte(prng_.next());
    secret_.id = (prng_.next() & kSecretIdMax) | 2;
    secret_time_[0] = now_ + scenario_.latency * 4;
    // Now and then the second one never gets it.
    const bool is_whole = healed_ || prng_.below(8) != 0;
    secret_time_[1] = is_whole ? secret_time_[0] + scenario_.latency : kNever;
    // Hellos that name the previous secret are still under way for a while.
    wanted_secret_time_ = secret_time_[0] + scenario_.latency * 6;
    ++report_.secrets;
  }
  for (std::size_t i = 0; i < 2; ++i) {
    if (now_ < secret_time_[i]) continue;
    secret_time_[i] = kNever;
    const InsideLink inside;
    nodes_[i]->link->install_secret(secret_, i == 1, now_);
  }
}

void LinkWorld::pump(std::size_t from) {
  Link& link = *nodes_[from]->link;
  SimulatedPath& path = *paths_[from];
  if (now_ >= link.next_deadline()) {
    const InsideLink inside;
    link.on_time(now_);
  }
  while (buffer_ != kNever || path.has_room(now_)) {
    // A node that polls its port now and then also sends in runs.
    std::vector<std::unique_ptr<Buffer>> buffers(scenario_.poll_interval > Nanos{} ? 11 : 1);
    std::vector<std::span<std::byte>> frames;
    const bool has_work = link.has_work();
    if (!has_work) buffers.resize(1);
    for (auto& buffer : buffers) {
      buffer = path.take_buffer(link.config().frame_bytes_max);
      frames.emplace_back(buffer->bytes);
    }
    std::size_t count = 0;
    {
      const InsideLink inside;
      count = link.poll_frames(now_, {.frames = frames});
    }
    if (count != 0 && !has_work) fail("a frame though there was no work");
    for (std::size_t i = 0; i < buffers.size(); ++i) {
      buffers[i]->size = i < count ? frames[i].size() : 0;
      if (i < count) check_sent(from, frames[i]);
      if (i >= count || path.queue(now_) > buffer_) {
        path.give_back(std::move(buffers[i]));
      } else {
        path.send(std::move(buffers[i]), now_);
      }
    }
    if (count < buffers.size()) break;
  }
}

void LinkWorld::check_sent(std::size_t from, std::span<const std::byte> frame) {
  const auto header = load_record<FrameHeader>(frame.data());
  if (header.key_epoch != 0) {
    ++report_.sealed_frames;
    return;
  }
  if (header.kind != static_cast<std::uint8_t>(FrameKind::kData)) return;
  if (scenario_.link.encrypts) fail("a plain frame of an encrypting link");
  if (test::has_run(frame)) ++report_.frames_with_runs;
  const FrameLimits limits{.self = NodeId{header.destination_node},
                           .peer = NodeId{header.source_node},
                           .message_bytes_max = scenario_.link.message_bytes_max,
                           .extensions = scenario_.extensions[1 - from]};
  FrameShape shape;
  if (check_header(frame, limits, shape.header) != FrameError::kNone ||
      check_records(frame, kChecksumBytes, limits, shape) != FrameError::kNone) {
    fail("a frame that its receiver cannot read");
  }
}

Nanos LinkWorld::next_poll(std::size_t node) const {
  return nodes_[node]->heard + scenario_.poll_interval;
}

// Advances to the next thing that happens, but not beyond `limit`.
void LinkWorld::step(Nanos limit) {
  Nanos next = std::min(limit, next_tick_);
  for (std::size_t i = 0; i < 2; ++i) {
    next = std::min(next, std::max(paths_[i]->next_arrival(), next_poll(1 - i)));
    next = std::min(next, nodes_[i]->link->next_deadline());
    if (nodes_[i]->link->has_work()) {
      // A link that says it has work, has room, and yields nothing is asked again a little later.
      const Nanos room = buffer_ == kNever ? paths_[i]->room_time() : now_;
      next = std::min(next, std::max(room, now_ + Nanos{100}));
    }
  }
  now_ = std::max(now_, next);
  for (std::size_t i = 0; i < 2; ++i) {
    if (now_ >= next_poll(1 - i)) nodes_[1 - i]->receive(*paths_[i]);
  }
  if (now_ >= next_tick_) {
    follow_routes();
    next_tick_ = now_ + scenario_.tick;
    cause_trouble();
    give_secrets();
    application_turn(0);
    application_turn(1);
  }
  pump(0);
  pump(1);
}

bool LinkWorld::is_drained() const {
  return nodes_[0]->unresolved == 0 && nodes_[1]->unresolved == 0;
}

// Megabytes may wait for a path on which four frames travel at a time, or for a slow one.
Nanos LinkWorld::drain_time() const {
  double bits = 0;
  for (const Entry& entry : ledger_) bits += entry.payload.is_there() ? 8.0 * entry.length : 0;
  const double on_wire_ns = bits * 1e9 / static_cast<double>(scenario_.bits_per_second);
  return seconds(20) + scenario_.latency * 100 + Nanos{std::llround(2 * on_wire_ns)};
}

void LinkWorld::check_ledger() {
  for (std::size_t id = 1; id < ledger_.size(); ++id) {
    const Entry& entry = ledger_[id];
    const auto outcome = static_cast<Outcome>(entry.outcome);
    const std::string name = std::to_string(id);
    if (entry.outcome == 0 && !entry.orphaned) fail("no outcome for " + name);
    if (entry.delivered + entry.refused > 1) fail("arrived twice: " + name);
    if (outcome == Outcome::kDelivered && entry.delivered != 1) fail("not delivered: " + name);
    if (outcome == Outcome::kNoReceiver && entry.refused != 1) fail("not refused: " + name);
    if (outcome == Outcome::kNotSent && entry.delivered + entry.refused != 0) {
      fail("told not sent, but it arrived: " + name);
    }
  }
  for (const auto& node : nodes_) {
    if (!node->held.empty()) fail("frames are held though all messages ended");
  }
}

Report LinkWorld::run() {
  const Nanos start = now_;
  const Nanos offered_by = start + scenario_.time_max;
  while (report_.failure.empty() && ledger_.size() <= scenario_.messages) {
    if (now_ >= offered_by) fail("messages are no longer accepted");
    step(offered_by);
  }
  heal();
  const Nanos drained_by = now_ + drain_time();
  while (report_.failure.empty() && !is_drained()) {
    if (now_ >= drained_by) fail("not everything ended in time after healing");
    step(drained_by);
  }
  // Frames that are still under way must change nothing.
  const Nanos quiet_by = now_ + milliseconds(100) + scenario_.latency * 4;
  while (report_.failure.empty() && now_ < quiet_by) step(quiet_by);
  if (report_.failure.empty()) check_ledger();
  for (auto& node : nodes_) node->note_statistics();
  report_.virtual_time = now_ - start;
  return report_;
}

}  // namespace ringroad::sim
