#include "control/streams/stream_table.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include "absl/strings/escaping.h"
#include "consensus/agent/formats.h"
#include "consensus/client/registry_client.h"

namespace ringroad::control {
namespace {

// Takes the kind's letter off the name.
StreamKind take_stream_kind(std::string_view& name) {
  for (const auto kind :
       {DIST_AGENT_TOPIC, DIST_AGENT_QUEUE, DIST_AGENT_INBOX, DIST_AGENT_DEAD_LETTERS}) {
    const std::string front = agent::stream_name(kind, "");
    if (!name.starts_with(front)) continue;
    name.remove_prefix(front.size());
    return static_cast<StreamKind>(kind);
  }
  if (!name.starts_with(machine::kEndedPrefix)) return StreamKind::kOther;
  name.remove_prefix(machine::kEndedPrefix.size());
  return StreamKind::kResults;
}

auto weight_of(const ListedStream& stream) {
  return std::tuple(stream.untaken_for > Nanos{}, stream.waiting + stream.in_work, stream.bytes);
}

bool matters_more(const ListedStream& a, const ListedStream& b) {
  return weight_of(a) > weight_of(b);
}

}  // namespace

std::string shown_name(std::string_view name) {
  if (agent::fault_of_name(name).empty()) return std::string(name);
  return "hex " + absl::BytesToHexString({name.data(), name.size()});
}

void StreamTable::begin(Nanos now) {
  look_ = {};
  look_.time = now;
  for (std::size_t kind = 0; kind < look_.kinds.size(); ++kind) {
    look_.kinds[kind].appended = before_.kinds[kind].appended;
  }
}

void StreamTable::add(const machine::StreamItem& item) {
  std::string_view name = text_in(item.name);
  const std::size_t hash = std::hash<std::string_view>{}(name);
  ListedStream stream;
  stream.kind = take_stream_kind(name);
  const std::uint64_t open_jobs = item.waiting + item.in_work;
  stream.entries = item.keep.is_queue ? open_jobs : item.last + 1 - item.first;
  stream.bytes = item.bytes;
  stream.bytes_max = item.keep.bytes_max;
  stream.waiting = item.waiting;
  stream.in_work = item.in_work;
  stream.followers = item.followers;
  stream.appended = item.last;
  stream.done = item.keep.is_queue ? item.last - open_jobs : 0;

  // Numbers fall only where a stream was removed and made anew.
  Seen before;
  if (const auto at = before_.seen.find(hash); at != before_.seen.end() &&
                                               at->second.appended <= stream.appended &&
                                               at->second.done <= stream.done) {
    before = at->second;
  }
  look_.seen[hash] = compare(item, before, stream);

  StreamFigures::Sums& sums = look_.kinds[static_cast<std::size_t>(stream.kind)];
  ++sums.streams;
  sums.bytes += stream.bytes;
  sums.waiting += stream.waiting;
  if (before_.time != kNever) sums.appended += stream.appended - before.appended;

  if (stream.kind == StreamKind::kOther) return;
  std::vector<ListedStream>& heap = look_.heaps[static_cast<std::size_t>(stream.kind)];
  if (heap.size() == kListedOfKindMax) {
    if (!matters_more(stream, heap.front())) return;
    std::ranges::pop_heap(heap, matters_more);
    heap.pop_back();
  }
  stream.name = shown_name(name);
  if (item.followers > 0 && item.waiting > 0) stream.slowest = shown_name(text_in(item.slowest));
  heap.push_back(std::move(stream));
  std::ranges::push_heap(heap, matters_more);
}

// Fills in the stream's rates and times. Returns what the next look needs.
StreamTable::Seen StreamTable::compare(const machine::StreamItem& item, const Seen& before,
                                       ListedStream& stream) const {
  const Nanos now = look_.time;
  Seen seen{.first = item.first, .appended = stream.appended, .done = stream.done};
  if (before_.time < now) {
    const double passed = static_cast<double>((now - before_.time).count) / 1e9;
    stream.appended_per_second = static_cast<double>(stream.appended - before.appended) / passed;
    stream.done_per_second = static_cast<double>(stream.done - before.done) / passed;
  }
  if (stream.entries > 0) {
    // The cluster's clock stands while no agent runs. An entry grows older all the same.
    seen.oldest_since = now - item.oldest_age;
    if (item.first == before.first) {
      seen.oldest_since = std::min(seen.oldest_since, before.oldest_since);
    }
    stream.oldest_age = now - seen.oldest_since;
  }
  if (item.keep.is_queue && item.waiting > 0 && item.in_work == 0) {
    seen.untaken_since = stream.done == before.done ? std::min(now, before.untaken_since) : now;
    stream.untaken_for = now - seen.untaken_since;
  }
  return seen;
}

StreamFigures StreamTable::finish() {
  StreamFigures figures{.kinds = look_.kinds, .listed = {}};
  for (std::vector<ListedStream>& heap : look_.heaps) {
    std::ranges::sort(heap, {}, &ListedStream::name);
    for (ListedStream& stream : heap) figures.listed.push_back(std::move(stream));
    heap.clear();
  }
  before_ = std::exchange(look_, {});
  return figures;
}

}  // namespace ringroad::control
