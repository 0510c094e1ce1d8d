#include "tools/ringroad-gateway/jetstream/topic_store.h"

#include "dataplane/system/clock.h"

namespace ringroad::gateway {
namespace {

constexpr std::size_t kLatestBytesMax = 2 << 20, kIdsBytesMax = 64 << 20, kIdBytes = 160;
constexpr std::size_t kReadersMax = 8;
constexpr std::uint64_t kSkippedMax = 4096;  // beyond it, a new reader is faster
constexpr std::size_t kPolledMax = 4096;
constexpr std::uint64_t kQuickMessagesMax = 1000;  // other requests can wait while these are read
constexpr int kReadPatienceMs = 1000;

std::size_t bytes_in(const Entry& entry) {
  return sizeof entry + entry.subject.size() + entry.headers.size() + entry.data.size();
}

// A follower also gets the live events of its topic. They have no position.
Arrival next_kept(const Source& source, int timeout_ms) {
  for (;;) {
    Arrival message = next_of(source, timeout_ms);
    if (message == nullptr || message->position != 0) return message;
  }
}

}  // namespace

std::optional<dist_agent_stream_info_t> describe(dist_agent_t* agent, dist_agent_stream_t kind,
                                                 const std::string& name) {
  std::optional<dist_agent_stream_info_t> found;
  const dist_agent_error_t error = dist_agent_describe(
      agent, kind, name.c_str(), kClusterPatienceMs,
      [](void* to, const dist_agent_stream_info_t* info) {
        *static_cast<decltype(found)*>(to) = *info;
      },
      &found);
  return error == DIST_AGENT_NOT_FOUND ? dist_agent_stream_info_t{.first = 1} : found;
}

Entry entry_of(const dist_agent_message_t& message) {
  Envelope envelope = decode_envelope(headers_of(message));
  return {.sequence = message.position,
          .subject = std::string(envelope.subject.empty() ? message.name : envelope.subject),
          .headers = std::move(envelope.headers),
          .data = std::string(data_of(message)),
          .time = Nanos(message.time_ns),
          .earlier_attempts = std::max(message.attempt, 1U) - 1};
}

void MessageIds::add(std::string_view id, std::uint64_t sequence, Nanos time) {
  Seen& seen = seen_[std::string(id)];
  if (seen.sequence >= sequence) return;
  seen = {sequence, time};
  order_.emplace_back(time, id);
  bytes_ += kIdBytes + 2 * id.size();
  while (bytes_ > kIdsBytesMax) forget_oldest();
}

std::uint64_t MessageIds::find(const std::string& id, Nanos since) const {
  const auto found = seen_.find(id);
  return found != seen_.end() && found->second.time >= since ? found->second.sequence : 0;
}

void MessageIds::forget_before(Nanos time) {
  while (!order_.empty() && order_.front().first < time) forget_oldest();
}

void MessageIds::forget_oldest() {
  const auto& [time, id] = order_.front();
  if (const auto at = seen_.find(id); at != seen_.end() && at->second.time == time) seen_.erase(at);
  bytes_ -= kIdBytes + 2 * id.size();
  order_.pop_front();
}

Source TopicStore::follow(dist_agent_from_t from, std::uint64_t at) const {
  const dist_agent_follow_t how{.kind = DIST_AGENT_TOPIC, .from = from, .at = at};
  dist_agent_source_t* source = nullptr;
  dist_agent_follow(agent_, topic_.c_str(), &how, kClusterPatienceMs, &source);
  return Source(source);
}

void TopicStore::limit(std::uint64_t first, std::uint64_t messages_max) {
  if (first < purged_) {  // another gateway has seen it begin anew
    begin_anew();
    tail_.reset();
  }
  purged_ = first;
  messages_max_ = messages_max;
  drop_before(first);
  hide_excess(last());
}

void TopicStore::hide_excess(std::uint64_t last) {
  if (messages_max_ != 0 && last > messages_max_) drop_before(last + 1 - messages_max_);
}

void TopicStore::forget() {
  index_ = {};
  lost_.clear();
  subjects_.clear();
  latest_ = {};
  latest_bytes_ = 0;
  readers_.clear();
  read_ = {};
  first_ = std::max<std::uint64_t>(purged_, 1);
}

void TopicStore::begin_anew() {
  purged_ = 0;
  ids_ = {};
  ++generation_;
  forget();
}

void TopicStore::rest() {
  is_followed_ = is_loading_ = false;
  tail_.reset();
  forget();
}

void TopicStore::drop_before(std::uint64_t first) {
  for (; first_ < first && !index_.empty(); ++first_) {
    const auto subject = index_.front();
    if (subject != subjects_.end() && subject->second == first_) subjects_.erase(subject);
    lost_.erase(first_);
    index_.pop_front();
  }
  first_ = std::max(first_, first);
  while (!latest_.empty() && (latest_.size() > index_.size() ||
                              (latest_bytes_ > kLatestBytesMax && latest_.size() > 1))) {
    latest_bytes_ -= bytes_in(latest_.front());
    latest_.pop_front();
  }
}

// A follower has passed these. The topic has dropped them, or else the cluster has lost them.
void TopicStore::skip(std::uint64_t first, std::uint64_t end) {
  if (first >= end) return;
  if (const auto now = describe(agent_, DIST_AGENT_TOPIC, topic_))
    drop_before(std::min(now->first, end));
  for (first = std::max(first, first_); first < end; ++first, ++losses_) {
    lost_.insert(first);
    if (first <= last()) continue;
    index_.push_back(subjects_.end());
    latest_.clear();
    latest_bytes_ = 0;
  }
}

void TopicStore::add(const dist_agent_message_t& message) {
  moved_at_ = monotonic_now();
  if (message.position <= std::exchange(tail_position_, message.position)) begin_anew();
  if (message.position <= last()) return;
  skip(last() + 1, message.position);
  const Entry& entry = latest_.emplace_back(entry_of(message));
  latest_bytes_ += bytes_in(entry);
  index_.push_back(subjects_.insert_or_assign(entry.subject, entry.sequence).first);
  if (const auto id = header_of(entry.headers, kMessageIdHeader)) {
    ids_.add(*id, entry.sequence, entry.time);
  }
  drop_before(first_);  // for the size of `latest_`
  hide_excess(last());
}

void TopicStore::poll() {
  if (tail_ == nullptr) return;
  for (std::size_t i = 0; i < kPolledMax; ++i) {
    const Arrival message = next_kept(tail_, 0);
    if (message == nullptr) return;
    add(*message);
  }
  bell_.ring();
}

// Asks the cluster where the topic begins and ends.
bool TopicStore::look() {
  const auto described = describe(agent_, DIST_AGENT_TOPIC, topic_);
  if (!described) return false;
  if (last() >= described_.last) moved_at_ = monotonic_now();
  if (described->last < last()) {
    begin_anew();
    tail_.reset();
  }
  described_ = *described;
  drop_before(described_.first);
  hide_excess(described_.last);
  return true;
}

bool TopicStore::attach() {
  if (!look()) return false;
  if (tail_ != nullptr) return true;
  tail_position_ = last();
  tail_ = follow(DIST_AGENT_FROM_POSITION, last() + 1);
  if (tail_ == nullptr) return false;
  bell_.attach(tail_);
  is_followed_ = true;
  is_loading_ = described_.last - last() > kQuickMessagesMax;
  moved_at_ = monotonic_now();
  return true;
}

bool TopicStore::is_loading() {
  if (!is_followed_) (void)attach();
  used_at_ = monotonic_now();
  is_loading_ = is_loading_ && last() < described_.last &&
                used_at_ - moved_at_ < milliseconds(kClusterPatienceMs);
  return is_loading_;
}

// A tail that is stuck costs the patience once, and not for each request.
bool TopicStore::catch_up() {
  used_at_ = monotonic_now();
  if (!attach()) return false;
  while (last() < described_.last) {
    const std::int64_t stuck_ms = (monotonic_now() - moved_at_).count / 1'000'000;
    const Arrival message = next_kept(
        tail_, static_cast<int>(std::clamp<std::int64_t>(kClusterPatienceMs - stuck_ms, 0, 100)));
    if (message != nullptr) {
      add(*message);
      continue;
    }
    skip(last() + 1, tail_position_ + 1 + dist_agent_skipped(tail_.get()));
    if (stuck_ms >= kClusterPatienceMs) return last() >= described_.last;
  }
  return true;
}

// The topic drops its oldest messages when new ones come, and by their age.
void TopicStore::tick(Nanos now) {
  std::erase_if(readers_, [&](const Reader& one) { return now - one.used_at > seconds(10); });
  const bool has_grown = std::exchange(last_at_tick_, last()) != last();
  const bool ages = described_.keep.age_max_ms != 0 && !index_.empty();
  const bool has_doubt = std::exchange(has_doubt_, false) || tail_ == nullptr;
  if (is_followed_ && (has_grown || ages || has_doubt)) (void)attach();
}

// With so many messages from `first_` on.
StoreState TopicStore::state_of(std::uint64_t messages) const {
  const std::uint64_t last = first_ + messages - 1;
  StoreState state{.messages = messages, .first = last == 0 ? 0 : first_, .last = last};
  if (messages == 0) return state;
  // The topic also counts the hidden ones.
  const std::uint64_t kept = std::max(last + 1 - described_.first, messages);
  state.bytes = kept == messages ? described_.bytes : described_.bytes / kept * messages;
  return state;
}

std::optional<StoreState> TopicStore::glance() {
  if ((is_followed_ && !is_loading()) || !look()) return std::nullopt;
  const std::uint64_t messages = described_.last + 1 - first_;
  if (messages != 0 && messages <= kQuickMessagesMax) return std::nullopt;
  return state_of(messages);
}

StoreState TopicStore::state() {
  StoreState state = state_of(index_.size());
  state.messages -= lost_.size();
  state.subjects = subjects_.size();
  if (const Entry* const entry = get(first_)) state.first_time = entry->time;
  if (const Entry* const entry = get(last())) state.last_time = entry->time;
  return state;
}

bool TopicStore::has_had(std::uint64_t sequence, Nanos time) {
  const Entry* const entry = time == Nanos{} ? nullptr : get(sequence);
  return entry == nullptr ? sequence <= last() : entry->time == time;
}

std::uint64_t TopicStore::last_of(std::string_view subject) const {
  const auto found = subjects_.find(subject);
  return found == subjects_.end() ? 0 : found->second;
}

void TopicStore::visit(std::uint64_t after, const Visitor& visitor) {
  for (std::uint64_t sequence = std::max(after + 1, first_); sequence <= last(); ++sequence) {
    if (!lost_.contains(sequence) && !visitor(sequence, index_[sequence - first_]->first)) return;
  }
}

std::optional<std::uint64_t> TopicStore::count(std::uint64_t after) const {
  const auto lost =
      static_cast<std::uint64_t>(std::distance(lost_.upper_bound(after), lost_.end()));
  return last() - std::clamp(after, first_ - 1, last()) - lost;
}

TopicStore::Reader* TopicStore::reader_for(std::uint64_t sequence) {
  Reader* best = nullptr;
  for (Reader& reader : readers_) {
    const bool is_near = reader.next <= sequence && sequence - reader.next <= kSkippedMax;
    if (is_near && (best == nullptr || reader.next > best->next)) best = &reader;
  }
  if (best != nullptr) return best;
  Source source = follow(DIST_AGENT_FROM_POSITION, sequence);
  if (source == nullptr) return nullptr;
  if (readers_.size() == kReadersMax) {
    readers_.erase(std::ranges::min_element(readers_, {}, &Reader::used_at));
  }
  return &readers_.emplace_back(Reader{std::move(source), sequence});
}

const Entry* TopicStore::get(std::uint64_t sequence) {
  if (!has(sequence)) return nullptr;
  if (!latest_.empty() && sequence >= latest_.front().sequence) {
    return &latest_[sequence - latest_.front().sequence];
  }
  if (read_.sequence == sequence) return &read_;
  Reader* const reader = reader_for(sequence);
  if (reader == nullptr) return nullptr;
  reader->used_at = monotonic_now();
  while (const Arrival message = next_kept(reader->source, kReadPatienceMs)) {
    reader->next = message->position + 1;
    if (message->position < sequence) continue;
    read_ = entry_of(*message);
    if (read_.sequence == sequence) return &read_;
    break;
  }
  const std::uint64_t passed = reader->next > sequence
                                   ? read_.sequence
                                   : reader->next + dist_agent_skipped(reader->source.get());
  skip(sequence, std::min(passed, last() + 1));
  has_doubt_ = true;
  return nullptr;
}

std::optional<std::uint64_t> TopicStore::last_before(Nanos time) {
  const Entry* const newest = get(last());
  if (newest == nullptr || newest->time < time) return last();
  const Source source = follow(DIST_AGENT_FROM_TIME, std::max<std::int64_t>(time.count, 1));
  const Arrival first = source == nullptr ? nullptr : next_kept(source, kClusterPatienceMs);
  return first == nullptr ? std::nullopt : std::optional(first->position - 1);
}

}  // namespace ringroad::gateway
