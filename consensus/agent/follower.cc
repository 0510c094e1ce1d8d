#include "consensus/agent/follower.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

namespace ringroad::agent {

namespace {

// Of a follower that is behind, before it looks at its queue again.
constexpr std::uint64_t kReadsInRange = 32;
constexpr std::size_t kCursorsMax = 1024;
constexpr Nanos kListPause = milliseconds(250);

}  // namespace

dist_agent_error_t Follower::begin(const dist_agent_follow_t& how, Nanos deadline) {
  if (how.kind == DIST_AGENT_TOPIC) {
    const std::string topics = pattern_.substr(2);
    hear(topics, line().bind_pattern(topics));
    const std::string key = pattern_key(topics);
    const auto error = agent().presence().announce(key, type(), deadline);
    if (error != DIST_AGENT_OK) return error;
    key_ = key;
  }
  if (how.kind == DIST_AGENT_TOPIC && !name_.empty()) {
    if (const auto error = subscribe(deadline)) return error;
  }
  std::map<std::string, std::uint64_t> found;
  auto error = list_streams(agent(), prefix_, list_end(), deadline, [&](const auto& item) {
    if (is_wanted(text_in(item.name))) found.emplace(text_in(item.name), item.last);
  });
  if (found.size() > kCursorsMax) return fail(DIST_AGENT_FULL, too_many());
  if (error == DIST_AGENT_OK && how.from == DIST_AGENT_FROM_POSITION && name_.empty()) {
    std::uint64_t last = 0;
    for (const auto& stream : found) last = std::max(last, stream.second);
    if (how.at > last + 1) return fail_ahead(stream_words(pattern_), how.at, last);
  }
  for (auto at = found.begin(); error == DIST_AGENT_OK && at != found.end(); ++at) {
    error = place(at->first, at->second, how, deadline);
  }
  if (error != DIST_AGENT_OK) return error;
  read_from_here();
  return DIST_AGENT_OK;
}

void Follower::on_close() {
  Hearer::on_close();
  if (!key_.empty()) agent().presence().withdraw(key_);
  line().forget(awaiting_);
  for (const auto& [stream, at] : cursors_) line().forget(at->cursor.reading);
}

const Follower::At& Follower::followed(const std::string& stream) {
  At& at = cursors_[stream];
  if (at == nullptr) at = std::make_shared<Followed>(Followed{stream});
  return at;
}

void Follower::count_as_read(const Message& message) {
  if (name_.empty() || message.position == 0 || is_closed()) return;
  const auto found =
      !is_pattern() ? cursors_.begin() : cursors_.find(pattern_.substr(0, 2) + message.name);
  if (found == cursors_.end() || found->second->cursor.stream != message.stream) return;
  const At& at = found->second;
  at->cursor.unread.erase(message.position);
  save(at);
}

bool Follower::admits(Message& entry, bool is_whole) {
  if (!is_whole) count_as_read(entry);
  if (pattern_[0] == kStreamLetters[DIST_AGENT_DEAD_LETTERS]) {
    const DeadLetter letter = decode_dead_letter(entry.results, bytes_of(entry.headers));
    entry.set_last_error(letter.error);
    entry.headers.size -= letter.header_bytes;
  }
  return is_whole;
}

bool Follower::is_wanted(std::string_view stream) const {
  return fault_of_name(stream.substr(2)).empty() &&
         matches(std::string_view(pattern_).substr(2), stream.substr(2));
}

std::string Follower::too_many() const {
  return "more than 1024 kept topics match " + pattern_.substr(2) + "; fix: a narrower pattern";
}

RegistryQuestion Follower::entering(const std::string& stream, std::uint64_t position) const {
  return {.request = {.kind = Kind::kSeek,
                      .flags = machine::kIfAbsent,
                      .key = bytes_in(stream),
                      .end = bytes_in(name_),
                      .position = machine::LogPosition{position}}};
}

// Finds where to begin in a stream that exists.
dist_agent_error_t Follower::place(const std::string& stream, std::uint64_t last,
                                   const dist_agent_follow_t& how, Nanos deadline) {
  const Reply look = line().ask(look_at(stream, false), deadline);
  if (!look.ok()) return look.fail(stream_words(stream));
  Cursor& cursor = followed(stream)->cursor;
  cursor.stream = machine::StreamId{look.answer().value};
  if (const auto error = find_start(line(), stream, how, last, deadline, cursor.next)) return error;
  if (name_.empty()) return DIST_AGENT_OK;
  const Reply reply = line().ask(entering(stream, cursor.next), deadline);
  if (!reply.ok()) return reply.fail(stream_words(stream));
  add_missed(reply.answer().count);
  cursor.next = cursor.saved = reply.answer().value;
  cursor.is_entered = true;
  return DIST_AGENT_OK;
}

// The cluster then gives the follower a position in each new topic that matches, also while it
// is away.
dist_agent_error_t Follower::subscribe(Nanos deadline) {
  RegistryQuestion question = entering(pattern_, 1);
  question.request.flags |= machine::kOfRange;
  const Reply reply = line().ask(question, deadline);
  // That is how the previous level says that it has the subscription already.
  if (reply.error == DIST_REGISTRY_COMPARE_FAILED) return DIST_AGENT_OK;
  if (!reply.ok()) return reply.fail(stream_words(pattern_));
  add_missed(reply.answer().count);
  return DIST_AGENT_OK;
}

// ---- the streams of a pattern ----

void Follower::await_changes() {
  if (has_ended()) return;
  awaiting_ = line().ask(
      {.request = {.kind = Kind::kAwaitStreams,
                   .flags = machine::kOfRange,
                   .key = bytes_in(pattern_),
                   .position = next_change_},
       .consistency = DIST_REGISTRY_STALE,
       .flags = host::kWaits},
      [follower = self<Follower>()](const RegistryEnd& ended) { follower->on_changes(ended); });
}

// A member of the previous release refuses the request, so there the follower only lists.
void Follower::on_changes(const RegistryEnd& ended) {
  if (end_if_restored()) return;
  machine::AnswerReader reader = ended.reader();
  if (reader.next().number != 0) next_change_ = machine::LogPosition{reader.next().number};
  if (ended.error == DIST_REGISTRY_COMPACTED) return list(prefix_, 0);
  if (ended.error != DIST_REGISTRY_OK) return list_later();
  bool has_all = true;
  for (machine::StreamItem item; reader.take(item);) {
    const std::string stream(text_in(item.name));
    if (!is_wanted(stream) || (item.first == 0 && !cursors_.contains(stream))) continue;
    has_all &= note_last(stream, item.last);
  }
  has_all ? await_changes() : list(prefix_, 0);
}

// False: there is no cursor for it, until a removed stream has given up its own.
bool Follower::note_last(const std::string& stream, std::uint64_t last) {
  if (cursors_.size() == kCursorsMax && !cursors_.contains(stream)) return false;
  followed(stream)->last = last;
  wake(followed(stream));
  return true;
}

void Follower::list_later() {
  line().later(kListPause, [follower = self<Follower>()] { follower->list(follower->prefix_, 0); });
}

// `count` streams before `from` have matched.
void Follower::list(const std::string& from, std::size_t count) {
  if (has_ended()) return;
  if (from == prefix_) unlisted_ = {std::from_range, std::views::keys(cursors_)};
  const std::string to = list_end();
  line().ask({.request = {.kind = Kind::kListStreams, .key = bytes_in(from), .end = bytes_in(to)},
              .consistency = DIST_REGISTRY_STALE},
             [follower = self<Follower>(), count](const RegistryEnd& end) {
               follower->on_list(end, count);
             });
}

void Follower::on_list(const RegistryEnd& ended, std::size_t count) {
  if (ended.error != DIST_REGISTRY_OK) return list_later();
  machine::AnswerReader reader = ended.reader();
  Bytes last;
  for (machine::StreamItem item; reader.take(item); last = item.name) {
    const std::string stream(text_in(item.name));
    if (!is_wanted(stream)) continue;
    if (++count > kCursorsMax) return end(DIST_AGENT_FULL, too_many());
    lacks_cursor_ |= !note_last(stream, item.last);
    unlisted_.erase(stream);
  }
  if (reader.answer().more) return list(machine::successor(last), count);
  for (const std::string& stream : std::exchange(unlisted_, {})) {
    if (cursors_.contains(stream)) wake(followed(stream));
  }
  std::exchange(lacks_cursor_, false) ? list_later() : await_changes();
}

void Follower::wake(const At& at) {
  at->has_changed = true;
  if (!std::exchange(at->is_reading, true)) read(at);
}

// This node may be behind, so the leader says whether the stream is removed.
void Follower::doubt(const At& at) {
  RegistryQuestion question = reading(at);
  question.request.limit = 1;
  line().ask(question, [follower = self<Follower>(), at](const RegistryEnd& ended) {
    if (ended.error != DIST_REGISTRY_OK || ended.reader().answer().value != 0)
      return follower->read_later(at);
    if (at->cursor.stream.value != 0) {
      follower->add_missed(ended.reader().next().skip);
      if (!follower->name_.empty()) follower->reported_.insert(at->name);
    }
    follower->cursors_.erase(at->name);
    if (at->has_changed) follower->note_last(at->name, at->last);
  });
}

// ---- reading ----

void Follower::on_taken() {
  Hearer::on_taken();
  for (; !resting_.empty() && queued_bytes() < kReadAheadBytes / 2; resting_.pop_front()) {
    read(resting_.front());
  }
}

RegistryQuestion Follower::reading(const At& at) {
  return {.request = {.kind = Kind::kReadStream,
                      .key = bytes_in(at->name),
                      .position = machine::LogPosition{at->cursor.next},
                      .after = at->cursor.stream.value}};
}

void Follower::read(const At& at) {
  if (has_ended()) return;
  if (queued_bytes() >= kReadAheadBytes) return resting_.push_back(at);
  RegistryQuestion question = reading(at);
  question.consistency = DIST_REGISTRY_STALE;
  if (!is_pattern()) question.flags = host::kWaits;
  at->has_changed = false;
  at->cursor.reading = line().ask(question, [follower = self<Follower>(), at](const auto& end) {
    follower->on_entries(at, end);
  });
}

void Follower::read_on(const At& at) {
  if (!is_pattern() || at->has_changed || at->cursor.next <= at->last) return read(at);
  at->is_reading = false;
}

// `end` is the position behind the stream's last entry.
void Follower::on_end_of_stream(const At& at, std::uint64_t end) {
  if (!is_pattern() || at->has_changed) return read(at);
  if (end <= at->last) return read_later(at);  // another member has reported more
  at->is_reading = false;
}

void Follower::read_later(const At& at) {
  line().later(Line::kRetryPause, [follower = self<Follower>(), at] { follower->read(at); });
}

bool Follower::end_if_denied(const At& at, const RegistryEnd& ended) {
  if (ended.error != DIST_REGISTRY_DENIED) return false;
  const auto error = Reply::of(ended).fail(stream_words(at->name));
  end(error, last_error());
  return true;
}

void Follower::on_entries(const At& at, const RegistryEnd& ended) {
  if (end_if_restored()) return;
  if (ended.error == DIST_REGISTRY_TOO_LARGE) return end_as_too_large(at->name);
  if (end_if_denied(at, ended)) return;
  Cursor& cursor = at->cursor;
  machine::AnswerReader reader = ended.reader();
  const machine::StreamId stream{reader.answer().value};
  if (ended.error != DIST_REGISTRY_OK) return read_later(at);
  if (stream.value == 0 && is_pattern()) return doubt(at);
  if (reader.answer().count == 0 && reader.answer().more)
    return on_dropped([follower = self<Follower>(), at] { follower->read_later(at); });
  // A node that replays its log may show an earlier stream of that name.
  if (stream < cursor.stream) return read_later(at);
  if (reader.answer().count == 0) return on_end_of_stream(at, reader.next().number);
  if (cursor.stream.value != 0 && cursor.stream != stream) {
    add_missed(reader.next().skip);
    if (!name_.empty()) reported_.insert(at->name);
    cursor = {};
  }
  cursor.stream = stream;
  if (!name_.empty() && !cursor.is_entered) return enter(at);
  take(at, reader.rest());
  if (!reader.answer().more) return read_on(at);
  if (std::exchange(is_catching_up_, true)) return read(at);
  const auto follower = self<Follower>();
  const std::uint32_t step = reader.answer().count;
  read_rows(
      line(),
      {.stream = at->name,
       .id = stream,
       .first = cursor.next,
       .end = cursor.next + step * kReadsInRange,
       .step = step - step / 16,
       .consistency = DIST_REGISTRY_STALE},
      [follower, at](machine::StreamId, Bytes items) { follower->take(at, items); },
      [follower, at](dist_registry_error_t, std::uint32_t) {
        follower->is_catching_up_ = false;
        follower->read(at);
      });
}

// Moves the cursor behind the items. Returns those that were not told as missed.
[[gnu::flatten]] Bytes Follower::advance(Cursor& cursor, Bytes items) const {
  const std::uint64_t expected = cursor.next;
  std::size_t skipped = 0, end = 0;
  machine::for_each_item<machine::LogItem>(items, [&](const machine::LogItem& item) {
    end = static_cast<std::size_t>(item.payload.data() + item.payload.size() - items.data());
    if (item.position.value < expected) skipped = end;
    if (item.position.value < cursor.next) return true;
    cursor.next = item.position.value + 1;
    if (!name_.empty()) cursor.unread.add(item.position.value);
    return true;
  });
  return items.first(end).subspan(skipped);
}

void Follower::take(const At& at, Bytes items) {
  if (end_if_restored()) return;
  Cursor& cursor = at->cursor;
  const std::uint64_t expected = cursor.next;
  items = advance(cursor, items);
  if (items.empty()) return;
  const auto batch = std::make_shared<EventBatch>();
  batch->events.assign_range(items);
  batch->sync = agent().directory().sync_for_entry();
  const std::string& topic = batch->names.emplace_front(results() == 0 ? at->name.substr(2) : "");
  defer(batch->weight(), [this, page = Page{at, cursor.stream, line().history(), expected, batch,
                                            &topic, batch->events}] mutable {
    push_next(page);
    return !page.rest.empty();
  });
}

void Follower::push_next(Page& page) {
  const auto item = machine::take_item<machine::LogItem>(page.rest);
  if (item.position.value < page.expected) return;
  std::forward_list<std::string>& names = page.batch->names;
  const Entry entry =
      decode_entry(item.payload, names.front()).value_or(Entry{.body = item.payload});
  MessagePointer event;
  if (pattern_[0] == kStreamLetters[DIST_AGENT_TOPIC] && entry.pieces_bytes == 0) {
    if (names.front() != text_in(entry.sender)) names.emplace_front(text_in(entry.sender));
    event = agent().make_event(page.batch, *page.topic, names.front(),
                               entry.body.first(entry.headers_bytes),
                               entry.body.subspan(entry.headers_bytes));
    event->place(entry, page.stream, item.position.value);
  } else {
    const dist_agent_kind_t kind = results() == 0     ? DIST_AGENT_EVENT
                                   : entry.is_failure ? DIST_AGENT_FAILURE
                                                      : DIST_AGENT_REPLY;
    event = agent().make_message(kind, *page.topic, text_in(entry.sender));
    event->fill(entry, page.at->name, page.stream, item.position.value);
    event->sync = page.batch->sync;
  }
  event->history = page.history;
  event->missed = event->position - std::exchange(page.expected, event->position + 1);
  push_stamped(std::move(event));
}

// ---- a named follower's position ----

void Follower::enter(const At& at) {
  line().ask(entering(at->name, at->cursor.next), [follower = self<Follower>(),
                                                   at](const RegistryEnd& ended) {
    if (ended.error == DIST_REGISTRY_NO_ROOM) {
      return follower->end(DIST_AGENT_FULL, join(stream_words(at->name), ": ", reason_of(ended)));
    }
    if (follower->end_if_denied(at, ended)) return;
    if (ended.error != DIST_REGISTRY_OK) return follower->read_later(at);
    if (follower->reported_.erase(at->name) == 0)
      follower->add_missed(ended.reader().answer().count);
    at->cursor.next = at->cursor.saved = ended.reader().answer().value;
    at->cursor.is_entered = true;
    follower->read(at);
  });
}

void Follower::save(const At& at) {
  Cursor& cursor = at->cursor;
  const std::uint64_t position = cursor.unread.first().value_or(cursor.next);
  if (cursor.is_saving || !cursor.is_entered || position <= cursor.saved) return;
  if (end_if_restored()) return;
  cursor.is_saving = true;
  line().ask({.request = {.kind = Kind::kSeek,
                          .key = bytes_in(at->name),
                          .end = bytes_in(name_),
                          .position = machine::LogPosition{position},
                          .after = cursor.stream.value}},
             [follower = self<Follower>(), at, position,
              stream = cursor.stream](const RegistryEnd& ended) {
               if (at->cursor.stream != stream) return;
               at->cursor.is_saving = false;
               if (follower->end_if_denied(at, ended)) return;
               if (ended.error < 0) {
                 return follower->line().later(Line::kRetryPause, [=] { follower->save(at); });
               }
               at->cursor.saved = position;
               follower->save(at);
             });
}

dist_agent_error_t find_start(Line& line, const std::string& stream, const dist_agent_follow_t& how,
                              std::uint64_t last, Nanos deadline, std::uint64_t& start) {
  if (how.from == DIST_AGENT_FROM_NOW) start = last + 1;
  if (how.from == DIST_AGENT_FROM_POSITION) start = std::max<std::uint64_t>(how.at, 1);
  if (how.from != DIST_AGENT_FROM_TIME) return DIST_AGENT_OK;
  const Nanos since{static_cast<std::int64_t>(std::clamp<std::uint64_t>(how.at, 1, INT64_MAX))};
  const Reply reply = line.ask({.request = {.kind = Kind::kReadStream,
                                            .key = bytes_in(stream),
                                            .position = machine::LogPosition{1},
                                            .time = since}},
                               deadline);
  if (!reply.ok()) return reply.fail(stream_words(stream));
  start = reply.reader().next().number;
  return DIST_AGENT_OK;
}

dist_agent_error_t fail_ahead(const std::string& what, std::uint64_t position, std::uint64_t last) {
  return fail(DIST_AGENT_NOT_FOUND, what + ": position " + std::to_string(position) +
                                        " lies ahead: it ends at " + std::to_string(last) +
                                        ", and may have been restored or made again; fix: follow "
                                        "it from its beginning, or from now");
}

dist_agent_error_t check_history(Line& line, std::uint64_t history, Nanos deadline) {
  if (history == 0) return DIST_AGENT_OK;
  // The reply to any linearizable read names the current history.
  const Reply reply =
      line.ask({.request = {.kind = Kind::kGet, .key = bytes_in(kAgentKeys)}}, deadline);
  if (!reply.ok() && reply.error != DIST_REGISTRY_NOT_FOUND) return reply.fail("the history");
  if (!line.is_other_history(history)) return DIST_AGENT_OK;
  return fail(DIST_AGENT_NOT_FOUND,
              "the cluster was restored from a backup since this position was read, so other "
              "entries may have it now; fix: follow from the beginning, or from the backup's time");
}

dist_agent_error_t follow(Agent& agent, const std::string& pattern, const dist_agent_follow_t& how,
                          Nanos deadline, SourceOut source) {
  if (how.kind == DIST_AGENT_TOPIC && pattern == kOrderedLogTopic) {
    return follow_ordered_log(agent, how, deadline, source);
  }
  const auto follower =
      std::make_shared<Follower>(agent.shared_from_this(), stream_name(how.kind, pattern),
                                 how.follower == nullptr ? "" : how.follower);
  agent.sources.insert(source = follower);
  return follower->begin(how, deadline);
}

}  // namespace ringroad::agent
