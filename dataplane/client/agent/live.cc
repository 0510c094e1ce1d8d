#include "dataplane/client/agent/live.h"

#include <algorithm>
#include <utility>

#include "dataplane/system/clock.h"

namespace ringroad::agent {

namespace {

// A tight loop has so many calls, with less than so much time between them.
constexpr std::uint32_t kTightCalls = 16;
constexpr Nanos kTightPause = microseconds(3);
// The timer wakes the line's thread, which then takes the mutex from the loop. So it comes more
// seldom in a long loop.
constexpr Nanos kGatherTimeMin = microseconds(100), kGatherTimeMax = milliseconds(1);
constexpr std::size_t kGatheredBytesMax = 16 << 10;
constexpr std::size_t kCountedTopicsMax = 65'536;

}  // namespace

const std::vector<Address>& LivePublisher::followers_of(std::string_view topic) {
  if (topic == topic_ && version_ == directory_.version()) return followers_;
  topic_ = topic;
  version_ = directory_.version();
  count_ = nullptr;
  directory_.find_followers(topic, followers_);
  return followers_;
}

// Makes sure that a note is begun which takes so many more bytes.
bool LivePublisher::begin(const Address& to, std::size_t bytes, Nanos now) {
  Gathered& gathered = gathered_[to];
  if (gathered.note.size() + bytes > std::min(kGatheredBytesMax, line_.value_bytes_max())) {
    send(to, gathered);
  }
  if (!gathered.note.empty()) return true;
  const Room room = line_.courier().room(to, now);
  if (room == Room::kSoon) return false;
  gathered.is_dropped = room == Room::kNone;
  append_note(Note{.type = Note::Type::kEvents,
                   .reply_type = line_.address().type,
                   .name = bytes_in(name_),
                   .sender = bytes_in(name_)},
              gathered.note);
  return true;
}

void LivePublisher::send(const Address& to, Gathered& gathered) {
  const bool has_events = gathered.note.size() > kNoteHeadBytes + 2 * name_.size();
  if (has_events) is_detached_ |= line_.send(to, gathered.note) == DIST_NET_DISCONNECTED;
  gathered.note.clear();
}

bool LivePublisher::add(std::string_view topic, Bytes headers, Bytes data, const Route& route,
                        Nanos now) {
  std::span<const Address> receivers;
  if (route.to == nullptr) {
    receivers = followers_of(topic);
  } else if (const auto named = directory_.keys().find(join(kAgentNames, route.to));
             named != directory_.keys().end()) {
    receivers = {&named->second, 1};
  }
  const auto is_skipped = [&](const Address& to) {
    return route.skips_self && to == line_.address();
  };
  if (route.skips_self && std::ranges::all_of(receivers, is_skipped)) return true;
  LiveEvent event{.name = bytes_in(topic), .headers = headers, .data = data};
  const std::size_t bytes = kEventHeadBytes + topic.size() + headers.size() + data.size();
  for (const Address& to : receivers) {
    if (!is_skipped(to) && !begin(to, bytes, now)) return false;
  }
  if (route.to == nullptr) {
    if (count_ == nullptr && counts_.size() == kCountedTopicsMax) counts_.clear();
    if (count_ == nullptr) count_ = &counts_[topic_];
    event.number = ++*count_;
  }
  for (const Address& to : receivers) {
    if (is_skipped(to)) continue;
    Gathered& gathered = gathered_.find(to)->second;
    if (!gathered.is_dropped) machine::append_item(event, gathered.note);
  }
  return true;
}

bool LivePublisher::flush_soon(Nanos begun_at) {
  // One interruption does not end a loop.
  const Nanos pause = begun_at - call_ended_at_;
  tight_calls_ = pause < kTightPause      ? std::min(tight_calls_ + 1, 2 * kTightCalls)
                 : pause < kGatherTimeMax ? tight_calls_ / 2
                                          : 0;
  if (tight_calls_ < kTightCalls) loop_begun_at_ = begun_at;
  is_gathering_ = tight_calls_ >= kTightCalls && !is_detached_;
  const bool is_attached = is_gathering_ || flush();
  if (is_gathering_ && !std::exchange(has_timer_, true)) {
    line_.later(std::clamp(begun_at - loop_begun_at_, kGatherTimeMin, kGatherTimeMax), [this] {
      has_timer_ = false;
      end_gathering();
    });
  }
  call_ended_at_ = monotonic_now();
  return is_attached;
}

// The buffers of a few receivers stay for the next events.
bool LivePublisher::flush() {
  constexpr std::size_t kBuffersMax = 64;
  is_gathering_ = false;
  for (auto& [to, gathered] : gathered_) {
    send(to, gathered);
    if (gathered.note.capacity() > 2 * kGatheredBytesMax) gathered.note = Buffer();
  }
  if (gathered_.size() > kBuffersMax) gathered_.clear();
  return !std::exchange(is_detached_, false);
}

}  // namespace ringroad::agent
