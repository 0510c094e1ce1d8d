// The life of a call:
//
//   kUnnumbered   a write waits for the session, or for room in its window
//   kQueued       for the driver to send it
//   kSent         for the reply
//   kPaused       after a refusal that may pass
//   kEnded        for poll_end()
#include "consensus/client/registry_client.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "consensus/client/registry_words.h"
#include "consensus/machine/stream_items.h"
#include "dataplane/base/check.h"

namespace ringroad {
namespace {

using host::RegistryVerb;
using machine::Kind;

constexpr Nanos kSessionTime = seconds(60);
// The patience of a read that waits for news. Each attempt costs the node as much as a write.
constexpr Nanos kNewsPatience = seconds(5);
// Before the next attempt. With less time left there is none: the node would refuse it at once,
// and for a reason that says nothing.
constexpr Nanos kPause = milliseconds(5);
constexpr std::uint8_t kDoublingsMax = 3;
constexpr Nanos kSettleDeadline = machine::kClockMax;

// Of a buffer that is kept for the next call.
constexpr std::size_t kKeptBytesMax = 66 * 1024;

// A token: the client's name 16, attempt 24, place 24.
constexpr int kTokenPartBits = 24;
constexpr std::uint32_t kTokenPartMask = (1U << kTokenPartBits) - 1;

// Behind the space for a header.
void encode(const machine::Request& request, std::vector<std::byte>& bytes) {
  bytes.resize(sizeof(host::RegistryRequestHeader) + machine::encoded_bytes(request));
  machine::encode(request, std::span(bytes).subspan(sizeof(host::RegistryRequestHeader)));
}

// Other commands may be done twice.
bool needs_number(Kind kind) {
  return kind != Kind::kNone && !machine::is_query(kind) && kind != Kind::kKeepLease &&
         kind != Kind::kOpenSession && kind != Kind::kCloseSession;
}

// Of one attempt only. An earlier one may have succeeded. The session remembers all other answers.
bool says_not_done(dist_registry_error_t error, machine::Bytes body) {
  if (error == DIST_REGISTRY_OK || is_doubtful(error)) return false;
  // Only the state tells a publisher to wait.
  const machine::AnswerReader reader(body);
  if (machine::adds_entries(reader.kind()) &&
      reader.answer().value == static_cast<std::uint64_t>(machine::WhenFull::kWait)) {
    return false;
  }
  return body.empty() || error == DIST_REGISTRY_NO_ROOM || error == DIST_REGISTRY_UNSUPPORTED;
}

// The request was lost with a leader, or waited for one.
bool ran_out_of_time(dist_registry_error_t error) {
  return error == DIST_REGISTRY_TIMED_OUT || error == DIST_REGISTRY_NO_LEADER;
}

}  // namespace

// ---- questions ----

RegistryClient::Place RegistryClient::ask(const RegistryQuestion& question, std::uint64_t tag,
                                          Nanos deadline) {
  if (const std::optional<OpenWrite>& write = question.settles) {
    // A command without an effect takes the write's number, unless the write has had it first.
    const Place place = begin({.request = {.kind = Kind::kRevokeLease}}, tag, kSettleDeadline);
    Call& call = calls_[place];
    call.settles = call.may_be_done = true;
    call.chain = write->is_of_chain ? ChainLink::kNext : ChainLink::kNone;
    call.session = write->session;
    call.number = write->number;
    encode({.kind = Kind::kRevokeLease,
            .session = write->session,
            .number = machine::RequestNumber{write->number},
            .answered = machine::RequestNumber{write->session == session_ ? answered_ : 0}},
           call.bytes);
    queue(place);
    return place;
  }
  if (question.chain == ChainLink::kFirst) end_chain();
  const Place place = begin(question, tag, deadline);
  submit(place, question);
  return place;
}

inline void RegistryClient::submit(Place place, const RegistryQuestion& question) {
  Call& call = calls_[place];
  if (question.verb != RegistryVerb::kAsk) {
    call.bytes.resize(sizeof(host::RegistryRequestHeader) + question.body.size());
    std::ranges::copy(question.body, call.body().begin());
    return queue(place);
  }
  if (const auto fault = check_sizes(question.request); fault != DIST_REGISTRY_OK) {
    return end(place, fault);
  }
  if (call.kind == Kind::kOpenSession) {
    opening_ = place;
    encode({.kind = Kind::kOpenSession, .time = kSessionTime}, call.bytes);
  } else if (!needs_number(call.kind)) {
    encode(question.request, call.bytes);
  } else if (unnumbered_.empty() && has_number()) {
    if (is_chain_broken_for(call)) return end_out_of_turn(place);
    machine::Request request = question.request;
    take_number(call, request);
    encode(request, call.bytes);
  } else {
    encode(question.request, call.bytes);
    return wait_for_number(place, question.request.key);
  }
  queue(place);
}

inline RegistryClient::Place RegistryClient::begin(const RegistryQuestion& question,
                                                   std::uint64_t tag, Nanos deadline) {
  if (free_.empty()) {
    RR_CHECK(calls_.size() <= kTokenPartMask);
    free_.push_back(static_cast<Place>(calls_.size()));
    calls_.emplace_back();
  }
  const Place place = free_.back();
  free_.pop_back();
  const machine::Request& request = question.request;
  const machine::Next from{
      .number = request.kind == Kind::kReadLog ? request.position.value : request.revision.value,
      .skip = request.skip};
  static_cast<Progress&>(calls_[place]) = {.kind = request.kind,
                                           .verb = question.verb,
                                           .consistency = question.consistency,
                                           .flags = question.flags,
                                           .chain = question.chain,
                                           .keeps_open = question.keeps_open,
                                           .deadline = deadline,
                                           .end = {.tag = tag, .next = from}};
  return place;
}

void RegistryClient::forget(std::uint64_t first, std::uint64_t count) {
  for (Place place = 0; place < calls_.size(); ++place) {
    const Call& call = calls_[place];
    if (call.state != State::kFree && call.end.tag != kNoTag && call.end.tag - first < count) {
      drop(place);
    }
  }
  drop_unneeded_opening();
}

void RegistryClient::forget_at(Place place, std::uint64_t tag) {
  if (calls_[place].state != State::kFree && calls_[place].end.tag == tag) drop(place);
  drop_unneeded_opening();
}

void RegistryClient::drop_unneeded_opening() {
  if (opening_ && calls_[*opening_].end.tag == kNoTag && unnumbered_.empty()) drop(*opening_);
}

void RegistryClient::forget_all() {
  for (Place place = 0; place < calls_.size(); ++place) {
    if (calls_[place].state != State::kFree) drop(place);
  }
  // The numbers of open writes would never come back.
  chain_.failed.clear();
  answered_ = number_;
  has_ended_.reset();
}

void RegistryClient::end_chain() {
  for (const OpenWrite& write : chain_.failed) give_number_back(write);
  chain_.failed.clear();
  chain_.is_broken = false;
}

void RegistryClient::close_session(Nanos deadline) {
  RR_CHECK(!is_writing());
  if (!has_session()) return;
  ask({.request = {.kind = Kind::kCloseSession, .session = std::exchange(session_, {})}}, kNoTag,
      deadline);
}

// ---- states ----

inline void RegistryClient::enter(Place place, State state, Nanos due) {
  calls_[place].state = state;
  calls_[place].due = due;
  next_due_ = std::min(next_due_, due);
}

inline void RegistryClient::queue(Place place) {
  enter(place, State::kQueued, calls_[place].deadline + options_.grace);
  queued_.push_back(place);
}

// The consumer groups of one stream can have many windows' worth of commands. So these take turns
// with those of other streams, and with all other writes, which keep their order. This is
// stochastic fair queuing (McKenney, 1990).
void RegistryClient::wait_for_number(Place place, machine::Bytes key) {
  Call& call = calls_[place];
  enter(place, State::kUnnumbered, call.deadline + options_.grace);
  const bool is_of_group = call.kind == Kind::kDeclareGroup || call.kind == Kind::kDeliver ||
                           call.kind == Kind::kAcknowledge;
  const std::size_t flow =
      is_of_group ? 1 + std::hash<std::string_view>{}(text_in(key)) % (last_turns_.size() - 1) : 0;
  const auto turn_of = [this](Place one) { return calls_[one].turn; };
  if (unnumbered_.empty()) last_turns_ = {};
  const std::uint64_t current = unnumbered_.empty() ? 0 : turn_of(unnumbered_.front());
  call.turn = last_turns_[flow] = std::max(last_turns_[flow], current) + 1;
  unnumbered_.insert(std::ranges::upper_bound(unnumbered_, call.turn, {}, turn_of), place);
}

inline void RegistryClient::leave_queues(Place place) {
  const State state = calls_[place].state;
  Fifo<Place>* const queue = state == State::kQueued       ? &queued_
                             : state == State::kUnnumbered ? &unnumbered_
                             : state == State::kEnded      ? &ended_
                                                           : nullptr;
  if (queue != nullptr) queue->erase(std::ranges::find(*queue, place));
}

void RegistryClient::end(Place place, dist_registry_error_t error, machine::Bytes body) {
  leave_queues(place);
  Call& call = calls_[place];
  const bool changes = needs_number(call.kind) || call.kind == Kind::kKeepLease ||
                       call.verb == RegistryVerb::kChange;
  call.end.error = error;
  call.end.body = body;
  if (changes && call.may_be_done && !call.end.is_out_of_turn && says_not_done(error, body)) {
    call.end.error = DIST_REGISTRY_TIMED_OUT;
    call.end.body = {};
  }
  // The rest of the time was too short for another answer.
  if (error == DIST_REGISTRY_TIMED_OUT && call.is_confirmed) call.end.error = DIST_REGISTRY_OK;
  const bool is_of_chain = call.chain != ChainLink::kNone;
  const OpenWrite write{call.session, call.number, is_of_chain};
  const bool is_whole = call.end.error == DIST_REGISTRY_OK && !call.end.reader().answer().more;
  chain_.is_broken |= is_of_chain && !is_whole;
  if (call.keeps_open && call.was_sent && call.number != 0 && is_doubtful(call.end.error) &&
      call.end.error != DIST_REGISTRY_SESSION_UNKNOWN) {
    call.end.open = write;
  } else if (is_of_chain && !is_whole) {
    chain_.failed.push_back(write);
  } else {
    give_number_back(write);
  }
  call.number = 0;
  if (opening_ == place) on_opening_ended(place);
  if (call.end.tag == kNoTag) return release(place);
  enter(place, State::kEnded, kNever);
  ended_.push_back(place);
}

void RegistryClient::end_out_of_turn(Place place, dist_registry_error_t error) {
  calls_[place].end.is_out_of_turn = true;
  end(place, error);
}

void RegistryClient::drop(Place place) {
  leave_queues(place);
  give_number_back(calls_[place]);
  if (opening_ == place) opening_.reset();
  release(place);
}

inline void RegistryClient::release(Place place) {
  std::vector<std::byte>& bytes = calls_[place].bytes;
  if (bytes.capacity() > kKeptBytesMax) bytes = std::vector<std::byte>();
  enter(place, State::kFree, kNever);
  free_.push_back(place);
}

std::optional<RegistryEnd> RegistryClient::poll_end() {
  if (ended_.empty()) return std::nullopt;
  const Place place = ended_.front();
  ended_.pop_front();
  release(place);
  return calls_[place].end;
}

void RegistryClient::expire(Nanos now) {
  next_due_ = kNever;
  for (Place place = 0; place < calls_.size(); ++place) {
    const Call& call = calls_[place];
    if (now < call.due) {
      next_due_ = std::min(next_due_, call.due);
    } else if (call.state == State::kSent) {
      on_refusal(place, DIST_REGISTRY_TIMED_OUT, now);
    } else if (call.state == State::kPaused) {
      queue(place);
    } else {
      end(place, hindrance_ == DIST_REGISTRY_OK ? DIST_REGISTRY_TIMED_OUT : hindrance_);
    }
  }
}

Nanos RegistryClient::next_deadline() const {
  const bool may_number = !unnumbered_.empty() && (has_session() ? has_number() : !opening_);
  if (!ended_.empty() || may_number) return Nanos{};
  if (queued_.empty()) return is_idle() ? kNever : next_due_;
  return hindrance_ == DIST_REGISTRY_OK ? Nanos{} : std::min(next_due_, send_again_at_);
}

// ---- the session (thesis 6.3) ----

inline void RegistryClient::take_number(Call& call, machine::Request& request) {
  request.session = call.session = session_;
  request.number = machine::RequestNumber{call.number = ++number_};
  request.answered = machine::RequestNumber{answered_};
  if (call.chain == ChainLink::kNone) return;
  const bool follows = call.chain == ChainLink::kNext && chain_.latest.number > answered_;
  request.follows = follows ? static_cast<std::uint32_t>(number_ - chain_.latest.number) : 0;
  chain_.latest = {session_, number_};
}

inline bool RegistryClient::is_chain_broken_for(const Call& call) const {
  return call.chain == ChainLink::kNext && (chain_.is_broken || chain_.latest.session != session_);
}

inline void RegistryClient::give_number_back(Call& call) {
  give_number_back({call.session, std::exchange(call.number, 0)});
}

// Also of a write that was given up. The registry refuses it once it has seen a later write.
inline void RegistryClient::give_number_back(const OpenWrite& write) {
  const std::uint64_t number = write.number;
  if (number <= answered_ || write.session != session_) return;
  has_ended_[number % kWindow] = true;
  while (has_ended_[(answered_ + 1) % kWindow]) has_ended_[++answered_ % kWindow] = false;
}

void RegistryClient::number_writes() {
  while (!unnumbered_.empty() && has_number()) {
    const Place place = unnumbered_.front();
    Call& call = calls_[place];
    machine::Request request;
    const machine::Status status = machine::decode(call.body(), machine::kLevelKnown, request);
    if (status != machine::Status::kOk) {
      end(place, error_of(status));
      continue;
    }
    if (is_chain_broken_for(call)) {
      end_out_of_turn(place);
      continue;
    }
    take_number(call, request);
    machine::encode(request, call.body());
    unnumbered_.pop_front();
    queue(place);
  }
  if (unnumbered_.empty() || has_session() || opening_) return;
  const Call& first = calls_[unnumbered_.front()];
  ask({.request = {.kind = Kind::kOpenSession}, .flags = first.flags}, kNoTag,
      Nanos{first.deadline});
}

// Writes that wait for it end as it does, unless they have more time.
void RegistryClient::on_opening_ended(Place opening) {
  opening_.reset();
  const Call& call = calls_[opening];
  if (call.end.error == DIST_REGISTRY_OK) {
    session_ = machine::ClientId{call.end.reader().answer().value};
    number_ = answered_ = 0;
    has_ended_.reset();
    return;
  }
  const bool is_passing = ran_out_of_time(call.end.error) || call.end.error == hindrance_ ||
                          is_due_to_restart(call.end.error);
  for (const Place place : Fifo(unnumbered_)) {
    if (is_passing && calls_[place].deadline > call.deadline) continue;
    end(place, call.end.error, call.end.body);
  }
}

// ---- requests ----

inline std::uint64_t RegistryClient::token_of(Place place, std::uint32_t attempt) const {
  return (std::uint64_t{options_.name} << kTokenPartBits | (attempt & kTokenPartMask))
             << kTokenPartBits |
         place;
}

// A request that is repeated must not pile up in the node. Two kinds have all of their time at
// once. A second copy of a change of members would wait for the first one, as for another's. A
// second copy of the question for a page would get the next page.
inline Nanos RegistryClient::patience_of(const Call& call, Nanos now) const {
  const Nanos left = std::max(call.deadline - now, Nanos{});
  if (call.verb == RegistryVerb::kChange || call.kind == Kind::kReadAll) return left;
  if (call.waits_for_news()) return std::min(left, kNewsPatience);
  return std::min(left, options_.patience * (std::int64_t{1} << call.doublings));
}

std::optional<RegistryClient::Request> RegistryClient::poll_request(Nanos now) {
  if (!unnumbered_.empty()) number_writes();
  if (queued_.empty()) return std::nullopt;
  Call& call = calls_[queued_.front()];
  // A watch "from now on" learns first where that is. A second attempt could miss an event else.
  const bool has_no_position = call.kind == Kind::kWatch && call.end.next.number == 0;
  // The node gets time to tell that position, however short the call's own time is.
  const Nanos patience =
      std::max(patience_of(call, now), Nanos{has_no_position ? options_.grace.count / 2 : 0});
  const host::RegistryRequestHeader header{
      .token = token_of(queued_.front(), call.attempt + 1),
      .version = host::kRegistryVersion,
      .verb = call.verb,
      .consistency = call.consistency,
      .flags = has_no_position ? std::uint8_t{0} : call.flags,
      .patience_ms = static_cast<std::uint32_t>(patience.count / 1'000'000)};
  std::memcpy(call.bytes.data(), &header, sizeof header);
  return Request{.token = header.token, .bytes = call.bytes, .is_repeated = call.was_sent};
}

void RegistryClient::on_sent(Nanos now) {
  const Place place = queued_.front();
  queued_.pop_front();
  Call& call = calls_[place];
  ++call.attempt;
  call.was_sent = true;
  hindrance_ = DIST_REGISTRY_OK;
  enter(place, State::kSent, now + patience_of(call, now) + options_.grace);
}

void RegistryClient::on_unsent(dist_registry_error_t error, Nanos now) {
  if (error != DIST_REGISTRY_LOG_FULL && error != DIST_REGISTRY_DISCONNECTED) {
    return end(queued_.front(), error);
  }
  hindrance_ = error == DIST_REGISTRY_DISCONNECTED && is_other_version_
                   ? DIST_REGISTRY_OTHER_VERSION
                   : error;
  send_again_at_ = now + kPause;
}

void RegistryClient::on_lost() {
  is_node_restarting_ = true;
  for (Place place = 0; place < calls_.size(); ++place) {
    if (calls_[place].state != State::kSent) continue;
    calls_[place].may_be_done = true;
    queue(place);
  }
}

// ---- replies ----

inline std::optional<RegistryClient::Place> RegistryClient::find_sent(std::uint64_t token) const {
  const auto place = static_cast<Place>(token & kTokenPartMask);
  const bool is_sent = place < calls_.size() && calls_[place].state == State::kSent &&
                       token == token_of(place, calls_[place].attempt);
  return is_sent ? std::optional(place) : std::nullopt;
}

void RegistryClient::on_no_consensus(std::uint64_t token) {
  if (const auto place = find_sent(token)) end(*place, DIST_REGISTRY_NO_CONSENSUS);
}

void RegistryClient::on_reply(machine::Bytes bytes, Nanos now) {
  host::RegistryReplyHeader header;
  if (bytes.size() < sizeof header) return;
  std::memcpy(&header, bytes.data(), sizeof header);
  const auto place = find_sent(header.token);
  if (!place) return;
  if (header.version != host::kRegistryVersion) return end(*place, DIST_REGISTRY_OTHER_VERSION);
  if (header.restore_tag != 0 && header.restore_tag != restore_tag_) {
    if (std::exchange(restore_tag_, header.restore_tag) != 0) on_restore();
    if (!find_sent(header.token)) return;
  }
  const machine::Bytes body = bytes.subspan(sizeof header);
  if (header.outcome != host::RegistryOutcome::kDone) {
    return on_refusal(*place, error_of(header.outcome), now, body);
  }
  if (calls_[*place].verb != RegistryVerb::kAsk) return end(*place, DIST_REGISTRY_OK, body);
  if (calls_[*place].consistency != DIST_REGISTRY_STALE) is_node_restarting_ = false;
  on_answer(*place, body, now);
}

// Ends the writes that move a reader or end a job, since other entries may have their positions
// now. A restore closes all sessions, so none of them has taken effect in the new history. A reader
// that waits for entries is told now, and not at its deadline.
void RegistryClient::on_restore() {
  ++restores_;
  for (Place place = 0; place < calls_.size(); ++place) {
    const Call& call = calls_[place];
    if (call.state == State::kFree || call.state == State::kEnded) continue;
    const bool awaits_entries =
        call.waits_for_news() &&
        (call.kind == Kind::kReadStream || call.kind == Kind::kReadLog ||
         call.kind == Kind::kListOffers || call.kind == Kind::kAwaitStreams);
    if (awaits_entries) {
      end(place, DIST_REGISTRY_TIMED_OUT);
    } else if (call.kind == Kind::kSeek || call.kind == Kind::kDeliver ||
               call.kind == Kind::kAcknowledge || call.kind == Kind::kReport ||
               call.kind == Kind::kBuryJob) {
      end(place, DIST_REGISTRY_SESSION_UNKNOWN);
    }
  }
}

// A node that has just started reaches no quorum until its links are up.
bool RegistryClient::is_due_to_restart(dist_registry_error_t error) const {
  return options_.outlasts_restarts && (error == DIST_REGISTRY_DRAINING ||
                                        (error == DIST_REGISTRY_NO_QUORUM && is_node_restarting_));
}

void RegistryClient::on_refusal(Place place, dist_registry_error_t error, Nanos now,
                                machine::Bytes body) {
  Call& call = calls_[place];
  const bool may_pass =
      ((options_.insists || call.settles) && error != DIST_REGISTRY_BAD_REQUEST) ||
      (call.chain != ChainLink::kNone && error == DIST_REGISTRY_BUSY) || ran_out_of_time(error) ||
      is_due_to_restart(error);
  if (!may_pass || now + kPause >= call.deadline) return end(place, error, body);
  call.may_be_done |= is_doubtful(error);
  if (error == DIST_REGISTRY_TIMED_OUT && call.doublings < kDoublingsMax) ++call.doublings;
  enter(place, State::kPaused, now + kPause);
}

void RegistryClient::on_answer(Place place, machine::Bytes body, Nanos now) {
  Call& call = calls_[place];
  const machine::AnswerReader reader(body);
  if (!reader.is_good()) return end(place, DIST_REGISTRY_BAD_REQUEST);
  const machine::Answer& answer = reader.answer();
  const dist_registry_error_t error = error_of(answer.status);
  if (error == DIST_REGISTRY_SESSION_UNKNOWN && call.number != 0) {
    if (call.session == session_) session_ = {};
    // The session expired while it was idle: this write was not done under it.
    if (!call.may_be_done && call.chain != ChainLink::kNone) return end_out_of_turn(place);
    if (!call.may_be_done && !std::exchange(call.is_renumbered, true)) {
      call.number = 0;
      return wait_for_number(place);
    }
  } else if (call.settles && error != DIST_REGISTRY_OK) {
    const bool is_final = answer.repeated || error == DIST_REGISTRY_LEASE_UNKNOWN;
    return is_final ? end_out_of_turn(place) : on_refusal(place, DIST_REGISTRY_BUSY, now);
  } else if (call.chain == ChainLink::kNext) {
    if (answer.status == machine::Status::kStale) return end_out_of_turn(place);
    if (error == DIST_REGISTRY_UNSUPPORTED && !call.may_be_done)
      return end_out_of_turn(place, error);
  }
  if (error == DIST_REGISTRY_OK && call.waits_for_news()) {
    call.end.next = reader.next();
    if (answer.count == 0 && !answer.more && now + kPause < call.deadline) {
      call.is_confirmed = now + options_.patience >= call.deadline;
      return ask_for_later_news(place);
    }
  }
  end(place, error, body);
}

void RegistryClient::ask_for_later_news(Place place) {
  Call& call = calls_[place];
  machine::Request request;
  const machine::Status status = machine::decode(call.body(), machine::kLevelKnown, request);
  if (status != machine::Status::kOk) return end(place, error_of(status));
  if (call.kind == Kind::kWatch) {
    request.revision = machine::Revision{call.end.next.number};
    request.skip = call.end.next.skip;
  } else {
    request.position = machine::LogPosition{call.end.next.number};
  }
  machine::encode(request, call.body());
  queue(place);
}

std::string_view reason_of(const RegistryEnd& end) {
  if (end.error != DIST_REGISTRY_NO_ROOM && end.error != DIST_REGISTRY_DENIED) return {};
  const machine::AnswerReader reader = end.reader();
  const machine::Status status = reader.answer().status;
  if (status != machine::Status::kNoRoom && status != machine::Status::kDenied) return {};
  return text_in(reader.rest());
}

}  // namespace ringroad
