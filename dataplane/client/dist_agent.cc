// The C functions of dist_agent.h: they check their arguments, take the agent's mutex, and call its
// verbs (agent/agent.h). No exception leaves them. The file is long since it has all of them.
#include "dataplane/client/dist_agent.h"

#include <algorithm>
#include <array>
#include <utility>

#include "dataplane/client/agent/agent.h"
#include "dataplane/system/random_seed.h"

struct dist_agent {
  std::shared_ptr<ringroad::agent::Agent> agent;
};
struct dist_agent_source {
  std::shared_ptr<ringroad::agent::Source> source;
};
struct dist_agent_term : ringroad::agent::Term {};

namespace ringroad::agent {
namespace {

constexpr std::uint32_t kLeaseMs = 3000, kLeaseMsMin = 100;

dist_agent_error_t invalid(const std::string& why) {
  return fail(DIST_AGENT_INVALID_ARGUMENT, why);
}
dist_agent_error_t null_pointer() { return invalid("a null pointer where none may be"); }

// The name itself is not repeated if it would harm a terminal.
dist_agent_error_t check_name(const char* name, bool is_pattern = false) {
  if (name == nullptr) return null_pointer();
  const std::string_view text(name), fault = fault_of_name(text, is_pattern);
  if (fault.empty()) return DIST_AGENT_OK;
  const bool is_plain = text.size() <= kNameBytesMax &&
                        std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
  return invalid(is_plain ? join("\"", text, "\": ", fault) : std::string(fault));
}

dist_agent_error_t check_data(Agent& agent, const void* data, std::size_t size) {
  if (data == nullptr && size > 0) return null_pointer();
  if (size <= agent.line().data_bytes_max()) return DIST_AGENT_OK;
  return fail(DIST_AGENT_TOO_LARGE,
              join(std::to_string(size), " bytes are more than the limit of ",
                   std::to_string(agent.line().data_bytes_max()),
                   "; mend: smaller pieces, or a higher /limits/message_bytes_max on all nodes"));
}

dist_agent_error_t check_all(Agent& agent, const dist_agent_bytes_t* all, std::size_t count) {
  if (all == nullptr && count > 0) return null_pointer();
  for (const dist_agent_bytes_t& one : std::span(all, count)) {
    if (const auto error = check_data(agent, one.data, one.size)) return error;
  }
  return DIST_AGENT_OK;
}

// A C program may pass any number for an enumeration.
template <typename Enum>
dist_agent_error_t check_enum(const Enum& value, unsigned last, const char* what) {
  unsigned number = 0;
  static_assert(sizeof value == sizeof number);
  std::memcpy(&number, &value, sizeof number);
  return number <= last ? DIST_AGENT_OK : invalid(join(what, " is none of its constants"));
}

dist_agent_error_t check_stream(const dist_agent_stream_t& kind, const char* name) {
  if (const auto error = check_enum(kind, DIST_AGENT_DEAD_LETTERS, "kind")) return error;
  return check_name(name);
}

Bytes data_of(const void* data, std::size_t size) {
  return {static_cast<const std::byte*>(data), size};
}

template <typename Function>
dist_agent_error_t without_exceptions(Function function) noexcept {
  try {
    return function();
  } catch (...) {
    return fail(DIST_AGENT_NO_MEMORY, "no memory");  // short enough to need none
  }
}

template <typename Verb>
dist_agent_error_t with_agent(Agent* agent, Verb verb) noexcept {
  return without_exceptions([&] {
    if (agent == nullptr) return null_pointer();
    if (agent->is_of_parent()) {
      return fail(DIST_AGENT_DISCONNECTED,
                  "the agent belongs to the process that forked this one; mend: open another");
    }
    const std::shared_ptr<Agent> kept = agent->shared_from_this();  // beyond its mutex
    Lock lock = agent->line().lock();
    return verb(*agent, lock);
  });
}

Agent* agent_of(const dist_agent_t* handle) { return handle ? handle->agent.get() : nullptr; }
Agent* agent_of(const dist_agent_term_t* term) { return term ? term->agent.get() : nullptr; }
Agent* agent_of(const dist_agent_source_t* handle) {
  return handle ? &handle->source->agent() : nullptr;
}
const Message& own(const dist_agent_message_t* message) {
  return *static_cast<const Message*>(message);
}
Agent* agent_of(const dist_agent_message_t* message) {
  return message ? &own(message).source->agent() : nullptr;
}

// `verb` makes a source. It is closed again after an error.
template <typename Verb>
dist_agent_error_t make_source(dist_agent_t* handle, dist_agent_source_t** out, Verb verb) {
  return with_agent(agent_of(handle), [&](Agent& agent, Lock& lock) {
    if (out == nullptr) return null_pointer();
    auto made = std::make_unique<dist_agent_source>();
    const dist_agent_error_t error = verb(agent, lock, made->source);
    if (error != DIST_AGENT_OK && made->source != nullptr) made->source->close();
    *out = error == DIST_AGENT_OK ? made.release() : nullptr;
    return error;
  });
}

dist_agent_error_t answer_with(const dist_agent_message_t* message, Note::Type type,
                               const void* data, std::size_t size) {
  return with_agent(agent_of(message), [&](Agent& agent, Lock& lock) {
    if (type == Note::Type::kFailure) size = std::min(size, agent.line().data_bytes_max());
    if (const auto error = check_data(agent, data, size)) return error;
    return own(message).source->answer(lock, own(message), type, data_of(data, size));
  });
}

dist_agent_error_t check_window(std::uint32_t& window) {
  window = std::max(window, 1U);
  if (window <= machine::kTakenMax) return DIST_AGENT_OK;
  return invalid("a window of " + std::to_string(window) + " is more than the limit of 1024");
}

dist_agent_error_t read_keep(const dist_agent_keep_t& asked, machine::Keep& keep) {
  constexpr auto kMsMax = static_cast<std::uint64_t>(machine::kKeptTimeMax.count / 1'000'000);
  if (const auto error = check_enum(asked.when_full, DIST_AGENT_REFUSE, "when_full")) return error;
  if (asked.bytes_max != 0) keep.bytes_max = std::min(asked.bytes_max, machine::kKeptBytesMax);
  keep.age_max = milliseconds(static_cast<std::int64_t>(std::min(asked.age_max_ms, kMsMax)));
  if (asked.when_full != DIST_AGENT_FULL_DEFAULT) {
    keep.when_full = static_cast<machine::WhenFull>(asked.when_full - DIST_AGENT_DROP_OLDEST);
  }
  if (asked.attempts_max != 0) keep.attempts_max = asked.attempts_max;
  if (asked.patience_ms != 0) keep.patience = milliseconds(asked.patience_ms);
  if (machine::is_valid(keep)) return DIST_AGENT_OK;
  return invalid(keep.attempts_max > machine::kAttemptsMax
                     ? "a job has at most 1000 attempts"
                     : "a queue keeps each job until it is done: it has no age, and drops none");
}

dist_agent_stream_info_t info_of(const machine::StreamItem& item) {
  const auto in_ms = [](Nanos time) { return static_cast<std::uint64_t>(time.count / 1'000'000); };
  const machine::Keep& keep = item.keep;
  return {.name = nullptr,
          .keep = {.bytes_max = keep.bytes_max,
                   .age_max_ms = in_ms(keep.age_max),
                   .when_full = static_cast<dist_agent_full_t>(static_cast<int>(keep.when_full) +
                                                               DIST_AGENT_DROP_OLDEST),
                   .attempts_max = keep.attempts_max,
                   .patience_ms = static_cast<std::uint32_t>(in_ms(keep.patience))},
          .first = item.first,
          .last = item.last,
          .bytes = item.bytes,
          .waiting = item.waiting,
          .in_work = item.in_work,
          .oldest_age_ms = in_ms(item.oldest_age),
          .followers = item.followers,
          .slowest = nullptr};
}

// Joins the parts of a reply.
dist_agent_error_t await_reply(Source& call, Lock& lock, std::unique_ptr<Message>& reply) {
  for (std::string parts;;) {
    if (const auto error = call.next(lock, deadline_in(-1), reply)) return error;
    if (reply->kind == DIST_AGENT_FAILURE) {
      return fail(DIST_AGENT_FAILED, join(reply->sender, ": ", reply->data_text));
    }
    if (reply->kind == DIST_AGENT_PART) {
      parts += reply->data_text;
      continue;
    }
    reply->data_text.insert(0, parts);
    reply->data = reply->data_text.data();
    reply->size = reply->data_text.size();
    return DIST_AGENT_OK;
  }
}

}  // namespace
}  // namespace ringroad::agent

using namespace ringroad;
using namespace ringroad::agent;

const char* dist_agent_strerror(dist_agent_error_t error) {
  static constexpr std::array kErrorNames = {
      "DIST_AGENT_OK",          "DIST_AGENT_TIMEOUT",          "DIST_AGENT_NO_RECEIVER",
      "DIST_AGENT_FAILED",      "DIST_AGENT_NAME_TAKEN",       "DIST_AGENT_FULL",
      "DIST_AGENT_TOO_LARGE",   "DIST_AGENT_INVALID_ARGUMENT", "DIST_AGENT_NOT_FOUND",
      "DIST_AGENT_LOST",        "DIST_AGENT_UNAVAILABLE",      "DIST_AGENT_UNSUPPORTED",
      "DIST_AGENT_INTERRUPTED", "DIST_AGENT_DISCONNECTED",     "DIST_AGENT_NO_MEMORY"};
  unsigned number = 0;
  std::memcpy(&number, &error, sizeof number);
  return 0U - number < kErrorNames.size() ? kErrorNames[0U - number] : "unknown";
}

const char* dist_agent_last_error(void) { return last_error().c_str(); }

dist_agent_error_t dist_agent_open(const char* name, const dist_net_options_t* where,
                                   uint32_t lease_ms, int64_t timeout_ms, dist_agent_t** agent) {
  std::unique_ptr<dist_agent_t, void (*)(dist_agent_t*)> made(nullptr, dist_agent_close);
  return without_exceptions([&] {
    if (agent == nullptr) return null_pointer();
    *agent = nullptr;
    const std::string own_name = name ? name : "agent-" + std::to_string(random_seed() >> 16);
    if (const auto error = check_name(own_name.c_str())) return error;
    const Nanos lease = milliseconds(lease_ms == 0 ? kLeaseMs : lease_ms);
    if (lease < milliseconds(kLeaseMsMin) || lease > machine::kTimeToLiveMax) {
      return invalid("a lease lasts from 100 ms to a day, not " + std::to_string(lease_ms) + " ms");
    }
    made.reset(new dist_agent{std::make_shared<Agent>(own_name, lease)});
    if (const auto error = made->agent->open(where, deadline_in(timeout_ms))) return error;
    *agent = made.release();
    return DIST_AGENT_OK;
  });
}

void dist_agent_close(dist_agent_t* agent) {
  if (agent == nullptr || agent->agent->is_of_parent()) return;
  (void)without_exceptions([&] {
    agent->agent->close();
    delete agent;
    return DIST_AGENT_OK;
  });
}

void dist_agent_interrupt(dist_agent_t* agent) {
  (void)with_agent(agent_of(agent), [](Agent& self, Lock&) {
    self.line().interrupt();
    return DIST_AGENT_OK;
  });
}

const char* dist_agent_name(const dist_agent_t* agent) {
  return agent == nullptr ? "" : agent->agent->name().c_str();
}

size_t dist_agent_data_bytes_max(const dist_agent_t* agent) {
  return agent == nullptr ? 0 : agent->agent->line().data_bytes_max();
}

// ---- messages ----

dist_agent_error_t dist_agent_next(dist_agent_source_t* source, int64_t timeout_ms,
                                   const dist_agent_message_t** message) {
  return with_agent(agent_of(source), [&](Agent&, Lock& lock) {
    if (message == nullptr) return null_pointer();
    std::unique_ptr<Message> taken;
    const auto error = source->source->next(lock, deadline_in(timeout_ms), taken);
    *message = error == DIST_AGENT_OK ? taken.release() : nullptr;
    return error;
  });
}

void dist_agent_release(const dist_agent_message_t* message) {
  if (message == nullptr) return;
  (void)with_agent(agent_of(message), [&](Agent&, Lock& lock) {
    const std::unique_ptr<const Message> released(&own(message));
    released->source->on_release(lock, *released);
    return DIST_AGENT_OK;
  });
}

void dist_agent_source_close(dist_agent_source_t* source) {
  if (source == nullptr) return;
  (void)with_agent(agent_of(source), [&](Agent&, Lock&) {
    std::unique_ptr<dist_agent_source_t>(source)->source->close();
    return DIST_AGENT_OK;
  });
}

// ---- serving and calling ----

dist_agent_error_t dist_agent_serve(dist_agent_t* agent, const char* name, uint32_t window,
                                    int64_t timeout_ms, dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, Lock& lock, SourceOut out) {
    if (const auto error = check_window(window)) return error;
    if (name == nullptr) return serve(self, lock, self.name(), "", window, Nanos{}, out);
    if (const auto error = check_name(name)) return error;
    return serve(self, lock, name, stream_name(DIST_AGENT_QUEUE, name), window,
                 deadline_in(timeout_ms), out);
  });
}

dist_agent_error_t dist_agent_inbox(dist_agent_t* agent, uint32_t window,
                                    dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, Lock& lock, SourceOut out) {
    if (const auto error = check_window(window)) return error;
    return serve(self, lock, "", stream_name(DIST_AGENT_INBOX, self.name()), window, Nanos{}, out);
  });
}

dist_agent_error_t dist_agent_finish(const dist_agent_message_t* message, const void* data,
                                     size_t size) {
  return answer_with(message, Note::Type::kReply, data, size);
}

dist_agent_error_t dist_agent_reply_part(const dist_agent_message_t* message, const void* data,
                                         size_t size) {
  return answer_with(message, Note::Type::kPart, data, size);
}

dist_agent_error_t dist_agent_fail(const dist_agent_message_t* message, const char* why) {
  return answer_with(message, Note::Type::kFailure, why, why == nullptr ? 0 : std::strlen(why));
}

dist_agent_error_t dist_agent_begin_call(dist_agent_t* agent, const char* name, const void* data,
                                         size_t size, int64_t timeout_ms,
                                         dist_agent_source_t** replies) {
  return make_source(agent, replies, [&](Agent& self, Lock& lock, SourceOut out) {
    if (const auto error = check_name(name)) return error;
    if (const auto error = check_data(self, data, size)) return error;
    return begin_call(self, lock, name, data_of(data, size), deadline_in(timeout_ms), out);
  });
}

dist_agent_error_t dist_agent_call(dist_agent_t* agent, const char* name, const void* data,
                                   size_t size, int64_t timeout_ms,
                                   const dist_agent_message_t** reply) {
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (reply == nullptr) return null_pointer();
    *reply = nullptr;
    if (const auto error = check_name(name)) return error;
    if (const auto error = check_data(self, data, size)) return error;
    std::shared_ptr<Source> call;
    std::unique_ptr<Message> whole;
    auto error = begin_call(self, lock, name, data_of(data, size), deadline_in(timeout_ms), call);
    if (error != DIST_AGENT_OK) return error;
    error = await_reply(*call, lock, whole);
    call->close();
    if (error == DIST_AGENT_OK) *reply = whole.release();
    return error;
  });
}

// ---- streams ----

dist_agent_error_t dist_agent_declare(dist_agent_t* agent, dist_agent_stream_t kind,
                                      const char* name, const dist_agent_keep_t* keep,
                                      int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (const auto error = check_stream(kind, name)) return error;
    const std::string stream = stream_name(kind, name);
    machine::Keep kept = default_keep(stream);
    if (const auto error = read_keep(keep ? *keep : dist_agent_keep_t{}, kept)) return error;
    Buffer value;
    const Reply reply =
        self.line().ask(lock, declaration(stream, kept, false, value), deadline_in(timeout_ms));
    if (kind == DIST_AGENT_TOPIC) self.live_topics.erase(name);
    return reply.ok() ? DIST_AGENT_OK : reply.fail(stream_words(stream));
  });
}

dist_agent_error_t dist_agent_remove(dist_agent_t* agent, dist_agent_stream_t kind,
                                     const char* name, const char* follower, int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (const auto error = check_stream(kind, name)) return error;
    if (const auto error = follower ? check_name(follower) : DIST_AGENT_OK) return error;
    const std::string stream = stream_name(kind, name);
    const Reply reply = self.line().ask(lock,
                                        {.request = {.kind = Kind::kRemoveStream,
                                                     .key = bytes_in(stream),
                                                     .end = bytes_in(follower ? follower : "")}},
                                        deadline_in(timeout_ms));
    if (reply.ok()) return DIST_AGENT_OK;
    return reply.fail((follower ? join("follower ", follower, " of ") : "") + stream_words(stream));
  });
}

dist_agent_error_t dist_agent_publish(dist_agent_t* agent, const char* topic,
                                      const dist_agent_bytes_t* events, size_t count,
                                      int64_t timeout_ms, dist_agent_written_t* written) {
  dist_agent_written_t unasked{};
  dist_agent_written_t& result = written ? *written : unasked;
  result = {};
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (const auto error = check_name(topic)) return error;
    if (const auto error = check_all(self, events, count)) return error;
    return publish(self, lock, topic, {events, count}, deadline_in(timeout_ms), result);
  });
}

dist_agent_error_t dist_agent_follow(dist_agent_t* agent, const char* pattern,
                                     const dist_agent_follow_t* how, int64_t timeout_ms,
                                     dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, Lock& lock, SourceOut out) {
    static constexpr dist_agent_follow_t kFromNow{};
    const dist_agent_follow_t& asked = how ? *how : kFromNow;
    if (const auto error = check_name(pattern, true)) return error;
    if (const auto error = check_enum(asked.from, DIST_AGENT_FROM_TIME, "from")) return error;
    if (const auto error = check_stream(asked.kind, asked.follower ? asked.follower : "-")) {
      return error;
    }
    if (asked.kind != DIST_AGENT_TOPIC && asked.kind != DIST_AGENT_DEAD_LETTERS) {
      return invalid("a queue or an inbox is served, not followed");
    }
    return follow(self, lock, pattern, asked, deadline_in(timeout_ms), out);
  });
}

dist_agent_error_t dist_agent_results(dist_agent_t* agent, int64_t timeout_ms,
                                      dist_agent_source_t** results) {
  return make_source(agent, results, [&](Agent& self, Lock& lock, SourceOut out) {
    return await_results(self, lock, deadline_in(timeout_ms), out);
  });
}

dist_agent_error_t dist_agent_submit(dist_agent_t* agent, const char* queue,
                                     const dist_agent_bytes_t* jobs, size_t count,
                                     dist_agent_source_t* results, int64_t timeout_ms,
                                     dist_agent_written_t* written) {
  if (written != nullptr) *written = {};
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (const auto error = check_name(queue)) return error;
    if (const auto error = check_all(self, jobs, count)) return error;
    const Entry model{.id = self.last_job + 1, .results = results ? results->source->results() : 0};
    if (results != nullptr && model.results == 0) {
      return invalid("`results` is not from dist_agent_results()");
    }
    self.last_job += count;
    dist_agent_written_t result{};
    const auto error = append(self, lock, stream_name(DIST_AGENT_QUEUE, queue), model,
                              {jobs, count}, deadline_in(timeout_ms), result);
    if (written != nullptr) *written = {.count = result.count, .first = model.id};
    return error;
  });
}

dist_agent_error_t dist_agent_send(dist_agent_t* agent, const char* to, const void* data,
                                   size_t size, int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (const auto error = check_name(to)) return error;
    if (const auto error = check_data(self, data, size)) return error;
    const dist_agent_bytes_t one{data, size};
    dist_agent_written_t result{};
    return append(self, lock, stream_name(DIST_AGENT_INBOX, to), {.id = ++self.last_job}, {&one, 1},
                  deadline_in(timeout_ms), result);
  });
}

dist_agent_error_t dist_agent_list_streams(
    dist_agent_t* agent, dist_agent_stream_t kind, int64_t timeout_ms,
    void (*visit)(void* context, const dist_agent_stream_info_t* stream), void* context) {
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (visit == nullptr) return null_pointer();
    if (const auto error = check_stream(kind, "-")) return error;
    const std::string prefix = stream_name(kind, "");
    return list_streams(self, lock, prefix, end_of(prefix), deadline_in(timeout_ms),
                        [&](const machine::StreamItem& item) {
                          const std::string name(text_in(item.name).substr(prefix.size()));
                          const std::string slowest(text_in(item.slowest));
                          dist_agent_stream_info_t info = info_of(item);
                          info.name = name.c_str();
                          info.slowest = slowest.c_str();
                          lock.unlock();
                          visit(context, &info);
                          lock.lock();
                        });
  });
}

// ---- who is there, and who leads ----

dist_agent_error_t dist_agent_presence(dist_agent_t* agent, const char* service, int64_t timeout_ms,
                                       dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, Lock& lock, SourceOut out) {
    if (const auto error = service ? check_name(service) : DIST_AGENT_OK) return error;
    return watch_presence(self, lock, service, deadline_in(timeout_ms), out);
  });
}

dist_agent_error_t dist_agent_list_agents(dist_agent_t* agent, int64_t timeout_ms,
                                          void (*visit)(void* context, const char* name,
                                                        raft_node_id_t node, const char* service),
                                          void* context) {
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (visit == nullptr) return null_pointer();
    if (const auto error = self.directory().sync(lock, deadline_in(timeout_ms))) return error;
    std::map<std::pair<std::string, std::string>, raft_node_id_t> rows;
    self.directory().for_each(kNames, [&](std::string_view name, const Address& address) {
      rows[{std::string(name), ""}] = address.node;
    });
    self.directory().for_each(kServes, [&](std::string_view both, const Address& address) {
      const std::size_t space = both.find(' ');
      rows[{std::string(both.substr(space + 1)), std::string(both.substr(0, space))}] =
          address.node;
    });
    lock.unlock();
    for (const auto& [row, node] : rows)
      visit(context, row.first.c_str(), node, row.second.c_str());
    return DIST_AGENT_OK;
  });
}

dist_agent_error_t dist_agent_lead(dist_agent_t* agent, const char* name, int64_t timeout_ms,
                                   dist_agent_term_t** term) {
  return with_agent(agent_of(agent), [&](Agent& self, Lock& lock) {
    if (term == nullptr) return null_pointer();
    *term = nullptr;
    if (const auto error = check_name(name)) return error;
    auto made = std::make_unique<dist_agent_term>();
    if (const auto error = lead(self, lock, name, deadline_in(timeout_ms), *made)) return error;
    *term = made.release();
    return DIST_AGENT_OK;
  });
}

bool dist_agent_term_lost(dist_agent_term_t* term) {
  return with_agent(agent_of(term), [&](Agent&, Lock&) {
           return is_lost(*term) ? DIST_AGENT_LOST : DIST_AGENT_OK;
         }) != DIST_AGENT_OK;
}

uint64_t dist_agent_term_number(const dist_agent_term_t* term) {
  return term == nullptr ? 0 : term->number.value;
}

dist_agent_error_t dist_agent_term_put(dist_agent_term_t* term, const void* key, size_t key_size,
                                       const void* value, size_t value_size, int64_t timeout_ms) {
  return with_agent(agent_of(term), [&](Agent&, Lock& lock) {
    return put_while_leading(*term, lock, data_of(key, key_size), data_of(value, value_size),
                             deadline_in(timeout_ms));
  });
}

void dist_agent_resign(dist_agent_term_t* term) {
  if (term == nullptr) return;
  (void)with_agent(agent_of(term), [&](Agent&, Lock&) {
    resign(*std::unique_ptr<dist_agent_term_t>(term));
    return DIST_AGENT_OK;
  });
}
