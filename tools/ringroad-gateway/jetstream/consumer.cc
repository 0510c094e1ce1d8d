#include "tools/ringroad-gateway/jetstream/consumer.h"

#include "absl/time/time.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {
namespace {

using Acks = ConsumerSettings::Acks;
using Start = ConsumerSettings::Start;

constexpr std::size_t kSavedMax = 1000;  // pending messages; they fit one value of the registry
constexpr std::size_t kFlowWindowBytes = 2 << 20;
constexpr std::size_t kDeliveriesAtOnce = 1024;
constexpr Nanos kLookInterval = milliseconds(100);  // for a subscriber that is not there

Json sequences(std::uint64_t of_consumer, std::uint64_t of_stream) {
  return {{"consumer_seq", of_consumer}, {"stream_seq", of_stream}};
}

}  // namespace

Consumer::Consumer(std::string stream, std::string name, ConsumerSettings settings, Store& store,
                   Outlet& outlet, Nanos now)
    : stream_(std::move(stream)),
      name_(std::move(name)),
      settings_(std::move(settings)),
      store_(store),
      outlet_(outlet),
      generation_(store.generation()),
      used_at_(now),
      sent_at_(now) {}

// ---- where it stands ----

bool Consumer::begin() {
  generation_ = store_.generation();
  std::optional<std::uint64_t> before = 0;
  switch (settings_.start) {
    case Start::kAll:
      break;
    case Start::kNew:
      before = store_.last();
      break;
    case Start::kSequence:
      before = std::min(settings_.start_sequence - 1, store_.last());
      break;
    case Start::kTime:
      before = store_.last_before(settings_.start_time);
      break;
    case Start::kLast:
      store_.visit(0, [&](std::uint64_t sequence, std::string_view subject) {
        if (wants(sequence, subject)) before = sequence - 1;
        return true;
      });
      break;
    case Start::kLastPerSubject:
      lasts_end_ = store_.last();
      find_lasts();
      break;
  }
  delivered_ = looked_ = counted_ = before.value_or(0);
  return before.has_value();
}

// A stream that begins anew is read from its beginning.
void Consumer::follow_generation() {
  if (std::exchange(generation_, store_.generation()) == store_.generation()) return;
  delivered_ = looked_ = counted_ = unsent_ = lasts_end_ = 0;
  delivered_time_ = {};
  lasts_.clear();
  pending_.clear();
  again_.clear();
  has_progressed_ = true;
}

void Consumer::find_lasts() {
  std::map<std::string_view, std::uint64_t> lasts;
  store_.visit(looked_, [&](std::uint64_t sequence, std::string_view subject) {
    if (sequence <= lasts_end_ && passes(settings_.filter, subject)) lasts[subject] = sequence;
    return sequence < lasts_end_;
  });
  for (const auto& [subject, sequence] : lasts) lasts_.insert(sequence);
}

Json Consumer::progress() const {
  std::vector<std::uint64_t> pending;
  std::uint64_t delivered = delivered_;
  for (const auto& [sequence, one] : pending_) {
    if (pending.size() == 3 * kSavedMax) {
      delivered = sequence - 1;
      break;
    }
    pending.insert(pending.end(), {sequence, one.number, one.deliveries});
  }
  return {{"deliveries", deliveries_}, {"delivered", delivered},
          {"highest", delivered_},     {"highest_time", delivered_time_.count},
          {"lasts_end", lasts_end_},   {"pending", pending}};
}

void Consumer::resume(const Json& progress, Nanos now) {
  Fields fields(progress);
  deliveries_ = fields.count("deliveries");
  const Nanos time(fields.count("highest_time"));
  if (!store_.has_had(fields.count("highest"), time)) return;
  delivered_ = looked_ = counted_ = fields.count("delivered");
  if (delivered_ == fields.count("highest")) delivered_time_ = time;
  lasts_end_ = fields.count("lasts_end");
  if (lasts_end_ > looked_) find_lasts();
  const std::vector<std::int64_t> pending = fields.numbers("pending");
  for (std::size_t i = 0; i + 2 < pending.size(); i += 3) {
    if (!store_.has(pending[i])) continue;
    Pending& one = pending_[pending[i]];
    one.number = std::max<std::int64_t>(pending[i + 1], 1);
    one.deliveries = std::max<std::int64_t>(pending[i + 2], 1);
    await_acknowledgement(one, now + patience_for(one));
  }
}

void Consumer::change(ConsumerSettings settings) {
  if (settings.filter != settings_.filter) {
    looked_ = counted_ = delivered_;
    unsent_ = 0;
  }
  settings_ = std::move(settings);
}

Json Consumer::state() {
  follow_generation();
  const auto first = pending_.begin();
  Json state = {
      {"delivered", sequences(deliveries_, delivered_)},
      {"ack_floor", first == pending_.end()
                        ? sequences(deliveries_, deliveries_ == 0 ? 0 : delivered_)
                        : sequences(first->second.number - 1, first->first - 1)},
      {"num_ack_pending", pending_.size()},
      {"num_redelivered",
       std::ranges::count_if(pending_, [](auto& one) { return one.second.deliveries > 1; })},
      {"num_waiting", pulls_.size()},
      {"num_pending", count_unsent()}};
  if (is_pushed() && outlet_.hears_push(settings_.deliver_subject)) state["push_bound"] = true;
  return state;
}

bool Consumer::is_abandoned(Nanos now) const {
  return settings_.idle_max != Nanos{} && now - used_at_ > settings_.idle_max;
}

bool Consumer::is_idle() {
  return pulls_.empty() && pending_.empty() && !has_progressed_ && settings_.idle_max == Nanos{} &&
         (!is_pushed() || lacks_subscriber());
}

bool Consumer::wants(std::uint64_t sequence, std::string_view subject) const {
  return sequence <= lasts_end_ ? lasts_.contains(sequence) : passes(settings_.filter, subject);
}

std::uint64_t Consumer::count_unsent() {
  if (settings_.filter.empty() && looked_ >= lasts_end_) {
    if (const auto count = store_.count(looked_)) return *count;
  }
  const std::uint64_t removals = store_.removals(looked_);
  if (std::exchange(removals_, removals) != removals || counted_ <= looked_) {
    counted_ = looked_;
    unsent_ = 0;
  }
  store_.visit(counted_, [&](std::uint64_t sequence, std::string_view subject) {
    unsent_ += wants(sequence, subject);
    counted_ = sequence;
    return true;
  });
  return unsent_;
}

// ---- acknowledgements ----

Nanos Consumer::patience_for(const Pending& pending) const {
  const std::vector<Nanos>& all = settings_.patiences;
  return all[std::clamp<std::size_t>(pending.deliveries, 1, all.size()) - 1];
}

void Consumer::await_acknowledgement(Pending& pending, Nanos due) {
  pending.due = due;
  due_ = std::min(due_, due);
}

void Consumer::finish(std::uint64_t sequence, bool is_done) {
  pending_.erase(sequence);
  again_.erase(sequence);
  store_.settle(sequence, is_done);
  has_progressed_ = true;
}

// Nobody has got the message, since the client of that pull has gone.
void Consumer::take_back(std::uint64_t sequence, std::string_view subject, Nanos now) {
  std::erase_if(pulls_, [&](const Pull& pull) { return pull.to.subject == subject; });
  const auto found = pending_.find(sequence);
  if (is_pushed() || found == pending_.end() || found->second.due == kNever) return;
  found->second.deliveries -= found->second.deliveries > 0;
  await_acknowledgement(found->second, now);
}

void Consumer::on_acknowledgement(std::uint64_t sequence, std::string_view verdict, Nanos now) {
  if (verdict.starts_with(kGoneVerdict)) {
    return take_back(sequence, verdict.substr(kGoneVerdict.size()), now);
  }
  used_at_ = now;
  const auto found = pending_.find(sequence);
  if (verdict.starts_with("-NAK") || verdict.starts_with("+WPI")) {
    if (found == pending_.end()) return;
    const Json asked = parse_object(verdict.substr(4));
    again_.erase(sequence);
    return await_acknowledgement(found->second,
                                 now + (verdict[0] == '-' ? Nanos(Fields(asked).count("delay"))
                                                          : patience_for(found->second)));
  }
  const bool is_positive =
      verdict.empty() || verdict == "+ACK" || verdict == "+OK" || verdict.starts_with("+NXT");
  while (is_positive && settings_.acks == Acks::kAll && !pending_.empty() &&
         pending_.begin()->first < sequence) {
    finish(pending_.begin()->first, true);
  }
  if (found != pending_.end() && (is_positive || verdict.starts_with("+TERM"))) {
    finish(sequence, true);
  }
}

void Consumer::find_late(Nanos now) {
  if (now < due_) return;
  due_ = kNever;
  for (auto at = pending_.begin(); at != pending_.end();) {
    auto& [sequence, pending] = *at++;
    if (pending.due > now) {
      due_ = std::min(due_, pending.due);
    } else if (settings_.deliveries_max != 0 && pending.deliveries >= settings_.deliveries_max) {
      finish(std::uint64_t{sequence}, false);
    } else {
      pending.due = kNever;
      again_.insert(sequence);
    }
  }
}

// ---- delivery ----

const Entry* Consumer::next_entry() {
  while (!again_.empty()) {
    const std::uint64_t sequence = *again_.begin();
    if (const Entry* const entry = store_.get(sequence)) return entry;
    if (store_.has(sequence)) return nullptr;
    finish(sequence, false);
  }
  if (settings_.acks != Acks::kNone && pending_.size() >= settings_.pending_max) return nullptr;
  for (;;) {
    std::uint64_t next = 0;
    store_.visit(looked_, [&](std::uint64_t sequence, std::string_view subject) {
      (wants(sequence, subject) ? next : looked_) = sequence;
      return next == 0;
    });
    if (next == 0) return nullptr;
    const Entry* const entry = store_.get(next);
    if (entry != nullptr || store_.has(next)) return entry;
  }
}

OwnedMessage Consumer::message_of(const Entry& entry) const {
  OwnedMessage message{.headers = entry.headers, .shown = entry.subject};
  if (settings_.is_headers_only) {
    add_header(message.headers, "Nats-Msg-Size", cat(entry.data.size()));
  } else {
    message.data = entry.data;
  }
  return message;
}

void Consumer::deliver(const Entry& entry, OwnedMessage message, const ReplyTo& to, Nanos now) {
  const std::uint64_t sequence = entry.sequence;
  ++deliveries_;
  if (again_.erase(sequence) == 0) {
    if (sequence <= counted_ && unsent_ > 0) --unsent_;
    delivered_ = looked_ = std::max(looked_, sequence);
    delivered_time_ = entry.time;
    store_.on_delivered(sequence);
  }
  std::uint64_t attempt = 1;
  if (settings_.acks != Acks::kNone) {
    Pending& pending =
        pending_.try_emplace(sequence, Pending{deliveries_, entry.earlier_attempts}).first->second;
    attempt = ++pending.deliveries;
    await_acknowledgement(pending, now + patience_for(pending));
  }
  message.reply = cat(kAckPrefix, stream_, ".", name_, ".", attempt, ".", sequence, ".",
                      deliveries_, ".", entry.time.count, ".", count_unsent());
  outlet_.send(to, std::move(message));
  has_progressed_ = true;
  sent_at_ = now;
}

void Consumer::send_heartbeat(const ReplyTo& to) {
  std::string headers = status_headers("100 Idle Heartbeat");
  add_header(headers, "Nats-Last-Consumer", cat(deliveries_));
  add_header(headers, "Nats-Last-Stream", cat(delivered_));
  if (!flow_subject_.empty()) add_header(headers, "Nats-Consumer-Stalled", flow_subject_);
  outlet_.send(to, {.headers = std::move(headers)});
}

Nanos Consumer::poll(Nanos now) {
  follow_generation();
  find_late(now);
  const Nanos next = is_pushed() ? poll_push(now) : poll_pulls(now);
  return std::min(next, due_);
}

Nanos Consumer::poll_push(Nanos now) {
  if (!outlet_.hears_push(settings_.deliver_subject)) return now + kLookInterval;
  used_at_ = now;
  const ReplyTo to{settings_.deliver_subject};
  for (std::size_t sent = 0; unanswered_bytes_ < 2 * kFlowWindowBytes; ++sent) {
    if (sent == kDeliveriesAtOnce) return now;
    if (!outlet_.has_room()) return now + milliseconds(1);
    const Entry* const entry = next_entry();
    if (entry == nullptr) break;
    OwnedMessage message = message_of(*entry);
    if (settings_.has_flow_control) unanswered_bytes_ += message.view().size() + 64;
    deliver(*entry, std::move(message), to, now);
    if (unanswered_bytes_ < kFlowWindowBytes || !flow_subject_.empty()) continue;
    flow_subject_ = cat("$JS.FC.", stream_, ".", name_, ".", deliveries_);
    outlet_.send(to,
                 {.reply = flow_subject_, .headers = status_headers("100 FlowControl Request")});
  }
  if (settings_.heartbeat == Nanos{}) return kNever;
  if (now - sent_at_ >= settings_.heartbeat) {
    send_heartbeat(to);
    sent_at_ = now;
  }
  return sent_at_ + settings_.heartbeat;
}

// ---- pulls ----

void Consumer::on_pull(const ReplyTo& to, std::string_view request, Nanos now) {
  const auto refuse = [&](std::string_view status) {
    outlet_.send(to, {.headers = status_headers(status)});
  };
  used_at_ = now;
  Pull pull{.to = to};
  if (!parse_count(request, pull.messages)) {
    const Json json = parse_object(request);
    Fields fields(json);
    pull.messages = fields.count("batch");
    pull.bytes = fields.count("max_bytes");
    pull.is_hasty = fields.flag("no_wait");
    if (fields.count("expires") != 0) pull.expires = now + Nanos(fields.count("expires"));
    if (fields.count("idle_heartbeat") != 0) {
      pull.heartbeat = std::max(Nanos(fields.count("idle_heartbeat")), milliseconds(10));
      pull.heartbeat_at = now + pull.heartbeat;
    }
    if (!fields.are_right()) return refuse("400 Bad Request");
    if (pull.expires != kNever && 2 * fields.count("idle_heartbeat") > fields.count("expires")) {
      return refuse("400 Bad Request - heartbeat value too large");
    }
  }
  pull.messages = std::max<std::uint64_t>(pull.messages, 1);
  if (is_pushed()) return refuse("409 Consumer is push based");
  if (settings_.batch_max != 0 && pull.messages > settings_.batch_max) {
    return refuse(cat("409 Exceeded MaxRequestBatch of ", settings_.batch_max));
  }
  if (settings_.pull_time_max != Nanos{} && pull.expires != kNever &&
      pull.expires - now > settings_.pull_time_max) {
    return refuse("409 Exceeded MaxRequestExpires of " +
                  absl::FormatDuration(absl::Nanoseconds(settings_.pull_time_max.count)));
  }
  if (settings_.pull_bytes_max != 0 && pull.bytes > settings_.pull_bytes_max) {
    return refuse(cat("409 Exceeded MaxRequestMaxBytes of ", settings_.pull_bytes_max));
  }
  if (pulls_.size() >= settings_.pulls_max) poll(now);
  if (pulls_.size() >= settings_.pulls_max) return refuse("409 Exceeded MaxWaiting");
  pulls_.push_back(std::move(pull));
}

void Consumer::end_pull(const Pull& pull, std::string_view status) {
  std::string headers = status_headers(status);
  if (!status.starts_with("404")) {
    add_header(headers, "Nats-Pending-Messages", cat(pull.messages));
    add_header(headers, "Nats-Pending-Bytes", cat(pull.bytes));
  }
  outlet_.send(pull.to, {.headers = std::move(headers)});
}

void Consumer::dismiss(std::string_view status) {
  for (const Pull& pull : std::exchange(pulls_, {})) end_pull(pull, status);
}

// The pulls take turns, with one message each.
Nanos Consumer::poll_pulls(Nanos now) {
  std::erase_if(pulls_, [&](const Pull& pull) { return !outlet_.hears_pull(pull.to); });
  if (!pulls_.empty()) used_at_ = now;
  for (std::size_t sent = 0; !pulls_.empty(); ++sent) {
    if (sent == kDeliveriesAtOnce) return now;
    if (!outlet_.has_room()) return now + milliseconds(1);
    const Entry* const entry = next_entry();
    if (entry == nullptr) break;
    Pull pull = std::move(pulls_.front());
    pulls_.pop_front();
    OwnedMessage message = message_of(*entry);
    const std::size_t bytes = message.view().size() + message.shown.size();
    if (pull.bytes != 0 && bytes >= pull.bytes) {
      end_pull(pull, "409 Message Size Exceeds MaxBytes");
      continue;
    }
    deliver(*entry, std::move(message), pull.to, now);
    if (pull.bytes != 0) pull.bytes -= bytes;
    if (pull.heartbeat != Nanos{}) pull.heartbeat_at = now + pull.heartbeat;
    pull.is_served = true;
    if (--pull.messages > 0) pulls_.push_back(std::move(pull));
  }
  Nanos next = kNever;
  for (Pull& pull : pulls_) {
    if (pull.is_hasty && !pull.is_served && pull.expires == kNever) {
      end_pull(pull, "404 No Messages");
    } else if (now >= pull.expires || (pull.is_hasty && pull.is_served)) {
      end_pull(pull, "408 Request Timeout");
    } else {
      if (now >= pull.heartbeat_at) {
        send_heartbeat(pull.to);
        pull.heartbeat_at = now + pull.heartbeat;
      }
      next = std::min({next, pull.expires, pull.heartbeat_at});
      continue;
    }
    pull.messages = 0;
  }
  std::erase_if(pulls_, [](const Pull& pull) { return pull.messages == 0; });
  return next;
}

}  // namespace ringroad::gateway
