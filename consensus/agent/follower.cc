// A follower of topics, of dead letters, or of results. It has a cursor in each stream that
// matches, and reads there while its queue has room. Events of live topics come as notes.
//
// The read of a single stream waits at the node. A follower of a pattern has one waiting request
// for all its streams instead, and reads those that the answer names. It lists them only if the
// node no longer knows which have changed.
#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

#include "consensus/agent/agent.h"
#include "consensus/agent/reading.h"
#include "consensus/agent/unread.h"

namespace ringroad::agent {

namespace {

// Of a follower that is behind, before it looks at its queue again.
constexpr std::uint64_t kReadsInRange = 32;
constexpr std::size_t kCursorsMax = 1024;
constexpr Nanos kListPause = milliseconds(250);
constexpr Nanos kKeptResultsAge = seconds(7 * 86'400);
constexpr Nanos kResultsAge = seconds(3600), kKeepInterval = kResultsAge / 8;

class Follower : public Hearer {
 public:
  // `pattern` has the kind of stream in front. `name` is empty, or that of a kept position.
  Follower(std::shared_ptr<Agent> agent, std::string pattern, std::string name)
      : Hearer(std::move(agent)),
        pattern_(std::move(pattern)),
        name_(std::move(name)),
        prefix_(pattern_.substr(0, pattern_.find_first_of("*>"))) {}

  dist_agent_error_t begin(const dist_agent_follow_t& how, Nanos deadline) {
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

  void on_release(const Message& message) override { count_as_read(message); }

 protected:
  Line& line() { return agent().line(); }
  const std::string& pattern() const { return pattern_; }
  // A stream that comes later is read from its beginning.
  void read_from_here() { is_pattern() ? await_changes() : read(followed(pattern_)); }
  // The node reports that the last entries are gone.
  virtual void on_dropped(const std::function<void()>& read_on) { read_on(); }
  bool has_lost_right() const override { return agent().presence().is_denied(key_); }
  void on_close() override {
    Hearer::on_close();
    if (!key_.empty()) agent().presence().withdraw(key_);
    line().forget(awaiting_);
    for (const auto& [stream, at] : cursors_) line().forget(at->cursor.reading);
  }
  // Of a follower of one stream: the position that it reads next.
  std::uint64_t& next_position() { return followed(pattern_)->cursor.next; }

 private:
  struct Cursor {
    machine::StreamId stream;  // 0: not known yet
    std::uint64_t next = 1;
    std::uint64_t reading = 0;  // the question's tag
    // Of a named follower.
    bool is_entered = false, is_saving = false;
    std::uint64_t saved = 0;
    Unread unread;
  };
  // Callbacks share it, so it outlives the removal of its stream.
  struct Followed {
    std::string name;
    Cursor cursor = {};
    // With a pattern.
    std::uint64_t last = 0;    // the stream's last position, as the node has reported it
    bool is_reading = false;   // a request, a timer or `resting_` will continue
    bool has_changed = false;  // since the latest read began
  };
  using At = std::shared_ptr<Followed>;

  bool is_pattern() const { return prefix_ != pattern_; }
  const At& followed(const std::string& stream) {
    At& at = cursors_[stream];
    if (at == nullptr) at = std::make_shared<Followed>(Followed{stream});
    return at;
  }

  void count_as_read(const Message& message) {
    if (name_.empty() || message.position == 0 || is_closed()) return;
    const auto found =
        !is_pattern() ? cursors_.begin() : cursors_.find(pattern_.substr(0, 2) + message.name);
    if (found == cursors_.end() || found->second->cursor.stream != message.stream) return;
    const At& at = found->second;
    at->cursor.unread.erase(message.position);
    save(at);
  }
  bool admits(Message& entry, bool is_whole) override {
    if (!is_whole) count_as_read(entry);
    if (pattern_[0] == kStreamLetters[DIST_AGENT_DEAD_LETTERS]) {
      const DeadLetter letter = decode_dead_letter(entry.results, bytes_of(entry.headers));
      entry.set_last_error(letter.error);
      entry.headers.size -= letter.header_bytes;
    }
    return is_whole;
  }

  std::string list_end() const { return is_pattern() ? end_of(prefix_) : prefix_ + '\0'; }
  bool is_wanted(std::string_view stream) const {
    return fault_of_name(stream.substr(2)).empty() &&
           matches(std::string_view(pattern_).substr(2), stream.substr(2));
  }
  std::string too_many() const {
    return "more than 1024 kept topics match " + pattern_.substr(2) + "; fix: a narrower pattern";
  }
  RegistryQuestion entering(const std::string& stream, std::uint64_t position) const {
    return {.request = {.kind = Kind::kSeek,
                        .flags = machine::kIfAbsent,
                        .key = bytes_in(stream),
                        .end = bytes_in(name_),
                        .position = machine::LogPosition{position}}};
  }

  // Finds where to begin in a stream that exists.
  dist_agent_error_t place(const std::string& stream, std::uint64_t last,
                           const dist_agent_follow_t& how, Nanos deadline) {
    const Reply look = line().ask(look_at(stream, false), deadline);
    if (!look.ok()) return look.fail(stream_words(stream));
    Cursor& cursor = followed(stream)->cursor;
    cursor.stream = machine::StreamId{look.answer().value};
    if (const auto error = find_start(line(), stream, how, last, deadline, cursor.next))
      return error;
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
  dist_agent_error_t subscribe(Nanos deadline) {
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

  void await_changes() {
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
  void on_changes(const RegistryEnd& ended) {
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
  bool note_last(const std::string& stream, std::uint64_t last) {
    if (cursors_.size() == kCursorsMax && !cursors_.contains(stream)) return false;
    followed(stream)->last = last;
    wake(followed(stream));
    return true;
  }

  void list_later() {
    line().later(kListPause,
                 [follower = self<Follower>()] { follower->list(follower->prefix_, 0); });
  }

  // `count` streams before `from` have matched.
  void list(const std::string& from, std::size_t count) {
    if (has_ended()) return;
    if (from == prefix_) unlisted_ = {std::from_range, std::views::keys(cursors_)};
    const std::string to = list_end();
    line().ask({.request = {.kind = Kind::kListStreams, .key = bytes_in(from), .end = bytes_in(to)},
                .consistency = DIST_REGISTRY_STALE},
               [follower = self<Follower>(), count](const RegistryEnd& end) {
                 follower->on_list(end, count);
               });
  }

  void on_list(const RegistryEnd& ended, std::size_t count) {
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

  void wake(const At& at) {
    at->has_changed = true;
    if (!std::exchange(at->is_reading, true)) read(at);
  }

  // This node may be behind, so the leader says whether the stream is removed.
  void doubt(const At& at) {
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

  void on_taken() override {
    Hearer::on_taken();
    for (; !resting_.empty() && queued_bytes() < kReadAheadBytes / 2; resting_.pop_front()) {
      read(resting_.front());
    }
  }

  static RegistryQuestion reading(const At& at) {
    return {.request = {.kind = Kind::kReadStream,
                        .key = bytes_in(at->name),
                        .position = machine::LogPosition{at->cursor.next},
                        .after = at->cursor.stream.value}};
  }

  void read(const At& at) {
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

  void read_on(const At& at) {
    if (!is_pattern() || at->has_changed || at->cursor.next <= at->last) return read(at);
    at->is_reading = false;
  }

  // `end` is the position behind the stream's last entry.
  void on_end_of_stream(const At& at, std::uint64_t end) {
    if (!is_pattern() || at->has_changed) return read(at);
    if (end <= at->last) return read_later(at);  // another member has reported more
    at->is_reading = false;
  }

  void read_later(const At& at) {
    line().later(Line::kRetryPause, [follower = self<Follower>(), at] { follower->read(at); });
  }

  bool end_if_denied(const At& at, const RegistryEnd& ended) {
    if (ended.error != DIST_REGISTRY_DENIED) return false;
    const auto error = Reply::of(ended).fail(stream_words(at->name));
    end(error, last_error());
    return true;
  }

  void on_entries(const At& at, const RegistryEnd& ended) {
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

  // The entries of one reply, until they have all become messages.
  struct Page {
    At at;
    machine::StreamId stream;
    std::uint64_t history, expected;
    std::shared_ptr<EventBatch> batch;  // its last name is the topic's, and others are senders'
    const std::string* topic;
    Bytes rest;
  };

  // Moves the cursor behind the items. Returns those that were not told as missed.
  [[gnu::flatten]] Bytes advance(Cursor& cursor, Bytes items) const {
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

  void take(const At& at, Bytes items) {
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

  void push_next(Page& page) {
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

  void enter(const At& at) {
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

  void save(const At& at) {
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

  const std::string pattern_, name_;
  const std::string prefix_;  // of all streams that match
  std::string key_;           // in the directory
  std::map<std::string, At> cursors_;
  std::set<std::string> reported_;    // removed topics whose gap it has counted by its own cursor
  machine::LogPosition next_change_;  // in the cluster's log. 0: the streams have to be listed
  std::uint64_t awaiting_ = 0;        // the tag of the request for changes
  std::set<std::string> unlisted_;    // streams with a cursor that the present list has not shown
  bool lacks_cursor_ = false;         // for a stream of the present list
  std::deque<At> resting_;            // until the queue has room
  bool is_catching_up_ = false;       // in one stream at a time
};

// Its stream goes with it, or by its age if the program is killed.
class Results final : public Follower {
 public:
  Results(std::shared_ptr<Agent> agent, std::uint64_t number)
      : Follower(std::move(agent), results_name(number), ""), number_(number) {}

  std::uint64_t results() const override { return number_; }
  dist_agent_error_t expect_results(Nanos) override { return DIST_AGENT_OK; }

  dist_agent_error_t make(Nanos deadline) {
    Buffer value;
    const Reply reply = line().ask(declaration(pattern(), kKeep, true, value), deadline);
    if (!reply.ok()) return reply.fail("a stream for results");
    is_made_ = true;
    keep_later(kKeepInterval);
    read_from_here();
    return DIST_AGENT_OK;
  }

 private:
  static constexpr machine::Keep kKeep{.is_temporary = true, .age_max = kResultsAge};

  // The stream lasts while it is declared now and then.
  void keep_later(Nanos pause) {
    line().later(pause, [weak = std::weak_ptr(self<Results>())] {
      if (const auto own = weak.lock()) own->look([own](bool is_there) { own->keep(is_there); });
    });
  }

  void keep(bool is_there) {
    keep_later(is_there ? kKeepInterval : Line::kRetryPause);
    if (!is_there) return;
    Buffer value;
    line().ask(declaration(pattern(), kKeep, true, value), [](const RegistryEnd&) {});
  }

  void on_dropped(const std::function<void()>& read_on) override {
    look([read_on](bool) { read_on(); });
  }

  // This node may be behind, so the leader says whether results were dropped.
  void look(std::function<void(bool is_there)> on_end) {
    if (has_ended()) return;
    line().ask({.request = {.kind = Kind::kReadStream,
                            .key = bytes_in(pattern()),
                            .position = machine::LogPosition{next_position()},
                            .limit = 1}},
               [own = self<Results>(), on_end = std::move(on_end)](const RegistryEnd& ended) {
                 if (ended.error == DIST_REGISTRY_OK && !own->has_ended())
                   own->on_look(ended.reader());
                 on_end(ended.error == DIST_REGISTRY_OK && !own->has_ended());
               });
  }

  void on_look(const machine::AnswerReader& reader) {
    if (reader.answer().value == 0) {
      return end(DIST_AGENT_FULL,
                 "results were dropped unread, since the agent was away for an hour; fix: submit "
                 "the open jobs again");
    }
    const std::uint64_t first = reader.next().number;
    if (reader.answer().count != 0 || first <= next_position()) return;
    defer(0, [this, first, expected = std::exchange(next_position(), first)] {
      auto last = agent().make_message(DIST_AGENT_FAILURE, "", "");
      last->position = first - 1;
      last->missed = last->position - expected;
      tell_dropped(*last);
      push(std::move(last));
      return false;
    });
  }

  static void tell_dropped(Message& result) {
    result.kind = DIST_AGENT_FAILURE;
    result.id = 0;
    ++result.missed;
    result.clear_body();
    result.append(bytes_in("results were dropped unread"));
  }

  bool admits(Message& result, bool is_whole) override {
    if (!is_whole) tell_dropped(result);
    return true;
  }

  void on_close() override {
    Follower::on_close();
    if (!is_made_) return;
    line().ask({.request = {.kind = Kind::kRemoveStream, .key = bytes_in(pattern())}},
               [](const RegistryEnd&) {});
  }

  const std::uint64_t number_;
  bool is_made_ = false;
};

// The agent is a named follower of its stream. Only a submit makes that.
class KeptResults final : public Follower {
 public:
  explicit KeptResults(const std::shared_ptr<Agent>& agent)
      : Follower(agent, results_name(kKeptResults, agent->name()), agent->name()) {}

  using Follower::read_from_here;
  std::uint64_t results() const override { return kKeptResults; }

  dist_agent_error_t expect_results(Nanos deadline) override {
    constexpr machine::Keep kKeep{.is_temporary = true, .age_max = kKeptResultsAge};
    Buffer value;
    const Reply reply = line().ask(declaration(pattern(), kKeep, true, value), deadline);
    return reply.ok() ? DIST_AGENT_OK : reply.fail(stream_words(pattern()));
  }
};

}  // namespace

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

dist_agent_error_t await_results(Agent& agent, Nanos deadline, SourceOut source) {
  const auto results = std::make_shared<Results>(agent.shared_from_this(), agent.line().draw() | 1);
  agent.sources.insert(source = results);
  return results->make(deadline);
}

dist_agent_error_t await_kept_results(Agent& agent, SourceOut source) {
  const auto results = std::make_shared<KeptResults>(agent.shared_from_this());
  agent.sources.insert(source = results);
  results->read_from_here();
  return DIST_AGENT_OK;
}

}  // namespace ringroad::agent
