#include "consensus/agent/live.h"

#include <algorithm>
#include <utility>

namespace ringroad::agent {

namespace {

// A tight loop has so many calls, with less than so much time between them.
constexpr std::uint32_t kTightCalls = 16;
constexpr Nanos kTightPause = microseconds(3);
// The timer wakes the line's thread, which then takes the mutex from the loop. So it comes more
// seldom in a long loop.
constexpr Nanos kGatherTimeMin = microseconds(100), kGatherTimeMax = milliseconds(1);
constexpr std::size_t kGatheredBytesMax = 16 << 10, kQuickBytes = 512;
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

std::size_t LivePublisher::note_bytes_max() const {
  return std::min(kGatheredBytesMax, line_.value_bytes_max());
}

// Makes sure that a note is begun which takes so many more bytes.
bool LivePublisher::begin(const Address& to, Gathered& gathered, std::size_t bytes, Nanos now) {
  if (gathered.note.size() + bytes > note_bytes_max()) send(to, gathered);
  if (!gathered.note.empty()) return true;
  const Room room = line_.courier().room(to, now);
  if (room == Room::kSoon) return false;
  gathered.is_dropped = room == Room::kNone;
  append_note(Note{.type = Note::Type::kEvents,
                   .reply_type = line_.address().type,
                   .part = presence_.recent_revision(now),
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

// False: as add(). An event for one agent, or for nobody, has no number, and its run no
// `bytes_max`.
bool LivePublisher::begin_run(std::string_view topic, std::size_t bytes, const Route& route,
                              Nanos now) {
  end_run();
  std::span<const Address> receivers;
  if (route.to == nullptr) {
    receivers = followers_of(topic);
  } else if (const auto named = directory_.keys().find(join(kAgentNames, route.to));
             named != directory_.keys().end()) {
    receivers = {&named->second, 1};
  }
  std::size_t fullest = 0;
  for (const Address& to : receivers) {
    if (route.skips_self && to == line_.address()) continue;
    Gathered& gathered = gathered_[to];
    if (!begin(to, gathered, bytes, now)) return false;
    if (!gathered.is_dropped) run_.notes.push_back(&gathered.note);
    fullest = std::max(fullest, gathered.note.size());
  }
  if (route.to != nullptr || (route.skips_self && fullest == 0)) return true;
  if (count_ == nullptr && counts_.size() == kCountedTopicsMax) counts_.clear();
  if (count_ == nullptr) count_ = &counts_[topic_];
  run_.bytes_max = std::max(note_bytes_max(), fullest + bytes) - fullest;
  run_.skips_self = route.skips_self;
  return true;
}

void LivePublisher::end_run() {
  for (Buffer* const note : run_.notes) append_bytes(run_.events, *note);
  if (run_.events.capacity() > 2 * kGatheredBytesMax) run_.events = Buffer();
  run_.events.clear();
  run_.notes.clear();
  run_.bytes_max = 0;
}

bool LivePublisher::add(std::string_view topic, Bytes headers, Bytes data, const Route& route,
                        Nanos now) {
  const std::size_t bytes = kEventHeadBytes + topic.size() + headers.size() + data.size();
  const bool goes_on = run_.events.size() + bytes <= run_.bytes_max && count_ != nullptr &&
                       route.to == nullptr && route.skips_self == run_.skips_self &&
                       topic == topic_ && version_ == directory_.version();
  if (!goes_on && !begin_run(topic, bytes, route, now)) return false;
  call_bytes_ += goes_on ? bytes : kGatheredBytesMax;
  const LiveEvent event{.number = run_.bytes_max == 0 ? 0 : ++*count_,
                        .name = bytes_in(topic),
                        .headers = headers,
                        .data = data};
  if (!run_.notes.empty()) machine::append_item(event, run_.events);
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
  // The clock costs as much as a short event that only joins its run.
  const bool was_quick = std::exchange(call_bytes_, 0) <= kQuickBytes && is_gathering_;
  call_ended_at_ = was_quick ? begun_at : line_.now();
  return is_attached;
}

// The buffers of a few receivers stay for the next events.
bool LivePublisher::flush() {
  constexpr std::size_t kBuffersMax = 64;
  is_gathering_ = false;
  end_run();
  for (auto& [to, gathered] : gathered_) {
    send(to, gathered);
    if (gathered.note.capacity() > 2 * kGatheredBytesMax) gathered.note = Buffer();
  }
  if (gathered_.size() > kBuffersMax) gathered_.clear();
  return !std::exchange(is_detached_, false);
}

}  // namespace ringroad::agent
