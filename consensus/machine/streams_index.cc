// The commands of index_items.h, and the snapshot rows of their tables.
#include "consensus/machine/entries.h"
#include "consensus/machine/groups.h"
#include "consensus/machine/payload.h"
#include "consensus/machine/retention.h"
#include "consensus/machine/stream_names.h"
#include "consensus/machine/streams.h"

namespace ringroad::machine {

namespace {

bool belongs_to_agents(const Stream& stream, const Rules& rules) {
  return rules.has_creators && stream.is_of_agents();
}

// Whether the stream has all limits that the declaration asks for, and enough copies.
bool has_settings(const Stream& stream, const IndexDeclaration& asked) {
  const IndexRules& rules = asked.rules;
  const Keep &own = stream.keep, keep = with_settings(own, asked.keep, asked.settings);
  return rules.entries_max == 0 && rules.subject_entries_max == 0 && !rules.keeps_for_groups &&
         !rules.allows_rollups && !rules.drops_jobs && rules.job_age_max == Nanos{} &&
         !rules.is_sealed && asked.first == 1 &&
         (keep.bytes_max == kKeptBytesMax || keep.bytes_max == own.bytes_max) &&
         (keep.age_max == Nanos{} || keep.age_max == own.age_max) &&
         (own.copies == 0 || keep.copies <= own.copies);
}

}  // namespace

// ---- the index ----

void Streams::remove_gateway_groups(Map::Iterator at, Nanos now) {
  change(at, [&](Stream& stream) {
    set_subjects(stream, {});
    std::vector<std::uint64_t> ids;
    tables_.groups.for_each(stream.id, [&](auto group) {
      if (group->second.record_key.size() > 0) ids.push_back(group->second.id);
    });
    for (const std::uint64_t id : ids)
      Group(stream, tables_, news_, now, tables_.groups.with_id(id)).remove();
    return Answer{};
  });
}

// The gateway's stream on an agents' topic or queue only adds the index, and its own groups.
Answer Streams::declare_index(const Request& request, Index index, Nanos now) {
  const auto declaration = item_in<IndexDeclaration>(request.value);
  if (declaration.removes) {
    const auto at = map_.find(request.key);
    if (at == map_.end()) return {};
    belongs_to_agents(at->second, rules()) ? remove_gateway_groups(at, now) : remove(at);
    return {};
  }
  // A bucket begins with the registry's keys.
  const bool is_bucket = !bucket_subjects_of(text_in(request.key)).empty();
  if (is_bucket && declaration.keep.is_queue) return {.status = Status::kBadRequest};
  const auto at =
      find_or_make(request.key, declaration.keep, index, is_bucket ? 1 : declaration.first);
  if (at == map_.end()) return {.status = Status::kNoRoom};
  const bool is_new = at->second.id.value == index.value;
  const bool is_guest = !is_new && !request.has(kShared) && belongs_to_agents(at->second, rules());
  const Keep keep =
      with_settings(at->second.keep, declaration.keep, is_guest ? 0 : declaration.settings);
  if (keep.is_queue != declaration.keep.is_queue || !is_valid(keep))
    return {.status = Status::kBadRequest};
  if (is_guest && !has_settings(at->second, declaration)) return rejected(Rejection::kOtherCreator);
  change(at, [&](Stream& stream) {
    IndexState& state = stream.index;
    state.rules = declaration.rules;
    set_subjects(stream, subjects_in(request.value));
    if (is_guest) state.creator = Creator::kAgent;
    if (is_new && rules().has_creators) state.creator = Creator::kGateway;
    state.clock_zero_ns = declaration.time_ns - now.count;
    if (std::exchange(state.is_on, true)) return Answer{};
    // A position beyond the end belongs to an earlier topic of that name.
    if (!keep.is_queue && declaration.first <= stream.last + 1)
      drop_before(stream, declaration.first);
    if (!keep.is_queue && state.rules.entries_max != 0 && state.rules.entries_max < stream.last) {
      drop_before(stream, stream.last + 1 - state.rules.entries_max);
    }
    state.mirrored_subjects = Blob(bytes_in(bucket_subjects_of(text_in(request.key))));
    state.backfill_from = stream.first;
    state.backfill_end = stream.last + 1;
    if (stream.entries() == 0) complete_index(stream, now);
    return Answer{};
  });
  return configure(map_.find(request.key), keep, now);
}

void Streams::complete_index(Stream& stream, Nanos now) {
  Entries entries(stream, tables_, news_, now);
  entries.forget_dropped();
  stream.index.backfill_from = stream.index.backfill_end = 0;
  stream.used_at = now;
  tables_.groups.for_each(stream.id,
                          [&](auto at) { Group(stream, tables_, news_, now, at).recount(); });
  entries.begin_sweep();
}

// It advances only over entries that it gets, so several gateways can do it at once.
Answer Streams::backfill(Stream& stream, const Request& request, Nanos now) {
  IndexState& state = stream.index;
  if (state.backfill_end == 0) return {};
  const auto has_space = [&](StateTable table) {
    return tables_.shares.admits_row(stream.id.value, table);
  };
  if (!has_space(StateTable::kIndexBytes)) return rejected(Rejection::kIndexFull);
  const auto next = [&] {
    return state.backfill_from = kept_from(stream, state.backfill_from).first;
  };
  for_each_item<BackfillItem>(request.value, [&](const BackfillItem& item) {
    if (item.position != next() || item.position >= state.backfill_end) return true;
    ++state.backfill_from;
    tables_.entries.insert({stream.id, item.position}, item.subject, item.size_bytes,
                           now - std::min(item.age, now));
    const NameInStream key{stream.id, Blob(item.key)};
    if (item.position == stream.last) {
      state.last_key = key.second;
      state.last_time_ns = state.clock_zero_ns + now.count - item.age.count;
    }
    if (!item.key.empty() && item.key_window != Nanos{} && has_space(StateTable::kMessageIdBytes) &&
        tables_.keys.find(key) == nullptr) {
      tables_.keys.add_unless_taken(key, {now + item.key_window, item.position, 0});
    }
    return true;
  });
  if (next() >= state.backfill_end) complete_index(stream, now);
  return {.value = state.backfill_from};
}

Answer Streams::append_indexed(Stream& stream, Entries& entries, const PostItem& item,
                               const PostTerms& terms, std::uint64_t pieces_bytes, Nanos now) {
  if (!stream.is_indexed()) {
    if (!tables_.shares.admits_row(stream.id.value, StateTable::kIndexBytes) ||
        !append(stream, item.payload, pieces_bytes, now))
      return rejected(Rejection::kBytesFull);
    entries.index_last(item, terms);
    return {};
  }
  if (const Answer refusal = entries.admit(item, terms); refusal.status != Status::kOk)
    return refusal;
  // Each entry in pieces is one of the cluster's streams. A tenth of those is left to others.
  if (pieces_bytes != 0 &&
      !tables_.shares.admits(stream.id.value, StateTable::kStreams, kStreamsMaxForPieces + 1))
    return rejected(Rejection::kPiecesFull);
  if (is_registry_full_ && stream.index.mirrored_subjects.size() > 0) {
    // A key can still be deleted, or get a smaller value.
    const IndexedEntry* const old =
        tables_.entries.entry(stream.id, tables_.entries.previous_of(stream.id, terms.subject));
    const bool has_data = !PayloadBody::of(item.payload).value_or(PayloadBody{}).data.empty();
    if (old == nullptr || (has_data && old->size_bytes() < terms.size_bytes))
      return rejected(Rejection::kRegistryFull);
  }
  stream.used_at = now;
  news_.add_entry(stream.id, ++stream.last, item.payload);
  entries.index_last(item, terms);
  entries.mirror(item, terms);
  return {};
}

void Streams::skip_to(Bytes name, std::uint64_t position) {
  change(map_.find(name), [&](Stream& stream) {
    if (position <= stream.last + 1) return Answer{};
    const PositionRange skipped{stream.last + 1, position - 1};
    if (stream.entries() == 0) {
      stream.first = position;
    } else {
      const PositionRange joined = tables_.deleted.absorb(stream.id, skipped);
      tables_.deleted.add({stream.id, joined.last}, joined.first);
      news_.deleted.push_back({stream.id, joined});
      stream.deleted_entries += skipped.count();
    }
    stream.last = skipped.last;
    return Answer{};
  });
}

void Streams::append_mirrored(Bytes name, Blob payload, const PostTerms& terms, Nanos now) {
  change(map_.find(name), [&](Stream& stream) {
    const PostItem item{.payload = payload.bytes()};
    stream.used_at = now;
    news_.appended.push_back({stream.id, ++stream.last, {item.payload, {}}, 1, std::move(payload)});
    Entries entries(stream, tables_, news_, now);
    entries.index_last(item, terms);
    entries.apply_rules(terms);
    return Answer{};
  });
}

Answer Streams::execute_on_index(Map::Iterator at, const Request& request, Index index, Nanos now,
                                 const Leases& leases) {
  if (request.kind == Kind::kDeliver || request.kind == Kind::kAcknowledge) {
    Answer answer = use_group(at, request, index, now);
    if (answer.status == Status::kOk && request.kind == Kind::kAcknowledge &&
        request.lease != kNoLease && rules().binds_groups) {
      answer.value = bind_subscriber(request, leases) ? 1 : 0;
    }
    return answer;
  }
  if (request.after != 0 && request.after != at->second.id.value)
    return {.status = Status::kNotFound};
  return change(at, [&](Stream& stream) -> Answer {
    if (request.kind == Kind::kDeclareGroup) return declare_group(stream, request, index, now);
    if (request.kind == Kind::kBackfill) return backfill(stream, request, now);
    if (!stream.is_indexed()) return rejected(Rejection::kNoIndex);
    if (stream.index.creator == Creator::kAgent) return rejected(Rejection::kOtherCreator);
    return erase_entries(stream, request, now);
  });
}

// ---- groups ----

// `known` is null for a new group.
bool Streams::may_declare(const Stream& stream, const GroupRecord* known,
                          const GroupDeclaration& declaration) {
  if (known != nullptr && declaration.filter.size() <= known->filter.size() &&
      declaration.timeouts.size() <= known->timeouts.size()) {
    return true;
  }
  std::uint64_t groups = 0, filter_bytes = declaration.filter.size();
  tables_.groups.for_each(stream.id, [&](auto at) {
    ++groups;
    if (&at->second != known) filter_bytes += at->second.filter.size();
  });
  tables_.work.add(groups / 2);
  if ((rules().bounds_work && filter_bytes > kStreamFilterBytesMax) ||
      !tables_.shares.admits(stream.id.value, StateTable::kConsumerBytes)) {
    return false;
  }
  return known != nullptr ||
         (groups < kStreamGroupsMax && tables_.groups.map().size() < kGroupsMax &&
          (!declaration.rules.is_follower || may_add_follower(stream)));
}

Answer Streams::declare_group(Stream& stream, const Request& request, Index index, Nanos now) {
  auto declaration = item_in<GroupDeclaration>(request.value);
  if (!stream.is_indexed() &&
      (stream.keep.is_queue || !declaration.filter.empty() || declaration.lasts_end != 0)) {
    return rejected(Rejection::kNoIndex);
  }
  if (stream.keep.is_queue && declaration.rules.is_follower) return {.status = Status::kBadRequest};
  const GroupRecord* const known = tables_.groups.named(stream.id, request.end);
  const bool is_new = known == nullptr;
  if (!is_new && !request.has(kIfAbsent) && known->record_key.size() > 0 &&
      !same_bytes(known->record_key.bytes(), declaration.record.key)) {
    return rejected(Rejection::kOtherRecord);
  }
  if ((is_new || !request.has(kIfAbsent)) && !may_declare(stream, known, declaration))
    return rejected(Rejection::kGroupsFull);
  std::uint64_t missed = 0;
  if (is_new) {
    bool has_position = declaration.start > 1;
    // A named follower that becomes a group keeps its position.
    if (const auto old = stream.followers.find(request.end);
        declaration.rules.is_follower && old != stream.followers.end()) {
      declaration.start = old->second;
      has_position = true;
    }
    if (rules().reports_gaps && declaration.rules.is_follower) {
      missed = take_gap(request.key, request.end) +
               (has_position ? stream.first - std::min(declaration.start, stream.first) : 0);
    }
    tables_.groups.add({stream.id, Blob(request.end)}, {.id = index.value, .missed = missed});
  }
  Group group(stream, tables_, news_, now,
              tables_.groups.map().find(std::pair{stream.id, request.end}));
  if (is_new || !request.has(kIfAbsent)) group.configure(declaration, is_new);
  return {.more = !group.view().is_counted()};
}

bool Streams::bind_subscriber(const Request& request, const Leases& leases) {
  const auto group = tables_.groups.map().find(std::pair{find(request.key)->id, request.end});
  std::vector<LeaseId>& bound = tables_.groups.map().change(group).subscribers;
  std::erase_if(bound,
                [&](LeaseId one) { return one == request.lease || leases.find(one) == nullptr; });
  const bool binds = request.time >= seconds(1) && bound.size() < GroupRecord::kSubscribersMax &&
                     leases.find(request.lease) != nullptr;
  if (binds) bound.push_back(request.lease);
  return binds;
}

// Readers that wait are woken only if the offers may have changed.
Answer Streams::use_group(Map::Iterator at, const Request& request, Index index, Nanos now) {
  const auto found = tables_.groups.map().find(std::pair{at->second.id, request.end});
  if (found == tables_.groups.map().end()) return {.status = Status::kNotFound};
  GroupRecord& record = tables_.groups.map().change(found);
  tables_.groups.renew(record, tables_.uptime(now));
  if (request.time != Nanos{}) record.subscribed_until = tables_.uptime(now) + request.time;
  if (request.kind == Kind::kAcknowledge && request.value.empty()) return {};
  if (request.kind == Kind::kDeliver &&
      (record.id != request.after || record.deliveries != request.revision.value)) {
    record.is_contended = true;
    return {};
  }
  std::vector<Settlement> with_results;
  const Answer result = change(at, [&](Stream& stream) {
    Group group(stream, tables_, news_, now, found);
    Answer answer;
    if (request.kind == Kind::kDeliver) {
      answer.more = record.is_contended;  // another reader waits for its turn
      answer.count = group.deliver(request.value);
      if (answer.count > 0)
        group.on_gap_reported(request.position.value, item_in<OfferItem>(request.value).position);
      answer.value = group.view().describe(now).remaining;
    } else {
      // A full batch normally fits. After `more`, the replica proposes the rest.
      tables_.work.ensure(
          std::clamp<std::uint64_t>(6 * request.value.size(), kBatchWork, 8 * kStepWork));
      std::uint32_t settled = 0;
      for_each_item<Settlement>(request.value, [&](const Settlement& one) {
        const std::uint64_t entries = stream.entries();
        if (tables_.work.is_spent() || !group.settle(one)) {
          answer = {.more = true, .count = settled};
          return false;
        }
        ++settled;
        if (stream.keep.is_queue && stream.entries() < entries && !one.results.empty())
          with_results.push_back(one);
        return true;
      });
    }
    group.on_use();
    return answer;
  });
  deliver_results(request.key, with_results, {}, index, now);
  return result;
}

// ---- rows of a snapshot ----

bool Streams::accept_row(const EntryKey& number, const EntryIndex::Value& block) {
  const Stream* const stream = owner_of_row(number.first);
  if (number.second > kKeptBytesMax / IndexedEntry::kBlock) return false;
  return stream == nullptr || std::ranges::all_of(block, [&](const IndexedEntry& entry) {
           const std::uint64_t at = number.second * IndexedEntry::kBlock + entry.offset();
           const IndexState& index = stream->index;
           return index.is_on && keeps(*stream, tables_, at) &&
                  (at < index.backfill_from || at >= index.backfill_end);
         });
}

bool Streams::accept_row(const EntryKey& entry, Nanos) {
  const Stream* const stream = owner_of_row(entry.first);
  return stream == nullptr ||
         (stream->is_indexed() && tables_.entries.entry(entry.first, entry.second) != nullptr);
}

bool Streams::accept_row(const NameInStream& name, const GroupRecord& group) {
  const Stream* const stream = owner_of_row(name.first);
  if (tables_.groups.with_id(group.id) != tables_.groups.map().end()) return false;
  return stream == nullptr ||
         (group.delivered < group.cursor && group.cursor <= stream->last + 1 &&
          group.counted_end <= stream->last + 1 &&
          (!stream->keep.is_queue || stream->is_indexed()) &&
          (!group.rules.is_follower || stream->followers.contains(name.second)));
}

bool Streams::accept_row(const PendingRecords::Key& key, const PendingRecord& row) {
  const Stream* const stream = owner_of_row(key.first);
  if (stream == nullptr) return true;
  const auto [id, position] = key.second;
  const auto found = tables_.groups.with_id(id);
  const bool may_be_left = rules().bounds_work && position != 0 && row.due >= Nanos{};  // to a task
  if (found == tables_.groups.map().end()) return may_be_left;
  if (found->first.first != key.first) return false;
  GroupRecord& group = tables_.groups.map().change(found);
  ++group.pending;
  group.repeated += row.attempts > 1 ? 1 : 0;
  if (position < stream->first) return may_be_left && !stream->keep.is_queue;
  const JobRecord* const job = tables_.jobs.find({key.first, position});
  return position <= group.delivered && keeps(*stream, tables_, position) && row.due >= Nanos{} &&
         (!stream->is_indexed() || tables_.entries.entry(key.first, position) != nullptr) &&
         (!stream->keep.is_queue || (job != nullptr && job->phase == JobRecord::Phase::kInGroup));
}

}  // namespace ringroad::machine
