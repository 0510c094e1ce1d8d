// What the replica does for programs beside their requests: it wakes reads that wait for a change,
// closes the sessions of programs that are gone, and keeps a share of the state's room for the
// cluster's own services.
#include <algorithm>

#include "consensus/machine/batch_items.h"
#include "consensus/machine/holder.h"
#include "consensus/replica/replica.h"

namespace ringroad::consensus {

namespace {

// An unanswered order to close a session is repeated after so many election timeouts.
constexpr std::int64_t kElectionsUntilClosedAgain = 4;
constexpr std::size_t kClosingsMax = 256;

}  // namespace

// ---- reads that wait for a change ----

// Nothing up to the present is for it. So a read "from now on" gets its position here.
void Replica::wait_for_change(RequestSlot slot) {
  Request& request = requests_.at(slot);
  machine::Request read = request.decoded();
  if (read.kind == machine::Kind::kReadLog && read.position.value == 0) {
    read.position = next(machine_->log_last());
    machine::encode(read, request.bytes());
  } else if (read.kind == machine::Kind::kWatch && read.revision.value == 0) {
    read.revision = next(machine_->revision());
    machine::encode(read, request.bytes());
  }
  request.state = Request::State::kWaiting;
  request.is_invited = false;
  WaitingWorkers::takes_turns(machine_->state(), read) ? watches_.workers.add(slot, read)
                                                       : watches_.add(slot, read);
}

void Replica::stop_waiting(RequestSlot slot) {
  Request& request = requests_.at(slot);
  watches_.remove(slot, request.decoded());
  request.state = Request::State::kReading;
}

// No event before `from` is for this watch, so it need not look at them again.
void Replica::move_on(Request& request, machine::Revision from) {
  if (request.kind != machine::Kind::kWatch) return;
  machine::Request watch = request.decoded();
  if (watch.revision >= from) return;
  watch.revision = from;
  watch.skip = 0;
  machine::encode(watch, request.bytes());
}

// Likewise for changes of streams, which the machine may have forgotten by the time one comes.
void Replica::move_on(Request& request, Index from) {
  if (request.kind != machine::Kind::kAwaitStreams) return;
  machine::Request await = request.decoded();
  await.position = machine::LogPosition{from.value};
  machine::encode(await, request.bytes());
}

std::uint32_t Replica::answer_watches() {
  const machine::Revision revision = machine_->revision();
  const machine::LogPosition log_last = machine_->log_last();
  if (revision == watched_revision_ && log_last == watched_log_) return 0;
  const machine::Revision from = next(watched_revision_);
  woken_.clear();
  if (watches_.size() > 0) {
    const machine::History& history = machine_->state().registry.history();
    if (history.compacted() >= from || revision < watched_revision_) {
      watches_.take_all(woken_);
    } else {
      const auto& events = history.events();
      for (std::uint64_t at = history.first_from(from); at <= events.last(); ++at) {
        watches_.take_of_key(events.at(at).key.bytes(), woken_);
      }
      watches_.take_of_log(log_last, woken_);
    }
  }
  watched_revision_ = revision;
  watched_log_ = log_last;
  std::uint32_t answered = 0;
  for (const RequestSlot slot : woken_) {
    Request& request = requests_.at(slot);
    request.state = Request::State::kReading;
    move_on(request, from);
    if (answer_query(slot)) {
      ++answered;
    } else {
      wait_for_change(slot);
    }
  }
  counts_.reads_answered += answered;
  return answered;
}

// ---- who holds sessions and leases ----

machine::Holder Replica::holder_of(const Program& program, Share share) const {
  return {
      program.node() == kNoNode ? config_.raft.id : program.node(),
      share == Share::kOperators ? programs_.number_of_operators() : programs_.number_of(program)};
}

// Of a command that goes into the log.
void Replica::hold(Request& waiting, machine::Request& request) {
  const Program& program = waiting.program;
  for_each_write(request, [&](const machine::Request& write) {
    waiting.growth += growth_of(machine_->state(), write);
    return true;
  });
  growth_ += waiting.growth;
  const bool is_known = program.place != Program::kNowhere;
  if (is_known && request.session != machine::kNoClient &&
      machine_->state().sessions.find(request.session) != nullptr) {
    programs_.own(request.session, program, now_);
  }
  if (request.kind == machine::Kind::kSubmit) {
    store_le(waiting.bytes().last(request.value.size()).data(),
             static_cast<std::uint64_t>(time_for_services().count));
  }
  const bool begins_hold =
      request.kind == machine::Kind::kOpenSession || request.kind == machine::Kind::kGrantLease;
  if (!begins_hold) return;
  const machine::Holder holder = holder_of(program, waiting.share);
  if (holder.program == 0) return;
  request.time = machine::with_holder(request.time, holder);
  machine::encode(request, waiting.bytes());
}

void Replica::end_programs(std::uint32_t place, std::uint32_t generation, Nanos now) {
  now_ = std::max(now_, now);
  programs_.end(place, generation, now_);
  requests_.use_of({.place = place}).key_memory_bytes = 0;
  for (std::size_t i = 0; i < requests_.slots(); ++i) {
    const auto slot = requests_.used(i);
    if (!slot) continue;
    const Request& request = requests_.at(*slot);
    if (request.program.place == place && programs_.is_gone(request.program) &&
        machine::is_query(request.kind)) {
      answer(*slot, RegistryOutcome::kTimedOut, {});
    }
  }
}

// A session that was opened twice, or whose program no longer waits for it.
void Replica::end_unasked_session(std::span<const std::byte> request,
                                  const machine::Answer& result) {
  machine::Request asked;
  if (result.status == machine::Status::kOk &&
      machine::decode(request, machine_->level(), asked) == machine::Status::kOk &&
      asked.kind == machine::Kind::kOpenSession) {
    programs_.abandon(machine::ClientId{result.value}, now_);
  }
}

std::uint32_t Replica::close_sessions() {
  if (now_ < programs_.next_due() || !may_propose()) return 0;
  to_close_.clear();
  programs_.take_due(
      now_, timeout() * kElectionsUntilClosedAgain, kClosingsMax,
      [this](machine::ClientId id) { return machine_->state().sessions.find(id) != nullptr; },
      to_close_);
  if (to_close_.empty()) return 0;
  machine::Request request{.kind = machine::Kind::kCloseSession};
  const std::size_t bytes = kEnvelopeBytes + machine::encoded_bytes(request);
  std::vector<std::byte> entries(to_close_.size() * bytes);
  proposal_.clear();
  for (const machine::ClientId id : to_close_) {
    const auto entry = std::span(entries).subspan(proposal_.size() * bytes, bytes);
    request.session = id;
    write_envelope({.node = config_.raft.id, .life = 0, .slot = {}}, entry.first<kEnvelopeBytes>());
    machine::encode(request, entry.subspan(kEnvelopeBytes));
    proposal_.push_back({.data = entry.data(), .size_bytes = static_cast<std::uint32_t>(bytes)});
  }
  (void)propose(proposal_);  // those that are lost come again
  return static_cast<std::uint32_t>(to_close_.size());
}

// ---- room ----

// A program's request beyond its share. One that was done before gets its answer from the state.
bool Replica::is_refused_for_room(const ClientRequest& request, const machine::Request& decoded) {
  if (request.share == Share::kServices || machine::is_query(decoded.kind)) return false;
  const machine::State& state = machine_->state();
  // Keys have no owner, so their expiry and others' deletions do not lower the program's count.
  // But it cannot hold more than all keys take: at most 8/5 of their bytes, and 64 more for each.
  const machine::KeyTable& keys = state.registry.keys();
  std::uint64_t& held = requests_.use_of(request.program).key_memory_bytes;
  held = std::min<std::uint64_t>(held, keys.bytes() / 5 * 8 + keys.map().size() * 64);
  const Requester who{request.share, holder_of(request.program, request.share), held};
  Limit limit = Limit::kNone;
  std::uint64_t growth = growth_;
  for_each_write(decoded, [&](const machine::Request& write) {
    limit = limit_met(state, write, who, growth);
    growth += growth_of(state, write);
    return limit == Limit::kNone;
  });
  if (limit == Limit::kNone) return false;
  const machine::Session* const session = state.sessions.find(decoded.session);
  if (session != nullptr && session->find(decoded.number) != nullptr) return false;
  const machine::Answer answer{.status = machine::Status::kNoRoom,
                               .revision = machine_->revision()};
  ++counts_.answers[static_cast<std::size_t>(RegistryOutcome::kDone)];
  sink_.on_answer(request.client, RegistryOutcome::kDone, answer,
                  answer_with_reason(limit, decoded));
  return true;
}

// The answer to a request that found no room, and the reason as a text behind it.
std::span<const std::byte> Replica::answer_with_reason(Limit limit,
                                                       const machine::Request& request) {
  return with_reason(request.kind,
                     {.status = machine::Status::kNoRoom, .revision = machine_->revision()},
                     describe(limit, machine_->state(), request.lease, holders_, programs_));
}

}  // namespace ringroad::consensus
