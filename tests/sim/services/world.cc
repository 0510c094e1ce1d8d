#include "tests/sim/services/world.h"

#include <sstream>

#include "consensus/agent/formats.h"

namespace ringroad::service {

namespace {
constexpr Nanos kStep = milliseconds(1);
}

// ---- programs ----

Program::Program(World& world, std::uint16_t node)
    : world_(world),
      address_{node, static_cast<std::uint32_t>(world.programs_.size())},
      link_(world.cluster, client(), [this](const RegistryEnd& end) { listener_->on_end(end); }) {}

Nanos Program::now() const { return world_.cluster.now(); }
std::uint64_t Program::draw() { return world_.prng.next(); }

void Program::receive(Listener& listener) {
  listener_ = &listener;
  if (world_.cluster.runs(address_.node)) {
    link_.take_replies();
  } else {
    link_.lose();
    notes_.clear();
  }
  for (const Buffer& note : std::exchange(notes_, {})) listener.on_note(note);
  client().on_time(now());
  while (const auto end = client().poll_end()) listener.on_end(*end);
}

void Program::send_requests() {
  if (is_halted || !world_.cluster.runs(address_.node)) return;
  while (const auto request = link_.next_request()) {
    ++world_.requests[static_cast<Kind>(request->body[1])];
    link_.submit(address_.node, *request);
  }
}

bool Program::send_note(Address to, Bytes note) {
  EXPECT_LE(note.size(), kMessageBytes);
  if (world_.prng.below(100) < world_.note_faults_percent) return world_.prng.below(2) == 0;
  if (is_halted || !world_.cluster.runs(address_.node)) return true;
  ++world_.notes_sent;
  world_.programs_.at(to.type)->notes_.emplace_back(std::from_range, note);
  return true;
}

void Program::wait(Nanos) {
  if (is_halted) return fail(DIST_NET_DISCONNECTED, "killed while it waited");
  world_.step();
}

void Program::step() {
  if (is_halted) return;
  const bool is_attached = world_.cluster.runs(address_.node);
  if (is_attached && held_ != machine::kNoLease && now() >= renew_at_) {
    renew_at_ = now() + kLeaseTime / 4;
    world_.cluster.ask(address_.node, {.kind = Kind::kKeepLease, .lease = held_});
  }
  if (is_running_) return;
  if (is_attached && notes_.empty() && !link_.has_replies() &&
      now() < std::min(due_at(), client().next_deadline())) {
    return;
  }
  is_running_ = true;
  run();
  is_running_ = false;
}

// ---- replicas ----

Recorder::Recorder(World& world, std::uint16_t node, const Replica::Options& options)
    : Program(world, node), replica(*this, *this, World::kService, options) {}

bool Recorder::record(const dist_service_entry_t& entry, std::string text) {
  EXPECT_EQ(entry.position, lines.size() + 1);
  EXPECT_GE(Nanos{entry.time_ns}, lines.empty() ? Nanos{} : lines.back().time);
  const char* why = "";
  if (!text.starts_with("end "))
    replica.publish(entry.position % 2 == 0 ? "even" : "odd", bytes_in(text), why);
  lines.push_back({std::move(text), Nanos{entry.time_ns}});
  return true;
}

bool Recorder::apply(const dist_service_entry_t& entry) {
  const std::string command(static_cast<const char*>(entry.data), entry.size);
  std::string verb;
  std::uint64_t id = 0;
  std::int64_t ms = 0;
  std::istringstream(command) >> verb >> id >> ms;
  const char* why = "";
  if (verb == "timer") replica.schedule(id, Nanos{entry.time_ns} + milliseconds(ms), why);
  if (verb == "cancel") replica.schedule(id, std::nullopt, why);
  replica.reply(
      bytes_in(verb == "huge" ? std::string(kDataBytesMax + 1, '.') : command + reply_fault), why);
  return record(entry, entry.client_name + ("#" + std::to_string(entry.number)) + " " +
                           command.substr(0, 40));
}

bool Recorder::on_timer(const dist_service_entry_t& entry) {
  return record(entry, "timer " + std::to_string(entry.number));
}

bool Recorder::on_client_end(const dist_service_entry_t& entry) {
  return record(entry, std::string("end ") + entry.client_name);
}

bool Recorder::save() {
  std::string text =
      std::to_string(padding_bytes) + " " + std::to_string(lines.size()) + snapshot_fault + "\n";
  for (const Line& line : lines) text += std::to_string(line.time.count) + " " + line.text + "\n";
  const std::uint64_t size = text.size();
  replica.write(std::as_bytes(std::span(&size, 1)));
  replica.write(bytes_in(text));
  replica.write(Buffer(padding_bytes, std::byte{7}));
  if (on_saved) on_saved();
  return true;
}

bool Recorder::load(std::uint32_t version) {
  std::uint64_t size = 0;
  if (replica.read(std::as_writable_bytes(std::span(&size, 1))) != sizeof size) return false;
  std::string text(size, '\0');
  if (replica.read(std::as_writable_bytes(std::span(text))) != size) return false;
  std::istringstream in(text);
  std::size_t count = 0;
  in >> padding_bytes >> count;
  lines.resize(count);
  for (Line& line : lines) std::getline((in >> line.time.count).ignore(), line.text);
  Buffer padding(padding_bytes);
  if (replica.read(padding) != padding_bytes) return false;
  EXPECT_TRUE(padding == Buffer(padding_bytes, std::byte{7}));
  loaded_versions.push_back(version);
  return true;
}

// ---- clients ----

Caller::Caller(World& world, std::uint16_t node, const std::string& name, std::uint32_t window)
    : Program(world, node), client(*this, World::kService, name, window) {}

void Caller::run() {
  const bool was_open = client.is_open();
  client.exchange(false);
  if (!client.is_open()) return;
  if (!was_open) last_reply = client.last_delivered();
  std::array<dist_service_reply_t, 64> some;
  while (client.has_replies()) {
    for (const auto& reply : std::span(some).first(client.take_replies(some))) {
      EXPECT_EQ(reply.number, last_reply + 1);
      replies[last_reply = reply.number] =
          reply.error != DIST_NET_SUCCESS
              ? std::to_string(reply.error)
              : std::string(static_cast<const char*>(reply.data), reply.size);
    }
  }
  for (std::size_t i = 0; i < per_step && client.last_number() < commands.size(); ++i) {
    if (!client.submit(bytes_in(commands[client.last_number()]))) break;
  }
  client.exchange(true);
}

Nanos Caller::due_at() const {
  return client.is_open() && client.last_number() < commands.size() ? Nanos{}
                                                                    : client.next_deadline();
}

// ---- the world ----

World::World(std::uint64_t seed) : cluster(seed), prng(seed) { cluster.set_step(kStep); }

Recorder& World::add_replica(std::uint16_t node, const Replica::Options& options) {
  return static_cast<Recorder&>(
      *programs_.emplace_back(std::make_unique<Recorder>(*this, node, options)));
}

Caller& World::add_caller(std::uint16_t node, const std::string& name, std::uint32_t window) {
  return static_cast<Caller&>(
      *programs_.emplace_back(std::make_unique<Caller>(*this, node, name, window)));
}

void World::call(Caller& caller, std::size_t count) {
  for (; count > 0; --count)
    caller.commands.push_back("c" + std::to_string(caller.commands.size()));
  ASSERT_TRUE(run_until([&] { return caller.is_done(); })) << caller.error_text();
}

void World::wish_snapshot() {
  Buffer entry;
  machine::append_item(ServiceEntry{.kind = ServiceEntry::Kind::kSnapshotWish}, entry);
  cluster.ask(1, {.kind = Kind::kSubmit, .key = bytes_in("v/book"), .value = entry});
}

void World::step() {
  cluster.run_for(kStep);
  // NOLINTNEXTLINE(modernize-loop-convert): a test's callback may add programs meanwhile.
  for (std::size_t i = 0; i < programs_.size(); ++i) programs_[i]->step();
}

void World::run_for(Nanos time) {
  (void)run_until([] { return false; }, time);
}

bool World::run_until(const std::function<bool()>& condition, Nanos limit) {
  for (const Nanos end = cluster.now() + limit; !condition(); step()) {
    if (cluster.now() >= end) return false;
  }
  return true;
}

const machine::Stream& World::stream() {
  const auto node =
      std::ranges::find_if(consensus::kNodes, [this](auto one) { return cluster.runs(one); });
  const machine::Stream* const found =
      cluster.any(*node).machine().state().streams.find(bytes_in("v/book"));
  RR_CHECK(found != nullptr);
  return *found;
}

std::vector<std::string> World::events(const std::string& topic) {
  std::vector<std::string> all;
  for (const auto& [position, payload] : cluster.read(1, "t/" + topic)) {
    const agent::Entry entry = agent::decode_entry(bytes_in(payload)).value_or(agent::Entry{});
    EXPECT_EQ(text_in(entry.sender), kService);
    all.emplace_back(text_in(entry.body));
  }
  return all;
}

std::vector<std::string> World::events_of(const Recorder& replica, std::string_view topic) {
  std::vector<std::string> all;
  for (std::size_t i = topic == "odd" ? 0 : 1; i < replica.lines.size(); i += 2) {
    if (!replica.lines[i].text.starts_with("end ")) all.push_back(replica.lines[i].text);
  }
  return all;
}

}  // namespace ringroad::service
