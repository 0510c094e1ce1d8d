// Named followers: their positions in topics, and their subscriptions (subscriptions.h).
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "consensus/machine/groups.h"
#include "consensus/machine/streams.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

bool is_topic_name(Bytes stream) { return text_in(stream).starts_with("t/"); }

std::string_view topic_in(Bytes stream) { return text_in(stream).substr(2); }

// A named follower may no longer need the entries from there on.
void release_from(Stream& stream, std::uint64_t position) {
  std::uint64_t& from = stream.index.sweep_from;
  if (stream.is_indexed() && stream.index.rules.keeps_for_groups)
    from = from == 0 ? position : std::min(from, position);
}

// The keys of all rows that begin so.
std::vector<Subscriptions::Key> rows_under(const StreamTables& tables, std::string_view prefix) {
  std::vector<Subscriptions::Key> keys;
  const auto& rows = tables.subscriptions.map();
  for (auto at = rows.lower_bound(std::pair{StreamId{}, bytes_in(prefix)});
       at != rows.end() && text_in(at->first.second.bytes()).starts_with(prefix); ++at) {
    keys.push_back(at->first);
  }
  tables.work.add(keys.size());
  return keys;
}

std::pair<std::string_view, std::string_view> split(const Subscriptions::Key& key) {
  const std::string_view text = text_in(key.second.bytes());
  return {text.substr(0, text.find(' ')), text.substr(text.find(' ') + 1)};
}

// The rows of named followers whose pattern matches the topic.
std::vector<Subscriptions::Key> rows_matching(const StreamTables& tables, std::string_view topic) {
  std::vector<Subscriptions::Key> keys;
  const auto& rows = tables.subscriptions.map();
  const auto has_prefix = [&](std::string_view prefix) {
    const auto at = rows.lower_bound(std::pair{StreamId{}, bytes_in(prefix)});
    return at != rows.end() && text_in(at->first.second.bytes()).starts_with(prefix);
  };
  std::string prefix;
  for_each_pattern_of(topic, prefix, has_prefix, [&](std::string_view pattern) {
    for (Subscriptions::Key& key : rows_under(tables, pattern)) {
      if (!split(key).second.empty()) keys.push_back(std::move(key));
    }
  });
  return keys;
}

std::uint64_t row_bytes(const Subscriptions::Key& key) {
  return 96 + blob_bytes(key.second.size());
}

std::uint32_t as_count(std::uint64_t entries) {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(entries, UINT32_MAX));
}

}  // namespace

// ---- the table ----

Subscriptions::Key Subscriptions::key_of(std::string_view pattern, std::string_view name) {
  return {StreamId{}, Blob(bytes_in(std::string(pattern).append(" ").append(name)))};
}

Subscriptions::ByAge& Subscriptions::by_age_of(const Key& key) {
  return split(key).second.empty() ? ends_ : followers_;
}

void Subscriptions::add(const Key& key, Value row) {
  count_row(1, {}, row_bytes(key));
  if (row.removed != StreamId{}) {
    by_age_of(key).rows.insert({row.removed, key.second});
    by_age_of(key).bytes += row_bytes(key);
  }
  map_.insert(map_.lower_bound(key), key, row);
}

void Subscriptions::erase(Map::Iterator at) {
  count_row(-1, {}, row_bytes(at->first));
  ByAge& older = by_age_of(at->first);
  if (older.rows.erase(NameInStream{at->second.removed, at->first.second}) == 1)
    older.bytes -= row_bytes(at->first);
  map_.erase(at);
}

Subscription Subscriptions::take(const Key& key) {
  const auto at = map_.find(key);
  if (at == map_.end()) return {};
  const Subscription row = at->second;
  erase(at);
  return row;
}

void Subscriptions::put(const Key& key, Value row) {
  take(key);
  const ByAge& older = by_age_of(key);
  while (row.removed != StreamId{} && older.bytes + row_bytes(key) > older.bytes_max)
    take({StreamId{}, older.rows.begin()->second});
  add(key, row);
}

bool Streams::accept_row(const NameInStream& key, const Subscription& row) {
  return rules().remembers_followers && key.first == StreamId{} && row.entries <= kKeptBytesMax &&
         text_in(key.second.bytes()).find(' ') != std::string_view::npos;
}

// ---- positions ----

bool Streams::may_add_follower(const Stream& stream) const {
  return stream.followers.size() < kStreamFollowersMax &&
         tables_.shares.admits(stream.id.value, StateTable::kFollowers) &&
         tables_.shares.admits(stream.id.value, StateTable::kConsumerBytes);
}

// A position moves only forward, since two requests may pass each other.
Answer Streams::seek(Stream& stream, const Request& request) {
  if (stream.keep.is_queue) return {.status = Status::kBadRequest};
  const std::uint64_t position = std::min(request.position.value, stream.last + 1);
  auto at = stream.followers.find(request.end);
  if (request.has(kIfAbsent)) {
    if (at != stream.followers.end()) {
      const Subscription* const gap = find_gap(request.key, request.end);
      return {.count = gap == nullptr ? 0 : as_count(gap->entries), .value = at->second};
    }
    if (!may_add_follower(stream)) return {.status = Status::kNoRoom};
    at = stream.followers.emplace(Blob(request.end), position).first;
  } else if (at == stream.followers.end() || stream.id.value != request.after) {
    return {.status = Status::kNotFound};
  }
  if (position > at->second) take_gap(request.key, request.end);  // the program has been told
  release_from(stream, at->second);
  at->second = std::max(at->second, position);
  return {.value = at->second};
}

Answer Streams::remove_follower(Map::Iterator at, Bytes name, Nanos now) {
  return change(at, [&](Stream& stream) {
    const auto group = tables_.groups.map().find(std::pair{stream.id, name});
    if (group != tables_.groups.map().end()) {
      Group(stream, tables_, news_, now, group).remove();
      return Answer{};
    }
    release_from(stream, stream.first);
    return Answer{.status = stream.followers.erase(name) == 1 ? Status::kOk : Status::kNotFound};
  });
}

// ---- subscriptions ----

const Subscription* Streams::find_gap(Bytes stream, Bytes follower) const {
  if (tables_.subscriptions.map().size() == 0 || !is_topic_name(stream)) return nullptr;
  return tables_.subscriptions.find(Subscriptions::key_of(topic_in(stream), text_in(follower)));
}

std::uint64_t Streams::take_gap(Bytes stream, Bytes follower) {
  if (find_gap(stream, follower) == nullptr) return 0;
  return tables_.subscriptions.take(Subscriptions::key_of(topic_in(stream), text_in(follower)))
      .entries;
}

std::uint32_t Streams::missed_in_removed(const Request& read) const {
  const Stream* const stream = read.after == 0 ? nullptr : find(read.key);
  if (read.after == 0 || read.revision.value != 0 ||
      (stream != nullptr && stream->id.value == read.after)) {
    return 0;
  }
  const Subscription* const end = find_gap(read.key, {});
  if (end == nullptr || end->removed.value < read.after) return 0;
  // If the topic was removed twice, only the end of the later one is known.
  const std::uint64_t read_until = end->removed.value == read.after ? read.position.value - 1 : 0;
  return as_count(end->entries - std::min(read_until, end->entries));
}

// The names of the existing topics that match.
std::vector<Blob> Streams::topics_matching(std::string_view pattern) const {
  const std::string prefix =
      std::string("t/").append(pattern.substr(0, pattern.find_first_of("*>")));
  std::vector<Blob> names;
  for (auto at = map_.lower_bound(bytes_in(prefix));
       at != map_.end() && text_in(at->first.bytes()).starts_with(prefix); ++at) {
    if (matches(pattern, topic_in(at->first.bytes()))) names.push_back(at->first);
    if (is_literal_name(pattern)) break;
    tables_.work.add(1);
  }
  return names;
}

// The answer counts the unread entries of matching topics that are gone.
Answer Streams::subscribe(const Request& request) {
  const std::string_view pattern = topic_in(request.key), name = text_in(request.end);
  Subscriptions& rows = tables_.subscriptions;
  const Subscriptions::Key own = Subscriptions::key_of(pattern, name);
  if (is_literal_name(pattern) && find(request.key) != nullptr) return {};
  if (rows.find(own) == nullptr) {
    if (!tables_.shares.admits(0, StateTable::kMemory)) return {.status = Status::kNoRoom};
    rows.add(own, {});
  }
  if (is_literal_name(pattern)) return {};
  std::uint64_t missed = 0;
  for (const auto& key : rows_under(tables_, pattern.substr(0, pattern.find_first_of("*>")))) {
    const auto [topic, follower] = split(key);
    if (follower == name && rows.find(key)->entries > 0 && matches(pattern, topic) &&
        find(bytes_in(std::string("t/").append(topic))) == nullptr) {
      missed += rows.take(key).entries;
    }
  }
  return {.count = as_count(missed)};
}

// From one stream, or from a pattern and all its topics. Only a follower has a pattern, so a group
// of that name stays.
Answer Streams::unsubscribe(const Request& request, Nanos now) {
  const bool has_row = find_gap(request.key, request.end) != nullptr;
  take_gap(request.key, request.end);
  Answer answer{.status = has_row ? Status::kOk : Status::kNotFound};
  const std::string_view pattern = has_row ? topic_in(request.key) : "";
  const bool is_pattern = !is_literal_name(pattern);
  if (is_pattern) {
    for (const auto& key : rows_under(tables_, pattern.substr(0, pattern.find_first_of("*>")))) {
      const auto [topic, follower] = split(key);
      if (follower == text_in(request.end) && is_literal_name(topic) && matches(pattern, topic))
        tables_.subscriptions.take(key);
    }
  }
  for (const Blob& name : is_pattern ? topics_matching(pattern) : std::vector{Blob(request.key)}) {
    const auto at = map_.find(name);
    if (is_pattern && tables_.groups.named(at->second.id, request.end) != nullptr) continue;
    if (at != map_.end() && remove_follower(at, request.end, now).status == Status::kOk)
      answer = {};
  }
  return answer;
}

// A topic that cannot keep its events for all its followers is not made.
bool Streams::enter_followers(Bytes name, Stream& made) {
  if (!rules().remembers_followers || !is_topic_name(name) || made.keep.is_queue ||
      !is_literal_name(topic_in(name))) {
    return true;
  }
  const std::vector<Subscriptions::Key> keys = rows_matching(tables_, topic_in(name));
  for (const Subscriptions::Key& key : keys)
    made.followers.emplace(Blob(bytes_in(split(key).second)), made.first);
  if (!keys.empty() && (made.followers.size() > kStreamFollowersMax ||
                        !tables_.shares.admits(made.id.value, StateTable::kFollowers, kFollowersMax,
                                               made.followers.size()))) {
    return false;
  }
  for (const Subscriptions::Key& key : keys) {
    if (is_literal_name(split(key).first) && tables_.subscriptions.find(key)->entries == 0)
      tables_.subscriptions.take(key);
  }
  return true;
}

void Streams::remember_followers(Bytes name, const Stream& removed) {
  if (!rules().remembers_followers || !is_topic_name(name) || !is_literal_name(topic_in(name)))
    return;
  Subscriptions& rows = tables_.subscriptions;
  const std::string_view topic = topic_in(name);
  if (removed.last > 0) rows.put(Subscriptions::key_of(topic, ""), {removed.id, removed.last});
  const std::vector<Subscriptions::Key> patterns = rows_matching(tables_, topic);
  for (const auto& [follower, position] : removed.followers) {
    const std::string_view who = text_in(follower.bytes());
    const GroupRecord* const group = tables_.groups.named(removed.id, follower.bytes());
    const std::uint64_t unread =
        take_gap(name, follower.bytes()) +
        (group != nullptr && group->rules.is_follower
             ? group->missed + group->pending + removed.last + 1 - group->cursor
             : removed.last + 1 - position);
    const bool has_pattern = std::ranges::any_of(patterns, [&](const Subscriptions::Key& key) {
      return split(key).second == who && !is_literal_name(split(key).first);
    });
    if (unread > 0 || !has_pattern)
      rows.put(Subscriptions::key_of(topic, who), {removed.id, std::min(unread, kKeptBytesMax)});
  }
}

void Streams::import_mark(std::string_view pattern, std::string_view name, StreamId newest) {
  const std::string stream = std::string("t/").append(pattern);
  (void)subscribe({.key = bytes_in(stream), .end = bytes_in(name)});
  for (const Blob& topic : topics_matching(pattern)) {
    const auto at = map_.find(topic);
    if (at->second.id <= newest || at->second.keep.is_queue || !may_add_follower(at->second))
      continue;
    change(at, [&](Stream& made) {
      made.followers.emplace(Blob(bytes_in(name)), 1);
      return Answer{};
    });
  }
}

}  // namespace ringroad::machine
