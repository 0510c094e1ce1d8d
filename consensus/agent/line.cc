#include "consensus/agent/line.h"

#include <algorithm>
#include <utility>

#include "consensus/agent/rights_digest.h"
#include "consensus/client/registry_words.h"
#include "consensus/machine/job_items.h"
#include "consensus/machine/renewal_item.h"

namespace ringroad::agent {

namespace {

constexpr std::size_t kDataOverheadBytes = 2048;
constexpr Nanos kRightsPause = seconds(1);  // after an error
constexpr Nanos kSendPause = milliseconds(1);
constexpr Nanos kWriteTimeMax = seconds(1);

constexpr std::string_view kDenial =
    "this user has no right to that; fix: a rule in /rights of the node's configuration";

thread_local std::string agent_error;

// As one rule.
Rights rights_in(std::string_view text) {
  Rights::Rule rule;
  for (std::size_t size = 0; (size = text.find('\n')) != text.npos; text.remove_prefix(size + 1)) {
    const std::string_view row = text.substr(0, size);
    (row.starts_with("call ")      ? rule.call
     : row.starts_with("publish ") ? rule.publish
     : row.starts_with("serve ")   ? rule.serve
                                   : rule.follow)
        .emplace_back(row.substr(row.find(' ') + 1));
  }
  return {{rule}};
}

}  // namespace

dist_agent_error_t fail(dist_agent_error_t error, std::string text) {
  agent_error = std::move(text);
  return error;
}

const std::string& last_error() { return agent_error; }

Nanos deadline_in(std::int64_t timeout_ms, Nanos now) {
  constexpr std::int64_t kLongestMs = machine::kKeptTimeMax.count / 1'000'000;
  return now + milliseconds(timeout_ms < 0 ? kLongestMs : std::min(timeout_ms, kLongestMs));
}

dist_agent_error_t Reply::fail(const std::string& what) const {
  const auto as = [&](dist_agent_error_t code, std::string_view why) {
    return agent::fail(code, what + ": " + std::string(why));
  };
  if (is_interrupted) return as(DIST_AGENT_INTERRUPTED, "interrupted; a write may still be done");
  const std::string_view reason = this->reason();
  switch (error) {
    case DIST_REGISTRY_NOT_FOUND:
      return as(DIST_AGENT_NOT_FOUND, "there is none");
    case DIST_REGISTRY_NO_ROOM:
      return as(DIST_AGENT_FULL, reason.empty() ? text_of(error) : reason);
    case DIST_REGISTRY_UNSUPPORTED:
      return as(DIST_AGENT_UNSUPPORTED, reason.empty() ? text_of(error) : reason);
    case DIST_REGISTRY_DENIED:
      return as(DIST_AGENT_DENIED, kDenial);
    case DIST_REGISTRY_COMPARE_FAILED:
      if (rejection_in(answer()) == machine::Rejection::kOtherCreator) {
        return as(DIST_AGENT_INVALID_ARGUMENT,
                  "a NATS client has created it, so agents cannot change or remove it; fix: do "
                  "that through NATS, or declare it without settings");
      }
      if (rejection_in(answer()) == machine::Rejection::kOverlap) {
        return as(DIST_AGENT_INVALID_ARGUMENT,
                  "a NATS client's stream already stores that subject; fix: read that stream, or "
                  "use another name; next: ringroad topic list");
      }
      return as(DIST_AGENT_NOT_LAST, "its last position is " + std::to_string(answer().value));
    case DIST_REGISTRY_COMPACTED:
      return as(DIST_AGENT_TIMEOUT, "not kept, since a large entry waits ten minutes at most");
    case DIST_REGISTRY_TOO_LARGE:
      if (machine::adds_entries(reader().kind()) && answer().value != 0) {
        return as(DIST_AGENT_TOO_LARGE, "the entry is larger than the limit of " +
                                            std::to_string(answer().value) +
                                            " bytes for all entries; fix: raise that limit");
      }
      return as(DIST_AGENT_TOO_LARGE, text_of(error));
    case DIST_REGISTRY_BAD_REQUEST:
    case DIST_REGISTRY_INVALID_ARGUMENT:
      return as(DIST_AGENT_INVALID_ARGUMENT, text_of(error));
    case DIST_REGISTRY_TIMED_OUT:
    case DIST_REGISTRY_SESSION_UNKNOWN:
      return as(DIST_AGENT_TIMEOUT, text_of(error));
    default:
      return as(DIST_AGENT_UNAVAILABLE, text_of(error));
  }
}

// ---- start and end ----

void Line::begin(const Address& address, std::size_t message_bytes_max) {
  address_ = address;
  inline_bytes_max_ = std::clamp(message_bytes_max, kDataOverheadBytes, machine::kValueBytesMax) -
                      kDataOverheadBytes;
  courier_.emplace([this](auto&&... all) { return transmit(all...); }, address_.type,
                   value_bytes_max());
  ask_for_rights();
}

void Line::on_reconnected(dist_net_error_t error) {
  is_attached_ = error == DIST_NET_SUCCESS;
  if (is_attached_) later({}, [this] { ask_for_rights(); });
  client_.set_other_version(error == DIST_NET_VERSION);
  if (error != DIST_NET_VERSION) return;
  if (listener_ != nullptr) listener_->on_other_version(text_of(DIST_REGISTRY_OTHER_VERSION));
  wake_all();
}

void Line::finish_questions(Nanos deadline, const std::function<bool()>& is_busy) {
  await(answered_, deadline, [&] {
    return !is_attached_ ||
           (!courier_->is_busy(now()) && !(is_busy && is_busy()) &&
            std::ranges::all_of(asked_, [](const auto& one) { return one.second.waits; }));
  });
}

void Line::drop_callbacks() {
  asked_.clear();
  timers_.clear();
}

// ---- rights and patterns ----

// The request waits at the node until the rights change.
void Line::ask_for_rights() {
  cancel(rights_timer_);
  forget(rights_tag_);
  const auto on_end = [this](const RegistryEnd& end) {
    const bool is_told = end.error == DIST_REGISTRY_OK;
    rights_timer_ = at(now() + (is_told ? Nanos{} : kRightsPause), [this] { ask_for_rights(); });
    if (!is_told) return;
    rights_digest_ = rights_digest(text_in(end.body));
    may_share_types_ = text_in(end.body) == "all\n";
    const Rights before =
        std::exchange(rights_, may_share_types_ ? Rights{} : rights_in(text_in(end.body)));
    if (before != rights_) listener_->on_rights();
  };
  rights_tag_ = ask({.verb = host::RegistryVerb::kRights,
                     .body = bytes_in(rights_digest_),
                     .flags = host::kWaits},
                    on_end, machine::kKeptTimeMax);
}

dist_agent_error_t Line::require(Right right, std::string_view name) const {
  if (rights_.rules.empty() || rights_.allows(1, right, name)) return DIST_AGENT_OK;
  return fail(DIST_AGENT_DENIED, std::string(kRightNames[static_cast<std::size_t>(right)]) + " " +
                                     std::string(name) + ": " + std::string(kDenial));
}

std::uint32_t Line::bind_pattern(std::string_view pattern) {
  const auto hash = static_cast<std::uint32_t>(std::hash<std::string_view>{}(pattern));
  const std::uint32_t type = kPatternTypeFirst + (hash >> 8);
  if (!bound_.contains(type) && (!may_share_types_ || !bind_shared(type, true))) {
    return address_.type;
  }
  ++bound_[type];
  return type;
}

void Line::unbind_pattern(std::uint32_t type) {
  const auto found = bound_.find(type);
  if (found == bound_.end() || --found->second > 0) return;
  bound_.erase(found);
  (void)bind_shared(type, false);
}

// One report of each kind is in flight at a time.
void Line::count(host::Loss loss, std::uint64_t count) {
  std::uint64_t& unconfirmed = losses_[static_cast<std::size_t>(loss)];
  if (std::exchange(unconfirmed, unconfirmed + count) != 0 || count == 0) return;
  Buffer body{static_cast<std::byte>(loss)};
  machine::append_item(machine::PositionItem{count}, body);
  ask({.verb = host::RegistryVerb::kCount, .body = body},
      [this, loss, count, &unconfirmed](const RegistryEnd&) {
        this->count(loss, std::exchange(unconfirmed, 0) - count);
      });
}

// ---- passes ----

void Line::run_timers(Nanos now) {
  while (!timers_.empty() && timers_.begin()->first.first <= now) {
    timers_.extract(timers_.begin()).mapped()();
  }
}

Nanos Line::end_pass(Nanos now) {
  std::vector<std::uint64_t> unsent;
  const Nanos send_at = courier_->poll(now, unsent);
  for (const std::uint64_t token : unsent) on_outcome(token, DIST_NET_NOT_SENT);
  answered_.notify_all();
  return std::min({client_.next_deadline(), timers_.empty() ? kNever : timers_.begin()->first.first,
                   unsent.empty() ? send_at : now});
}

void Line::on_message(raft_node_id_t node, std::uint32_t type, Bytes payload) {
  auto note = decode_note(payload);
  if (!note) return;
  const Address from{node, note->reply_type};
  std::optional<Buffer> whole;
  if (note->type == Note::Type::kPiece) {
    whole = courier_->on_piece({from, type}, *note);
    note = whole ? decode_note(*whole) : std::nullopt;
  }
  if (note && note->type != Note::Type::kPiece) listener_->on_note(from, type, *note);
}

void Line::on_end(const RegistryEnd& end) {
  auto asked = asked_.extract(end.tag);
  if (!asked) return;
  const Nanos written_at = asked.mapped().written_at;
  if (written_at != kNever && end.error == DIST_REGISTRY_OK) {
    const Nanos time = now() - written_at;
    on_write_time(std::clamp(write_time_, time - asked.mapped().delay_max, time));
  }
  if (asked.mapped().is_of_registry && end.error == DIST_REGISTRY_OK)
    revision_ = std::max(revision_, end.reader().answer().revision);
  asked.mapped().on_end(end);
}

// The shorter of the last two counts, since one write may have met an election.
void Line::on_write_time(Nanos time) {
  write_time_ = std::min({time, std::exchange(latest_write_time_, time), kWriteTimeMax});
  courier_->set_path_time(address_.node, write_time_);
}

// ---- questions ----

std::uint64_t Line::ask(const RegistryQuestion& question, OnEnd on_end, Nanos patience) {
  if (is_stopped_) return 0;
  const Nanos now = this->now();
  const bool is_of_registry = question.verb == host::RegistryVerb::kAsk;
  const bool writes = is_of_registry && !machine::is_query(question.request.kind);
  const bool waits = (question.flags & host::kWaits) != 0 || question.settles;
  Asked& asked = asked_[++last_tag_] = {std::move(on_end), waits, writes && !waits ? now : kNever,
                                        is_of_registry};
  asked.slot = client_.ask(question, last_tag_, now + std::max(patience, Nanos{}));
  on_request(now);
  return last_tag_;
}

void Line::renew(machine::LeaseId lease, OnEnd on_end, Nanos patience) {
  const std::uint64_t tag =
      ask({.request = {.kind = Kind::kKeepLease, .lease = lease}, .flags = host::kGoesOn},
          std::move(on_end), patience);
  if (tag != 0) asked_.at(tag).delay_max = machine::kRenewalDelayMax;
}

void Line::forget(std::uint64_t tag) {
  if (const auto asked = asked_.extract(tag)) client_.forget_at(asked.mapped().slot, tag);
}

Line::Timer Line::at(Nanos time, std::function<void()> action) {
  if (is_stopped_) return {};
  wake_before(time);
  return timers_.emplace(Timer{time, ++last_tag_}, std::move(action)).first->first;
}

void Line::later(Nanos pause, std::function<void()> action) {
  at(now() + pause, std::move(action));
}

Reply Line::ask(const RegistryQuestion& question, Nanos deadline, bool is_interruptible) {
  Reply reply;
  reply.is_interrupted = true;
  if (is_interruptible && is_interrupted_) return reply;
  Signal ended;
  const auto on_end = [&](const RegistryEnd& end) {
    reply = Reply::of(end);
    ended.notify_one();
  };
  const std::uint64_t tag = ask(question, on_end, deadline - now());
  await(ended, deadline_in(-1, now()), [&] {
    return !reply.is_interrupted || is_stopped_ || (is_interruptible && is_interrupted_);
  });
  forget(tag);
  return reply;
}

dist_agent_error_t Line::wait(Signal& changed, Nanos deadline,
                              const std::function<bool()>& is_done) {
  const bool is_in_time = await(changed, deadline, [&] {
    return is_interrupted_ || is_done() || client_.is_other_version();
  });
  if (is_interrupted_) return fail(DIST_AGENT_INTERRUPTED, "the agent was interrupted");
  if (client_.is_other_version() && !is_done())
    return fail(DIST_AGENT_UNAVAILABLE, text_of(DIST_REGISTRY_OTHER_VERSION));
  return is_in_time ? DIST_AGENT_OK : DIST_AGENT_TIMEOUT;
}

dist_agent_error_t Line::pause(Nanos time) {
  Signal never;
  const dist_agent_error_t error = wait(never, now() + time, [] { return false; });
  return error == DIST_AGENT_TIMEOUT ? DIST_AGENT_OK : error;
}

void Line::interrupt() {
  is_interrupted_ = true;
  wake_all();
}

// ---- notes ----

dist_net_error_t Line::send(const Address& to, Bytes note, std::uint64_t token) {
  if (!is_attached_) return DIST_NET_DISCONNECTED;
  const Nanos now = this->now();
  const dist_net_error_t error = courier_->send(to, note, token, now);
  if (courier_->is_busy(to, now)) wake_before(now + kSendPause);
  return error;
}

bool Line::await_space(Nanos deadline, const std::function<bool()>& has_space) {
  while (!has_space()) {
    if (now() >= deadline || is_stopped_) return false;
    give_way();
  }
  return true;
}

}  // namespace ringroad::agent
