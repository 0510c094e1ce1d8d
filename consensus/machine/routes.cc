#include "consensus/machine/routes.h"

#include "consensus/machine/key_mirror.h"
#include "consensus/machine/payload.h"

namespace ringroad::machine {

namespace {

constexpr std::string_view kTopicPrefix = "t/";

// Empty: the stream is no topic.
std::string_view topic_of(Bytes stream) {
  const std::string_view name = text_in(stream);
  return name.starts_with(kTopicPrefix) ? name.substr(kTopicPrefix.size()) : std::string_view();
}

bool has_publishers(const State& state) {
  const auto& keys = state.registry.keys().map();
  const auto first = keys.lower_bound(bytes_in(successor(bytes_in(kPublisherKeys))));
  return first != keys.end() && text_in(first->first.bytes()).starts_with(kPublisherKeys);
}

bool can_tell_publishers(const State& state) {
  const KeyTable& keys = state.registry.keys();
  const Shares& shares = state.shares();
  const bool has_key = keys.find(bytes_in(kPublisherKeys)) != nullptr;
  return !has_publishers(state) ||
         ((has_key || keys.map().size() < shares.ceiling(state.limits.keys_max)) &&
          keys.bytes() + KeyTable::stored_bytes(kPublisherKeys.size(), RouteChange::kBytesMax) <=
              shares.ceiling(state.limits.registry_bytes_max));
}

// The writer was only checked for its right to that subject, so its entries may touch no other one.
bool stays_within(const Request& request, std::string_view subject, bool is_queue) {
  bool stays = true;
  for_each_post(request.kind, request.value, [&](const PostItem& item) {
    const auto body = PayloadBody::of(item.payload);
    return stays = item.terms && text_in(item.terms->subject) == subject &&
                   item.terms->rollup == Rollup::kNone &&
                   (!body || text_in(body->subject()) == subject) &&
                   is_queue == (job_id_of(item.payload) != 0);
  });
  return stays;
}

Answer post(State& state, const Request& request, Index index) {
  const Streams& streams = state.streams;
  const auto capture = streams.find_capture(request.key);
  if (capture == streams.map().end() ||
      !stays_within(request, topic_of(request.key), capture->second.keep.is_queue))
    return execute_with_record(state, request, index);
  const Blob name = capture->first;
  Request redirected = request;
  redirected.key = name.bytes();
  return execute_with_record(state, redirected, index);
}

Answer declare_topic(State& state, const Request& request, Index index) {
  if (state.streams.find_capture(request.key) != std::as_const(state.streams).map().end())
    return rejected(Rejection::kOverlap);
  if (!can_tell_publishers(state)) return {.status = Status::kNoRoom};
  const Answer answer = execute_with_record(state, request, index);
  if (answer.status == Status::kOk)
    tell_publishers(state, {RouteChange::Kind::kTopicDeclared, std::string(topic_of(request.key))});
  return answer;
}

bool has_pattern(std::string_view patterns, std::string_view wanted) {
  while (!patterns.empty()) {
    if (take_pattern(patterns) == wanted) return true;
  }
  return false;
}

bool matches_other_topic(const State& state, std::string_view pattern, Bytes own) {
  const Streams::Map& map = state.streams.map();
  const std::string prefix =
      std::string(kTopicPrefix).append(pattern.substr(0, pattern.find_first_of("*>")));
  for (auto at = map.lower_bound(bytes_in(prefix));
       at != map.end() && text_in(at->first.bytes()).starts_with(prefix); ++at) {
    state.work().add(2);
    if (at->second.is_of_agents() && !same_bytes(at->first.bytes(), own) &&
        matches(pattern, topic_of(at->first.bytes())))
      return true;
    if (is_literal_name(pattern)) break;
  }
  return false;
}

// A stream from before level 8 gets its subjects whatever they overlap, since it has them already.
Answer declare_subjects(State& state, const Request& request, Index index) {
  const Stream* const old = state.streams.find(request.key);
  const Blob before = old == nullptr ? Blob() : old->index.subjects;
  const std::string_view subjects = text_in(subjects_in(request.value));
  const auto declaration = item_in<IndexDeclaration>(request.value);
  if (declaration.removes || (!subjects.empty() && subjects == text_in(before.bytes())))
    return execute_with_record(state, request, index);
  const bool is_older = declaration.record.revision != 0 && before.size() == 0;
  for (std::string_view rest = subjects; !rest.empty() && !is_older;) {
    const std::string_view pattern = take_pattern(rest);
    if (matches_other_topic(state, pattern, request.key) &&
        !has_pattern(text_in(before.bytes()), pattern))
      return rejected(Rejection::kOverlap);
  }
  if (!can_tell_publishers(state)) return rejected(Rejection::kRegistryFull);
  const Answer answer = execute_with_record(state, request, index);
  if (answer.status != Status::kOk) return answer;
  if (subjects.empty()) {
    // It was written for level 7. The gateways will find the stream, and declare it again.
    tell_publishers(state, {});
    return answer;
  }
  // Agents can also publish to the stream under its topic's name.
  std::string names = std::string(subjects).append(" ").append(topic_of(request.key));
  if (names.size() >= RouteChange::kBytesMax) names = ">";
  tell_publishers(state, {RouteChange::Kind::kSubjects, names});
  return answer;
}

}  // namespace

Answer execute_by_subject(State& state, const Request& request, Index index) {
  if (!state.rules().stores_by_subject) return execute_with_record(state, request, index);
  const std::string_view topic = topic_of(request.key);
  if (request.kind == Kind::kIndex) {
    const Answer answer = declare_subjects(state, request, index);
    // A gateway's records do not tell an agents' topic from one of its own.
    const Stream* const stream = state.streams.find(request.key);
    if (answer.status == Status::kOk && !topic.empty() && stream != nullptr &&
        stream->is_of_agents())
      tell_publishers(state, {RouteChange::Kind::kTopicDeclared, std::string(topic)});
    return answer;
  }
  if (topic.empty()) return execute_with_record(state, request, index);
  if (request.kind == Kind::kPost) return post(state, request, index);
  if (request.kind == Kind::kDeclare && state.streams.find(request.key) == nullptr)
    return declare_topic(state, request, index);
  const Answer answer = execute_with_record(state, request, index);
  if (request.kind == Kind::kRemoveStream && request.end.empty() && answer.status == Status::kOk)
    tell_publishers(state, {RouteChange::Kind::kTopicRemoved, std::string(topic)});
  return answer;
}

void tell_publishers(State& state, const RouteChange& change) {
  if (has_publishers(state))
    (void)state.registry.put({.key = bytes_in(kPublisherKeys), .value = bytes_in(change.text())});
}

// ---- the index of patterns ----

void Streams::count_subjects(std::int64_t sign, const Stream& stream) {
  constexpr std::uint64_t kPatternBytes = 96;
  for (std::string_view rest = text_in(stream.index.subjects.bytes()); !rest.empty();) {
    const std::string_view pattern = take_pattern(rest);
    const std::pair row{std::string(pattern) + ' ', stream.id};
    if (sign > 0) patterns_.insert(row);
    if (sign < 0) patterns_.erase(row);
    tables_.work.add(kRowWork);
    tables_.shares.add(stream.id.value, StateTable::kMemory,
                       times(sign, kPatternBytes + 2 * pattern.size()));
  }
}

void Streams::set_subjects(Stream& stream, Bytes subjects) {
  count_subjects(-1, stream);
  stream.index.subjects = Blob(subjects);
  count_subjects(1, stream);
}

Streams::Map::ConstIterator Streams::find_capture(Bytes topic) const {
  auto found = map_.end();
  if (patterns_.empty() || topic_of(topic).empty() || find(topic) != nullptr) return found;
  const auto first_with = [this](std::string_view prefix) {
    tables_.work.add(kLookupWork);
    const auto at = patterns_.lower_bound({std::string(prefix), StreamId{}});
    return at != patterns_.end() && at->first.starts_with(prefix) ? at : patterns_.end();
  };
  std::string key;
  for_each_pattern_of(
      topic_of(topic), key,
      [&](std::string_view prefix) { return first_with(prefix) != patterns_.end(); },
      [&](std::string_view pattern) {
        if (const auto at = first_with(pattern); at != patterns_.end()) found = find(at->second);
      });
  return found;
}

}  // namespace ringroad::machine
