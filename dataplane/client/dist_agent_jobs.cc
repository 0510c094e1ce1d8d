// The C functions of dist_agent.h that find, list and end jobs, and change a queue's settings.
#include <cmath>

#include "dataplane/client/agent/checks.h"

namespace ringroad::agent {
namespace {

dist_agent_error_t read_rules(const dist_agent_queue_settings_t& asked, std::uint32_t which,
                              machine::QueueRules& rules) {
  static_assert(DIST_AGENT_SET_PAUSED == machine::kSetsPaused &&
                DIST_AGENT_SET_RATE == machine::kSetsRate &&
                DIST_AGENT_SET_BACKOFF == machine::kSetsBackoff &&
                DIST_AGENT_SET_BACKOFF_MAX == machine::kSetsBackoffMax &&
                DIST_AGENT_SET_RESULTS == machine::kSetsResults);
  if (which == 0 || which > machine::kAllRules)
    return invalid("`which` names no setting, or an unknown one");
  if ((which & DIST_AGENT_SET_PAUSED) != 0) rules.is_paused = asked.is_paused;
  if ((which & DIST_AGENT_SET_RATE) != 0 && asked.rate != 0) {
    if (!(asked.rate >= 1e-6 && asked.rate <= 1e6))
      return invalid("a rate is 0.000001 to 1,000,000 jobs a second, or 0 for no limit");
    rules.start_interval = Nanos{std::llround(1e9 / asked.rate)};
  }
  if ((which & DIST_AGENT_SET_BACKOFF) != 0) rules.backoff = kept_time(asked.backoff_ms);
  if ((which & DIST_AGENT_SET_BACKOFF_MAX) != 0)
    rules.backoff_max = kept_time(asked.backoff_max_ms);
  if ((which & DIST_AGENT_SET_RESULTS) != 0) rules.results_age = kept_time(asked.results_ms);
  return rules.backoff > Nanos{} ? DIST_AGENT_OK : invalid("a backoff is at least 1 ms");
}

dist_agent_error_t remove_letter(dist_agent_t* agent, const char* queue, std::uint64_t id,
                                 bool resubmits, std::int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_name(queue)) return error;
    return delete_dead_letter(self, queue, id, resubmits, deadline_in(timeout_ms));
  });
}

}  // namespace
}  // namespace ringroad::agent

using namespace ringroad;
using namespace ringroad::agent;

dist_agent_error_t dist_agent_inspect(dist_agent_t* agent, const char* queue, uint64_t id,
                                      int64_t timeout_ms,
                                      void (*visit)(void* context, const dist_agent_job_t* job),
                                      void* context) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (visit == nullptr) return null_pointer();
    if (const auto error = check_name(queue)) return error;
    return inspect_job(self, queue, id, deadline_in(timeout_ms), [&](const dist_agent_job_t& job) {
      line_of(self).unlocked([&] { visit(context, &job); });
    });
  });
}

dist_agent_error_t dist_agent_cancel(dist_agent_t* agent, const char* queue, uint64_t id,
                                     int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_name(queue)) return error;
    return cancel_job(self, queue, id, deadline_in(timeout_ms));
  });
}

dist_agent_error_t dist_agent_resubmit(dist_agent_t* agent, dist_agent_stream_t kind,
                                       const char* name, int64_t timeout_ms, uint64_t* count) {
  std::uint64_t unasked = 0;
  std::uint64_t& moved = count ? *count : unasked;
  moved = 0;
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (const auto error = check_stream(kind, name)) return error;
    if (kind != DIST_AGENT_QUEUE && kind != DIST_AGENT_INBOX) {
      return invalid("dead letters go back into a queue or an inbox");
    }
    return resubmit_dead_letters(self, kind, name, deadline_in(timeout_ms, Nanos{}), moved);
  });
}

dist_agent_error_t dist_agent_resubmit_one(dist_agent_t* agent, const char* queue, uint64_t id,
                                           int64_t timeout_ms) {
  return remove_letter(agent, queue, id, true, timeout_ms);
}

dist_agent_error_t dist_agent_delete_dead_letter(dist_agent_t* agent, const char* queue,
                                                 uint64_t id, int64_t timeout_ms) {
  return remove_letter(agent, queue, id, false, timeout_ms);
}

dist_agent_error_t dist_agent_list_jobs(dist_agent_t* agent, dist_agent_stream_t kind,
                                        const char* queue, uint64_t after, uint32_t limit,
                                        int64_t timeout_ms,
                                        void (*visit)(void* context, const dist_agent_job_t* job),
                                        void* context) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (visit == nullptr) return null_pointer();
    if (const auto error = check_stream(kind, queue)) return error;
    if (kind == DIST_AGENT_TOPIC) return invalid("a topic has no jobs");
    return list_job_page(self, kind, queue, std::min(after, machine::kKeptBytesMax), limit,
                         deadline_in(timeout_ms), [&](const dist_agent_job_t& job) {
                           line_of(self).unlocked([&] { visit(context, &job); });
                         });
  });
}

dist_agent_error_t dist_agent_job_watcher(dist_agent_t* agent, dist_agent_source_t** watcher) {
  return make_source(agent, watcher,
                     [&](Agent& self, SourceOut out) { return watch_jobs(self, out); });
}

dist_agent_error_t dist_agent_watch_job(dist_agent_source_t* watcher, const char* queue,
                                        uint64_t id) {
  return with_agent(agent_of(watcher), [&](Agent&) {
    if (const auto error = check_name(queue)) return error;
    return watcher->source->watch_job(queue, id);
  });
}

dist_agent_error_t dist_agent_result(dist_agent_t* agent, const char* queue, uint64_t id,
                                     int64_t timeout_ms, const dist_agent_message_t** result) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (result == nullptr) return null_pointer();
    *result = nullptr;
    if (const auto error = check_name(queue)) return error;
    MessagePointer message;
    const auto error = await_result(self, queue, id, deadline_in(timeout_ms), message);
    if (error == DIST_AGENT_OK) *result = message.release();
    return error;
  });
}

dist_agent_error_t dist_agent_set_queue(dist_agent_t* agent, const char* queue,
                                        const dist_agent_queue_settings_t* settings, uint32_t which,
                                        int64_t timeout_ms) {
  return with_agent(agent_of(agent), [&](Agent& self) {
    if (settings == nullptr) return null_pointer();
    if (const auto error = check_name(queue)) return error;
    machine::QueueRules rules;
    if (const auto error = read_rules(*settings, which, rules)) return error;
    return set_queue(self, queue, rules, which, deadline_in(timeout_ms));
  });
}
