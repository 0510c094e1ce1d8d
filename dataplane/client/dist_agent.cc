// The C functions of dist_agent.h, but for those of streams (dist_agent_streams.cc) and of
// jobs by their ids (dist_agent_jobs.cc). They check
// their arguments, take the agent's mutex, and call its verbs (agent/agent.h).
#include "dataplane/client/dist_agent.h"

#include <algorithm>
#include <array>
#include <utility>

#include "dataplane/client/agent/checks.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::agent {
namespace {

constexpr std::uint32_t kLeaseMs = 3000, kLeaseMsMin = 100;

dist_agent_error_t answer_with(const dist_agent_message_t* message, Note::Type type,
                               const void* data, std::size_t size) {
  return with_agent(agent_of(message), [&](Agent&) {
    if (const auto error = check_data(data, size)) return error;
    return own(message).source->answer(own(message), type, data_of(data, size));
  });
}

dist_agent_error_t fail_as(const dist_agent_message_t* message, const char* why, Failure failure) {
  return with_agent(agent_of(message), [&](Agent& agent) {
    failure.why = std::string_view(why ? why : "").substr(0, agent.line().inline_bytes_max());
    return own(message).source->give_up(own(message), failure);
  });
}

dist_agent_error_t check_window(std::uint32_t& window) {
  window = std::max(window, 1U);
  if (window <= machine::kTakenMax) return DIST_AGENT_OK;
  return invalid("a window of " + std::to_string(window) + " is more than the limit of 1024");
}

dist_agent_error_t take_messages(dist_agent_source_t* source, std::int64_t timeout_ms,
                                 const dist_agent_message_t** messages, std::size_t count,
                                 std::size_t* taken, bool starts) {
  if (taken != nullptr) *taken = 0;
  return with_agent(agent_of(source), [&](Agent&) {
    if (messages == nullptr || taken == nullptr) return null_pointer();
    Source& from = *source->source;
    for (Nanos deadline = deadline_in(timeout_ms); *taken < count; deadline = {}) {
      if (*taken > 0 && !from.has_message()) break;
      MessagePointer message;
      if (const auto error = from.next(deadline, message, count - *taken, starts)) {
        return *taken == 0 ? error : DIST_AGENT_OK;
      }
      messages[(*taken)++] = message.release();
    }
    return DIST_AGENT_OK;
  });
}

// Joins the parts of a reply.
dist_agent_error_t await_reply(Source& call, std::unique_ptr<Message>& reply) {
  for (std::string parts;;) {
    if (const auto error = call.next(deadline_in(-1), reply)) return error;
    if (reply->kind == DIST_AGENT_FAILURE) {
      return fail(DIST_AGENT_FAILED, join(reply->sender, ": ", reply->text()));
    }
    if (reply->kind == DIST_AGENT_PART) {
      parts += reply->text();
      continue;
    }
    if (!parts.empty()) {
      parts += reply->text();
      reply->clear_body();
      reply->append(bytes_in(parts));
    }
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
      "DIST_AGENT_INTERRUPTED", "DIST_AGENT_DISCONNECTED",     "DIST_AGENT_NO_MEMORY",
      "DIST_AGENT_DENIED",      "DIST_AGENT_NOT_LAST"};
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
    made.reset(
        new dist_agent{std::make_shared<Agent>(std::make_unique<ThreadedLine>(), own_name, lease)});
    const Nanos deadline = deadline_in(timeout_ms);
    const bool is_lazy = where != nullptr && (where->flags & DIST_AGENT_LAZY) != 0;
    ThreadedLine& line = line_of(*made->agent);
    if (const auto error = line.start(where, deadline)) return error;
    const auto lock = line.lock();
    if (const auto error = made->agent->open(is_lazy, deadline)) return error;
    *agent = made.release();
    return DIST_AGENT_OK;
  });
}

void dist_agent_close(dist_agent_t* agent) {
  if (agent == nullptr || line_of(*agent->agent).is_of_parent()) return;
  (void)without_exceptions([&] {
    {
      ThreadedLine& line = line_of(*agent->agent);
      const auto lock = line.lock();
      agent->agent->close();
      line.unlocked([&] { line.stop(); });
      agent->agent->clear();
    }
    delete agent;
    return DIST_AGENT_OK;
  });
}

void dist_agent_interrupt(dist_agent_t* agent) {
  (void)with_agent(agent_of(agent), [](Agent& self) {
    self.line().interrupt();
    return DIST_AGENT_OK;
  });
}

const char* dist_agent_name(const dist_agent_t* agent) {
  return agent == nullptr ? "" : agent->agent->name().c_str();
}

size_t dist_agent_data_bytes_max(const dist_agent_t* agent) {
  return agent == nullptr ? 0 : kDataBytesMax;
}

// ---- messages ----

dist_agent_error_t dist_agent_next(dist_agent_source_t* source, int64_t timeout_ms,
                                   const dist_agent_message_t** message) {
  std::size_t taken = 0;
  if (message != nullptr) *message = nullptr;
  return dist_agent_next_many(source, timeout_ms, message, 1, &taken);
}

dist_agent_error_t dist_agent_next_many(dist_agent_source_t* source, int64_t timeout_ms,
                                        const dist_agent_message_t** messages, size_t count,
                                        size_t* taken) {
  return take_messages(source, timeout_ms, messages, count, taken, true);
}

dist_agent_error_t dist_agent_take(dist_agent_source_t* source, int64_t timeout_ms,
                                   const dist_agent_message_t** messages, size_t count,
                                   size_t* taken) {
  return take_messages(source, timeout_ms, messages, count, taken, false);
}

dist_agent_error_t dist_agent_start(const dist_agent_message_t* message, uint64_t run_ms) {
  return with_agent(agent_of(message), [&](Agent&) {
    return own(message).source->start(own(message), kept_time(run_ms));
  });
}

uint64_t dist_agent_skipped(dist_agent_source_t* follower) {
  std::uint64_t skipped = 0;
  (void)with_agent(agent_of(follower), [&](Agent&) {
    skipped = follower->source->skipped();
    return DIST_AGENT_OK;
  });
  return skipped;
}

void dist_agent_notify(dist_agent_source_t* source, void (*on_ready)(void* context),
                       void* context) {
  (void)with_agent(agent_of(source), [&](Agent&) {
    source->source->notify(on_ready == nullptr ? std::function<void()>()
                                               : [=] { on_ready(context); });
    return DIST_AGENT_OK;
  });
}

void dist_agent_release(const dist_agent_message_t* message) {
  if (message != nullptr) dist_agent_release_many(&message, 1);
}

void dist_agent_release_many(const dist_agent_message_t* const* messages, size_t count) {
  if (messages == nullptr || count == 0) return;
  (void)with_agent(agent_of(messages[0]), [&](Agent& agent) {
    for (const dist_agent_message_t* const message : std::span(messages, count)) {
      if (agent_of(message) != &agent) continue;
      MessagePointer released(const_cast<Message*>(&own(message)));
      released->source->on_release(*released);
      agent.recycle(std::move(released));
    }
    return DIST_AGENT_OK;
  });
}

void dist_agent_source_close(dist_agent_source_t* source) {
  if (source == nullptr) return;
  (void)with_agent(agent_of(source), [&](Agent&) {
    std::unique_ptr<dist_agent_source_t>(source)->source->close();
    return DIST_AGENT_OK;
  });
}

void dist_agent_source_stop(dist_agent_source_t* source) {
  if (source == nullptr) return;
  (void)with_agent(agent_of(source), [&](Agent&) {
    source->source->close();
    return DIST_AGENT_OK;
  });
}

// ---- serving and calling ----

dist_agent_error_t dist_agent_serve(dist_agent_t* agent, const char* name, uint32_t window,
                                    int64_t timeout_ms, dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, SourceOut out) {
    if (const auto error = check_window(window)) return error;
    if (name == nullptr) return serve(self, self.name(), "", window, Nanos{}, out);
    if (const auto error = check_name(name)) return error;
    return serve(self, name, stream_name(DIST_AGENT_QUEUE, name), window, deadline_in(timeout_ms),
                 out);
  });
}

dist_agent_error_t dist_agent_inbox(dist_agent_t* agent, uint32_t window,
                                    dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, SourceOut out) {
    if (const auto error = check_window(window)) return error;
    return serve(self, "", stream_name(DIST_AGENT_INBOX, self.name()), window, Nanos{}, out);
  });
}

dist_agent_error_t dist_agent_consume(dist_agent_t* agent, const char* topic,
                                      const dist_agent_follow_t* how, uint32_t window,
                                      int64_t timeout_ms, dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, SourceOut out) {
    if (how == nullptr) return null_pointer();
    if (const auto error = check_name(topic)) return error;
    if (const auto error = check_stream(how->kind, how->follower)) return error;
    if (const auto error = check_enum(how->from, DIST_AGENT_FROM_TIME, "from")) return error;
    if (const auto error = check_window(window)) return error;
    if (how->kind != DIST_AGENT_TOPIC) return invalid("only a topic has consumer groups");
    return consume(self, topic, *how, window, deadline_in(timeout_ms), out);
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
  return fail_as(message, why, {});
}

dist_agent_error_t dist_agent_retry(const dist_agent_message_t* message, uint64_t delay_ms,
                                    const char* why) {
  return fail_as(message, why, {.delay = kept_time(delay_ms)});
}

dist_agent_error_t dist_agent_postpone(const dist_agent_message_t* message, uint64_t delay_ms,
                                       const char* why) {
  return fail_as(message, why,
                 {.verdict = machine::Verdict::kPostponed, .delay = kept_time(delay_ms)});
}

dist_agent_error_t dist_agent_reject(const dist_agent_message_t* message, const char* why) {
  return fail_as(message, why, {.verdict = machine::Verdict::kDead});
}

dist_agent_error_t dist_agent_pass(const dist_agent_message_t* message) {
  return fail_as(message, "the agent has declined it", {.verdict = machine::Verdict::kPassed});
}

bool dist_agent_revoked(const dist_agent_message_t* message) {
  return with_agent(agent_of(message), [&](Agent&) {
           return own(message).source->is_revoked(own(message)) ? DIST_AGENT_LOST : DIST_AGENT_OK;
         }) != DIST_AGENT_OK;
}

uint64_t dist_agent_revocations(dist_agent_source_t* service) {
  std::uint64_t revocations = 0;
  (void)with_agent(agent_of(service), [&](Agent&) {
    revocations = service->source->revocations();
    return DIST_AGENT_OK;
  });
  return revocations;
}

dist_agent_error_t dist_agent_watch_revocations(dist_agent_t* agent, dist_agent_source_t** source) {
  return make_source(agent, source,
                     [&](Agent& self, SourceOut out) { return watch_revocations(self, out); });
}

dist_agent_error_t dist_agent_extend(const dist_agent_message_t* message) {
  return with_agent(agent_of(message),
                    [&](Agent&) { return own(message).source->extend(own(message)); });
}

dist_agent_error_t dist_agent_begin_call(dist_agent_t* agent, const char* name, const void* data,
                                         size_t size, int64_t timeout_ms,
                                         dist_agent_source_t** replies) {
  return make_source(agent, replies, [&](Agent& self, SourceOut out) {
    if (const auto error = check_name(name)) return error;
    if (const auto error = check_data(data, size)) return error;
    return begin_call(self, name, data_of(data, size), deadline_in(timeout_ms), out);
  });
}

dist_agent_error_t dist_agent_call(dist_agent_t* agent, const char* name, const void* data,
                                   size_t size, int64_t timeout_ms,
                                   const dist_agent_message_t** reply) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (reply == nullptr) return null_pointer();
    *reply = nullptr;
    if (const auto error = check_name(name)) return error;
    if (const auto error = check_data(data, size)) return error;
    std::shared_ptr<Source> call;
    std::unique_ptr<Message> whole;
    auto error = begin_call(self, name, data_of(data, size), deadline_in(timeout_ms), call);
    if (error != DIST_AGENT_OK) return error;
    error = await_reply(*call, whole);
    call->close();
    if (error == DIST_AGENT_OK) *reply = whole.release();
    return error;
  });
}

// ---- who is there, and who leads ----

dist_agent_error_t dist_agent_presence(dist_agent_t* agent, const char* service, int64_t timeout_ms,
                                       dist_agent_source_t** source) {
  return make_source(agent, source, [&](Agent& self, SourceOut out) {
    if (const auto error = service ? check_name(service) : DIST_AGENT_OK) return error;
    return watch_presence(self, service, deadline_in(timeout_ms), out);
  });
}

dist_agent_error_t dist_agent_list_agents(dist_agent_t* agent, int64_t timeout_ms,
                                          void (*visit)(void* context, const char* name,
                                                        raft_node_id_t node, const char* service),
                                          void* context) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (visit == nullptr) return null_pointer();
    if (const auto error = self.directory().sync(deadline_in(timeout_ms))) return error;
    std::map<std::pair<std::string, std::string>, raft_node_id_t> rows;
    self.directory().for_each(kAgentNames, [&](std::string_view name, const Address& address) {
      rows[{std::string(name), ""}] = address.node;
    });
    self.directory().for_each(kAgentServices, [&](std::string_view both, const Address& address) {
      const std::size_t space = both.find(' ');
      rows[{std::string(both.substr(space + 1)), std::string(both.substr(0, space))}] =
          address.node;
    });
    line_of(self).unlocked([&] {
      for (const auto& [row, node] : rows)
        visit(context, row.first.c_str(), node, row.second.c_str());
    });
    return DIST_AGENT_OK;
  });
}

dist_agent_error_t dist_agent_lead(dist_agent_t* agent, const char* name, int64_t timeout_ms,
                                   dist_agent_term_t** term) {
  if (term == nullptr) return without_exceptions(null_pointer);
  *term = nullptr;
  dist_agent_source_t* candidacy = nullptr;
  dist_agent_error_t error = dist_agent_begin_lead(agent, name, timeout_ms, &candidacy);
  if (error == DIST_AGENT_OK) error = dist_agent_await_lead(candidacy, term);
  dist_agent_source_close(candidacy);
  return error;
}

dist_agent_error_t dist_agent_begin_lead(dist_agent_t* agent, const char* name, int64_t timeout_ms,
                                         dist_agent_source_t** candidacy) {
  return make_source(agent, candidacy, [&](Agent& self, SourceOut out) {
    if (const auto error = check_name(name)) return error;
    begin_lead(self, name, deadline_in(timeout_ms), out);
    return DIST_AGENT_OK;
  });
}

dist_agent_error_t dist_agent_await_lead(dist_agent_source_t* candidacy, dist_agent_term_t** term) {
  return with_agent(agent_of(candidacy), [&](Agent&) {
    if (term == nullptr) return null_pointer();
    *term = nullptr;
    auto made = std::make_unique<dist_agent_term>();
    if (const auto error = await_lead(*candidacy->source, *made)) return error;
    *term = made.release();
    return DIST_AGENT_OK;
  });
}

bool dist_agent_term_lost(dist_agent_term_t* term) {
  return with_agent(agent_of(term), [&](Agent&) {
           return is_lost(*term) ? DIST_AGENT_LOST : DIST_AGENT_OK;
         }) != DIST_AGENT_OK;
}

uint64_t dist_agent_term_number(const dist_agent_term_t* term) {
  return term == nullptr ? 0 : term->number.value;
}

dist_agent_error_t dist_agent_term_put(dist_agent_term_t* term, const void* key, size_t key_size,
                                       const void* value, size_t value_size, int64_t timeout_ms) {
  return with_agent(agent_of(term), [&](Agent&) {
    return put_while_leading(*term, data_of(key, key_size), data_of(value, value_size),
                             deadline_in(timeout_ms));
  });
}

void dist_agent_resign(dist_agent_term_t* term) {
  if (term == nullptr) return;
  (void)with_agent(agent_of(term), [&](Agent&) {
    resign(*std::unique_ptr<dist_agent_term_t>(term));
    return DIST_AGENT_OK;
  });
}
