#include "consensus/machine/key_mirror.h"

#include <algorithm>

#include "consensus/machine/payload.h"
#include "consensus/machine/stream_names.h"

namespace ringroad::machine {
namespace {

// The entry for a key that a program has deleted stays so long, for watchers.
constexpr Nanos kDeletionTimeToLive = seconds(5);

// The rest is left to agents and services.
bool is_registry_full(const State& state) {
  const KeyTable& keys = state.registry.keys();
  return keys.bytes() > state.limits.registry_bytes_max / 20 * 19 ||
         keys.map().size() > state.limits.keys_max / 32 * 31;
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

// Without a value, the key was deleted.
void append_change(State& state, std::string_view key, const Blob* value, Revision revision) {
  const std::size_t slash = key.find('/', kBucketKeys.size());
  if (!key.starts_with(kBucketKeys) || slash == key.npos || !is_subject(key.substr(slash + 1)))
    return;
  std::string subject(kBucketSubjects);
  subject.append(key.substr(kBucketKeys.size(), slash - kBucketKeys.size())).append(".");
  const std::string name = std::string("t/").append(subject).append(">");
  subject.append(key.substr(slash + 1));
  const Stream* const bucket = state.streams.find(bytes_in(name));
  if (bucket == nullptr || !bucket->is_indexed() || bucket->index.mirrored_subjects.size() == 0)
    return;
  const Bytes data = value == nullptr ? Bytes() : value->bytes();
  const bool fits =
      data.size() + subject.size() <=
      std::min<std::size_t>(bucket->index.rules.mirrored_bytes_max, kPayloadBytesMax / 2);
  const std::uint64_t what = value == nullptr ? kMirroredDeletion
                             : fits           ? kMirroredValue
                                              : kMirroredReference;
  const std::string payload = mirrored_payload(bucket->index.clock_zero_ns + state.clock.count,
                                               revision, what, subject, fits ? data : Bytes());
  state.streams.append_mirrored(
      bytes_in(name), Blob(bytes_in(payload)),
      {.subject = bytes_in(subject),
       .size_bytes = static_cast<std::uint32_t>(subject.size() + data.size()),
       .rollup = value == nullptr ? Rollup::kSubject : Rollup::kNone,
       .time_to_live = value == nullptr ? kDeletionTimeToLive : Nanos{}},
      state.clock);
}

void import_keys(State& state, Bytes bucket, const std::string& folder) {
  const auto& keys = state.registry.keys().map();
  std::vector<decltype(&*keys.begin())> found;
  for (auto at = keys.lower_bound(bytes_in(folder));
       at != keys.end() && text_in(at->first.bytes()).starts_with(folder); ++at) {
    found.push_back(&*at);
  }
  std::ranges::sort(found, {}, [](const auto* key) {
    return std::pair(key->second.modified, text_in(key->first.bytes()));
  });
  for (const auto* const key : found) {
    state.streams.skip_to(bucket, std::min(key->second.modified.value, kKeptBytesMax / 2));
    append_change(state, text_in(key->first.bytes()), &key->second.value, key->second.modified);
  }
}

// Invariant: it ends with a slash.
void erase_folder(Registry& registry, std::string_view folder) {
  std::string end(folder);
  ++end.back();
  while (registry.erase({.flags = kOfRange, .key = bytes_in(folder), .end = bytes_in(end)}).more) {
  }
}

bool has_folder_changed(const Registry& registry, const RecordWrite& record) {
  const std::string_view key = text_in(record.key), folder = key.substr(0, key.rfind('/') + 1);
  if (record.folder_revision > registry.revision().value || folder.empty()) return false;
  const auto& keys = registry.keys().map();
  for (auto at = keys.lower_bound(bytes_in(folder));
       at != keys.end() && text_in(at->first.bytes()).starts_with(folder); ++at) {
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
      has_folder_changed(registry, record))
    return rejected(Rejection::kOtherRecord);
  const bool writes = !record.key.empty() && !record.value.empty() && !declaration.removes;
  const bool lacks_room =
      registry.keys().bytes() + record.value.size() > state.limits.registry_bytes_max;
  if (writes && (lacks_room || (old == nullptr && is_registry_full(state))))
    return rejected(Rejection::kRegistryFull);
  const bool is_new = state.streams.find(request.key) == nullptr;
  const Answer answer = state.streams.execute(request, index, state.clock, registry.leases());
  if (answer.status != Status::kOk) return answer;
  const std::string_view subjects = bucket_subjects_of(text_in(request.key));
  if (declaration.removes) {
    if (!subjects.empty()) erase_folder(registry, bucket_key_of(subjects));
    if (!declaration.folder.empty()) erase_folder(registry, text_in(declaration.folder));
    (void)registry.erase({.key = record.key});
    return answer;
  }
  if (is_new && !subjects.empty()) {
    import_keys(state, request.key, bucket_key_of(subjects));
    state.streams.skip_to(request.key, declaration.first);
  }
  if (writes) (void)registry.put({.key = record.key, .value = record.value});
  return answer;
}

}  // namespace

Answer execute_with_record(State& state, const Request& request, Index index) {
  if (request.kind == Kind::kIndex || request.kind == Kind::kDeclareGroup) {
    return declare_with_record(state, request, index);
  }
  state.streams.set_registry_full(is_registry_full(state));
  return state.streams.execute(request, index, state.clock, state.registry.leases());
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
  for (const auto& [key, value] : state.streams.take_key_writes()) {
    const bool is_put =
        value && key.size() <= kKeyBytesMax && value->size() <= kValueBytesMax &&
        registry.put({.key = bytes_in(key), .value = bytes_in(*value)}).status == Status::kOk;
    if (!is_put) (void)registry.erase({.key = bytes_in(key)});
  }
}

}  // namespace ringroad::machine
