#include "consensus/machine/readings.h"

#include <algorithm>
#include <utility>

namespace ringroad::machine {

namespace {

static_assert(kSnapshotReading == 0);  // so that no reading has the id 0

std::size_t refuse(const State& state, Status status, std::uint64_t value, AnswerWriter out) {
  return out.finish(Kind::kReadAll,
                    {.status = status, .revision = state.registry.revision(), .value = value});
}

}  // namespace

std::size_t Readings::answer(State& state, const Request& request, std::span<std::byte> to) {
  const bool is_new = request.reading == kNoReading;
  const std::size_t place = is_new ? begin(state) : place_of(request.reading);
  if (place == kNowhere) {
    return refuse(state, is_new ? Status::kNoRoom : Status::kCompacted, 0, AnswerWriter(to));
  }
  Reading& reading = readings_[place];
  reading.is_idle = false;
  const bool goes_on = request.has(kNextPage) || same_bytes(request.key, reading.has.bytes());
  if (goes_on && !reading.is_whole) return write_page(state, place, to);
  if (request.has(kNextPage) || !same_bytes(request.key, reading.had.bytes())) {
    return refuse(state, Status::kCompacted, 0, AnswerWriter(to));
  }
  if (reading.page.size() > to.size()) {
    return refuse(state, Status::kTooLarge, reading.page.size(), AnswerWriter(to));
  }
  std::ranges::copy(reading.page, to.begin());
  return reading.page.size();
}

std::size_t Readings::write_page(State& state, std::size_t place, std::span<std::byte> to) {
  Reading& reading = readings_[place];
  AnswerWriter out(to);
  Blob last = reading.has;
  const bool more = state.registry.keys_.map().read(place, kScanMax,
                                                    [&](const Blob& key, const KeyRecord& record) {
                                                      if (!out.add(item_of(key.bytes(), record)))
                                                        return false;
                                                      last = key;
                                                      return true;
                                                    });
  if (out.items() == 0 && out.bytes_wanted() > 0) {
    end(state, place);
    return refuse(state, Status::kTooLarge, out.bytes_wanted(), AnswerWriter(to));
  }
  reading.had = std::exchange(reading.has, last);
  reading.is_whole = !more;
  if (reading.is_whole) state.registry.keys_.map().thaw(place);
  const std::size_t bytes = out.finish(
      Kind::kReadAll, {.more = more, .revision = reading.revision, .value = reading.id.value},
      {.number = reading.keys, .skip = reading.told});
  reading.told += out.items();
  reading.page.assign(to.begin(), to.begin() + static_cast<std::ptrdiff_t>(bytes));
  return bytes;
}

// The place of a new reading. One whose last page was told makes way when no other is free.
std::size_t Readings::begin(State& state) {
  std::size_t place = kNowhere;
  for (std::size_t i = 0; i < readings_.size(); ++i) {
    if (i == kSnapshotReading) continue;
    if (readings_[i].id == kNoReading) {
      place = i;
      break;
    }
    if (readings_[i].is_whole) place = i;
  }
  if (place == kNowhere) return kNowhere;
  end(state, place);
  KeyTable::Map& keys = state.registry.keys_.map();
  keys.freeze(place);
  readings_[place].id = ReadingId{state.applied.value * kReadings + place};
  readings_[place].revision = state.registry.revision();
  readings_[place].keys = keys.size();
  return place;
}

std::size_t Readings::place_of(ReadingId id) const {
  const std::size_t place = id.value % kReadings;
  return id != kNoReading && readings_[place].id == id ? place : kNowhere;
}

void Readings::end(State& state, std::size_t place) {
  state.registry.keys_.map().thaw(place);
  readings_[place] = {};
}

void Readings::limit_memory(State& state) {
  const KeyTable::Map& keys = state.registry.keys_.map();
  std::uint64_t bytes = keys.saved_bytes(kSnapshotReading);
  std::size_t largest = 1;
  for (std::size_t place = 1; place < readings_.size(); ++place) {
    bytes += keys.saved_bytes(place);
    if (keys.saved_bytes(place) > keys.saved_bytes(largest)) largest = place;
  }
  const std::uint64_t bytes_max = with_reserve(
      std::min(state.shares().limit(StateTable::kMemory), 2 * state.limits.registry_bytes_max));
  if (bytes > bytes_max && keys.saved_bytes(largest) > 0) end(state, largest);
}

void Readings::end_idle(State& state) {
  for (std::size_t place = 0; place < readings_.size(); ++place) {
    Reading& reading = readings_[place];
    if (reading.id != kNoReading && std::exchange(reading.is_idle, true)) end(state, place);
  }
}

}  // namespace ringroad::machine
