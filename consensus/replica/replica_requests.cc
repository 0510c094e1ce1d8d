// Requests of clients. A command goes through the log and is answered when this node applies it. A
// query waits until this node has applied the entries that it must see. Each request gets one
// answer, at its deadline at the latest. The answer says whether a command may still take effect.
// A renewal can be answered before this node applies it: see raft_renewals.cc.
#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "consensus/machine/batch_items.h"
#include "consensus/machine/record_keys.h"
#include "consensus/replica/previous_level.h"
#include "consensus/replica/replica.h"
#include "dataplane/base/check.h"

namespace ringroad::consensus {

namespace {

// Questions to the leader without an answer. Further reads gather for the next one.
constexpr std::ptrdiff_t kReadGroupsAskedMax = 32;
constexpr std::uint64_t kForwardedBytesPerPass = 256 << 10;
constexpr Nanos kExpireInterval = milliseconds(5);
// A reader of the ordered log asks the leader only after so long without an entry. One with less
// than kLongWait does so at once.
constexpr Nanos kQuietLogTime = milliseconds(10), kLongWait = milliseconds(50);
// A reading of all keys that nobody continues for this time ends, at the latest after twice as
// long.
constexpr Nanos kReadingPatience = seconds(20);
// A listing ends after so many of these periods without a page.
constexpr std::uint32_t kListingPeriods = 6;
constexpr auto kRefusesAtOnce = static_cast<std::uint64_t>(machine::WhenFull::kRefuse);
// A replica uses only the first outcomes.
static_assert(ConsensusCounts::kOutcomes == static_cast<int>(RegistryOutcome::kTooLarge) + 1);

bool is_of_registry(machine::Kind kind) {
  return level_of(kind) == machine::kLevelFirst || is_batch(kind);
}

// A forwarding node may hold its own leases. No program may, since it would outlive its death.
bool may_ask(const ClientRequest& request, const machine::Request& decoded) {
  if (decoded.kind != machine::Kind::kHoldLeases) return !machine::is_internal(decoded.kind);
  return request.share == Share::kServices && request.program.node().value == decoded.limit;
}

static_assert(machine::kRecordKeys == host::kRecordKeys);

// Commands of streams write only the gateway's keys, which decoding checks.
bool changes_record(const machine::State& state, const machine::Request& request) {
  using enum machine::Kind;
  switch (request.kind) {
    case kPut:
    case kPutWhile:
    case kCompareAndSwap:
    case kDelete:
      return machine::is_record_key(request.key) ||
             (machine::spans_record(request) && !state.rules().spares_record_keys);
    case kPutBatch:
      return !for_each_write(
          request, [](const machine::Request& put) { return !machine::is_record_key(put.key); });
    case kRevokeLease:
      return state.registry.leases().key_under(request.lease, machine::kRecordKeys) != nullptr;
    default:
      return false;
  }
}

}  // namespace

bool Replica::submit(const ClientRequest& request, Nanos now) {
  now_ = std::max(now_, now);
  machine::Request decoded;
  machine::Status status = machine::decode(request.bytes, machine::kLevelKnown, decoded);
  if (status == machine::Status::kOk && !may_ask(request, decoded)) {
    status = machine::Status::kBadRequest;
  }
  // It must not enter the log, where a late copy could follow the level's rise.
  if (status == machine::Status::kOk &&
      ((needs_batches(decoded) && !machine_->state().has_batches()) ||
       (is_of_service(decoded.kind) && !machine_->rules().has_services))) {
    status = machine::Status::kUnsupported;
  }
  const auto tell = [&](RegistryOutcome outcome, const machine::Answer& answer,
                        std::span<const std::byte> bytes = {}) {
    ++counts_.answers[static_cast<std::size_t>(outcome)];
    sink_.on_answer(request.client, outcome, answer, bytes);
  };
  if (status != machine::Status::kOk) {
    tell(RegistryOutcome::kDone, {.status = status});
    return true;
  }
  if (is_stopped()) {
    tell(RegistryOutcome::kStopped, {});
    return true;
  }
  if (!request.is_of_record && changes_record(machine_->state(), decoded)) {
    const machine::Answer denied{.status = machine::Status::kDenied,
                                 .revision = machine_->revision()};
    tell(RegistryOutcome::kDone, denied,
         with_reason(decoded.kind, denied,
                     "only the cluster itself writes the keys under ringroad/cluster/; fix: use "
                     "another key, or change a setting with ringroad config set"));
    return true;
  }
  if (const auto older = for_previous_level(machine_->state(), decoded);
      !older.empty() && !std::ranges::equal(older, request.bytes)) {
    ClientRequest rewritten = request;
    rewritten.bytes = older;
    return submit(rewritten, now);
  }
  if (!abandoned_.empty() && resume(request, decoded)) return true;
  if (is_refused_for_room(request, decoded)) return true;
  if (!has_slot_for(request, decoded)) return false;
  first_deadline_ = std::min(first_deadline_, request.deadline);
  const auto slot = requests_.add(request, config_.raft.id, life_);
  if (!slot) return false;
  Request& waiting = requests_.at(*slot);
  waiting.kind = decoded.kind;
  // Opening a session twice is harmless: the unused one expires. So is keeping a lease twice.
  waiting.may_repeat = decoded.session != machine::kNoClient ||
                       decoded.kind == machine::Kind::kOpenSession ||
                       decoded.kind == machine::Kind::kKeepLease;
  waiting.asked_at = now_;
  if (machine::is_query(decoded.kind)) {
    waiting.state = Request::State::kReading;
    // The log's entries never change, so only the answer that there are none needs the leader.
    const bool reads_log = decoded.kind == machine::Kind::kReadLog && decoded.position.value != 0;
    const bool has_entries = reads_log && decoded.position <= machine_->log_last();
    if (reads_log && !has_entries && request.waits && request.deadline - now_ >= kLongWait &&
        request.consistency == Consistency::kLinearizable) {
      waiting.ask_leader_at = now_ + kQuietLogTime;
      first_deadline_ = std::min(first_deadline_, waiting.ask_leader_at);
      wait_for_change(*slot);
    } else if (has_entries || request.consistency == Consistency::kStale) {
      if (!answer_query(*slot)) wait_for_change(*slot);
    } else {
      const bool by_lease = request.consistency == Consistency::kLease;
      to_read(by_lease ? raft::ReadMode::kLease : raft::ReadMode::kSafe).push_back(*slot);
    }
  } else if (has_lost_files() && needs_log_files(decoded.kind)) {
    refuse(*slot, {.status = machine::Status::kNoRoom, .value = kRefusesAtOnce},
           absl::StrCat("node ", self().value,
                        " has lost files of its log, so it takes no writes; fix: run ringroad "
                        "cluster backup FILE now, then ringroad cluster status"));
  } else {
    hold(waiting, decoded);
    if (is_of_registry(decoded.kind) && !writes_stream(decoded)) {
      submit_of_registry(*slot, decoded);
    } else {
      submit_of_streams(*slot, decoded);
    }
  }
  return true;
}

// ---- commands ----

std::uint32_t Replica::propose_requests() {
  admit_commands();
  const std::uint32_t renewals = propose_from(to_renew_);
  return renewals + propose_from(to_propose_);
}

std::uint32_t Replica::propose_from(std::deque<RequestSlot>& queue) {
  std::uint32_t proposed = 0;
  // A link's room changes only after the pass, when the proposals have been sent.
  const std::uint64_t pass_bytes_max =
      may_lose_proposals() ? kForwardedBytesPerPass : raft::kNoLimit;
  std::uint64_t pass_bytes = 0;
  while (!queue.empty() && pass_bytes < pass_bytes_max && may_propose()) {
    proposal_.clear();
    std::uint64_t bytes = 0;
    std::size_t taken = 0;
    for (const RequestSlot slot : queue) {
      if (proposal_.size() == config_.batch_requests_max) break;
      const Request* const request = requests_.find(slot);
      if (request != nullptr) {
        if (!proposal_.empty() && bytes + request->entry.size() > config_.batch_bytes_max) break;
        bytes += request->entry.size();
        proposal_.push_back({.data = request->entry.data(),
                             .size_bytes = static_cast<std::uint32_t>(request->entry.size())});
      }
      ++taken;
    }
    const auto end = queue.begin() + static_cast<std::ptrdiff_t>(taken);
    const bool is_full = leader_ == config_.raft.id && is_log_full();
    const raft::StepResult result = proposal_.empty() ? raft::StepResult::kOk
                                    : is_full         ? raft::StepResult::kUncommittedBound
                                                      : propose(proposal_);
    const bool is_refused = result == raft::StepResult::kNotMember;
    if (result != raft::StepResult::kOk && !is_refused) {
      const bool is_bound = result == raft::StepResult::kUncommittedBound;
      for (auto at = queue.begin(); at != end; ++at) {
        if (Request* const request = requests_.find(*at)) request->met_full_log = is_bound;
      }
      return proposed;
    }
    for (auto at = queue.begin(); at != end; ++at) {
      Request* const request = requests_.find(*at);
      if (request == nullptr) continue;
      if (is_refused) {
        answer(*at,
               request->was_proposed ? RegistryOutcome::kTimedOut : RegistryOutcome::kNotMember,
               {});
        continue;
      }
      mark_proposed(*request);
      ++proposed;
    }
    queue.erase(queue.begin(), end);
    pass_bytes += bytes;
  }
  counts_.proposals_sent += proposed;
  return proposed;
}

void Replica::mark_proposed(Request& request) {
  request.state = Request::State::kProposed;
  request.was_proposed = true;
  request.proposed_at = now_;
  has_proposed_ = true;
}

// May stop the replica.
machine::Answer Replica::apply_command(Index index, Term term, std::span<const std::byte> entry,
                                       bool may_be_own) {
  const auto request = entry.subspan(std::min(entry.size(), kEnvelopeBytes));
  const machine::Level level = machine_->level();
  const std::uint64_t work = machine_->work();
  memory_before_ = machine_->state().shares().used(StateTable::kMemory);
  const machine::Answer result = machine_->apply(index, term, request);
  command_work_ = machine_->work() - work;
  apply_work_ += command_work_;
  if (machine_->is_halted()) {
    stop("the cluster uses commands that this program does not know: upgrade it",
         StopCause::kNeedsUpgrade);
    return result;
  }
  if (machine_->level() != level) on_new_streams();
  take_stream_news();
  if (may_be_own) answer_command(entry, result);
  vitals_.on_clock(machine_->cluster_time(), now_);
  return result;
}

void Replica::answer_command(std::span<const std::byte> entry, const machine::Answer& result) {
  const auto envelope = read_envelope(entry);
  if (!envelope || envelope->node != config_.raft.id || envelope->life != life_) return;
  vitals_.on_own_commit(now_);
  const auto bytes = entry.subspan(kEnvelopeBytes);
  if (bytes.empty()) return;  // a probe
  Request* const request = requests_.find(envelope->slot);
  if (request == nullptr || machine::is_query(request->kind)) {
    return end_unasked_session(bytes, result);
  }
  // The files were gone when the entry was flushed. The other members may have it.
  if (has_lost_files() && needs_log_files(request->kind))
    return answer(envelope->slot, RegistryOutcome::kTimedOut, {});
  latest_commit_ = {request->proposed_at, now_};
  if (request->is_admitted) size_windows(*request);
  const bool puts_batch = request->kind == machine::Kind::kPutBatch;
  if ((request->kind <= machine::Kind::kCompareAndSwap || puts_batch) &&
      request->share == Share::kPrograms) {
    std::uint64_t& held = requests_.use_of(request->program).key_memory_bytes;
    held += machine_->state().shares().used(StateTable::kMemory);
    held -= std::min(held, memory_before_);
  }
  if (request->kind == machine::Kind::kOpenSession && result.status == machine::Status::kOk) {
    programs_.own(machine::ClientId{result.value}, request->program, now_);
  }
  machine::Request decoded;
  const bool is_at_limit = result.status == machine::Status::kNoRoom ||
                           machine::rejection_in(result) >= machine::Rejection::kIndexFull;
  if (is_at_limit && machine::decode(bytes, machine_->level(), decoded) == machine::Status::kOk)
    return refuse(envelope->slot, result, describe_refusal(decoded, result));
  if (!puts_batch || result.status != machine::Status::kOk)
    return answer(envelope->slot, RegistryOutcome::kDone, result);
  // A repeated request may be another one than the first, and then so is its result.
  machine::Answer stored = result;
  stored.count = std::min(stored.count, machine::kBatchPutsMax);
  reason_.resize(machine::kAnswerHeaderBytes + stored.count * sizeof(machine::PositionItem));
  machine_->describe_puts(stored, reason_);
  answer(envelope->slot, RegistryOutcome::kDone, stored, reason_);
}

// Right after the machine has refused the command. Empty if the result says it all.
std::string Replica::describe_refusal(const machine::Request& request,
                                      const machine::Answer& result) {
  const machine::State& state = machine_->state();
  if (const std::optional<StateTable> table = state.shares().refused())
    return describe_table(*table, state, holders_, programs_);
  if (machine::rejection_in(result) == machine::Rejection::kGroupsFull)
    return describe_group_limits();
  if (result.status != machine::Status::kNoRoom) return "";
  if (writes_stream(request) ||
      (!is_of_registry(request.kind) && request.kind != machine::Kind::kPutWhile))
    return describe_full(state.streams, request);
  return describe(limit_met(state, request, {Share::kServices}, 0), state, request.lease, holders_,
                  programs_);
}

// ---- queries ----

// All waiting reads of a mode share one question to the leader.
std::uint32_t Replica::start_reads(raft::ReadMode mode) {
  if (to_read(mode).empty() || leader_ == kNoNode) return 0;
  if (std::ssize(reads_) >= kReadGroupsAskedMax &&
      std::ranges::count_if(reads_, [mode](const ReadGroup& group) {
        return group.mode == mode && !group.index;
      }) >= kReadGroupsAskedMax) {
    return 0;
  }
  const std::uint64_t context = last_context_ + 1;
  if (!ask_read(context, mode)) return 0;
  last_context_ = context;
  reads_.push_back(
      {.mode = mode, .context = context, .asked_at = now_, .index = {}, .members = {}});
  reads_.back().members.swap(to_read(mode));
  return 1;
}

// Reads that the leader dropped are asked again.
void Replica::on_read(const raft::ReadState& read) {
  const auto group = std::ranges::find(reads_, read.context, &ReadGroup::context);
  if (group == reads_.end() || group->index) return;
  if (read.index != Index{}) {
    group->index = read.index;
    read_repeats_ = 0;
  } else {
    std::ranges::copy(group->members, std::back_inserter(to_read(group->mode)));
    reads_.erase(group);
  }
}

// Begins a pass's queries.
std::uint32_t Replica::answer_postponed() {
  std::uint32_t work = 0;
  for (query_work_ = 0; !postponed_.empty() && query_work_ < kPassWork; ++work) {
    const RequestSlot slot = postponed_.front();
    postponed_.pop_front();
    if (requests_.find(slot) == nullptr) continue;
    requests_.at(slot).state = Request::State::kReading;
    if (!run_query(slot)) wait_for_change(slot);
  }
  return work;
}

std::uint32_t Replica::answer_reads() {
  const std::uint32_t postponed = answer_postponed();
  std::uint32_t answered = 0;
  if (reads_.empty()) return postponed;
  const Nanos patience = repeat_timeout(read_repeats_);
  bool has_lost = false;
  for (std::size_t i = 0; i < reads_.size();) {
    ReadGroup& group = reads_[i];
    const bool is_due = group.index && (machine_->applied() >= *group.index ||
                                        durable::planted(durable::Bug::kReadBeforeApplied));
    const bool is_lost = !group.index && now_ - group.asked_at > patience;
    if (!is_due && !is_lost) {
      ++i;
      continue;
    }
    has_lost |= is_lost;
    const ReadGroup done = std::move(group);
    reads_.erase(reads_.begin() + static_cast<std::ptrdiff_t>(i));
    for (const RequestSlot slot : done.members) {
      if (requests_.find(slot) == nullptr) continue;
      if (is_lost) {
        to_read(done.mode).push_back(slot);
      } else if (answer_query(slot)) {
        ++answered;
      } else {
        wait_for_change(slot);
      }
    }
  }
  if (has_lost) ++read_repeats_;
  counts_.reads_answered += answered;
  return postponed + answered;
}

// False: nothing has changed yet, and the request waits.
bool Replica::answer_query(RequestSlot slot) {
  Request& request = requests_.at(slot);
  if (awaits_level() && level_of(request.kind) > machine::kLevelFirst) {
    ask_again_soon(slot);
    return true;
  }
  // A lookup need not wait for the searches of others.
  const bool is_lookup =
      request.kind == machine::Kind::kGet || request.kind == machine::Kind::kLeaseLeft;
  if (is_lookup ? query_work_ < 3 * kPassWork : postponed_.empty() && query_work_ < kPassWork)
    return run_query(slot);
  request.state = Request::State::kPostponed;
  postponed_.push_back(slot);
  return true;
}

// Pages that were asked for together must not pass each other.
bool Replica::lacks_reply_space(const Request& request) const {
  return request.program.node() != kNoNode && request.kind != machine::Kind::kReadAll &&
         !sink_.has_space_for(request.program.node());
}

bool Replica::run_query(RequestSlot slot) {
  const Request& request = requests_.at(slot);
  if (request.kind == machine::Kind::kBackUp) {
    answer_backup(slot);
    return true;
  }
  if (const auto next = lacks_news_for_worker(request)) {
    if (request.waits) return false;
    answer_without_news(slot, *next);
    return true;
  }
  const std::uint64_t work = machine_->work();
  const std::size_t bytes = machine_->query(request.bytes(), answer_buffer_);
  query_work_ += machine_->work() - work;
  const auto answer_bytes = std::span<const std::byte>(answer_buffer_).first(bytes);
  const machine::AnswerReader reader(answer_bytes);
  RR_CHECK(reader.is_good());
  if (request.waits && reader.answer().status == machine::Status::kOk &&
      reader.answer().count == 0 && !reader.answer().more) {
    return false;
  }
  if (reader.answer().count > 0 && lacks_reply_space(request)) {
    ask_again_soon(slot);
    return true;
  }
  if ((request.kind == machine::Kind::kReadStream || request.kind == machine::Kind::kReadJob ||
       request.kind == machine::Kind::kFindEntry ||
       (request.kind == machine::Kind::kReadLog && reader.rest().empty())) &&
      reader.answer().status == machine::Status::kOk && reader.answer().count > 0) {
    read_stream(slot, reader);
  } else {
    answer(slot, RegistryOutcome::kDone, reader.answer(), answer_bytes);
  }
  return true;
}

std::uint32_t Replica::update_readings() {
  holders_.update(machine_->state(), now_);
  if (now_ >= next_idle_readings_at_ ||
      (durable::planted(durable::Bug::kReadingEndsBesideWrites) && requests_.size() > 0)) {
    next_idle_readings_at_ = now_ + kReadingPatience;
    machine_->end_idle_readings();
    if (++idle_periods_ % kListingPeriods == 0) machine_->end_idle_listings();
  }
  return static_cast<std::uint32_t>(machine_->tidy());
}

// ---- ends ----

void Replica::answer(RequestSlot slot, RegistryOutcome outcome, const machine::Answer& result,
                     std::span<const std::byte> bytes) {
  Request& request = requests_.at(slot);
  if (request.state == Request::State::kWaiting) stop_waiting(slot);
  const std::uint64_t client = request.client;
  growth_ -= request.growth;
  if (std::exchange(request.is_admitted, false)) leave_window(request);
  if (request.is_abandoned) {
    forget_abandoned(request);
    return requests_.remove(slot);
  }
  requests_.remove(slot);
  ++counts_.answers[static_cast<std::size_t>(outcome)];
  sink_.on_answer(client, outcome, result, bytes);
}

RegistryOutcome Replica::why_not_done(const Request& request) const {
  if (request.was_proposed) return RegistryOutcome::kTimedOut;
  if (request.met_full_log) return RegistryOutcome::kLogFull;
  if (!hears_quorum()) return RegistryOutcome::kNoQuorum;
  return leader_ == kNoNode ? RegistryOutcome::kNoLeader : RegistryOutcome::kTimedOut;
}

// Answers requests at their deadline. In a minority it refuses them earlier, after the time of an
// election. A command that was proposed once may have taken effect, so it is not refused.
std::uint32_t Replica::expire() {
  // This looks at every request. Thousands of watches make it rarer, so that it costs no more.
  const auto thousands = static_cast<std::int64_t>(watches_.size() / 1'000);
  if (requests_.size() == 0 || now_ - expired_at_ < kExpireInterval * (1 + thousands)) return 0;
  if (requests_.size() == watches_.size() && now_ < first_deadline_) return 0;
  expired_at_ = now_;
  first_deadline_ = kNever;
  const Nanos again = repeat_timeout(0);
  const bool is_cut_off = leader_ == kNoNode && !hears_quorum();
  std::uint32_t ended = 0;
  // Requests take the first free slot, so thousands of free ones behind them are not looked at.
  std::size_t left = requests_.size();
  for (std::size_t i = 0; left > 0 && i < requests_.slots(); ++i) {
    const auto slot = requests_.used(i);
    if (!slot) continue;
    --left;
    Request& request = requests_.at(*slot);
    // A watch ends with an empty answer, and never with a timeout.
    if (request.state == Request::State::kPostponed && request.asked_to_wait) {
      first_deadline_ = std::min(first_deadline_, request.deadline);
      request.waits = request.waits && now_ < request.deadline;
      continue;
    }
    const bool is_proposed = request.state == Request::State::kProposed;
    const bool is_waiting = request.state == Request::State::kWaiting;
    if (now_ < request.deadline) first_deadline_ = std::min(first_deadline_, request.deadline);
    if (now_ >= request.deadline) {
      // A watch without a change gets an empty answer.
      if (is_waiting) {
        stop_waiting(*slot);
        move_on(request, next(watched_revision_));
        move_on(request, next(machine_->applied()));
        request.waits = false;
        (void)answer_query(*slot);
      } else if (!abandon(*slot)) {
        answer(*slot, why_not_done(request), {});
      }
      ++ended;
    } else if (is_waiting && now_ >= request.ask_leader_at) {
      stop_waiting(*slot);
      request.ask_leader_at = kNever;
      to_read(raft::ReadMode::kSafe).push_back(*slot);
    } else if (is_waiting) {
      first_deadline_ = std::min(first_deadline_, request.ask_leader_at);
    } else if (is_cut_off && !request.was_proposed && now_ - request.asked_at > again) {
      answer(*slot, RegistryOutcome::kNoQuorum, {});
      ++ended;
    } else if (is_proposed && request.may_repeat && now_ - request.proposed_at > again) {
      maybe_repeat(*slot);
    }
  }
  return ended;
}

// ---- entries of the node itself ----

// Valid until the next call.
std::span<const std::byte> Replica::own_entry(const machine::Request& request) {
  own_entry_.resize(kEnvelopeBytes + machine::encoded_bytes(request));
  write_envelope({.node = config_.raft.id, .life = 0, .slot = {}},
                 std::span(own_entry_).first<kEnvelopeBytes>());
  machine::encode(request, std::span(own_entry_).subspan(kEnvelopeBytes));
  return own_entry_;
}

bool Replica::propose_own(const machine::Request& request) {
  const auto bytes = own_entry(request);
  const raft::Entry entry{.data = bytes.data(),
                          .size_bytes = static_cast<std::uint32_t>(bytes.size())};
  return propose({&entry, 1}) == raft::StepResult::kOk;
}

std::optional<machine::Request> Replica::request_of_kind(const raft::Entry& entry,
                                                         machine::Kind kind) {
  const auto bytes = entry.payload();
  if (bytes.size() < kEnvelopeBytes + 2 ||
      bytes[kEnvelopeBytes + 1] != static_cast<std::byte>(kind))
    return std::nullopt;
  machine::Request request;
  const auto status = machine::decode(bytes.subspan(kEnvelopeBytes), machine::kLevelKnown, request);
  return status == machine::Status::kOk ? std::optional(request) : std::nullopt;
}

// A probe is an envelope without a request. It takes the path of a write, and changes nothing.
// It may be lost, so it is repeated.
void Replica::maybe_probe(bool is_member) {
  if (!is_member) return vitals_.on_own_commit(now_);
  if (vitals_.since_own_commit(now_) < config_.probe_interval ||
      now_ - probed_at_ < config_.probe_interval / 5 || !may_propose() || wants_room()) {
    return;
  }
  probed_at_ = now_;
  std::array<std::byte, kEnvelopeBytes> bytes;
  write_envelope({.node = self(), .life = life_, .slot = {}}, bytes);
  const raft::Entry entry{.data = bytes.data(), .size_bytes = kEnvelopeBytes};
  (void)propose({&entry, 1});
}

std::span<const std::byte> Replica::clock_entry(Nanos time, Term term) {
  return own_entry({.kind = machine::Kind::kAdvanceClock, .time = time, .term = term});
}

}  // namespace ringroad::consensus
