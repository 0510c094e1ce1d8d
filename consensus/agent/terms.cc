// A leader holds the key ringroad/leaders/NAME under its lease. The revision at which it made the
// key is the number of its term.
//
// An agent that finds a leader or waiters joins a queue, with another key under its lease:
//
//   ringroad/leaders/NAME TICKET AGENT
//
// A ticket begins with the revision at which the agent looked, inverted. So the next key in the
// registry is the waiter before it. Each waiter watches only that key, and the first one watches
// the leader's. A handover is three writes.
//
// The first waiter may be dead, or on a stopped node, while its lease lasts. So the others also
// look at the leader's key after it has changed, and take it out of turn if it stays vacant, or is
// vacant at their deadline.
//
// The queue only decides who tries next. The leader's key alone excludes others, also agents of
// 0.5.0, which do not queue.
#include <utility>

#include "consensus/agent/agent.h"
#include "consensus/agent/key_change.h"

namespace ringroad::agent {

namespace {

// A request has this long even after the deadline, so that its end is known.
constexpr Nanos kRequestTimeout = seconds(2);

// With all 16 digits, so that texts sort as their numbers do.
std::string hex_of(std::uint64_t number) {
  std::string text;
  for (int shift = 60; shift >= 0; shift -= 4) text += "0123456789abcdef"[number >> shift & 15];
  return text;
}

// Tries until it is done or the agent ends, since the key blocks others while the lease lasts. An
// empty `value` matches any.
void delete_key(const std::shared_ptr<Agent>& agent, const std::string& key,
                const std::string& value = {}) {
  machine::Request request{.kind = Kind::kDelete, .key = bytes_in(key)};
  if (!value.empty()) {
    request.kind = Kind::kCompareAndSwap;
    request.flags = machine::kIfValue | machine::kThenDelete;
    request.expected = bytes_in(value);
  }
  agent->line().ask({.request = request}, [=](const RegistryEnd& end) {
    if (!may_pass(end.error)) return;
    agent->line().later(Line::kRetryPause, [=] { delete_key(agent, key, value); });
  });
}

// Tells when a key has been absent for a while. It asks nothing while the key stays as it is, and
// looks only once a second if it keeps changing.
class VacancyWatch : public std::enable_shared_from_this<VacancyWatch> {
 public:
  VacancyWatch(Line& line, std::string key, std::function<void()> on_vacant)
      : line_(line), key_(std::move(key)), on_vacant_(std::move(on_vacant)) {}

  void look() {
    tag_ = line_.ask({.request = {.kind = Kind::kGet, .key = bytes_in(key_)}},
                     std::bind_front(&VacancyWatch::on_seen, shared_from_this()));
  }
  void stop() {
    on_vacant_ = nullptr;
    cancel();
  }

 private:
  void on_seen(const RegistryEnd& end) {
    const bool is_absent = end.error == DIST_REGISTRY_NOT_FOUND;
    if (!is_absent && end.error != DIST_REGISTRY_OK) return look_later();
    tag_ = await_key_change(line_, bytes_in(key_), end.reader().answer().revision,
                            std::bind_front(&VacancyWatch::look_later, shared_from_this()));
    if (!is_absent) return;
    // A live waiter takes its turn far sooner, and a dead one with the usual lease has left by
    // then.
    const Nanos vacant_at = line_.now() + milliseconds(3500) + line_.write_time() * 4;
    timer_ = line_.at(vacant_at, [self = shared_from_this()] {
      self->look_later();
      self->on_vacant_();
    });
  }
  void look_later() {
    cancel();
    if (on_vacant_)
      timer_ = line_.at(line_.now() + seconds(1),
                        std::bind_front(&VacancyWatch::look, shared_from_this()));
  }
  void cancel() {
    line_.forget(std::exchange(tag_, 0));
    line_.cancel(timer_);
  }

  Line& line_;
  const std::string key_;
  std::function<void()> on_vacant_;
  std::uint64_t tag_ = 0;
  Line::Timer timer_;
};

// One wait for the lead. It has no messages, and ends when it has won or failed.
//
// Invariant: apart from its VacancyWatch, it has at most one request, watch or pause at a time.
class Candidacy final : public Source {
 public:
  Candidacy(const std::shared_ptr<Agent>& agent, const std::string& name, Nanos deadline)
      : Source(agent),
        name_(name),
        deadline_(deadline),
        term_{.agent = agent, .key = join(kAgentLeaders, name)} {}

  void begin() {
    agent().presence().enter();
    deadline_timer_ = line().at(deadline_, [this] {
      if (!is_asking_) time_out();
    });
    advance();
  }

  dist_agent_error_t await(Term& term) {
    if (term_.lease == machine::kNoLease) {
      const auto error = agent().presence().await_name(deadline_, [this] { return is_closed(); });
      if (error != DIST_AGENT_OK && !is_closed()) return error;
    }
    MessagePointer none;
    const dist_agent_error_t error = next(deadline_in(-1, line().now()), none);
    if (is_closed()) return fail(DIST_AGENT_INTERRUPTED, "the wait for the lead was cancelled");
    if (!has_won_ || !std::exchange(may_hold_key_, false)) return error;
    term = term_;
    return DIST_AGENT_OK;
  }

  void on_named() override {
    if (!is_asking_) advance();
  }

 private:
  using Step = void (Candidacy::*)(const Reply&);

  Line& line() const { return agent().line(); }
  bool is_queued() const { return !queue_key_.empty(); }
  bool is_overdue() const { return line().now() >= deadline_; }

  // The place in the queue ends with its lease, so an agent with a new one starts at the back.
  void advance() {
    stop_waiting();
    if (has_ended()) return;
    if (!agent().presence().is_named()) return is_overdue() ? time_out() : void();
    const machine::LeaseId lease = agent().presence().lease();
    if (std::exchange(term_.lease, lease) != lease) queue_key_.clear();
    const std::string from =
                          is_queued() ? machine::successor(bytes_in(queue_key_)) : term_.key + ' ',
                      end = term_.key + '!';
    ask({.kind = Kind::kRange, .key = bytes_in(from), .end = bytes_in(end), .limit = 1},
        &Candidacy::on_waiter_ahead);
  }

  void on_waiter_ahead(const Reply& reply) {
    if (!reply.ok()) return on_error(reply);
    machine::KeyItem ahead;
    const bool has_waiter = has_last_try_ = reply.reader().take(ahead);
    if (!is_queued()) {
      looked_at_ = reply.answer().revision;
      return has_waiter ? join_queue() : take_lead();
    }
    watch_vacancy(has_waiter);
    if (has_waiter) return watch(ahead.key, reply, &Candidacy::advance);
    ask({.kind = Kind::kGet, .key = bytes_in(term_.key)}, &Candidacy::on_leader);
  }

  void watch_vacancy(bool is_wanted) {
    if (is_wanted == (vacancy_ != nullptr)) return;
    if (!is_wanted) return std::exchange(vacancy_, nullptr)->stop();
    vacancy_ = std::make_shared<VacancyWatch>(line(), term_.key, [this] {
      if (is_asking_ || has_ended() || term_.lease != agent().presence().lease()) return;
      stop_waiting();
      take_lead();
    });
    vacancy_->look();
  }

  void join_queue() {
    if (is_overdue()) return time_out();
    queue_key_ = join(term_.key + ' ', hex_of(~looked_at_.value), hex_of(line().draw()) + ' ',
                      agent().name());
    ask({.kind = Kind::kPut, .key = bytes_in(queue_key_), .lease = term_.lease},
        &Candidacy::on_joined);
  }

  void on_joined(const Reply& reply) {
    if (reply.ok()) return advance();
    if (reply.error == DIST_REGISTRY_DENIED) queue_key_.clear();
    leave_queue();
    on_error(reply);
  }

  void on_leader(const Reply& reply) {
    if (reply.error == DIST_REGISTRY_NOT_FOUND) return take_lead();
    reply.ok() ? watch(bytes_in(term_.key), reply, &Candidacy::take_lead) : on_error(reply);
  }

  void take_lead() {
    term_.asked_at = line().now();
    // A term that begins while a renewal is overdue would be lost at once.
    if (!is_overdue() && !agent().presence().surely_has(term_.lease, term_.asked_at))
      return advance_later();
    term_.value = join(agent().name(), " ", std::to_string(line().draw()));
    may_hold_key_ = true;
    ask({.kind = Kind::kCompareAndSwap,
         .flags = machine::kIfAbsent,
         .key = bytes_in(term_.key),
         .value = bytes_in(term_.value),
         .lease = term_.lease},
        &Candidacy::on_tried);
  }

  void on_tried(const Reply& reply) {
    if (reply.ok()) {
      term_.number = reply.answer().revision;
      has_won_ = true;
      watch_vacancy(false);
      leave_queue();
      return end(DIST_AGENT_INVALID_ARGUMENT, "the term was taken already");
    }
    if (reply.error == DIST_REGISTRY_COMPARE_FAILED) {
      may_hold_key_ = false;
      if (is_overdue()) return time_out();
      return is_queued() ? advance() : join_queue();
    }
    if (std::exchange(may_hold_key_, false) && reply.error != DIST_REGISTRY_DENIED) resign(term_);
    // A drain may last long, and the waiters on other nodes can lead meanwhile.
    if (reply.error == DIST_REGISTRY_DRAINING) leave_queue();
    on_error(reply);
  }

  void on_error(const Reply& reply) {
    if (reply.error == DIST_REGISTRY_NO_ROOM || reply.error == DIST_REGISTRY_DENIED ||
        line().now() + Line::kRetryPause >= deadline_) {
      const dist_agent_error_t error = reply.fail("the lead of " + name_);
      return fail_with(error, last_error());
    }
    advance_later();
  }

  void advance_later() {
    pause_ = line().at(line().now() + Line::kRetryPause, [this] { advance(); });
  }

  // A write in flight could undo the cleanup, so that waits for its end.
  void ask(const machine::Request& request, Step step) {
    is_asking_ = true;
    const auto on_end = [self = self<Candidacy>(), step](const RegistryEnd& end) {
      self->is_asking_ = false;
      self->has_ended() ? self->clean_up() : std::invoke(step, *self, Reply::of(end));
    };
    line().ask({.request = request}, on_end, kRequestTimeout + line().write_time() * 2);
  }

  // For the first change of the key after `seen`.
  void watch(Bytes key, const Reply& seen, void (Candidacy::*on_change)()) {
    if (is_overdue()) return time_out();
    if (term_.lease != agent().presence().lease()) return advance();
    const machine::Revision from{seen.answer().revision.value + 1};
    watch_tag_ = line().ask(
        {.request = {.kind = Kind::kWatch, .key = key, .revision = from}, .flags = host::kWaits},
        [this, on_change](const RegistryEnd& end) {
          watch_tag_ = 0;
          if (has_ended()) return;
          end.error == DIST_REGISTRY_OK ? std::invoke(on_change, *this) : advance_later();
        },
        machine::kKeptTimeMax);
  }

  void stop_waiting() {
    line().forget(std::exchange(watch_tag_, 0));
    line().cancel(pause_);
  }

  void leave_queue() {
    if (is_queued()) delete_key(term_.agent, std::exchange(queue_key_, {}));
  }

  void time_out() {
    if (has_ended()) return;
    if (!std::exchange(has_last_try_, false) || term_.lease != agent().presence().lease())
      return fail_with(DIST_AGENT_TIMEOUT, "another agent leads " + name_);
    stop_waiting();
    take_lead();
  }

  void fail_with(dist_agent_error_t error, const std::string& why) {
    end(error, why);
    clean_up();
  }

  void clean_up() {
    stop_waiting();
    watch_vacancy(false);
    line().cancel(deadline_timer_);
    if (is_asking_) return;
    leave_queue();
    if (std::exchange(may_hold_key_, false)) resign(term_);
  }

  void on_close() override {
    clean_up();
    agent().presence().wake_waiters();
  }

  const std::string name_;
  const Nanos deadline_;
  Term term_;
  std::string queue_key_;  // empty: it is not queued
  machine::Revision looked_at_;
  Line::Timer deadline_timer_, pause_;
  std::shared_ptr<VacancyWatch> vacancy_;  // while another waiter is ahead
  std::uint64_t watch_tag_ = 0;
  bool is_asking_ = false, has_won_ = false;
  bool has_last_try_ = false;  // a waiter is ahead, so it does not know whether anyone leads
  bool may_hold_key_ = false;  // the leader's, and the program does not have the term
};

}  // namespace

void begin_lead(Agent& agent, const std::string& name, Nanos deadline, SourceOut source) {
  const auto candidacy = std::make_shared<Candidacy>(agent.shared_from_this(), name, deadline);
  agent.sources.insert(source = candidacy);
  candidacy->begin();
}

dist_agent_error_t await_lead(Source& source, Term& term) {
  auto* const candidacy = dynamic_cast<Candidacy*>(&source);
  if (candidacy != nullptr) return candidacy->await(term);
  return fail(DIST_AGENT_INVALID_ARGUMENT, "the source is not from dist_agent_begin_lead()");
}

bool is_lost(Term& term) {
  term.is_lost = term.is_lost || !term.agent->presence().surely_has(term.lease, term.asked_at);
  return term.is_lost;
}

dist_agent_error_t put_while_leading(Term& term, Bytes key, Bytes value, Nanos deadline) {
  if (!is_lost(term)) {
    const Reply reply = term.agent->line().ask({.request = {.kind = Kind::kPutWhile,
                                                            .key = key,
                                                            .end = bytes_in(term.key),
                                                            .value = value,
                                                            .revision = term.number}},
                                               deadline);
    if (reply.ok()) return DIST_AGENT_OK;
    if (reply.error != DIST_REGISTRY_COMPARE_FAILED) return reply.fail("a leader's put");
    term.is_lost = true;
  }
  return fail(DIST_AGENT_LOST, "the term has ended, and nothing was put; fix: lead again");
}

void resign(const Term& term) { delete_key(term.agent, term.key, term.value); }

}  // namespace ringroad::agent
