#include "tools/ringroad-gateway/jetstream/consumer.h"

#include "absl/time/time.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-gateway/jetstream/stored_message.h"

namespace ringroad::gateway {
namespace {

using machine::Verdict;

constexpr std::size_t kFlowWindowBytes = 2 << 20;
// Beyond it acknowledgements are dropped, and their messages come again.
constexpr std::size_t kBatchesWaitingMax = 512;
// A push consumer counts as bound for so long after a gateway has last said so.
constexpr Nanos kBoundTime = seconds(3);
// After a push that reached nobody. A subscriber without rights would otherwise cause a busy loop.
constexpr Nanos kPushPause = seconds(1);

}  // namespace

std::optional<machine::Settlement> read_verdict(std::uint64_t sequence, std::uint32_t attempt,
                                                std::string_view text) {
  machine::Settlement settlement{.position = sequence, .attempt = attempt, .delay = {}};
  if (text.starts_with("-NAK")) {
    const std::string_view delay = text.substr(std::min<std::size_t>(text.size(), 5));
    const Json json = parse_object(delay);
    settlement.verdict = Verdict::kRetry;
    settlement.delay = parse_duration(delay).value_or(Nanos(Fields(json).count("delay")));
  } else if (text.starts_with(kGoneVerdict)) {
    settlement.verdict = Verdict::kUntried;
  } else if (text.starts_with("+WPI")) {
    settlement.verdict = Verdict::kWorking;
  } else if (text.starts_with(kTermVerdict)) {
    settlement.verdict = Verdict::kDead;
    settlement.error = bytes_in("its consumer terminated it");
  } else if (!text.empty() && text != "+ACK" && text != "+OK" && !text.starts_with("+NXT")) {
    return std::nullopt;
  }
  // In NATS these also hold if the message was delivered again meanwhile.
  if (settlement.verdict == Verdict::kRetry || settlement.verdict == Verdict::kWorking)
    settlement.attempt = 0;
  return sequence == 0 ? std::nullopt : std::optional(settlement);
}

std::string Pull::read(std::string_view request, const ConsumerSettings& settings, Nanos now) {
  if (!parse_count(request, messages)) {
    const Json json = parse_object(request);
    Fields fields(json);
    messages = fields.count("batch");
    bytes = fields.count("max_bytes");
    is_hasty = fields.flag("no_wait");
    if (fields.count("expires") != 0) expires = now + Nanos(fields.count("expires"));
    if (fields.count("idle_heartbeat") != 0) {
      heartbeat = std::max(Nanos(fields.count("idle_heartbeat")), milliseconds(10));
      heartbeat_at = now + heartbeat;
    }
    if (!fields.are_right()) return "400 Bad Request";
    if (expires != kNever && 2 * fields.count("idle_heartbeat") > fields.count("expires")) {
      return "400 Bad Request - heartbeat value too large";
    }
  }
  messages = std::max<std::uint64_t>(messages, 1);
  if (!settings.deliver_subject.empty()) return "409 Consumer is push based";
  if (settings.batch_max != 0 && messages > settings.batch_max) {
    return cat("409 Exceeded MaxRequestBatch of ", settings.batch_max);
  }
  if (settings.pull_time_max != Nanos{} && expires != kNever &&
      expires - now > settings.pull_time_max) {
    return "409 Exceeded MaxRequestExpires of " +
           absl::FormatDuration(absl::Nanoseconds(settings.pull_time_max.count));
  }
  if (settings.pull_bytes_max != 0 && bytes > settings.pull_bytes_max) {
    return cat("409 Exceeded MaxRequestMaxBytes of ", settings.pull_bytes_max);
  }
  return "";
}

Consumer::Consumer(agent::Line& line, agent::Appenders& appenders, const std::string& gateway,
                   Outlet& outlet, ConsumerShares& shares, const Stream& stream,
                   ConsumerPointer record, std::function<void()> on_missing,
                   std::function<void()> on_unused, Advise advise)
    : line_(line),
      outlet_(outlet),
      shares_(shares),
      stream_key_(stream.key()),
      record_(std::move(record)),
      on_missing_(std::move(on_missing)),
      on_unused_(std::move(on_unused)),
      advise_(std::move(advise)),
      reader_(std::make_shared<agent::GroupReader>(line, appenders, gateway, stream_key_,
                                                   record_->name, static_cast<Host&>(*this))),
      sent_at_(line.now()) {
  describe_tag_ =
      line_.ask({.request = {.kind = machine::Kind::kDescribeGroup,
                             .key = bytes_in(stream_key_),
                             .end = bytes_in(record_->name)},
                 .consistency = DIST_REGISTRY_STALE},
                [this](const auto& end) {
                  if (machine::GroupItem group; end.reader().take(group) && last_number_ == 0) {
                    last_number_ = group.deliveries;
                    last_sequence_ = group.delivered;
                  }
                });
}

Consumer::~Consumer() {
  if (is_subscribed_) reader_->touch(Nanos{1}, shares_.lease);
  reader_->close();
  line_.cancel(timer_);
  line_.forget(describe_tag_);
}

// ---- what clients say ----

void Consumer::change(ConsumerPointer record) {
  record_ = std::move(record);
  touch_at_ = {};
  wake();
}

void Consumer::on_pull(const std::string& to, std::string_view request, std::uint64_t client) {
  Pull pull{.to = to};
  const Nanos now = line_.now();
  std::string status = pull.read(request, settings(), now);
  const auto is_full = [&] {
    return pulls_.size() >= settings().pulls_max &&
           pulls_.size() - std::ranges::count(pulls_, 0U, &Pull::messages) >= settings().pulls_max;
  };
  if (is_full()) {
    checks_inboxes_ = true;
    poll_pulls(now);
  }
  if (status.empty() && (is_full() || !shares_.pulls.has_space_for(client)))
    status = "409 Exceeded MaxWaiting";
  if (!status.empty()) return outlet_.send(to, {.headers = status_headers(status)});
  if (pull.is_hasty) pull.check = reader_->check();
  pull.claim = shares_.pulls.claim(client);
  pulls_.push_back(std::move(pull));
  checks_inboxes_ = true;
  wake();
}

void Consumer::on_acknowledgement(std::uint64_t sequence, std::uint32_t attempt,
                                  std::uint64_t time_ns, std::string_view verdict,
                                  const std::string& reply, std::uint64_t client) {
  if (reader_->batches_waiting() > kBatchesWaitingMax) return;
  if (verdict.starts_with(kGoneVerdict)) {
    if (settings().acks != ConsumerSettings::Acks::kNone) push_at_ = line_.now() + kPushPause;
    for (Pull& pull : pulls_) {
      if (pull.to == verdict.substr(kGoneVerdict.size())) pull.messages = 0;
    }
  }
  // A restored cluster uses sequence numbers again, so the message's time has to match, too.
  const bool was_restored = line_.history() > 1;
  if (const auto settlement = read_verdict(sequence, attempt, verdict))
    reader_->settle(*settlement, was_restored ? time_ns : 0);
  wake();
  if (reply.empty()) return;
  if (verdict.starts_with("+NXT"))
    return on_pull(reply, verdict.substr(std::min(verdict.size(), 5UL)), client);
  // After a timeout the client gets no answer: some take any answer for a confirmation.
  reader_->after_settled([&outlet = outlet_, reply](dist_registry_error_t error) {
    if (error == DIST_REGISTRY_OK) outlet.send(reply, {});
    if (error == DIST_REGISTRY_NOT_FOUND)
      outlet.send(reply, {.headers = std::string(kNoResponders)});
  });
}

void Consumer::on_flow_answer() {
  unanswered_bytes_ = 0;
  flow_subject_.clear();
  wake();
}

Future<dist_registry_error_t> Consumer::flush() {
  checks_inboxes_ = true;
  poll();
  Future<dist_registry_error_t> flushed;
  reader_->after_settled(flushed.setter());
  return flushed;
}

// ---- timers ----

void Consumer::wake_at(Nanos time) {
  if (time >= timer_.first) return;
  line_.cancel(timer_);
  timer_ = line_.at(time, [this] {
    timer_ = {kNever, 0};
    poll();
  });
}

void Consumer::poll() {
  const Nanos now = line_.now();
  wake_at(is_pushed() ? poll_push(now) : poll_pulls(now));
  reader_->poll();
  if (!has_clients()) on_unused_();
}

// Returns when the next one is due.
Nanos Consumer::touch(Nanos now) {
  const bool is_bound = shares_.lease != machine::kNoLease && reader_->bound_by() == shares_.lease;
  if (is_bound && touch_at_ != Nanos{}) return kNever;
  if (now < touch_at_) return touch_at_;
  Nanos interval = is_pushed() ? kBoundTime / 3 : kNever;
  if (settings().idle_max != Nanos{})
    interval = std::clamp(settings().idle_max / 4, milliseconds(20), interval);
  if (interval == kNever) return kNever;
  const auto is_heard = [this](const Pull& pull) { return outlet_.hears_pull(pull.to); };
  if (is_pushed() || std::ranges::any_of(pulls_, is_heard))
    reader_->touch(is_pushed() ? kBoundTime : Nanos{}, shares_.lease);
  return touch_at_ = now + interval;
}

Nanos Consumer::poll_push(Nanos now) {
  const bool was_subscribed = std::exchange(
      is_subscribed_, outlet_.hears_push(settings().deliver_subject, settings().deliver_group));
  if (was_subscribed && !is_subscribed_) {
    reader_->touch(Nanos{1}, shares_.lease);
    touch_at_ = {};
    on_flow_answer();
  }
  if (!is_subscribed_) return kNever;
  if (settings().heartbeat == Nanos{}) return touch(now);
  if (now - sent_at_ >= settings().heartbeat) {
    send_heartbeat(settings().deliver_subject);
    sent_at_ = now;
  }
  return std::min(touch(now), sent_at_ + settings().heartbeat);
}

// A pull does not expire while messages for it are being counted.
//
// A client that reconnects has no subscription for a while, and does not repeat its pull. So, as in
// nats-server, such a pull is dropped only by a message, a heartbeat, a new pull or a request for
// the consumer's state, or here after a minute or two. Meanwhile it does not keep the consumer
// active.
Nanos Consumer::poll_pulls(Nanos now) {
  const bool checks_inboxes = std::exchange(checks_inboxes_, false);
  const bool sweeps = now >= sweep_at_;
  if (sweeps) sweep_at_ = now + seconds(60);
  Nanos next = pulls_.empty() ? kNever : std::min(touch(now), sweep_at_);
  for (Pull& pull : pulls_) {
    if (sweeps && std::exchange(pull.was_unheard, !outlet_.hears_pull(pull.to)) && pull.was_unheard)
      pull.messages = 0;
    if ((checks_inboxes || now >= pull.heartbeat_at) && !outlet_.hears_pull(pull.to))
      pull.messages = 0;
    if (now >= pull.expires && pull.planned == 0) end_pull(pull, "408 Request Timeout");
    if (pull.messages == 0) continue;
    if (now >= pull.heartbeat_at) {
      send_heartbeat(pull.to);
      pull.heartbeat_at = now + pull.heartbeat;
    }
    next = std::min({next, pull.planned == 0 ? pull.expires : kNever, pull.heartbeat_at});
  }
  std::erase_if(pulls_, [](const Pull& pull) { return pull.messages == 0 && pull.planned == 0; });
  return next;
}

void Consumer::send_heartbeat(const std::string& to) {
  std::string headers = status_headers("100 Idle Heartbeat");
  add_header(headers, "Nats-Last-Consumer", cat(last_number_));
  add_header(headers, "Nats-Last-Stream", cat(last_sequence_));
  if (!flow_subject_.empty()) add_header(headers, "Nats-Consumer-Stalled", flow_subject_);
  outlet_.send(to, {.headers = std::move(headers)});
}

void Consumer::end_pull(Pull& pull, std::string_view status) {
  if (pull.messages != 0) outlet_.send(pull.to, {.headers = pull.status(status)});
  pull.messages = 0;
}

std::string Pull::status(std::string_view text) const {
  std::string headers = status_headers(text);
  if (text.starts_with("404")) return headers;
  add_header(headers, "Nats-Pending-Messages", cat(messages));
  add_header(headers, "Nats-Pending-Bytes", cat(bytes));
  return headers;
}

void Consumer::dismiss(std::string_view status) {
  for (Pull& pull : pulls_) end_pull(pull, status);
}

// ---- deliveries ----

OwnedMessage Consumer::message_of(const agent::Delivery& delivery) const {
  const auto& [offer, entry, number, remaining] = delivery;
  StoredMessage stored = StoredMessage::of(entry, stream_key_);
  OwnedMessage message{
      .reply = cat(kAckPrefix, record_->stream, ".", record_->name, ".", offer.attempt, ".",
                   offer.position, ".", number, ".", entry.time_ns, ".", remaining),
      .headers = std::move(stored.headers),
      .shown = std::string(stored.subject),
      .origin = stream_key_.substr(2)};
  if (settings().is_headers_only) {
    add_header(message.headers, "Nats-Msg-Size", cat(stored.data.size()));
  } else {
    message.data = stored.data;
  }
  return message;
}

std::size_t Consumer::wanted() {
  if (is_subscribed_ && line_.now() < push_at_) {
    wake_at(push_at_);
    return 0;
  }
  std::size_t count =
      is_subscribed_ && unanswered_bytes_ < 2 * kFlowWindowBytes ? machine::kTakenMax : 0;
  for (const Pull& pull : pulls_)
    count += std::min<std::uint64_t>(pull.messages, machine::kTakenMax);
  if (count == 0 || outlet_.has_room()) return count;
  wake_at(line_.now() + milliseconds(1));
  return 0;
}

bool Consumer::may_wait() {
  if (waiting_read_ == nullptr && shares_.waiting_reads.has_space_for(stream_key_))
    waiting_read_ = shares_.waiting_reads.claim(stream_key_);
  return waiting_read_ != nullptr;
}

// The pulls take turns, with one message each.
std::size_t Consumer::choose(std::span<const agent::Delivery> offered) {
  checks_inboxes_ = true;
  poll();
  if (is_pushed()) return is_subscribed_ ? offered.size() : 0;
  for (std::size_t passed = 0; plan_.size() < offered.size() && passed++ < pulls_.size();) {
    const auto pull = pulls_.begin();
    pulls_.splice(pulls_.end(), pulls_, pull);
    if (pull->planned == pull->messages || pull->is_too_small) continue;
    std::uint64_t bytes = 0;
    if (pull->bytes != 0) {
      const OwnedMessage message = message_of(offered[plan_.size()]);
      bytes = message.view().size() + message.shown.size();
      pull->is_too_small = pull->planned_bytes + bytes > pull->bytes;
      if (pull->is_too_small) continue;
    }
    ++pull->planned;
    pull->planned_bytes += bytes;
    plan_.emplace_back(pull, bytes);
    passed = 0;
  }
  return plan_.size();
}

void Consumer::push(OwnedMessage message) {
  if (settings().has_flow_control) unanswered_bytes_ += message.view().size();
  outlet_.send(settings().deliver_subject, std::move(message));
  if (unanswered_bytes_ < kFlowWindowBytes || !flow_subject_.empty()) return;
  flow_subject_ = cat("$JS.FC.", record_->stream, ".", record_->name, ".", last_number_);
  outlet_.send(settings().deliver_subject,
               {.reply = flow_subject_, .headers = status_headers("100 FlowControl Request")});
}

void Consumer::on_delivered(std::span<agent::Delivery> delivered) {
  const auto plan = std::exchange(plan_, {});
  if (!delivered.empty()) sent_at_ = line_.now();
  const bool is_heard =
      is_pushed() && outlet_.hears_push(settings().deliver_subject, settings().deliver_group);
  for (std::size_t i = 0; i < delivered.size(); ++i) {
    const machine::OfferItem& offer = delivered[i].offer;
    last_number_ = delivered[i].number;
    last_sequence_ = std::max(last_sequence_, offer.position);
    if (plan.empty() && is_heard) {
      push(message_of(delivered[i]));
    } else if (plan.empty() || plan[i].first->messages == 0) {
      reader_->settle({offer.position, offer.attempt, Verdict::kUntried});
    } else {
      Pull& pull = *plan[i].first;
      outlet_.send(pull.to, message_of(delivered[i]));
      pull.is_served = true;
      if (pull.heartbeat != Nanos{}) pull.heartbeat_at = sent_at_ + pull.heartbeat;
      pull.bytes -= plan[i].second;
      pull.messages = plan[i].second != 0 && pull.bytes == 0 ? 0 : pull.messages - 1;
      if (pull.messages == 0 && pull.bytes != 0)
        outlet_.send(pull.to, {.headers = pull.status("409 Batch Completed")});
    }
  }
  for (Pull& pull : pulls_) {
    if (std::exchange(pull.is_too_small, false) && delivered.size() == plan.size())
      end_pull(pull, "409 Message Size Exceeds MaxBytes");
    if (pull.is_hasty && pull.planned != 0 && pull.messages != 0) pull.check = reader_->check();
    pull.planned = pull.planned_bytes = 0;
  }
  wake();
}

void Consumer::report_spent(std::span<const agent::Delivery> spent,
                            const std::function<void(bool)>& on_end) {
  std::vector<Advisory> advisories;
  for (const agent::Delivery& one : spent) {
    const DeliveryId last{.deliveries = one.offer.attempt - 1,
                          .stream_sequence = one.offer.position,
                          .time_ns = one.entry.time_ns};
    advisories.push_back(Advisory::of_max_deliveries(*record_, last, line_.wall_clock()));
  }
  advise_(std::move(advisories), on_end);
}

void Consumer::on_empty(std::uint64_t check) {
  for (Pull& pull : pulls_) {
    if (!pull.is_hasty || pull.check > check) continue;
    if (pull.is_served) end_pull(pull, "408 Request Timeout");
    if (pull.expires == kNever) end_pull(pull, "404 No Messages");
  }
  wake();
}

void Consumer::on_error(const agent::Reply& reply) {
  if (reply.error != DIST_REGISTRY_NOT_FOUND) return;
  touch_at_ = {};
  on_missing_();
}

}  // namespace ringroad::gateway
