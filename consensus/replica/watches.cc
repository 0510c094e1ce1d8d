#include "consensus/replica/watches.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "consensus/machine/stream_changes.h"
#include "dataplane/base/check.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

using machine::Bytes;

std::size_t common_length(Bytes a, Bytes b) {
  return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

// What all keys of [first, end) begin with. The keys that begin with `first` are such a range, too:
// its end is `first` with a higher last byte.
Bytes common_of_range(Bytes first, Bytes end) {
  const std::size_t common = common_length(first, end);
  const bool is_prefix = !first.empty() && end.size() == first.size() &&
                         common == first.size() - 1 &&
                         std::to_integer<int>(first.back()) + 1 == std::to_integer<int>(end.back());
  return is_prefix ? first : first.first(common);
}

bool is_of_stream(const machine::Request& request) {
  return request.kind == machine::Kind::kReadStream || request.kind == machine::Kind::kAwaitJobs ||
         request.kind == machine::Kind::kAwaitWork || request.kind == machine::Kind::kAwaitEnds ||
         request.kind == machine::Kind::kListOffers;
}

}  // namespace

bool Watches::Watch::has(Bytes key) const {
  if (is_of_changes) return machine::is_awaited_stream(first, is_range, key);
  if (!is_range) return machine::same_bytes(key, first);
  return machine::compare_bytes(key, first) >= 0 &&
         (end.empty() || machine::compare_bytes(key, end) < 0);
}

Watches::Watch Watches::watch_of(RequestSlot slot, const machine::Request& request) {
  const bool is_range = request.has(machine::kOfRange);
  const bool is_of_changes = request.kind == machine::Kind::kAwaitStreams;
  const Bytes common = !is_range ? request.key
                       : is_of_changes
                           ? request.key.first(std::min(request.key.size(),
                                                        text_in(request.key).find_first_of("*>")))
                           : common_of_range(request.key, request.end);
  return {.common = common,
          .slot = slot,
          .first = request.key,
          .end = request.end,
          .is_range = is_range,
          .is_of_changes = is_of_changes};
}

Watches::Set& Watches::set_of(const machine::Request& request) {
  if (request.kind == machine::Kind::kAwaitStreams) return changes_;
  return is_of_stream(request) ? streams_ : watches_;
}

void Watches::add(RequestSlot slot, const machine::Request& request) {
  if (request.kind == machine::Kind::kAwaitRevocation) return revocations.add(slot, request);
  const bool is_new = request.kind == machine::Kind::kReadLog
                          ? readers_.insert({request.position, slot}).second
                          : set_of(request).insert(watch_of(slot, request)).second;
  RR_CHECK(is_new);
}

void Watches::remove(RequestSlot slot, const machine::Request& request) {
  if (request.kind == machine::Kind::kAwaitRevocation) return revocations.remove(slot, request);
  if (workers.remove(slot, request)) return;
  const std::size_t removed = request.kind == machine::Kind::kReadLog
                                  ? readers_.erase({request.position, slot})
                                  : set_of(request).erase(watch_of(slot, request));
  RR_CHECK(removed == 1);
}

// Goes from the longest beginning of the key to the shortest. If the entry before a beginning is
// none itself, only what both have in common can still be one.
void Watches::take_from(Set& watches, Bytes key, std::vector<RequestSlot>& out) {
  for (std::optional<Bytes> beginning = key; beginning;) {
    const Bytes common = *beginning;
    auto at = common.empty() ? watches.begin() : watches.lower_bound(Watch{.common = common});
    beginning.reset();
    if (at != watches.begin()) {
      beginning = common.first(common_length(std::prev(at)->common, common));
    }
    while (at != watches.end() && machine::same_bytes(at->common, common)) {
      if (at->has(key)) {
        out.push_back(at->slot);
        at = watches.erase(at);
      } else {
        ++at;
      }
    }
  }
}

void Watches::take_of_key(Bytes key, std::vector<RequestSlot>& out) {
  take_from(watches_, key, out);
}

void Watches::take_of_log(machine::LogPosition last, std::vector<RequestSlot>& out) {
  while (!readers_.empty() && readers_.begin()->position <= last) {
    out.push_back(readers_.begin()->slot);
    readers_.erase(readers_.begin());
  }
}

void Watches::take_of_stream(Bytes name, std::vector<RequestSlot>& out) {
  if (!changes_.empty()) take_from(changes_, name, out);
  auto at = streams_.lower_bound(Watch{.common = name});
  for (; at != streams_.end() && at->has(name); at = streams_.erase(at)) out.push_back(at->slot);
}

void Watches::take_of_streams(std::vector<RequestSlot>& out) {
  for (Set* const watches : {&streams_, &changes_}) {
    for (const Watch& watch : *watches) out.push_back(watch.slot);
    watches->clear();
  }
}

void Watches::take_all(std::vector<RequestSlot>& out) {
  for (const Watch& watch : watches_) out.push_back(watch.slot);
  for (const Reader& reader : readers_) out.push_back(reader.slot);
  watches_.clear();
  readers_.clear();
}

}  // namespace ringroad::consensus
