#include "consensus/machine/key_mirror.h"

#include <algorithm>

#include "consensus/machine/payload.h"
#include "consensus/machine/stream_names.h"

namespace ringroad::machine {
namespace {

// The entry for a key that a program has deleted stays so long, for watchers.
constexpr Nanos kDeletionTimeToLive = seconds(5);

// Whether that key's holder can add no more. The rest is left to agents and services.
bool is_registry_full(const State& state, Bytes key) {
  const Shares& shares = state.shares();
  const HolderId holder = key_holder(key);
  // Readers need their records also when several buckets have used up the reserve.
  const bool is_reader = shares.has_reserves() && text_in(key).starts_with(kConsumerKeys);
  const std::uint64_t bytes = state.limits.registry_bytes_max, keys = state.limits.keys_max;
  return !shares.admits(holder, StateTable::kKeyBytes,
                        is_reader ? bytes / 32 * 31 : bytes / 20 * 19 + 1) ||
         !shares.admits(holder, StateTable::kKeys, is_reader ? keys / 64 * 63 : keys / 32 * 31 + 1);
}

// A bucket holds memory by its keys and by its index.
bool is_bucket_full(const State& state, Bytes name, const std::string& prefix) {
  if (is_registry_full(state, bytes_in(prefix))) return true;
  const Shares& shares = state.shares();
  const std::uint64_t used = shares.used(StateTable::kMemory),
                      limit = shares.limit(StateTable::kMemory);
  const Stream* const bucket = used < limit ? nullptr : state.streams.find(name);
  if (bucket == nullptr) return false;
  const std::uint64_t own = shares.used_by(key_holder(bytes_in(prefix)), StateTable::kMemory) +
                            shares.used_by(bucket->id.value, StateTable::kMemory);
  if (is_within_share(own, used, limit)) return false;
  shares.set_refused(StateTable::kMemory);
  return true;
}

// Each key gets an entry with a subject of its own.
bool has_memory_to_import(const State& state, const std::string& prefix) {
  constexpr std::uint64_t kBytesPerKey = 320;
  const auto& keys = state.registry.keys().map();
  const auto first = keys.lower_bound(bytes_in(prefix));
  if (first == keys.end() || !text_in(first->first.bytes()).starts_with(prefix)) return true;
  const Shares& shares = state.shares();
  const HolderId holder = key_holder(bytes_in(prefix));
  return shares.admits(
      holder, StateTable::kMemory, shares.limit(StateTable::kMemory),
      shares.used_by(holder, StateTable::kKeys) * (kBytesPerKey + first->first.size()));
}

bool is_subject(std::string_view text) {
  if (text.empty() || text.ends_with('.') || text.find_first_of(" \t\r\n") != text.npos)
    return false;
  while (!text.empty()) {
    const std::string_view part = take_part(text);
    if (part.empty() || part == "*" || part == ">") return false;
  }
  return true;
}

// Where the changes of a key become entries.
struct KeyMirror {
  const Stream* bucket = nullptr;  // null: nowhere
  std::string name = {}, subject = {};
};

KeyMirror mirror_of(const State& state, std::string_view key) {
  const std::size_t slash = key.find('/', kBucketKeys.size());
  if (!key.starts_with(kBucketKeys) || slash == key.npos || !is_subject(key.substr(slash + 1)))
    return {};
  std::string subject(kBucketSubjects);
  subject.append(key.substr(kBucketKeys.size(), slash - kBucketKeys.size())).append(".");
  std::string name = std::string("t/").append(subject).append(">");
  subject.append(key.substr(slash + 1));
  const Stream* const bucket = state.streams.find(bytes_in(name));
  if (bucket == nullptr || !bucket->is_indexed() || bucket->index.mirrored_subjects.size() == 0)
    return {};
  return {bucket, std::move(name), std::move(subject)};
}

// Without a value, the key was deleted.
void append_change(State& state, std::string_view key, const Blob* value, Revision revision,
                   bool is_import = false) {
  const auto [bucket, name, subject] = mirror_of(state, key);
  if (bucket == nullptr) return;
  if (StreamTables& tables = state.streams.tables();
      !is_import && tables.tasks.has(bucket->id, TaskKind::kImport)) {
    if (value != nullptr)
      return tables.tasks.add({bucket->id, {TaskKind::kImportKey, revision.value}},
                              {.text = Blob(bytes_in(key))});
    if (tables.entries.count(bucket->id, bytes_in(subject)) == 0) return;
  }
  const Bytes data = value == nullptr ? Bytes() : value->bytes();
  const bool fits =
      data.size() + subject.size() <=
      std::min<std::size_t>(bucket->index.rules.mirrored_bytes_max, kPayloadBytesMax / 2);
  const std::uint64_t what = value == nullptr ? kMirroredDeletion
                             : fits           ? kMirroredValue
                                              : kMirroredReference;
  const std::string payload = mirrored_payload(bucket->index.clock_zero_ns + state.clock.count,
                                               revision, what, subject, fits ? data : Bytes());
  state.work().add(kRowWork + payload.size() / 64);
  state.streams.append_mirrored(
      bytes_in(name), Blob(bytes_in(payload)),
      {.subject = bytes_in(subject),
       .size_bytes = static_cast<std::uint32_t>(subject.size() + data.size()),
       .rollup = value == nullptr ? Rollup::kSubject : Rollup::kNone,
       .time_to_live = value == nullptr ? kDeletionTimeToLive : Nanos{}},
      state.clock);
}

// An import may have a newer value for a key whose entry has just gone.
bool awaits_import(const State& state, StreamId bucket, std::string_view key) {
  const Tasks& tasks = state.streams.tables().tasks;
  if (!tasks.has(bucket, TaskKind::kImport)) return false;
  const KeyRecord* const record = state.registry.keys().find(bytes_in(key));
  return record != nullptr &&
         tasks.find({bucket, {TaskKind::kImportKey, record->modified.value}}) != nullptr;
}

// True: it is done. If the bucket is gone, it only drops the list.
bool import_some(State& state, StreamId bucket, Task& task) {
  Tasks& tasks = state.streams.tables().tasks;
  const auto& keys = state.registry.keys().map();
  const auto found = state.streams.find(bucket);
  const bool exists = found != std::as_const(state.streams).map().end() &&
                      found->second.is_indexed() &&
                      found->second.index.mirrored_subjects.size() > 0;
  const Blob name = exists ? found->first : Blob();
  if (exists && task.text.size() > 0) {
    const std::string prefix = bucket_key_of(bucket_subjects_of(text_in(name.bytes())));
    for (auto at = keys.lower_bound(task.text);
         at != keys.end() && text_in(at->first.bytes()).starts_with(prefix); ++at) {
      task.text = at->first;
      if (!state.work().allows_more()) return false;
      tasks.add({bucket, {TaskKind::kImportKey, at->second.modified.value}}, {.text = at->first});
    }
  }
  task.text = {};
  const Tasks::Key first{bucket, {TaskKind::kImportKey}};
  for (auto at = tasks.map().lower_bound(first);
       at != tasks.map().end() && at->first.first == bucket; at = tasks.map().lower_bound(first)) {
    if (!state.work().allows_more()) return false;
    const Revision revision{at->first.second.number};
    const Blob key = at->second.text;
    tasks.erase(at);
    const KeyRecord* const record = state.registry.keys().find(key.bytes());
    if (!exists || record == nullptr || record->modified != revision) continue;
    state.streams.cancel_key_writes(text_in(key.bytes()));
    state.streams.skip_to(name.bytes(), std::min(revision.value, kKeptBytesMax / 2));
    append_change(state, text_in(key.bytes()), &record->value, revision, true);
  }
  if (exists) state.streams.skip_to(name.bytes(), task.end);
  return true;
}

// True: it is done. Keys that were written after the task began stay.
bool erase_some_keys(State& state, Task& task) {
  const std::string prefix(text_in(task.text.bytes()).substr(0, task.count));
  const auto& keys = state.registry.keys().map();
  const auto is_inside = [&](auto at) {
    return at != keys.end() && text_in(at->first.bytes()).starts_with(prefix);
  };
  for (auto at = keys.lower_bound(task.text); is_inside(at);) {
    task.text = at->first;
    if (!state.work().allows_more()) return false;
    std::uint32_t run = 0;
    for (; run < kDeletesMax && is_inside(at) && at->second.modified.value < task.end; ++at) ++run;
    state.work().add(kLookupWork + run * kRowWork);
    if (run == 0) {
      ++at;
      continue;
    }
    (void)state.registry.erase({.flags = kOfRange, .key = task.text.bytes(), .limit = run});
    at = keys.lower_bound(task.text);
  }
  return true;
}

// Does one step, and keeps the task if there is more.
void run_task(State& state, const Tasks::Key& key, Task task) {
  const TaskKind kind = key.second.kind;
  const bool is_done = kind == TaskKind::kImport ? import_some(state, key.first, task)
                       : kind == TaskKind::kEraseKeys
                           ? erase_some_keys(state, task)
                           : state.streams.continue_task(key, task, state.clock);
  Tasks& tasks = state.streams.tables().tasks;
  return is_done ? tasks.remove(key) : tasks.add(key, std::move(task));
}

// A new stream would take the keys of its predecessor for its own.
bool has_keys_left(const Tasks& tasks, Bytes stream, Bytes record) {
  for (auto key = tasks.next_from({}); key; key = tasks.next_from(Tasks::after(*key))) {
    const Bytes name = tasks.find(*key)->name.bytes();
    if (!name.empty() && (same_bytes(name, stream) || same_bytes(name, record))) return true;
  }
  return false;
}

bool has_folder_changed(const State& state, const RecordWrite& record) {
  const Registry& registry = state.registry;
  const std::string_view key = text_in(record.key), folder = key.substr(0, key.rfind('/') + 1);
  if (record.folder_revision > registry.revision().value || folder.empty()) return false;
  const auto& keys = registry.keys().map();
  for (auto at = keys.lower_bound(bytes_in(folder));
       at != keys.end() && text_in(at->first.bytes()).starts_with(folder); ++at) {
    state.work().add(1);
    if (at->second.modified.value >= record.folder_revision) return true;
  }
  return false;
}

Answer declare_with_record(State& state, const Request& request, Index index) {
  Registry& registry = state.registry;
  const auto record = item_in<RecordWrite>(request.value);
  const auto declaration =
      request.kind == Kind::kIndex ? item_in<IndexDeclaration>(request.value) : IndexDeclaration{};
  const KeyRecord* const old = registry.keys().find(record.key);
  if (record.revision != (old == nullptr ? 0 : old->modified.value) ||
      has_folder_changed(state, record))
    return rejected(Rejection::kOtherRecord);
  const bool writes = !record.key.empty() && !record.value.empty() && !declaration.removes;
  const bool lacks_room = registry.keys().bytes() + record.value.size() >
                          state.shares().ceiling(state.limits.registry_bytes_max);
  if (writes && (lacks_room || (old == nullptr && is_registry_full(state, record.key)) ||
                 !registry.has_memory_for(record.key, record.value.size())))
    return rejected(Rejection::kRegistryFull);
  const bool is_new = state.streams.find(request.key) == nullptr;
  const std::string_view subjects = bucket_subjects_of(text_in(request.key));
  if (request.kind == Kind::kIndex && !declaration.removes) {
    if (has_keys_left(state.streams.tables().tasks, request.key, record.key))
      return rejected(Rejection::kNoIndex);
    if (is_new && !subjects.empty() && !has_memory_to_import(state, bucket_key_of(subjects)))
      return rejected(Rejection::kIndexFull);
  }
  const Answer answer = state.streams.execute(request, index, state.clock, registry.leases());
  if (answer.status != Status::kOk) return answer;
  if (declaration.removes) {
    const auto erase_keys = [&](std::uint64_t number, Bytes prefix, Bytes name) {
      state.work().ensure();
      run_task(state, {StreamId{index.value}, {TaskKind::kEraseKeys, number}},
               {.end = next(registry.revision()).value,
                .count = prefix.size(),
                .text = Blob(prefix),
                .name = Blob(name)});
    };
    if (!subjects.empty()) erase_keys(0, bytes_in(bucket_key_of(subjects)), request.key);
    if (!declaration.folder.empty()) erase_keys(1, declaration.folder, record.key);
    (void)registry.erase({.key = record.key});
    return answer;
  }
  if (is_new && !subjects.empty()) {
    run_task(state, {StreamId{index.value}, {TaskKind::kImport}},
             {.end = declaration.first, .text = Blob(bytes_in(bucket_key_of(subjects)))});
  }
  if (writes) (void)registry.put({.key = record.key, .value = record.value});
  return answer;
}

}  // namespace

Answer execute_with_record(State& state, const Request& request, Index index) {
  if (request.kind == Kind::kIndex || request.kind == Kind::kDeclare ||
      request.kind == Kind::kReportReplica || request.kind == Kind::kBeginSnapshot) {
    const Session* const session = state.sessions.find(request.session);
    state.streams.set_program(session == nullptr ? 0 : stamp_of(session->time_to_live));
  }
  if (request.kind == Kind::kIndex || request.kind == Kind::kDeclareGroup) {
    return declare_with_record(state, request, index);
  }
  const std::string_view subjects = bucket_subjects_of(text_in(request.key));
  state.streams.set_registry_full(adds_entries(request.kind) && !subjects.empty() &&
                                  is_bucket_full(state, request.key, bucket_key_of(subjects)));
  return state.streams.execute(request, index, state.clock, state.registry.leases());
}

bool replaces_bucket_value(const State& state, Bytes key, std::size_t value_bytes) {
  if (!text_in(key).starts_with(kBucketKeys)) return false;
  const KeyRecord* const old = state.registry.keys().find(key);
  if (old == nullptr || blob_bytes(value_bytes) > blob_bytes(old->value.size())) return false;
  const auto [bucket, name, subject] = mirror_of(state, text_in(key));
  if (bucket == nullptr) return true;
  const StreamTables& tables = state.streams.tables();
  const std::uint64_t most = bucket->index.rules.subject_entries_max;
  return most != 0 && !tables.tasks.has(bucket->id, TaskKind::kImport) &&
         tables.entries.count(bucket->id, bytes_in(subject)) >= most;
}

// Streams take turns, so that a long task delays no short one.
void continue_tasks(State& state) {
  const Tasks& tasks = state.streams.tables().tasks;
  StreamId& turn = state.streams.turns().tasks;
  state.work().ensure(kStepWork / 2);
  const StreamId first = std::exchange(turn, {});
  for (const bool has_wrapped : {false, true}) {
    for (auto key = tasks.next_from({has_wrapped ? StreamId{} : first, {}});
         key && !(has_wrapped && key->first >= first); key = tasks.next_from(Tasks::after(*key))) {
      run_task(state, *key, *tasks.find(*key));
      if (state.work().allows_more()) continue;
      turn = StreamId{key->first.value + 1};
      return;
    }
  }
}

void mirror_keys(State& state, std::uint64_t events_before) {
  Registry& registry = state.registry;
  const auto& events = registry.history().events();
  for (auto at = std::max(events_before + 1, events.first()); at <= events.last(); ++at) {
    const Event& event = events.at(at);
    append_change(state, text_in(event.key.bytes()),
                  event.type == EventType::kPut ? &event.value : nullptr, event.revision);
  }
  // A key that cannot take its new value goes, so that nobody reads an old one.
  for (const auto& [key, value, bucket] : state.streams.take_key_writes()) {
    if (awaits_import(state, bucket, key)) continue;
    const bool is_put =
        value && key.size() <= kKeyBytesMax && value->size() <= kValueBytesMax &&
        registry.put({.key = bytes_in(key), .value = bytes_in(*value)}).status == Status::kOk;
    if (!is_put) (void)registry.erase({.key = bytes_in(key)});
  }
}

}  // namespace ringroad::machine
