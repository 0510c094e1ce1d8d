// What a reading of the clock does to streams. Each kind of timer gets a part of its work (work.h),
// so that a backlog of one kind does not stop the others.
#include "consensus/machine/entries.h"
#include "consensus/machine/groups.h"
#include "consensus/machine/queue.h"
#include "consensus/machine/retention.h"
#include "consensus/machine/streams.h"

namespace ringroad::machine {

void Streams::on_clock(Nanos now, const Leases& leases) {
  expire_rows(now);
  expire_index_rows(now, leases);
  if (!tables_.work.is_bounded()) {
    std::vector<Blob> names;
    std::uint32_t aged = 0;
    for (const auto& [due, name] : due_) {
      if (due > now || (due != Nanos{} && ++aged > kExpirationsMax)) break;
      names.push_back(name);
    }
    for (const Blob& name : names) check_stream(name, now, leases);
    return;
  }
  // Queues with workers are always due at 0, and sweeps at 1 (retention.h). So these take turns.
  Nanos due;
  for (StreamId* turn : {&turns_.workers, &turns_.sweeps}) {
    const auto name = names_.find(*turn);
    *turn = check_due({due, name == names_.end() ? Blob() : name->second}, std::min(due, now), now,
                      leases);
    ++due.count;
  }
  check_due({due, Blob()}, now, now, leases);
}

// Returns the last stream that it has checked, if the work was used up before the next one.
StreamId Streams::check_due(std::pair<Nanos, Blob> after, Nanos until, Nanos now,
                            const Leases& leases) {
  tables_.work.ensure();
  const std::uint64_t end = tables_.work.end();  // the last stream may go beyond it
  for (StreamId last;;) {
    const auto next = due_.upper_bound(after);
    if (next == due_.end() || next->first > until) return {};
    if (tables_.work.done() >= end) {
      tables_.work.postpone();
      return last;
    }
    after = *next;
    last = find(after.second.bytes())->id;
    check_stream(after.second, now, leases);
  }
}

void Streams::check_stream(const Blob& name, Nanos now, const Leases& leases) {
  tables_.work.add(kRowWork);
  const auto at = map_.find(name);
  if (at == map_.end()) return;  // it has gone with its owner's entry
  const Stream& old = at->second;
  if (old.service) return check_service(at, now, leases);
  const bool is_indexed = old.is_indexed();
  if (old.lacks_credit()) {
    change(at, [&](Stream& queue) {
      Queue(queue, tables_, news_, now).refill_credit();
      return Answer{};
    });
    if (!is_indexed && old.held.empty() && old.workers.empty()) return;
  }
  if (!old.held.empty() || !old.workers.empty()) {
    check_workers(at, now, leases);
    if (!is_indexed) return;
  }
  if (is_indexed) {
    if (old.index.sweep_from == 0 && first_expires_at(old) > now) return;
    tables_.work.ensure();
    change(at, [&](Stream& stream) {
      Entries(stream, tables_, news_, now).on_clock();
      return Answer{};
    });
    return;
  }
  if (old.keep.is_temporary && due_of(old, rules()) < tables_.resumed_at + old.keep.age_max) {
    // Its owner could not use it during the outage, so its age starts again.
    change(at, [&](Stream& stream) {
      stream.used_at = std::max(stream.used_at, tables_.resumed_at);
      for (Stream::Span& span : stream.spans) span.ended = std::max(span.ended, tables_.resumed_at);
      return Answer{};
    });
    return;
  }
  if (old.spans.empty()) {
    erase(at);
    return;
  }
  change(at, [&](Stream& stream) {
    while (!stream.keep.is_queue && !stream.spans.empty() && due_of(stream, rules()) <= now) {
      drop_span(stream);
    }
    return Answer{};
  });
}

// Invariant: the same rows go whether or not `removed_` still names a stream that has none.
void Streams::expire_rows(Nanos now) {
  tables_.work.ensure();
  for (std::uint32_t left = kRowsPerReading; left > 0 && !removed_.empty();) {
    left -= tables_.erase_some(*removed_.begin(), left);
    if (left > 0) removed_.erase(removed_.begin());
  }
  tables_.work.ensure();
  tables_.keys.on_clock(now);
  tables_.work.ensure();
  StreamId woken;
  tables_.jobs.on_clock(now, [&](StreamId queue) {
    if (std::exchange(woken, queue) != queue && names_.contains(queue)) wake(find(queue));
  });
}

void Streams::expire_index_rows(Nanos now, const Leases& leases) {
  // False: the stream is gone, and its rows are about to go.
  const auto change_owner = [&](StreamId id, absl::FunctionRef<void(Stream&)> with) {
    const auto name = names_.find(id);
    if (name == names_.end()) return false;
    change(map_.find(name->second), [&](Stream& stream) {
      with(stream);
      return Answer{};
    });
    return true;
  };
  tables_.work.ensure();
  for (std::uint32_t i = 0; i < kRowsPerReading; ++i) {
    const auto entry = tables_.expiries.first_due(now);
    if (!entry || !tables_.work.allows_more()) break;
    tables_.expiries.remove(*entry);
    change_owner(entry->first, [&, position = entry->second](Stream& stream) {
      Entries(stream, tables_, news_, now).remove(position);
    });
  }
  tables_.work.ensure();
  for (std::uint32_t i = 0; i < kRowsPerReading; ++i) {
    const auto key = tables_.pending.first_due(tables_.uptime(now));
    if (!key || !tables_.work.allows_more()) break;
    const auto time_out = [&, row = key->second](Stream& stream) {
      const auto group = tables_.groups.with_id(row.group);
      if (group == tables_.groups.map().end()) {
        drop_pending(stream, tables_, news_, now, row.group);
      } else {
        Group(stream, tables_, news_, now, group).on_timeout(row.position);
      }
    };
    if (!change_owner(key->first, time_out))
      tables_.pending.erase(tables_.pending.map().find(*key));
  }
  tables_.work.ensure();
  for (std::uint32_t i = 0; i < kExpirationsMax; ++i) {
    const auto group = tables_.groups.first_idle(tables_.uptime(now));
    if (group == tables_.groups.map().end() || !tables_.work.allows_more()) break;
    // The subscriber may have died only just now, so its clients get the whole time to come back.
    if (!group->second.subscribers.empty()) {
      GroupRecord& record = tables_.groups.map().change(group);
      std::erase_if(record.subscribers, [&](LeaseId one) { return leases.find(one) == nullptr; });
      tables_.groups.renew(record, tables_.uptime(now));
      tables_.work.add(kRowWork);
      continue;
    }
    const auto remove = [&](Stream& stream) { Group(stream, tables_, news_, now, group).remove(); };
    if (!change_owner(group->first.first, remove)) tables_.groups.erase(group);
  }
}

}  // namespace ringroad::machine
