#include "consensus/agent/appender.h"

#include <algorithm>
#include <utility>

#include "consensus/client/gathering.h"

namespace ringroad::agent {

namespace {

using machine::Status;

constexpr std::size_t kBatchesUnderWay = 16, kStagedAhead = 8;
constexpr Nanos kFullPauseMin = milliseconds(2), kFullPauseMax = milliseconds(100);
constexpr Nanos kEntriesMaxAge = seconds(2);
// Pieces wait so long for their entry.
constexpr Nanos kStagedAge = seconds(600);

bool is_of(const std::string& stream, dist_agent_stream_t kind) {
  return stream.starts_with(stream_name(kind, ""));
}

bool is_decided(const Reply& reply) {
  return reply.ok() || reply.error == DIST_REGISTRY_COMPARE_FAILED;
}

void append_post(const Entry& head, Bytes headers, Bytes data, const WriteOptions& options,
                 Buffer& row) {
  Buffer payload = encode(head);
  append_bytes(headers, payload);
  append_bytes(data, payload);
  const Nanos window = options.key.empty() ? Nanos{} : options.key_window;
  machine::PostItem item{payload, bytes_in(options.key), window, options.delay};
  if (options.terms != nullptr) item.terms = *options.terms;
  if (item.terms && head.pieces_bytes != 0) item.terms->mirror_head = {};
  machine::append_item(item, row);
}

}  // namespace

machine::Keep default_keep(const std::string& stream) {
  if (stream.starts_with(machine::kStagedPrefix)) {
    return {.is_temporary = true, .age_max = kStagedAge};
  }
  const bool is_queue = is_of(stream, DIST_AGENT_QUEUE) || is_of(stream, DIST_AGENT_INBOX);
  if (is_queue) return machine::kUsualQueue;
  return is_of(stream, DIST_AGENT_TOPIC) ? machine::kUsualTopic : machine::Keep{};
}

RegistryQuestion declaration(const std::string& stream, const machine::Keep& keep,
                             bool is_only_if_absent, Buffer& value) {
  machine::append_item(keep, value);
  return {
      .request = {.kind = Kind::kDeclare,
                  .flags = static_cast<std::uint16_t>(is_only_if_absent ? machine::kIfAbsent : 0),
                  .key = bytes_in(stream),
                  .value = value}};
}

// ---- all appenders ----

std::shared_ptr<Appender> Appenders::of(const std::string& stream) {
  std::shared_ptr<Appender>& appender = appenders_[stream];
  if (appender == nullptr) appender = std::make_shared<Appender>(*this, stream);
  return appender;
}

// Each piece is an entry with no more of a head than its time.
void Appenders::stage(Bytes bytes, Nanos deadline, OnStaged on_staged, std::string name) {
  if (name.empty()) name = std::string(machine::kStagedPrefix) + std::to_string(line_.draw());
  const auto appender = of(name);
  const auto author = std::make_shared<Author>();
  author->on_written = [this, name, &self = *author,
                        on_staged = std::move(on_staged)](const Written& written) {
    if (written.error != DIST_AGENT_OK) discard(name);
    if (written.error != DIST_AGENT_OK || self.unwritten_bytes == 0) {
      self.has_given_up = true;
      on_staged(name, written.error, written.why);
    }
  };
  for (Buffer piece; !bytes.empty(); piece.clear()) {
    const Bytes part = bytes.first(std::min(bytes.size(), line_.inline_bytes_max()));
    bytes = bytes.subspan(part.size());
    piece.resize(machine::kEntryBytesMin);
    append_bytes(part, piece);
    appender->batches_.push_back(
        {.author = author, .deadline = deadline, .tokens = {0}, .counted_bytes = piece.size()});
    machine::append_item(machine::EntryItem{piece}, appender->batches_.back().entries);
    author->unwritten_bytes += piece.size();
  }
  appender->go_on();
}

void Appenders::discard(const std::string& staged) {
  line_.ask({.request = {.kind = Kind::kRemoveStream, .key = bytes_in(staged)}},
            [](const RegistryEnd&) {});
}

bool Appenders::has_entries_of(const Author& author) const {
  return std::ranges::any_of(appenders_, [&](const auto& one) {
    return std::ranges::any_of(one.second->batches_,
                               [&](const auto& batch) { return batch.author.get() == &author; });
  });
}

// ---- one appender ----

Appender::Appender(Appenders& all, std::string stream)
    : all_(all),
      stream_(std::move(stream)),
      window_(kBatchesUnderWay),
      must_declare_(stream_.starts_with(machine::kStagedPrefix)),
      pause_(kFullPauseMin) {}

bool Appender::add(const std::shared_ptr<Author>& author, const Draft& draft) {
  const std::size_t body_bytes = draft.headers.size() + draft.data.size();
  const WriteOptions& options = draft.options;
  const bool has_terms = options.terms != nullptr;
  Counter terms;
  if (has_terms) code(terms, *options.terms);
  const Kind kind =
      !has_terms && options.key.empty() && options.delay == Nanos{} ? Kind::kPublish : Kind::kPost;
  const std::size_t bytes = kEntryHeadBytesMax + machine::kPostHeadBytes + options.key.size() +
                            terms.counted() + body_bytes;
  const bool is_large = !all_.fits(body_bytes + terms.counted()) && body_bytes > 0;
  const Batch* const last = batches_.empty() ? nullptr : &batches_.back();
  const bool joins = last != nullptr && last->state == State::kWaiting && last->author == author &&
                     !last->has_failed && last->kind == kind && last->has_terms == has_terms &&
                     last->position == 0 && last->large.empty() && last->staged.empty() &&
                     draft.position == 0 && !is_large && last->tokens.size() < machine::kScanMax &&
                     last->entries.size() + bytes <= all_.line_.value_bytes_max();
  if (!joins) {
    batches_.push_back({.author = author,
                        .deadline = draft.deadline,
                        .position = draft.position,
                        .kind = kind,
                        .has_terms = has_terms});
    // Batches that wait together have about one size.
    if (last != nullptr && last->state == State::kWaiting) {
      batches_.back().entries.reserve(last->entries.size());
    }
  }
  Batch& batch = batches_.back();
  Entry head = draft.head;
  head.headers_bytes = static_cast<std::uint16_t>(draft.headers.size());
  if (is_large) {
    head.pieces_bytes = static_cast<std::uint32_t>(body_bytes);
    append_bytes(draft.headers, batch.large);
    append_bytes(draft.data, batch.large);
  }
  const Bytes headers = is_large ? Bytes() : draft.headers, data = is_large ? Bytes() : draft.data;
  if (kind == Kind::kPost) {
    append_post(head, headers, data, options, batch.entries);
  } else {
    append_entry(head, headers, data, batch.entries);
  }
  batch.tokens.push_back(draft.token);
  batch.counted_bytes += bytes;
  author->unwritten_bytes += bytes;
  return !joins;
}

void Appender::go_on() {
  const auto kept = shared_from_this();
  if (is_resting_ || is_broken_ || settling_ > 0) return;
  all_.line_.forget(std::exchange(space_wait_, 0));  // new entries may be smaller, or due sooner
  for (At at = batches_.begin(); at != batches_.end() && under_way_ < window_;) {
    if (at->state == State::kStaging) return stage_ahead(at);
    if (at->state != State::kWaiting) {
      ++at;
    } else if (at->is_given_up()) {
      at = end(at, 0, DIST_AGENT_INTERRUPTED, {});
    } else if (must_declare_) {
      return declare();
    } else if (!at->large.empty()) {
      stage(at);
    } else if (at->has_terms && at->tokens.size() > entries_max_ &&
               all_.line_.now() < entries_max_until_) {
      at = split(at, entries_max_);
    } else if (gathers(at)) {
      return;
    } else {
      send(at++);
    }
  }
  const auto listed = all_.appenders_.find(stream_);
  if (batches_.empty() && listed != all_.appenders_.end() && listed->second == kept) {
    all_.appenders_.erase(listed);
  }
}

bool Appender::gathers(At batch) {
  if (!batch->author->adds_singly || batch->position != 0 || std::next(batch) != batches_.end())
    return false;
  const Nanos now = all_.line_.now(), until = gathers_until(sent_at_, under_way_, true);
  if (until <= now) return false;
  if (timer_at_ <= now || timer_at_ > until) {
    all_.line_.at(timer_at_ = until, [weak = weak_from_this()] {
      if (const auto appender = weak.lock()) appender->go_on();
    });
  }
  return true;
}

void Appender::send(At batch) {
  sent_at_ = all_.line_.now();
  if (under_way_++ == 0) {
    row_ = all_.line_.draw() | 1;
    row_entries_ = 0;
  }
  batch->state = State::kSent;
  // A drained node takes what belongs to work that it has taken before.
  const bool goes_on =
      is_of(stream_, DIST_AGENT_DEAD_LETTERS) || stream_.starts_with(machine::kStagedPrefix);
  all_.line_.ask(
      {.request = {.kind = batch->kind,
                   .key = bytes_in(stream_),
                   .end = bytes_in(batch->staged),
                   .value = batch->entries,
                   .revision = machine::Revision{batch->position},
                   .position = machine::LogPosition{row_entries_},
                   .after = row_},
       .flags = goes_on ? host::kGoesOn : std::uint8_t{0},
       .keeps_open = true},
      [appender = shared_from_this(), batch](const RegistryEnd& ended) {
        appender->on_reply(batch, ended);
      },
      batch->deadline - sent_at_);
  row_entries_ += batch->tokens.size();
}

void Appender::on_reply(At batch, const RegistryEnd& ended) {
  batch->reply = Reply::of(ended);
  if (ended.open) {
    const auto error = batch->reply.fail(stream_words(stream_));
    if (settling_++ == 0) watch_deadlines();
    fail_from(batch, error, std::string(last_error()));
    all_.line_.ask({.settles = ended.open},
                   [appender = shared_from_this(), batch](const RegistryEnd& settled) {
                     --appender->settling_;
                     appender->on_reply(batch, settled);
                   });
    return;
  }
  batch->state = State::kEnded;
  batch->author->is_last_unknown |= ended.error == DIST_REGISTRY_SESSION_UNKNOWN;
  // The first entry is fine, so the request before had used up its work.
  if (const std::size_t count = batch->written_before;
      count > 0 && batch->reply.ok() && batch->reply.answer().count > 0) {
    entries_max_ = count - count / 8;
    entries_max_until_ = all_.line_.now() + kEntriesMaxAge;
  }
  on_ended();
}

// Nothing is sent meanwhile, so no reply would end what waits.
void Appender::watch_deadlines() {
  all_.line_.later(kFullPauseMax, [appender = shared_from_this()] {
    if (appender->settling_ == 0) return;
    appender->drop_overdue();
    appender->watch_deadlines();
  });
}

void Appender::tell(const Batch& batch, const Written& written) {
  if (written.error == DIST_AGENT_OK) {
    batch.author->last_stored = written.tokens.back();
    batch.author->is_last_unknown = false;
  }
  if (!batch.is_given_up()) batch.author->on_written(written);
}

// The batches stay in the list, and go when their turn comes.
void Appender::fail_from(At batch, dist_agent_error_t error, const std::string& why) {
  const std::shared_ptr<Author> author = batch->author;
  for (; batch != batches_.end(); ++batch) {
    if (batch->author != author || batch->has_failed) continue;
    author->unwritten_bytes -= std::exchange(batch->counted_bytes, 0);
    tell(*batch, {.tokens = batch->tokens, .error = error, .why = why, .stopped_stream = stream_});
    batch->has_failed = true;
    if (author->is_shared) return;
  }
}

void Appender::stage(At batch) {
  batch->state = State::kStaging;
  all_.stage(std::exchange(batch->large, {}), batch->deadline,
             [appender = shared_from_this(), batch](
                 const std::string& staged, dist_agent_error_t error, std::string_view why) {
               batch->staged = staged;
               batch->state = State::kWaiting;
               if (error != DIST_AGENT_OK) appender->end(batch, 0, error, why);
               appender->go_on();
             });
}

// An object comes as many large entries, and staging each takes several rounds.
void Appender::stage_ahead(At batch) {
  for (std::size_t i = 0; i < kStagedAhead && batch != batches_.end() && batch->has_terms;
       ++i, ++batch) {
    if (batch->state == State::kWaiting && !batch->large.empty()) stage(batch);
  }
}

void Appender::declare() {
  must_declare_ = false;
  is_resting_ = true;
  Buffer value;
  all_.line_.ask(
      declaration(stream_, default_keep(stream_), true, value),
      [appender = shared_from_this()](const RegistryEnd& ended) {
        appender->is_resting_ = false;
        const At first = appender->batches_.begin();
        if (ended.error != DIST_REGISTRY_OK && first->state == State::kWaiting) {
          const auto error = Reply::of(ended).fail(stream_words(appender->stream_));
          appender->end(first, 0, error, std::string(last_error()));
          appender->drop_overdue();
        }
        appender->go_on();
      },
      batches_.front().deadline - all_.line_.now());
}

Appender::At Appender::end(At batch, std::uint64_t first, dist_agent_error_t error,
                           std::string_view why) {
  const bool has_waited =
      error == DIST_AGENT_FULL &&
      batch->reply.answer().value == static_cast<std::uint64_t>(machine::WhenFull::kWait);
  if (!batch->has_failed &&
      (error == DIST_AGENT_TIMEOUT || error == DIST_AGENT_UNAVAILABLE || has_waited)) {
    fail_from(batch, error, std::string(why));
  }
  const Batch ended = std::move(*batch);
  const At next = batches_.erase(batch);
  const bool is_duplicate = error == DIST_AGENT_OK && ended.reply.answer().count == 0;
  if ((error != DIST_AGENT_OK || is_duplicate) && !ended.staged.empty()) all_.discard(ended.staged);
  ended.author->unwritten_bytes -= ended.counted_bytes;
  tell(ended, {ended.tokens, first, error, why, is_duplicate, rejection_in(ended.reply.answer())});
  return next;
}

// Replies are taken in the order of their requests.
void Appender::on_ended() {
  const auto is_done = [](const Batch& batch) {
    if (batch.state != State::kEnded) return false;
    if (batch.has_terms && batch.tokens.size() == 1) return is_decided(batch.reply);
    return batch.reply.ok() && batch.reply.answer().count >= batch.tokens.size();
  };
  while (!batches_.empty() && is_done(batches_.front())) {
    --under_way_;
    window_ = std::min(window_ + 1, kBatchesUnderWay);
    pause_ = kFullPauseMin;
    end_decided(batches_.begin());
  }
  is_broken_ = !batches_.empty() && batches_.front().state == State::kEnded;
  if (!is_broken_) return go_on();
  if (std::ranges::count(batches_, State::kSent, &Batch::state) > 0) return;
  for (At at = batches_.begin(); at != batches_.end() && at->state == State::kEnded;) {
    if (is_done(*at) || (at->reply.ok() && at->tokens.size() == 1)) {
      at = end_decided(at);
    } else if (at->has_terms && is_decided(at->reply)) {
      at = on_partial(at);
    } else if (is_again(*at)) {
      (at++)->state = State::kWaiting;
    } else {
      const std::uint64_t last = at->reply.answer().value;
      const auto error = at->reply.fail(stream_words(stream_));
      at = end(at, error == DIST_AGENT_NOT_LAST ? last : 0, error, std::string(last_error()));
    }
  }
  is_broken_ = false;
  under_way_ = 0;
  window_ = 1;
  drop_overdue();
  go_on();
}

Appender::At Appender::end_decided(At batch) {
  return end(batch, batch->reply.answer().value,
             batch->reply.ok() ? DIST_AGENT_OK : DIST_AGENT_NOT_LAST,
             std::string(batch->reply.reason()));
}

// A duplicate or a failed condition seldom comes alone, and each would break the row. So the rest
// of the batch goes in requests of one entry, which do not.
// An answer that counts entries does not say why it stopped. The next request shows that.
Appender::At Appender::on_partial(At batch) {
  const At next = std::next(batch);
  const machine::Answer answer = batch->reply.answer();
  if (batch->reply.ok()) remove_written(*batch, answer);
  batch->written_before = batch->reply.ok() ? answer.count : 0;
  batch->state = State::kWaiting;
  if (batch->written_before == 0) split(batch, 1);
  return next;
}

// Returns the first part.
Appender::At Appender::split(At batch, std::size_t entries_max) {
  At first = batch, part = batch;
  std::size_t count = 0;
  machine::for_each_post(batch->kind, batch->entries, [&](const machine::PostItem& item) {
    if (count % entries_max == 0) {
      part = batches_.insert(batch, {.author = batch->author,
                                     .deadline = batch->deadline,
                                     .kind = batch->kind,
                                     .has_terms = true,
                                     .has_failed = batch->has_failed});
    }
    if (count == 0) first = part;
    part->tokens.push_back(batch->tokens[count++]);
    machine::append_item(item, part->entries);
    return true;
  });
  part->counted_bytes = batch->counted_bytes;
  batches_.erase(batch);
  return first;
}

// The count 0 says that the first entry is a duplicate.
void Appender::remove_written(Batch& batch, const machine::Answer& answer) {
  std::ptrdiff_t count = 0, bytes = 0;
  machine::for_each_post(batch.kind, batch.entries, [&](const machine::PostItem& entry) {
    bytes = entry.payload.data() + entry.payload.size() - batch.entries.data();
    return ++count < answer.count;
  });
  tell(batch, {.tokens = std::span(batch.tokens).first(count),
               .first = answer.value,
               .is_duplicate = answer.count == 0});
  batch.tokens.erase(batch.tokens.begin(), batch.tokens.begin() + count);
  batch.entries.erase(batch.entries.begin(), batch.entries.begin() + bytes);
}

// Of a batch that is not kept whole. It loses the entries that are.
bool Appender::is_again(Batch& batch) {
  const machine::Answer answer = batch.reply.answer();
  if (batch.reply.ok()) {
    remove_written(batch, answer);
    return true;
  }
  if (batch.has_failed) return false;
  if (answer.status == Status::kStale) return true;
  if (answer.status == Status::kNotFound && !is_of(stream_, DIST_AGENT_TOPIC)) {
    return must_declare_ = true;
  }
  // The last try needs time for its answer, which names who holds the stream up.
  const bool waits = answer.status == Status::kNoRoom &&
                     answer.value == static_cast<std::uint64_t>(machine::WhenFull::kWait) &&
                     all_.line_.now() + pause_ + kFullPauseMax < batch.deadline;
  if (waits && !std::exchange(is_resting_, true)) {
    all_.line_.later(pause_, [appender = shared_from_this()] {
      appender->is_resting_ = false;
      appender->await_space();
    });
    pause_ = std::min(pause_ * 2, kFullPauseMax);
  }
  return waits;
}

// Only a change of the stream makes space in it. The wait has a limit all the same, since an
// indexed stream also needs memory that others may free.
void Appender::await_space() {
  Line& line = all_.line_;
  Nanos time = Line::kPatience;
  for (const Batch& batch : batches_) {
    const Nanos left = batch.deadline - kFullPauseMax * 2 - line.now();
    time = std::min(time, batch.is_given_up() ? Nanos{} : left);
  }
  if (time <= Nanos{} || batches_.empty()) return go_on();
  space_wait_ = line.ask(
      {.request = {.kind = Kind::kAwaitStreams, .key = bytes_in(stream_), .position = next_change_},
       .consistency = DIST_REGISTRY_STALE,
       .flags = host::kWaits},
      [appender = shared_from_this()](const RegistryEnd& ended) {
        appender->next_change_ = machine::LogPosition{ended.reader().next().number};
        appender->go_on();
      },
      time);
}

void Appender::drop_overdue() {
  const Nanos now = all_.line_.now();
  const std::string why =
      stream_words(stream_) + ": not kept, since earlier entries took all the time";
  for (At at = batches_.begin(); at != batches_.end();) {
    const bool is_overdue = at->state == State::kWaiting && at->deadline + kFullPauseMax < now;
    at = is_overdue ? end(at, 0, DIST_AGENT_TIMEOUT, why) : std::next(at);
  }
}

}  // namespace ringroad::agent
