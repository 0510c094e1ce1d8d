#include "consensus/agent/group_reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include "consensus/agent/burial.h"
#include "dataplane/base/gateway_name.h"

namespace ringroad::agent {
namespace {

using machine::Verdict;

// The winner of a race waits up to so long for the loser, which may be on a slower node.
constexpr Nanos kYieldTime = milliseconds(30), kYieldStep = milliseconds(1);
constexpr Nanos kPollInterval = milliseconds(500);
constexpr std::size_t kReadAheadBytesMax = 1 << 20;
constexpr std::size_t kOfferBytesMax = 16, kBatchSettlements = 1024;
constexpr std::string_view kSpentError =
    "a client of NATS did not acknowledge it within max_deliver";

bool ends_entry(const machine::Settlement& one) {
  return one.verdict == Verdict::kDone || one.verdict == Verdict::kDead;
}

StoredEntry* entry_at(Fetched& fetched, std::uint64_t position) {
  const auto at = std::ranges::lower_bound(fetched.entries, position, {}, &StoredEntry::position);
  return at != fetched.entries.end() && at->position == position ? &*at : nullptr;
}

}  // namespace

// ---- settlements ----

GroupReader::Batch& GroupReader::open_batch() {
  if (batches_.empty() || batches_.back().is_sent || batches_.back().restores != line_.restores() ||
      batches_.back().settlements.size() == kBatchSettlements) {
    batches_.emplace_back().restores = line_.restores();
  }
  return batches_.back();
}

// An entry that goes back comes before new ones.
void GroupReader::settle(const machine::Settlement& settlement, std::uint64_t entry_time_ns) {
  open_batch().settlements.push_back({settlement, entry_time_ns});
  if (settlement.verdict == Verdict::kRetry) wait_for_settlements();
}

void GroupReader::touch(Nanos subscribed_for, machine::LeaseId lease) {
  Batch& batch = open_batch();
  if (subscribed_for == Nanos{}) return;
  batch.subscribed_for = subscribed_for;
  batch.subscriber = lease;
  bound_by_ = machine::kNoLease;
}

void GroupReader::after_settled(OnSettled on_settled) {
  if (batches_.empty()) return on_settled(DIST_REGISTRY_OK);
  batches_.back().waiters.push_back(std::move(on_settled));
}

void GroupReader::wait_for_settlements() {
  if (batches_before_round_ == 0) batches_before_round_ = batches_.size();
}

// One at a time, so that they keep their order. Only a job's entry says who waits for its result.
void GroupReader::begin_batch() {
  if (batches_.empty() || std::exchange(batches_.front().is_sent, true)) return;
  std::set<std::uint64_t> positions;
  const bool has_jobs = is_of_queue();
  Fetch fetch{.stream = stream_, .wants_data = false};
  for (const auto& [one, entry_time_ns] : batches_.front().settlements) {
    fetch.wants_data |= has_jobs && one.verdict == Verdict::kDead;
    if (entry_time_ns != 0 || (has_jobs && ends_entry(one)))
      positions.insert(std::clamp<std::uint64_t>(one.position, 1, machine::kKeptBytesMax));
  }
  for (const std::uint64_t at : positions) {
    if (fetch.ranges.empty() || fetch.ranges.back().second + 1 != at)
      fetch.ranges.emplace_back(at, 0);
    fetch.ranges.back().second = at;
  }
  fetch_entries(line_, fetch, [self = shared_from_this()](Fetched fetched) {
    if (fetched.error != DIST_REGISTRY_OK) return self->end_batch(fetched.error);
    self->bury_given_up(std::make_shared<Fetched>(std::move(fetched)));
  });
}

// Takes the agents' jobs that have failed out of the batch, one at a time, and then sends the rest.
// One whose dead letter has no space is delivered again.
void GroupReader::bury_given_up(const std::shared_ptr<Fetched>& fetched) {
  auto& settlements = batches_.front().settlements;
  const auto dead = std::ranges::find_if(settlements, [&](const QueuedSettlement& one) {
    const StoredEntry* const job = entry_at(*fetched, one.settlement.position);
    return one.settlement.verdict == Verdict::kDead && job != nullptr && is_agents_job(*job) &&
           (one.entry_time_ns == 0 || one.entry_time_ns == job->time_ns);
  });
  if (dead == settlements.end() || batches_.front().restores != line_.restores())
    return send_batch(fetched->entries);
  const machine::Settlement end = dead->settlement;
  settlements.erase(dead);
  bury(fetched->id, *entry_at(*fetched, end.position), end.attempt, text_in(end.error),
       [self = shared_from_this(), fetched](bool) { self->bury_given_up(fetched); });
}

// What does not fit stays in the batch.
void GroupReader::send_batch(const std::vector<StoredEntry>& entries) {
  Batch& batch = batches_.front();
  Buffer value;
  auto next = batch.settlements.begin();
  for (; next != batch.settlements.end() && value.size() <= line_.inline_bytes_max(); ++next) {
    const auto& [one, entry_time_ns] = *next;
    const auto entry = std::ranges::lower_bound(entries, one.position, {}, &StoredEntry::position);
    const bool is_found = entry != entries.end() && entry->position == one.position;
    if (entry_time_ns != 0 && (!is_found || entry->time_ns != entry_time_ns)) continue;
    // The queue keeps a job's result even if no submitter waits for it.
    if (!is_found || !ends_entry(one) || !is_of_queue() ||
        (entry->results == 0 && !is_agents_job(*entry))) {
      machine::append_item(one, value);
      continue;
    }
    const std::string results = results_name(entry->results, entry->sender);
    const Buffer result =
        encode(Entry{.time_ns = static_cast<std::uint64_t>(line_.wall_clock().count),
                     .id = entry->id,
                     .attempt = static_cast<std::uint16_t>(one.attempt),
                     .is_failure = !one.error.empty(),
                     .sender = bytes_in(name_),
                     .body = one.error});
    machine::append_item(
        machine::Settlement{one.position, one.attempt, one.verdict, bytes_in(results), result},
        value);
  }
  batch.settlements.erase(batch.settlements.begin(), next);
  acknowledge(std::move(value));
}

// A command that has used up its work answers with `more`, and counts the settlements it has done.
void GroupReader::acknowledge(Buffer settlements) {
  const Batch& batch = batches_.front();
  if (batch.restores != line_.restores()) return end_batch(DIST_REGISTRY_SESSION_UNKNOWN);
  const auto sent = std::make_shared<const Buffer>(std::move(settlements));
  const auto on_end = [self = shared_from_this(), sent](const RegistryEnd& end) {
    const machine::Answer answer = end.reader().answer();
    const auto has_touch = [](const Batch& one) { return one.subscribed_for != Nanos{}; };
    if (answer.value == 1 && std::ranges::count_if(self->batches_, has_touch) == 1)
      self->bound_by_ = self->batches_.front().subscriber;
    if (end.error != DIST_REGISTRY_OK || !answer.more) return self->end_batch(end.error);
    Buffer rest;
    std::uint32_t number = 0;
    machine::for_each_item<machine::Settlement>(*sent, [&](const machine::Settlement& one) {
      if (++number > answer.count) machine::append_item(one, rest);
      return true;
    });
    self->acknowledge(std::move(rest));
  };
  line_.ask({.request = {.kind = Kind::kAcknowledge,
                         .key = bytes_in(stream_),
                         .end = bytes_in(group_),
                         .value = *sent,
                         .lease = batch.subscriber,
                         .time = batch.subscribed_for}},
            on_end);
}

void GroupReader::end_batch(dist_registry_error_t error) {
  if (error == DIST_REGISTRY_OK && !batches_.front().settlements.empty()) {
    batches_.front().is_sent = false;
    return begin_batch();
  }
  const std::vector<OnSettled> waiters = std::move(batches_.front().waiters);
  batches_.pop_front();
  if (batches_before_round_ > 0) --batches_before_round_;
  poll();
  for (const OnSettled& waiter : waiters) waiter(error);
}

// ---- rounds ----

std::uint64_t GroupReader::check() {
  if (state_ == State::kWaiting) state_ = State::kIdle;
  wait_for_settlements();
  return ++checks_;
}

void GroupReader::close() {
  host_ = nullptr;
  begin_batch();
  line_.forget(std::exchange(waiting_tag_, 0));
}

std::size_t GroupReader::wanted() {
  if (host_ == nullptr) return 0;
  return std::min<std::size_t>(
      {host_->wanted(), machine::kTakenMax, line_.value_bytes_max() / kOfferBytesMax});
}

RegistryQuestion GroupReader::list_offers(std::size_t count, std::uint64_t from) const {
  return {.request = {.kind = Kind::kListOffers,
                      .key = bytes_in(stream_),
                      .end = bytes_in(group_),
                      .position = machine::LogPosition{from},
                      .limit = static_cast<std::uint32_t>(count)},
          .consistency = DIST_REGISTRY_STALE};
}

void GroupReader::wait_for_offers(std::size_t count, std::uint64_t from) {
  if (waiting_tag_ != 0) return;
  RegistryQuestion question = list_offers(count, from);
  question.flags = host::kWaits;
  waiting_tag_ = line_.ask(question, [self = shared_from_this()](const RegistryEnd& end) {
    self->waiting_tag_ = 0;
    if (self->state_ == State::kWaiting) return self->on_offers(end, 0);
    if (self->ahead_ != nullptr) self->on_offers_ahead(end);
  });
}

void GroupReader::poll() {
  begin_batch();
  if (host_ == nullptr || state_ != State::kIdle || batches_before_round_ > 0) return;
  const std::size_t count = wanted();
  if (count == 0) return;
  const std::uint64_t check = checks_ > checks_answered_ ? checks_ : 0;
  state_ = check == 0 && host_->may_wait() ? State::kWaiting : State::kBusy;
  if (state_ == State::kWaiting) return wait_for_offers(count, 0);
  RegistryQuestion question = list_offers(count, 0);
  if (check != 0) question.consistency = DIST_REGISTRY_LINEARIZABLE;
  line_.ask(question, [self = shared_from_this(), check](const RegistryEnd& end) {
    self->on_offers(end, check);
  });
}

void GroupReader::end_round(Nanos pause) {
  round_.clear();
  discard_ahead();
  if (pause != Nanos{})
    return line_.later(pause, [self = shared_from_this()] { self->end_round({}); });
  state_ = State::kIdle;
  poll();
}

void GroupReader::on_offers(const RegistryEnd& end, std::uint64_t check) {
  state_ = State::kBusy;
  round_restores_ = line_.restores();
  if (host_ == nullptr) return;
  if (end.error != DIST_REGISTRY_OK) {
    // A stale answer may come from before the group was made.
    if (check == 0 && end.error == DIST_REGISTRY_NOT_FOUND) {
      ++checks_;
      return end_round({});
    }
    host_->on_error(Reply::of(end));
    return end_round(Line::kRetryPause);
  }
  machine::AnswerReader reader = end.reader();
  if (!reader.take(seen_)) {
    if (check != 0) host_->on_empty(checks_answered_ = check);
    return end_round(check != 0 || host_->may_wait() ? Nanos{} : kPollInterval);
  }
  if (reader.answer().more) return deliver(false);
  missed_ = reader.next().number;
  if ((seen_.is_contended || yields_until_ != kNever) && seen_.deliveries == last_number_) {
    yields_until_ = std::min(yields_until_, line_.now() + kYieldTime);
    if (line_.now() < yields_until_) return end_round(kYieldStep);
  }
  yields_until_ = kNever;
  may_read_ahead_ = !is_of_queue() && !host_->has_acks() && !seen_.is_contended;
  fetch_offers(reader, wanted(), std::bind_front(&GroupReader::on_fetched, shared_from_this()));
}

void GroupReader::fetch_offers(machine::AnswerReader reader, std::size_t count_max,
                               std::function<void(const Offers&, Fetched)> on_end) {
  Fetch fetch{.stream = stream_,
              .id = machine::StreamId{reader.answer().value},
              .consistency = DIST_REGISTRY_STALE};
  Offers offers;
  for (machine::OfferItem offer; offers.size() < count_max && reader.take(offer);) {
    if (!offer.is_near || offers.empty()) fetch.ranges.emplace_back(offer.position, 0);
    fetch.ranges.back().second = offer.position;
    offers.push_back(offer);
  }
  fetch_entries(line_, fetch,
                [on_end = std::move(on_end), offers = std::move(offers)](Fetched fetched) {
                  on_end(offers, std::move(fetched));
                });
}

// An entry that nobody can get has a round of its own.
void GroupReader::on_fetched(const Offers& offers, Fetched fetched) {
  if (host_ == nullptr) return;
  if (offers.empty() || is_round_outdated()) return end_round({});
  if (fetched.error != DIST_REGISTRY_OK) {
    host_->on_error({.error = fetched.error});
    return end_round(Line::kRetryPause);
  }
  round_stream_ = fetched.id;
  if (host_->reports_spent() && take_spent(offers, fetched)) return reserve_spent();
  for (const machine::OfferItem& offer : offers) {
    StoredEntry* const entry = entry_at(fetched, offer.position);
    if (entry == nullptr) break;
    const bool ends = offer.is_spent || entry->is_lost;
    if (ends && !round_.empty()) break;
    // Its pieces may just have gone with it. It is lost only if it is offered again.
    if (entry->is_lost && std::exchange(maybe_lost_, offer.position) != offer.position) {
      ++checks_;
      return end_round({});
    }
    round_.push_back({offer, std::move(*entry)});
    if (!ends) continue;
    round_.front().offer.is_spent = true;
    return end_spent();
  }
  if (!round_.empty()) return offer_round();
  const std::uint64_t missing = offers.front().position;
  end_round(std::exchange(maybe_deleted_, missing) == missing ? milliseconds(1) : Nanos{});
}

void GroupReader::offer_round() {
  std::uint64_t number = seen_.deliveries, remaining = seen_.remaining;
  for (Delivery& one : round_) {
    remaining -= one.offer.is_new && remaining > 0 ? 1 : 0;
    one.number = ++number;
    one.remaining = remaining;
  }
  const std::size_t offered = round_.size();
  round_.resize(host_->choose(round_));
  if (round_.empty()) {
    host_->on_delivered({});
    return end_round({});
  }
  deliver(true);
  if (round_.size() < offered || !may_read_ahead_ || !host_->may_wait()) return discard_ahead();
  if (ahead_ == nullptr)
    ahead_ = std::make_shared<ReadAhead>(ReadAhead{round_.back().offer.position + 1});
  read_ahead();
}

bool GroupReader::is_agents_job(const StoredEntry& entry) const {
  return is_of_queue() && !entry.sender.starts_with(kGatewayNamePrefix);
}

// Makes a round of the spent entries at the front. An agent's job is alone in its round.
bool GroupReader::take_spent(const Offers& offers, Fetched& fetched) {
  for (const machine::OfferItem& offer : offers) {
    StoredEntry* const entry = entry_at(fetched, offer.position);
    if (!offer.is_spent || entry == nullptr || entry->is_lost) break;
    const bool is_alone = is_agents_job(*entry);
    if (!is_alone || round_.empty()) round_.push_back({offer, std::move(*entry)});
    if (is_alone) break;
  }
  return !round_.empty();
}

void GroupReader::reserve_spent() {
  Buffer offers;
  for (const Delivery& one : round_)
    machine::append_item(machine::OfferItem{one.offer.position, 0, false, false, true}, offers);
  line_.ask(delivery_of(offers), [self = shared_from_this()](const RegistryEnd& end) {
    if (end.error != DIST_REGISTRY_OK) return self->end_round(Line::kRetryPause);
    self->round_.resize(std::min<std::size_t>(end.reader().answer().count, self->round_.size()));
    if (self->round_.empty() || self->host_ == nullptr) return self->end_round({});
    self->host_->report_spent(self->round_, std::bind_front(&GroupReader::on_reported, self));
  });
}

// An agent waits for the end of its job, so that one becomes a dead letter.
void GroupReader::on_reported(bool is_reported) {
  if (!is_reported || is_round_outdated()) return end_round(Line::kRetryPause);
  if (is_agents_job(round_.front().entry)) return end_spent();
  for (const Delivery& one : round_)
    settle({one.offer.position, one.offer.attempt - 1, Verdict::kPassed});
  batches_before_round_ = batches_.size();
  end_round({});
}

void GroupReader::end_spent() {
  if (!is_of_queue()) return deliver(false);
  const Delivery& spent = round_.front();
  bury(round_stream_, spent.entry, spent.offer.attempt - 1,
       spent.entry.is_lost ? "its data is lost" : kSpentError,
       [self = shared_from_this()](bool has_ended) {
         self->end_round(has_ended ? Nanos{} : Line::kRetryPause);
       });
}

void GroupReader::bury(machine::StreamId queue, const StoredEntry& job, std::uint32_t attempt,
                       std::string_view why, std::function<void(bool)> on_end) {
  const std::string headers = job.headers.substr(0, DIST_AGENT_HEADERS_BYTES_MAX);
  const std::string body = headers + job.data;
  const Entry entry{.time_ns = job.time_ns,
                    .id = job.id,
                    .results = job.results,
                    .headers_bytes = static_cast<std::uint16_t>(headers.size()),
                    .sender = bytes_in(job.sender),
                    .body = bytes_in(body)};
  agent::bury(line_, appenders_,
              {.queue = stream_,
               .id = queue,
               .worker = machine::kNoLease,
               .job = {entry, job.position, attempt, {why, false, job.is_lost}},
               .agent = name_},
              std::move(on_end));
}

RegistryQuestion GroupReader::delivery_of(Bytes offers) const {
  return {.request = {.kind = Kind::kDeliver,
                      .key = bytes_in(stream_),
                      .end = bytes_in(group_),
                      .value = offers,
                      .revision = machine::Revision{seen_.deliveries},
                      .after = seen_.id},
          .flags = host_ != nullptr && host_->ignores_drain() ? host::kGoesOn : std::uint8_t{0}};
}

void GroupReader::deliver(bool is_for_host) {
  Buffer offers;
  for (const Delivery& one : round_) machine::append_item(one.offer, offers);
  RegistryQuestion question = delivery_of(offers);
  if (is_for_host) question.request.position = machine::LogPosition{missed_};
  line_.ask(question, [self = shared_from_this(), is_for_host](const RegistryEnd& end) {
    self->on_deliver(end, is_for_host);
  });
}

void GroupReader::on_deliver(const RegistryEnd& end, bool is_for_host) {
  const bool is_ok = end.error == DIST_REGISTRY_OK;
  const machine::Answer answer = end.reader().answer();
  if (!is_ok || answer.count < round_.size() || answer.more) discard_ahead();
  round_.resize(is_ok && is_for_host ? std::min<std::size_t>(answer.count, round_.size()) : 0);
  if (!round_.empty()) last_number_ = round_.back().number;
  if (!round_.empty() && answer.more) yields_until_ = line_.now() + kYieldTime;
  std::uint64_t remaining = answer.value;
  for (auto one = round_.rbegin(); one != round_.rend(); ++one) {
    one->remaining = remaining;
    remaining += one->offer.is_new ? 1 : 0;
    if (host_ == nullptr) settle({one->offer.position, one->offer.attempt, Verdict::kUntried});
  }
  if (host_ != nullptr && is_for_host) host_->on_delivered(round_);
  if (host_ != nullptr && end.error == DIST_REGISTRY_DENIED) host_->on_error(Reply::of(end));
  if (ahead_ == nullptr) return end_round(is_ok ? Nanos{} : Line::kRetryPause);
  seen_.deliveries = last_number_;
  seen_.delivered = round_.back().offer.position;
  seen_.remaining = answer.value;
  round_.clear();
  continue_ahead();
}

// ---- reading ahead. It leaves errors and lost entries to an ordinary round. ----

void GroupReader::read_ahead() {
  std::size_t bytes = 0;
  for (const auto* const part : {&round_, &ahead_->fetched}) {
    for (const Delivery& one : *part) bytes += one.entry.headers.size() + one.entry.data.size();
  }
  const std::size_t held = round_.size() + ahead_->fetched.size(), count = wanted();
  if (!ahead_->is_fetching && held < count && bytes < kReadAheadBytesMax)
    wait_for_offers(count - held, ahead_->next_position);
}

void GroupReader::on_offers_ahead(const RegistryEnd& end) {
  machine::AnswerReader reader = end.reader();
  machine::GroupItem group;
  if (end.error != DIST_REGISTRY_OK || !reader.take(group) || group.id != seen_.id) return;
  ahead_->is_fetching = true;
  fetch_offers(reader, machine::kTakenMax,
               [self = shared_from_this(), ahead = ahead_](const Offers& offers, Fetched fetched) {
                 if (self->ahead_ == ahead) self->on_fetched_ahead(offers, std::move(fetched));
               });
}

// It skips missing entries. If one of them still exists, `deliver` stops before it.
void GroupReader::on_fetched_ahead(const Offers& offers, Fetched fetched) {
  ahead_->is_fetching = false;
  const std::uint64_t from = ahead_->next_position;
  for (const machine::OfferItem& offer : offers) {
    StoredEntry* const entry = entry_at(fetched, offer.position);
    if (fetched.error != DIST_REGISTRY_OK || (entry != nullptr && entry->is_lost)) break;
    if (offer.position < from) continue;
    if (entry != nullptr) ahead_->fetched.push_back({offer, std::move(*entry)});
    ahead_->next_position = offer.position + 1;
  }
  if (round_.empty()) return continue_ahead();
  if (ahead_->next_position != from) read_ahead();
}

// Invariant: the cluster has counted all of the last round.
void GroupReader::continue_ahead() {
  if (is_round_outdated() || ahead_->fetched.size() > wanted()) return end_round({});
  round_ = std::exchange(ahead_->fetched, {});
  if (!round_.empty()) return offer_round();
  if (ahead_->is_fetching) return;
  // If nothing is left before the waiting read's position, the next round can use that read.
  if (seen_.remaining == 0 || ahead_->next_position == seen_.delivered + 1) ahead_ = nullptr;
  end_round({});
}

// The waiting read would not report the entries before its position.
void GroupReader::discard_ahead() {
  if (std::exchange(ahead_, nullptr) != nullptr) line_.forget(std::exchange(waiting_tag_, 0));
}

}  // namespace ringroad::agent
