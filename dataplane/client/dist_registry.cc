// The C functions of dist_registry.h: check the arguments, ask, and lay out what came back. No
// exception leaves them.
#include "dataplane/client/dist_registry.h"

#include <cstring>
#include <mutex>
#include <new>
#include <utility>

#include "consensus/client/consensus_questions.h"
#include "consensus/client/registry_words.h"
#include "consensus/machine/record_keys.h"
#include "dataplane/base/text_bytes.h"
#include "dataplane/client/attaching.h"
#include "dataplane/client/error.h"
#include "dataplane/client/lease_keeper.h"
#include "dataplane/client/registry.h"

namespace machine = ringroad::machine;
namespace host = ringroad::host;
using ringroad::Nanos;
using ringroad::RegistryEnd;

namespace {

machine::Bytes bytes_of(const void* data, std::size_t size) {
  return {static_cast<const std::byte*>(data), size};
}

template <typename Function>
dist_registry_error_t with_registry(dist_registry_t* registry, Function function) noexcept {
  if (registry == nullptr) return DIST_REGISTRY_INVALID_ARGUMENT;
  if (registry->is_of_parent()) return DIST_REGISTRY_DISCONNECTED;
  try {
    const std::scoped_lock lock{registry->mutex()};
    return function();
  } catch (const std::bad_alloc&) {
    return DIST_REGISTRY_NO_MEMORY;
  } catch (...) {
    return DIST_REGISTRY_DISCONNECTED;
  }
}

// Asks the node for its report on consensus. `fill` lays it out in the caller's `status`.
template <typename Fill>
dist_registry_error_t with_report(dist_registry_t* registry, std::uint32_t timeout_ms,
                                  const void* status, Fill fill) noexcept {
  return with_registry(registry, [&] {
    if (status == nullptr) return DIST_REGISTRY_INVALID_ARGUMENT;
    const RegistryEnd end = registry->ask({.verb = host::RegistryVerb::kStatus}, timeout_ms);
    if (end.error != DIST_REGISTRY_OK) return end.error;
    const auto report = ringroad::read_report(end.body);
    if (!report) return DIST_REGISTRY_BAD_REQUEST;
    return fill(*report);
  });
}

// The end of a request to the replicated state. The reader's items point into the handle.
struct Reply {
  dist_registry_error_t error;
  machine::AnswerReader reader;
  machine::Next next;
};

Reply ask(dist_registry_t* registry, const machine::Request& request, std::uint32_t timeout_ms,
          dist_registry_consistency_t consistency = DIST_REGISTRY_LINEARIZABLE) {
  const RegistryEnd end = registry->ask(
      {.request = request, .consistency = static_cast<std::uint8_t>(consistency)}, timeout_ms);
  return {end.error, end.reader(), end.next};
}

Reply await_news(dist_registry_t* registry, const machine::Request& request,
                 std::uint32_t timeout_ms) {
  const RegistryEnd end = registry->await_news(request, timeout_ms);
  return {end.error, end.reader(), end.next};
}

dist_registry_item_t item_of(const machine::KeyItem& key) {
  return {.key = key.key.data(),
          .key_size = key.key.size(),
          .value = key.value.data(),
          .value_size = key.value.size(),
          .created = key.created.value,
          .modified = key.modified.value,
          .version = key.version,
          .lease = key.lease.value};
}

dist_registry_error_t finish(const Reply& reply, dist_registry_result_t* result) {
  if (result == nullptr) return reply.error;
  const machine::Answer& answer = reply.reader.answer();
  *result = {.revision = answer.revision.value,
             .version = answer.value,
             .deleted = answer.count,
             .more = answer.more};
  return reply.error;
}

Nanos time_of(std::uint64_t ms) {
  constexpr std::uint64_t kMost = 1ull << 40;
  return ringroad::milliseconds(static_cast<std::int64_t>(std::min(ms, kMost)));
}

dist_consensus_status_t status_of(const host::ConsensusReport& report) {
  dist_consensus_status_t status{};
  status.node = report.node;
  status.leader = report.leader;
  status.role = static_cast<dist_consensus_role_t>(report.role);
  status.term = report.term;
  status.commit = report.commit;
  status.applied = report.applied;
  status.first = report.first;
  status.last = report.last;
  status.durable = report.stable;
  status.snapshot = report.snapshot;
  status.voters = report.voters;
  status.learners = report.learners;
  status.is_joint = report.is_joint != 0;
  status.wants_room = report.wants_room != 0;
  status.zone_rule_degraded = report.zone_rule_degraded != 0;
  status.elections_won = report.elections_won;
  status.entries_applied = report.entries_applied;
  status.reads = report.reads;
  status.snapshots_made = report.snapshots_made;
  status.snapshots_installed = report.snapshots_installed;
  status.requests_waiting = report.requests_waiting;
  status.answered = report.answers[0];
  status.no_leader = report.answers[1];
  status.no_quorum = report.answers[2];
  status.log_full = report.answers[3];
  status.timed_out = report.answers[4];
  status.revision = report.revision;
  status.log_position = report.log_position;
  status.keys = report.keys;
  status.leases = report.leases;
  status.sessions = report.sessions;
  for (std::size_t i = 0; i < std::size(report.members); ++i) {
    status.match[i] = report.members[i].match;
    status.is_active[i] = report.members[i].is_active != 0;
  }
  std::memcpy(status.stopped, report.stopped, sizeof status.stopped);
  status.stopped[sizeof status.stopped - 1] = '\0';
  status.is_drained = report.is_drained != 0;
  return status;
}

dist_consensus_entry_t entry_of(const host::LogRow& row) {
  dist_consensus_entry_t entry{};
  entry.index = row.index;
  entry.term = row.term;
  entry.size = row.size_bytes;
  entry.kind = static_cast<dist_consensus_entry_kind_t>(row.kind);
  entry.node = row.node;
  std::memcpy(entry.what, row.what, sizeof entry.what - 1);
  return entry;
}

}  // namespace

extern "C" {

dist_net_error_t dist_registry_open(const dist_net_options_t* options, dist_registry_t** registry) {
  if (registry == nullptr) return DIST_NET_INVALID_ARGUMENT;
  dist_net_context_t* context = nullptr;
  const dist_net_error_t error = ringroad::client::attach_own(options, 0, {}, &context);
  if (error != DIST_NET_SUCCESS) return error;
  *registry = new (std::nothrow) dist_registry(context);
  if (*registry != nullptr) return DIST_NET_SUCCESS;
  dist_net_close(context);
  return DIST_NET_NO_MEMORY;
}

void dist_registry_close(dist_registry_t* registry) { delete registry; }

uint64_t dist_registry_revision(dist_registry_t* registry) {
  if (registry == nullptr || registry->is_of_parent()) return 0;
  const std::scoped_lock lock{registry->mutex()};
  return registry->revision();
}

const char* dist_registry_reason(dist_registry_t* registry) {
  if (registry == nullptr || registry->is_of_parent()) return "";
  const std::scoped_lock lock{registry->mutex()};
  return registry->reason().c_str();
}

const char* dist_registry_strerror(dist_registry_error_t error) { return ringroad::text_of(error); }

dist_registry_error_t dist_registry_put(dist_registry_t* registry, const void* key, size_t key_size,
                                        const void* value, size_t value_size, uint64_t lease,
                                        uint32_t timeout_ms, dist_registry_result_t* result) {
  return with_registry(registry, [&] {
    return finish(ask(registry,
                      {.kind = machine::Kind::kPut,
                       .key = bytes_of(key, key_size),
                       .value = bytes_of(value, value_size),
                       .lease = machine::LeaseId{lease}},
                      timeout_ms),
                  result);
  });
}

dist_registry_error_t dist_registry_get(dist_registry_t* registry, const void* key, size_t key_size,
                                        dist_registry_consistency_t consistency,
                                        uint32_t timeout_ms, dist_registry_item_t* item) {
  return with_registry(registry, [&] {
    if (item == nullptr) return DIST_REGISTRY_INVALID_ARGUMENT;
    Reply reply = ask(registry, {.kind = machine::Kind::kGet, .key = bytes_of(key, key_size)},
                      timeout_ms, consistency);
    machine::KeyItem found;
    if (reply.error == DIST_REGISTRY_OK && reply.reader.take(found)) *item = item_of(found);
    return reply.error;
  });
}

dist_registry_error_t dist_registry_delete(dist_registry_t* registry, const void* key,
                                           size_t key_size, uint32_t timeout_ms,
                                           dist_registry_result_t* result) {
  return with_registry(registry, [&] {
    return finish(
        ask(registry, {.kind = machine::Kind::kDelete, .key = bytes_of(key, key_size)}, timeout_ms),
        result);
  });
}

dist_registry_error_t dist_registry_delete_range(dist_registry_t* registry, const void* key,
                                                 size_t key_size, const void* end, size_t end_size,
                                                 uint32_t timeout_ms,
                                                 dist_registry_result_t* result) {
  return with_registry(registry, [&] {
    const machine::Request request{.kind = machine::Kind::kDelete,
                                   .flags = machine::kOfRange,
                                   .key = bytes_of(key, key_size),
                                   .end = bytes_of(end, end_size)};
    const Reply reply = ask(registry, request, timeout_ms);
    // A denial by /rights has no reason.
    if (reply.error != DIST_REGISTRY_DENIED || reply.reader.rest().empty() ||
        !machine::spans_record(request)) {
      return finish(reply, result);
    }
    const auto [before, after] = machine::split_around_record(request);
    const Reply first = ask(registry, before, timeout_ms);
    const machine::Answer deleted = first.reader.answer();
    if (first.error != DIST_REGISTRY_OK || deleted.more) return finish(first, result);
    const dist_registry_error_t error = finish(ask(registry, after, timeout_ms), result);
    if (result != nullptr) result->deleted += deleted.count;
    return error;
  });
}

dist_registry_error_t dist_registry_compare_and_swap(dist_registry_t* registry, const void* key,
                                                     size_t key_size,
                                                     const dist_registry_compare_t* compare,
                                                     const void* value, size_t value_size,
                                                     uint64_t lease, uint32_t timeout_ms,
                                                     dist_registry_result_t* result) {
  return with_registry(registry, [&] {
    if (compare == nullptr || (compare->condition != DIST_REGISTRY_IF_REVISION &&
                               compare->condition != DIST_REGISTRY_IF_VALUE &&
                               compare->condition != DIST_REGISTRY_IF_ABSENT)) {
      return DIST_REGISTRY_INVALID_ARGUMENT;
    }
    const bool deletes = value == nullptr;
    machine::Request request{.kind = machine::Kind::kCompareAndSwap,
                             .flags = static_cast<std::uint16_t>(compare->condition),
                             .key = bytes_of(key, key_size)};
    if (compare->condition == DIST_REGISTRY_IF_REVISION) {
      request.revision = machine::Revision{compare->revision};
    } else if (compare->condition == DIST_REGISTRY_IF_VALUE) {
      request.expected = bytes_of(compare->expected, compare->expected_size);
    } else if (deletes) {
      return DIST_REGISTRY_INVALID_ARGUMENT;
    }
    if (deletes) {
      request.flags |= machine::kThenDelete;
    } else {
      request.value = bytes_of(value, value_size);
      request.lease = machine::LeaseId{lease};
    }
    return finish(ask(registry, request, timeout_ms), result);
  });
}

dist_registry_error_t dist_registry_range(dist_registry_t* registry, const void* key,
                                          size_t key_size, const void* end, size_t end_size,
                                          dist_registry_consistency_t consistency,
                                          uint32_t timeout_ms, dist_registry_item_t* items,
                                          uint32_t* count, bool* more) {
  return with_registry(registry, [&] {
    if (count == nullptr || (items == nullptr && *count > 0)) return DIST_REGISTRY_INVALID_ARGUMENT;
    const std::uint32_t most = *count;
    if ((key == nullptr && key_size > 0) || (end == nullptr && end_size > 0))
      return DIST_REGISTRY_INVALID_ARGUMENT;
    machine::Request request{.kind = machine::Kind::kRange,
                             .key = bytes_of(key, key_size),
                             .end = bytes_of(end, end_size),
                             .limit = std::max(most, 1u)};
    // A copy, since the arguments may point into the previous answer.
    const std::string until(ringroad::text_in(request.end));
    request.revision = registry->take_listing(ringroad::text_in(request.key), until);
    if (request.revision.value != 0) {
      request.flags = machine::kAtRevision;
      consistency = DIST_REGISTRY_STALE;  // the node has that revision, or says that it has not
    }
    const std::string from(ringroad::text_in(request.key));
    Reply reply = ask(registry, request, timeout_ms, consistency);
    // After an error that may pass, the caller can ask for this page again.
    if (reply.error < 0 && request.revision.value != 0 && from.ends_with('\0'))
      registry->keep_listing({from.substr(0, from.size() - 1), until, request.revision});
    const bool is_refused =
        reply.error == DIST_REGISTRY_INVALID_ARGUMENT || reply.error == DIST_REGISTRY_TOO_LARGE;
    if (!is_refused) *count = 0;
    if (reply.error != DIST_REGISTRY_OK) return reply.error;
    machine::KeyItem found;
    while (*count < most && reply.reader.take(found)) items[(*count)++] = item_of(found);
    if (more != nullptr) *more = reply.reader.answer().more;
    if (*count > 0 && reply.reader.answer().more) {
      registry->keep_listing(
          {std::string(ringroad::text_in(found.key)), until, reply.reader.answer().revision});
    }
    return DIST_REGISTRY_OK;
  });
}

dist_registry_error_t dist_registry_lease_grant(dist_registry_t* registry, uint64_t ttl_ms,
                                                uint32_t timeout_ms, uint64_t* lease) {
  return with_registry(registry, [&] {
    if (lease == nullptr) return DIST_REGISTRY_INVALID_ARGUMENT;
    const Reply reply =
        ask(registry, {.kind = machine::Kind::kGrantLease, .time = time_of(ttl_ms)}, timeout_ms);
    if (reply.error == DIST_REGISTRY_OK) *lease = reply.reader.answer().value;
    return reply.error;
  });
}

dist_registry_error_t dist_registry_lease_hold(dist_registry_t* registry, uint64_t ttl_ms,
                                               uint32_t timeout_ms, uint64_t* lease) {
  dist_registry_error_t error = with_registry(registry, [&] { return registry->start_keeper(); });
  if (error == DIST_REGISTRY_OK) {
    error = dist_registry_lease_grant(registry, ttl_ms, timeout_ms, lease);
  }
  if (error != DIST_REGISTRY_OK) return error;
  // Not in turn: another thread's watch may have the handle for long.
  try {
    registry->keeper()->keep(*lease, time_of(ttl_ms));
  } catch (const std::bad_alloc&) {
    return DIST_REGISTRY_NO_MEMORY;
  }
  return DIST_REGISTRY_OK;
}

dist_registry_error_t dist_registry_lease_keep_alive(dist_registry_t* registry, uint64_t lease,
                                                     uint32_t timeout_ms) {
  return with_registry(registry, [&] {
    return ask(registry, {.kind = machine::Kind::kKeepLease, .lease = machine::LeaseId{lease}},
               timeout_ms)
        .error;
  });
}

dist_registry_error_t dist_registry_lease_revoke(dist_registry_t* registry, uint64_t lease,
                                                 uint32_t timeout_ms,
                                                 dist_registry_result_t* result) {
  return with_registry(registry, [&] {
    if (registry->keeper() != nullptr) registry->keeper()->forget(lease);
    return finish(
        ask(registry, {.kind = machine::Kind::kRevokeLease, .lease = machine::LeaseId{lease}},
            timeout_ms),
        result);
  });
}

dist_registry_error_t dist_registry_watch(dist_registry_t* registry, const void* key,
                                          size_t key_size, const void* end, size_t end_size,
                                          uint32_t timeout_ms, dist_registry_event_t* events,
                                          uint32_t events_max, dist_registry_watch_t* watch) {
  return with_registry(registry, [&] {
    if (watch == nullptr || events == nullptr || events_max == 0) {
      return DIST_REGISTRY_INVALID_ARGUMENT;
    }
    if (end_size > machine::kKeyBytesMax) return DIST_REGISTRY_TOO_LARGE;
    watch->count = 0;
    machine::Request request{
        .kind = machine::Kind::kWatch, .key = bytes_of(key, key_size), .limit = events_max};
    if (end != nullptr) {
      request.flags = machine::kOfRange;
      request.end = bytes_of(end, end_size);
    }
    request.revision = machine::Revision{watch->next_revision};
    request.skip = watch->next_revision == 0 ? 0 : watch->next_skip;
    Reply reply = await_news(registry, request, timeout_ms);
    watch->next_revision = reply.next.number;
    watch->next_skip = reply.next.skip;
    if (reply.error == DIST_REGISTRY_COMPACTED) watch->compacted = reply.reader.answer().value;
    if (reply.error != DIST_REGISTRY_OK) return reply.error;
    machine::EventItem found;
    while (watch->count < events_max && reply.reader.take(found)) {
      events[watch->count].type = static_cast<dist_registry_event_type_t>(found.type);
      events[watch->count++].item = item_of(found.key);
    }
    return DIST_REGISTRY_OK;
  });
}

dist_registry_error_t dist_registry_append(dist_registry_t* registry, const void* data, size_t size,
                                           uint32_t timeout_ms, uint64_t* position) {
  return with_registry(registry, [&] {
    const Reply reply =
        ask(registry, {.kind = machine::Kind::kAppend, .value = bytes_of(data, size)}, timeout_ms);
    if (reply.error == DIST_REGISTRY_OK && position != nullptr) {
      *position = reply.reader.answer().value;
    }
    return reply.error;
  });
}

dist_registry_error_t dist_registry_put_async(dist_registry_t* registry, const void* key,
                                              size_t key_size, const void* value, size_t value_size,
                                              uint64_t lease, uint32_t timeout_ms, uint64_t token) {
  return with_registry(registry, [&] {
    return registry->start_write({.is_put = true,
                                  .key = bytes_of(key, key_size),
                                  .value = bytes_of(value, value_size),
                                  .lease = machine::LeaseId{lease},
                                  .token = token},
                                 timeout_ms);
  });
}

dist_registry_error_t dist_registry_propose_async(dist_registry_t* registry, const void* data,
                                                  size_t size, uint32_t timeout_ms,
                                                  uint64_t token) {
  return with_registry(registry, [&] {
    return registry->start_write({.value = bytes_of(data, size), .token = token}, timeout_ms);
  });
}

dist_registry_error_t dist_registry_set_window(dist_registry_t* registry, uint32_t writes_max,
                                               size_t bytes_max) {
  return with_registry(registry, [&] {
    if (writes_max == 0 || bytes_max == 0) return DIST_REGISTRY_INVALID_ARGUMENT;
    registry->set_window(writes_max, bytes_max);
    return DIST_REGISTRY_OK;
  });
}

dist_registry_error_t dist_registry_last_stored(dist_registry_t* registry, uint32_t timeout_ms,
                                                uint64_t* token) {
  return with_registry(registry, [&] {
    return token == nullptr ? DIST_REGISTRY_INVALID_ARGUMENT
                            : registry->last_stored(timeout_ms, *token);
  });
}

int dist_registry_event_fd(dist_registry_t* registry) {
  return registry == nullptr || registry->is_of_parent() ? -1 : registry->event_fd();
}

int dist_registry_arm(dist_registry_t* registry, uint64_t position) {
  int timeout_ms = 0;
  with_registry(registry, [&] {
    timeout_ms = registry->arm(position);
    return DIST_REGISTRY_OK;
  });
  return timeout_ms;
}

void dist_registry_disarm(dist_registry_t* registry) {
  with_registry(registry, [&] {
    registry->disarm();
    return DIST_REGISTRY_OK;
  });
}

dist_registry_error_t dist_registry_poll_writes(dist_registry_t* registry, uint32_t wait_ms,
                                                dist_registry_write_t* writes, uint32_t* count) {
  const std::uint32_t most = count == nullptr ? 0 : std::exchange(*count, 0);
  if (writes == nullptr || most == 0) return DIST_REGISTRY_INVALID_ARGUMENT;
  return with_registry(registry, [&] {
    *count = registry->poll_writes({writes, most}, wait_ms);
    return DIST_REGISTRY_OK;
  });
}

dist_registry_error_t dist_registry_read_log(dist_registry_t* registry, uint64_t position,
                                             uint32_t timeout_ms, dist_registry_entry_t* entries,
                                             uint32_t* count, uint64_t* compacted) {
  return with_registry(registry, [&] {
    if (entries == nullptr || count == nullptr || *count == 0) {
      return DIST_REGISTRY_INVALID_ARGUMENT;
    }
    const auto read = registry->read_log(position, timeout_ms, {entries, std::exchange(*count, 0)});
    if (read.error == DIST_REGISTRY_COMPACTED && compacted != nullptr) *compacted = read.compacted;
    *count = read.count;
    return read.error;
  });
}

dist_registry_error_t dist_consensus_status(dist_registry_t* registry, uint32_t timeout_ms,
                                            dist_consensus_status_t* status) {
  return with_report(registry, timeout_ms, status, [&](const host::ConsensusReport& report) {
    *status = status_of(report);
    return DIST_REGISTRY_OK;
  });
}

dist_registry_error_t dist_consensus_byzantine(dist_registry_t* registry, uint32_t timeout_ms,
                                               dist_consensus_byzantine_t* status) {
  return with_report(registry, timeout_ms, status, [&](const host::ConsensusReport& report) {
    if (report.byzantine.is_on == 0) return DIST_REGISTRY_OTHER_MODE;
    *status = {.epoch = report.term,
               .slot = report.byzantine.slot,
               .finalized_slot = report.byzantine.finalized_slot,
               .voters = report.voters,
               .accused = report.byzantine.accused,
               .liars_max = static_cast<std::uint32_t>(report.byzantine.liars_max)};
    return DIST_REGISTRY_OK;
  });
}

dist_registry_error_t dist_consensus_change(dist_registry_t* registry,
                                            dist_consensus_change_t change, raft_node_id_t node,
                                            uint32_t timeout_ms) {
  return with_registry(registry, [&] {
    if (node < 1 || node > 64 || change > DIST_CONSENSUS_UNDRAIN) {
      return DIST_REGISTRY_INVALID_ARGUMENT;
    }
    const host::MembershipRequest request{.verb = static_cast<host::MembershipVerb>(change),
                                          .may_lose_quorum = 0,
                                          .node = static_cast<std::uint16_t>(node)};
    return registry->ask(ringroad::question_of(request), timeout_ms).error;
  });
}

dist_registry_error_t dist_consensus_log(dist_registry_t* registry, uint64_t from,
                                         uint32_t timeout_ms, dist_consensus_entry_t* entries,
                                         uint32_t* count, dist_consensus_log_t* log) {
  return with_registry(registry, [&] {
    if (count == nullptr || log == nullptr || (entries == nullptr && *count > 0)) {
      return DIST_REGISTRY_INVALID_ARGUMENT;
    }
    const host::LogRequest request{.from = from, .count = std::exchange(*count, 0), .zero = 0};
    const RegistryEnd end = registry->ask(ringroad::question_of(request), timeout_ms);
    if (end.error != DIST_REGISTRY_OK) return end.error;
    const auto read = ringroad::read_log_rows(end.body, request.count);
    if (!read) return DIST_REGISTRY_BAD_REQUEST;
    const host::LogPage& page = read->page;
    *log = {.first = page.first,
            .last = page.last,
            .commit = page.commit,
            .applied = page.applied,
            .durable = page.stable};
    if (from != 0 && from < page.first) return DIST_REGISTRY_COMPACTED;
    for (const host::LogRow& row : read->rows) entries[(*count)++] = entry_of(row);
    return DIST_REGISTRY_OK;
  });
}

}  // extern "C"
