// The C functions of dist_agent.h for topics, queues and inboxes.
#include "consensus/agent/job_timeout.h"
#include "dataplane/client/agent/checks.h"

namespace ringroad::agent {
namespace {

static_assert(DIST_AGENT_NO_SIZE == machine::kKeptBytesMax);

// A topic has no timeout of jobs. Its field holds the difference between two ways to be full.
void read_when_full(dist_agent_full_t asked, dist_agent_stream_t kind, machine::Keep& keep) {
  if (asked == DIST_AGENT_FULL_DEFAULT) return;
  const bool keeps_unread = asked == DIST_AGENT_KEEP_UNREAD;
  keep.when_full = keeps_unread ? machine::WhenFull::kDropOldest
                                : static_cast<machine::WhenFull>(asked - DIST_AGENT_DROP_OLDEST);
  if (kind == DIST_AGENT_TOPIC)
    keep.patience = keeps_unread ? machine::kKeepsUnreadMark : machine::Keep{}.patience;
}

dist_agent_full_t when_full_of(const machine::Keep& keep) {
  if (keep.keeps_unread()) return DIST_AGENT_KEEP_UNREAD;
  return static_cast<dist_agent_full_t>(static_cast<int>(keep.when_full) + DIST_AGENT_DROP_OLDEST);
}

dist_agent_error_t read_keep(const dist_agent_keep_t& asked, dist_agent_stream_t kind,
                             machine::Keep& keep) {
  if (const auto error = check_enum(asked.when_full, DIST_AGENT_KEEP_UNREAD, "when_full"))
    return error;
  if (kind == DIST_AGENT_DEAD_LETTERS &&
      (asked.when_full == DIST_AGENT_DROP_OLDEST || asked.when_full == DIST_AGENT_KEEP_UNREAD)) {
    return invalid("dead letters stay until they are deleted; fix: give them an age instead");
  }
  if (asked.bytes_max != 0) keep.bytes_max = std::min(asked.bytes_max, machine::kKeptBytesMax);
  keep.age_max = kept_time(asked.age_max_ms);
  if (asked.age_max_ms == DIST_AGENT_NO_AGE) keep.age_max = {};
  read_when_full(asked.when_full, kind, keep);
  if (asked.attempts_max != 0) keep.attempts_max = asked.attempts_max;
  if (asked.patience_ms != 0 && kind != DIST_AGENT_TOPIC)
    keep.patience = JobTimeout::chosen(milliseconds(asked.patience_ms));
  const std::uint32_t copies = asked.copies == DIST_AGENT_ALL_COPIES ? 0 : asked.copies;
  if (copies != 0 && copies != 1 && copies != 3 && copies != 5) {
    return invalid("a stream has 1, 3 or 5 copies, not " + std::to_string(asked.copies));
  }
  keep.copies = static_cast<std::uint8_t>(copies);
  if (machine::is_valid(keep)) return DIST_AGENT_OK;
  return invalid(keep.attempts_max > machine::kAttemptsMax
                     ? "a job has at most 1000 attempts"
                     : "a queue keeps each job until it is done: it has no age, and drops none");
}

std::uint32_t settings_in(const dist_agent_keep_t& asked, dist_agent_stream_t kind) {
  const bool sets_patience = kind == DIST_AGENT_TOPIC ? asked.when_full != DIST_AGENT_FULL_DEFAULT
                                                      : asked.patience_ms != 0;
  const auto bit = [](std::uint64_t value, std::uint32_t setting) { return value ? setting : 0; };
  return bit(asked.bytes_max, machine::kSetsBytes) | bit(asked.age_max_ms, machine::kSetsAge) |
         bit(asked.when_full, machine::kSetsWhenFull) | bit(asked.copies, machine::kSetsCopies) |
         bit(asked.attempts_max, machine::kSetsAttempts) |
         (sets_patience ? machine::kSetsPatience : 0);
}

// It looks first, so that a declaration that changes nothing writes nothing.
dist_agent_error_t configure(Agent& agent, const std::string& stream, const machine::Keep& asked,
                             std::uint32_t settings, Nanos deadline) {
  machine::Keep present = asked;
  const auto error = list_streams(agent, stream, stream + '\0', deadline,
                                  [&](const auto& item) { present = item.keep; });
  const machine::Keep wanted = with_settings(present, asked, settings);
  if (error != DIST_AGENT_OK || wanted == present) return error;
  Buffer value;
  RegistryQuestion some = declaration(stream, wanted, false, value);
  some.request.kind = Kind::kConfigure;
  some.request.limit = settings;
  const Reply reply = agent.line().ask(some, deadline);
  return reply.ok() ? DIST_AGENT_OK : reply.fail(stream_words(stream));
}

using QueueItems = std::map<std::string, machine::QueueItem, std::less<>>;

dist_agent_error_t list_queues(Agent& agent, std::string from, const std::string& end,
                               Nanos deadline, QueueItems& queues) {
  for (bool has_more = true; has_more;) {
    const Reply reply = agent.line().ask(
        {.request = {.kind = Kind::kListQueues, .key = bytes_in(from), .end = bytes_in(end)}},
        deadline);
    if (!reply.ok()) return reply.fail("the list of streams");
    machine::AnswerReader reader = reply.reader();
    for (machine::QueueItem item; reader.take(item);) {
      queues[std::string(text_in(item.name))] = {item.rules, item.delayed, item.deleted};
      from = machine::successor(item.name);
    }
    has_more = reader.answer().more;
  }
  return DIST_AGENT_OK;
}

dist_agent_stream_info_t info_of(const machine::StreamItem& item, const machine::QueueItem& queue) {
  const machine::QueueRules& rules = queue.rules;
  const auto in_ms = [](Nanos time) { return static_cast<std::uint64_t>(time.count / 1'000'000); };
  const machine::Keep& keep = item.keep;
  return {.name = nullptr,
          .keep = {.bytes_max = keep.bytes_max,
                   .age_max_ms = in_ms(keep.age_max),
                   .when_full = when_full_of(keep),
                   .attempts_max = keep.attempts_max,
                   .patience_ms = static_cast<std::uint32_t>(in_ms(keep.patience)),
                   .copies = keep.copies},
          .first = item.first,
          .last = item.last,
          .bytes = item.bytes,
          .waiting = item.waiting,
          .in_work = item.in_work,
          .oldest_age_ms = in_ms(item.oldest_age),
          .followers = item.followers,
          .slowest = nullptr,
          .delayed = std::min(queue.delayed, item.waiting),
          .queue = {.is_paused = rules.is_paused,
                    .rate = rules.start_interval == Nanos{}
                                ? 0
                                : 1e9 / static_cast<double>(rules.start_interval.count),
                    .backoff_ms = in_ms(rules.backoff),
                    .backoff_max_ms = in_ms(rules.backoff_max),
                    .results_ms = in_ms(rules.results_age)},
          .deleted = std::min(queue.deleted, item.last + 1 - item.first)};
}

using VisitStream = void (*)(void* context, const dist_agent_stream_info_t* stream);

// Those of the kind from `first` to before `end`.
dist_agent_error_t visit_streams(Agent& agent, const std::string& first, const std::string& end,
                                 std::int64_t timeout_ms, VisitStream visit, void* context) {
  if (visit == nullptr) return null_pointer();
  const Nanos deadline = deadline_in(timeout_ms);
  QueueItems queues;
  if (machine::has_job_ids(first)) {
    if (const auto error = list_queues(agent, first, end, deadline, queues)) return error;
  }
  return list_streams(agent, first, end, deadline, [&](const auto& item) {
    const std::string name(text_in(item.name).substr(2)), slowest(text_in(item.slowest));
    dist_agent_stream_info_t info = info_of(item, queues[std::string(text_in(item.name))]);
    info.name = name.c_str();
    info.slowest = slowest.c_str();
    line_of(agent).unlocked([&] { visit(context, &info); });
  });
}

dist_agent_error_t check_changeable(const dist_agent_stream_t& kind, const char* name) {
  if (const auto error = check_stream(kind, name)) return error;
  if (kind != DIST_AGENT_TOPIC || name != kOrderedLogTopic) return DIST_AGENT_OK;
  return invalid(
      "ringroad.log is the ordered log: it can only be published to, followed, and given a limit "
      "in bytes");
}

bool limits_ordered_log(const dist_agent_stream_t& kind, const char* name,
                        const dist_agent_keep_t* keep) {
  return check_stream(kind, name) == DIST_AGENT_OK && kind == DIST_AGENT_TOPIC &&
         name == kOrderedLogTopic && keep != nullptr &&
         check_enum(keep->when_full, 0, "when_full") == DIST_AGENT_OK &&
         settings_in(*keep, kind) == machine::kSetsBytes;
}

dist_agent_error_t read_options(const dist_agent_write_t* asked, std::size_t count,
                                WriteOptions& how) {
  if (asked == nullptr) return DIST_AGENT_OK;
  if (std::ranges::max(asked->reserved) != 0)
    return invalid("`reserved` of the options is not zero");
  how.delay = kept_time(asked->delay_ms);
  if (asked->key == nullptr) return DIST_AGENT_OK;
  how.key = asked->key;
  if (asked->key_window_ms != 0) how.key_window = kept_time(asked->key_window_ms);
  if (how.key.empty() || how.key.size() > machine::kIdempotencyKeyBytesMax) {
    return invalid("an idempotency key has 1 to 255 bytes, not " + std::to_string(how.key.size()));
  }
  return count == 1
             ? DIST_AGENT_OK
             : invalid("an idempotency key is for one entry, not for " + std::to_string(count));
}

dist_agent_error_t check_post(const dist_agent_post_t& post) {
  if (const auto error = check_changeable(post.kind, post.name)) return error;
  if (const auto error = check_data(post.data.data, post.data.size)) return error;
  if (const auto error = check_data(post.headers.data, post.headers.size)) return error;
  if (post.headers.size > DIST_AGENT_HEADERS_BYTES_MAX) {
    return fail(DIST_AGENT_TOO_LARGE, "headers have at most 65535 bytes");
  }
  const bool is_live = post.flags == DIST_AGENT_LIVE && post.kind == DIST_AGENT_TOPIC;
  const bool is_kept = (post.flags & ~DIST_AGENT_IF_LAST) == 0 && post.to == nullptr &&
                       post.kind != DIST_AGENT_DEAD_LETTERS;
  return is_live || is_kept ? DIST_AGENT_OK : invalid("a post's kind, flags and `to` do not fit");
}

}  // namespace
}  // namespace ringroad::agent

using namespace ringroad;
using namespace ringroad::agent;

dist_agent_error_t dist_agent_declare(dist_agent_t* agent, dist_agent_stream_t kind,
                                      const char* name, const dist_agent_keep_t* keep,
                                      int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    const bool is_of_log = limits_ordered_log(kind, name, keep);
    if (const auto error = is_of_log ? DIST_AGENT_OK : check_changeable(kind, name)) return error;
    const std::string stream = stream_name(kind, name);
    machine::Keep kept = default_keep(stream);
    if (const auto error = read_keep(keep ? *keep : dist_agent_keep_t{}, kind, kept)) return error;
    const Nanos deadline = deadline_in(timeout_ms);
    if (is_of_log) return limit_ordered_log(self, kept.bytes_max, deadline);
    if (const auto error = declare(self, stream, kept, deadline)) return error;
    const std::uint32_t settings = keep ? settings_in(*keep, kind) : 0;
    return settings == 0 ? DIST_AGENT_OK : configure(self, stream, kept, settings, deadline);
  });
}

dist_agent_error_t dist_agent_remove(dist_agent_t* agent, dist_agent_stream_t kind,
                                     const char* name, const char* follower, int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    const bool may_be_pattern = kind == DIST_AGENT_TOPIC && follower != nullptr;
    if (const auto error = may_be_pattern ? check_name(name, true) : check_changeable(kind, name))
      return error;
    if (const auto error = follower ? check_name(follower) : DIST_AGENT_OK) return error;
    const std::string stream = stream_name(kind, name);
    const Reply reply = self.line().ask({.request = {.kind = Kind::kRemoveStream,
                                                     .key = bytes_in(stream),
                                                     .end = bytes_in(follower ? follower : "")}},
                                        deadline_in(timeout_ms));
    if (kind == DIST_AGENT_TOPIC && follower == nullptr) self.routes().forget(name);
    if (reply.ok()) return DIST_AGENT_OK;
    return reply.fail((follower ? join("follower ", follower, " of ") : "") + stream_words(stream));
  });
}

dist_agent_error_t dist_agent_publish(dist_agent_t* agent, const char* topic,
                                      const dist_agent_bytes_t* events, size_t count,
                                      int64_t timeout_ms, dist_agent_written_t* written) {
  return dist_agent_publish_with(agent, topic, events, count, nullptr, timeout_ms, written);
}

dist_agent_error_t dist_agent_publish_with(dist_agent_t* agent, const char* topic,
                                           const dist_agent_bytes_t* events, size_t count,
                                           const dist_agent_write_t* options, int64_t timeout_ms,
                                           dist_agent_written_t* written) {
  dist_agent_written_t unasked{};
  dist_agent_written_t& result = written ? *written : unasked;
  result = {};
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_name(topic)) return error;
    if (const auto error = check_all(events, count)) return error;
    WriteOptions how;
    if (const auto error = read_options(options, count, how)) return error;
    if (how.delay != Nanos{}) return invalid("only jobs can be delayed");
    return publish(self, topic, {events, count}, timeout_ms, result, how);
  });
}

dist_agent_error_t dist_agent_follow(dist_agent_t* agent, const char* pattern,
                                     const dist_agent_follow_t* how, int64_t timeout_ms,
                                     dist_agent_source_t** source) {
  return dist_agent_resume(agent, pattern, how, 0, timeout_ms, source);
}

dist_agent_error_t dist_agent_resume(dist_agent_t* agent, const char* pattern,
                                     const dist_agent_follow_t* how, uint64_t history,
                                     int64_t timeout_ms, dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, SourceOut out) {
    static constexpr dist_agent_follow_t kFromNow{};
    const dist_agent_follow_t& asked = how ? *how : kFromNow;
    if (const auto error = check_name(pattern, true)) return error;
    if (const auto error = check_enum(asked.from, DIST_AGENT_FROM_TIME, "from")) return error;
    if (const auto error = check_stream(asked.kind, asked.follower ? asked.follower : "-")) {
      return error;
    }
    if (asked.follower != nullptr &&
        (asked.kind == DIST_AGENT_QUEUE || asked.kind == DIST_AGENT_INBOX)) {
      return invalid("a queue or an inbox keeps no follower's position");
    }
    const auto deadline = deadline_in(timeout_ms);
    if (const auto error = check_history(self.line(), history, deadline)) return error;
    return follow(self, pattern, asked, deadline, out);
  });
}

dist_agent_error_t dist_agent_results(dist_agent_t* agent, int64_t timeout_ms,
                                      dist_agent_source_t** results) {
  return make_source(agent, results, [&](Agent& self, SourceOut out) {
    return await_results(self, deadline_in(timeout_ms), out);
  });
}

dist_agent_error_t dist_agent_kept_results(dist_agent_t* agent, dist_agent_source_t** results) {
  return make_source(agent, results, [&](Agent& self, SourceOut out) {
    if (!self.name().starts_with(kRandomNamePrefix)) return await_kept_results(self, out);
    return invalid("results are kept only for an agent with a name of its own");
  });
}

dist_agent_error_t dist_agent_submit(dist_agent_t* agent, const char* queue,
                                     const dist_agent_bytes_t* jobs, size_t count,
                                     dist_agent_source_t* results, int64_t timeout_ms,
                                     dist_agent_written_t* written) {
  return dist_agent_submit_with(agent, queue, jobs, count, results, nullptr, timeout_ms, written);
}

dist_agent_error_t dist_agent_submit_with(dist_agent_t* agent, const char* queue,
                                          const dist_agent_bytes_t* jobs, size_t count,
                                          dist_agent_source_t* results,
                                          const dist_agent_write_t* options, int64_t timeout_ms,
                                          dist_agent_written_t* written) {
  if (written != nullptr) *written = {};
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_name(queue)) return error;
    if (const auto error = check_all(jobs, count)) return error;
    WriteOptions how;
    if (const auto error = read_options(options, count, how)) return error;
    dist_agent_written_t unasked{};
    return submit(self, queue, {jobs, count}, results ? results->source.get() : nullptr, how,
                  deadline_in(timeout_ms), written ? *written : unasked);
  });
}

dist_agent_error_t dist_agent_send(dist_agent_t* agent, const char* to, const void* data,
                                   size_t size, int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_name(to)) return error;
    if (const auto error = check_data(data, size)) return error;
    const dist_agent_bytes_t one{data, size};
    dist_agent_written_t result{};
    const std::string inbox = stream_name(DIST_AGENT_INBOX, to);
    return append(self, inbox, self.new_entry(self.take_job_ids(inbox, 1)), {&one, 1},
                  deadline_in(timeout_ms), result);
  });
}

dist_agent_error_t dist_agent_list_streams(
    dist_agent_t* agent, dist_agent_stream_t kind, int64_t timeout_ms,
    void (*visit)(void* context, const dist_agent_stream_info_t* stream), void* context) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_stream(kind, "-")) return error;
    const std::string prefix = stream_name(kind, "");
    return visit_streams(self, prefix, end_of(prefix), timeout_ms, visit, context);
  });
}

dist_agent_error_t dist_agent_describe(dist_agent_t* agent, dist_agent_stream_t kind,
                                       const char* name, int64_t timeout_ms, VisitStream visit,
                                       void* context) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_stream(kind, name)) return error;
    if (visit == nullptr) return null_pointer();
    struct Found {
      VisitStream visit;
      void* context;
      bool is_there = false;
    } found{visit, context};
    const std::string stream = stream_name(kind, name);
    const auto error = visit_streams(
        self, stream, stream + '\0', timeout_ms,
        [](void* to, const dist_agent_stream_info_t* info) {
          Found& one = *static_cast<Found*>(to);
          one.is_there = true;
          one.visit(one.context, info);
        },
        &found);
    if (found.is_there || error != DIST_AGENT_OK) return error;
    return fail(DIST_AGENT_NOT_FOUND, stream_words(stream) + ": there is none");
  });
}

// ---- without waiting ----

dist_agent_error_t dist_agent_receipts(dist_agent_t* agent, uint32_t patience_ms,
                                       dist_agent_source_t** receipts) {
  return make_source(agent, receipts, [&](Agent& self, SourceOut out) {
    return await_receipts(self, milliseconds(patience_ms), out);
  });
}

dist_agent_error_t dist_agent_last_stored(dist_agent_source_t* receipts, int64_t timeout_ms,
                                          uint64_t* token) {
  return with_agent(agent_of(receipts), [&](Agent&) {
    if (token == nullptr) return null_pointer();
    return last_stored(*receipts->source, deadline_in(timeout_ms), *token);
  });
}

dist_agent_error_t dist_agent_post(dist_agent_t* agent, const dist_agent_post_t* posts,
                                   size_t count, dist_agent_source_t* receipts, size_t* taken) {
  std::size_t unasked = 0;
  std::size_t& done = taken ? *taken : unasked;
  done = 0;
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (posts == nullptr && count > 0) return null_pointer();
    std::size_t good = 0;
    while (good < count && check_post(posts[good]) == DIST_AGENT_OK) ++good;
    Source* const source = agent_of(receipts) == &self ? receipts->source.get() : nullptr;
    if (const auto error = post(self, {posts, good}, source, done)) return error;
    return good == count ? DIST_AGENT_OK : check_post(posts[good]);
  });
}

dist_agent_error_t dist_agent_begin_write(dist_agent_t* agent, dist_agent_stream_t kind,
                                          const char* name, const dist_agent_bytes_t* entries,
                                          size_t count, dist_agent_source_t* results,
                                          const dist_agent_write_t* options, int64_t timeout_ms,
                                          dist_agent_source_t** receipt) {
  return make_source(agent, receipt, [&](Agent& self, SourceOut out) {
    if (const auto error = check_stream(kind, name)) return error;
    if (const auto error = check_all(entries, count)) return error;
    WriteOptions how;
    if (const auto error = read_options(options, count, how)) return error;
    if (kind == DIST_AGENT_DEAD_LETTERS) return invalid("only workers write dead letters");
    if (kind != DIST_AGENT_QUEUE && (how.delay != Nanos{} || results != nullptr))
      return invalid("only jobs can be delayed, or have results");
    return begin_write(self, kind, name, {entries, count},
                       results ? results->source.get() : nullptr, how, deadline_in(timeout_ms),
                       out);
  });
}

dist_agent_error_t dist_agent_listen(dist_agent_t* agent, dist_agent_source_t** listener) {
  return make_source(agent, listener,
                     [&](Agent& self, SourceOut out) { return listen(self, out); });
}

dist_agent_error_t dist_agent_want(dist_agent_source_t* listener, const char* pattern,
                                   bool is_wanted) {
  return with_agent(agent_of(listener), [&](Agent&) {
    if (const auto error = check_name(pattern, true)) return error;
    return listener->source->want(pattern, is_wanted);
  });
}

uint32_t dist_agent_audience(dist_agent_t* agent, const char* name) {
  std::uint32_t audience = 0;
  (void)with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_name(name)) return error;
    audience = audience_of(self, name);
    return DIST_AGENT_OK;
  });
  return audience;
}
