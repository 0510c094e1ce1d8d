#include "tools/ringroad-gateway/jetstream/records.h"

#include <array>

#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"

namespace ringroad::gateway {
namespace {

constexpr std::string_view kFolder = "nats/", kBehindFolder = "nats0";
constexpr std::string_view kBarrier = "barrier";
constexpr std::uint32_t kWatchMs = 500, kProbeMs = 1000;
constexpr Nanos kQuorumAge = milliseconds(3000);
constexpr std::uint32_t kItemsAtOnce = 256;

std::string key_of(const dist_registry_item_t& item) {
  return std::string(text_of(item.key, item.key_size).substr(kFolder.size()));
}

Records::Change change_of(const dist_registry_item_t& item) {
  return {key_of(item), std::string(text_of(item.value, item.value_size)), item.modified};
}

}  // namespace

Records::Records(RegistryHandle asking, RegistryHandle watching, Bell& bell)
    : asking_(std::move(asking)),
      watching_(std::move(watching)),
      bell_(bell),
      answered_at_ns_(monotonic_now().count),
      thread_([this](const std::stop_token& stop) { watch(stop); }) {}

bool Records::has_quorum(Nanos now) const { return now - Nanos(answered_at_ns_) < kQuorumAge; }

// ---- the watching thread ----

void Records::watch(const std::stop_token& stop) {
  dist_registry_watch_t place{};
  std::array<dist_registry_event_t, kItemsAtOnce> events;
  while (!stop.stop_requested()) {
    if (place.next_revision == 0) place = {.next_revision = read_all()};
    dist_registry_error_t error = DIST_REGISTRY_TIMED_OUT;
    if (place.next_revision != 0) {
      error =
          dist_registry_watch(watching_.get(), kFolder.data(), kFolder.size(), kBehindFolder.data(),
                              kBehindFolder.size(), kWatchMs, events.data(), kItemsAtOnce, &place);
    }
    if (error == DIST_REGISTRY_OK && place.count > 0) {
      std::vector<Change> changes;
      for (const dist_registry_event_t& event : std::span(events).first(place.count)) {
        changes.push_back(change_of(event.item));
        if (event.type != DIST_REGISTRY_PUT) changes.back().value.reset();
      }
      hand_over(std::move(changes), events[place.count - 1].item.modified);
      answered_at_ns_ = monotonic_now().count;
      continue;
    }
    if (error == DIST_REGISTRY_COMPACTED) place = {};
    dist_registry_item_t item;
    if (dist_registry_get(watching_.get(), kFolder.data(), kFolder.size(),
                          DIST_REGISTRY_LINEARIZABLE, kProbeMs, &item) >= DIST_REGISTRY_OK) {
      answered_at_ns_ = monotonic_now().count;
    }
    if (error != DIST_REGISTRY_OK) std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

// Returns the revision to watch from. 0: it has failed.
std::uint64_t Records::read_all() {
  std::vector<Change> changes;
  std::set<std::string> gone = keys_;
  std::uint64_t revision = 0;
  std::string from(kFolder);
  for (bool more = true; more;) {
    std::array<dist_registry_item_t, kItemsAtOnce> items;
    std::uint32_t count = kItemsAtOnce;
    if (dist_registry_range(watching_.get(), from.data(), from.size(), kBehindFolder.data(),
                            kBehindFolder.size(), DIST_REGISTRY_LINEARIZABLE, kProbeMs,
                            items.data(), &count, &more) != DIST_REGISTRY_OK) {
      return 0;
    }
    if (revision == 0) revision = dist_registry_revision(watching_.get());
    for (const dist_registry_item_t& item : std::span(items).first(count)) {
      changes.push_back(change_of(item));
      gone.erase(changes.back().key);
      from = cat(kFolder, changes.back().key) + '\0';
    }
  }
  // A consumer needs its stream first, and the folder "streams" comes last.
  std::ranges::reverse(changes);
  for (const std::string& key : gone) changes.push_back({key, std::nullopt, revision});
  hand_over(std::move(changes), revision);
  return revision + 1;
}

void Records::hand_over(std::vector<Change> changes, std::uint64_t through) {
  for (const Change& change : changes) {
    if (change.value) {
      keys_.insert(change.key);
    } else {
      keys_.erase(change.key);
    }
  }
  {
    const std::lock_guard lock(mutex_);
    std::ranges::move(changes, std::back_inserter(changes_));
    through_ = through;
  }
  has_changed_.notify_all();
  bell_.ring();
}

// ---- JetStream's thread ----

std::vector<Records::Change> Records::take_changes() {
  const std::lock_guard lock(mutex_);
  return std::exchange(changes_, {});
}

bool Records::await(std::uint64_t revision) {
  std::unique_lock lock(mutex_);
  return has_changed_.wait_for(lock, std::chrono::milliseconds(kClusterPatienceMs),
                               [&] { return through_ >= revision; });
}

// A watch tells nothing while its keys rest. So one of them is changed.
bool Records::catch_up() {
  const Written written = put(kBarrier, "", std::nullopt);
  caught_up_to_ = written.ok() ? written.revision : UINT64_MAX;
  return written.ok() ? await(written.revision) : written.error == DIST_REGISTRY_DRAINING;
}

Records::Written Records::write(std::string_view key, const std::string_view* value,
                                std::optional<std::uint64_t> expected) {
  const std::string whole = cat(kFolder, key);
  const char* const bytes = value == nullptr ? nullptr : value->empty() ? "" : value->data();
  const std::size_t size = value == nullptr ? 0 : value->size();
  dist_registry_result_t result{};
  dist_registry_error_t error;
  if (expected) {
    const dist_registry_compare_t compare{
        .condition = *expected == 0 ? DIST_REGISTRY_IF_ABSENT : DIST_REGISTRY_IF_REVISION,
        .revision = *expected};
    error = dist_registry_compare_and_swap(asking_.get(), whole.data(), whole.size(), &compare,
                                           bytes, size, 0, kClusterPatienceMs, &result);
  } else if (value != nullptr) {
    error = dist_registry_put(asking_.get(), whole.data(), whole.size(), bytes, size, 0,
                              kClusterPatienceMs, &result);
  } else {
    error = dist_registry_delete(asking_.get(), whole.data(), whole.size(), kClusterPatienceMs,
                                 &result);
  }
  return {error, result.revision};
}

Records::Written Records::put(std::string_view key, std::string_view value,
                              std::optional<std::uint64_t> expected) {
  return write(key, &value, expected);
}

Records::Written Records::remove(std::string_view key, std::optional<std::uint64_t> expected) {
  return write(key, nullptr, expected);
}

Records::Written Records::look_up(std::string_view key) {
  const std::string whole = cat(kFolder, key);
  dist_registry_item_t item{};
  const dist_registry_error_t error =
      dist_registry_get(asking_.get(), whole.data(), whole.size(), DIST_REGISTRY_LINEARIZABLE,
                        kClusterPatienceMs, &item);
  return {error, error == DIST_REGISTRY_OK ? item.modified : 0};
}

Records::Written Records::remove_below(std::string_view folder) {
  const std::string from = cat(kFolder, folder, "/"), to = cat(kFolder, folder, "0");
  dist_registry_result_t result{.more = true};
  dist_registry_error_t error = DIST_REGISTRY_OK;
  while (error == DIST_REGISTRY_OK && result.more) {
    error = dist_registry_delete_range(asking_.get(), from.data(), from.size(), to.data(),
                                       to.size(), kClusterPatienceMs, &result);
  }
  return {error == DIST_REGISTRY_NOT_FOUND ? DIST_REGISTRY_OK : error, result.revision};
}

}  // namespace ringroad::gateway
