#include "tools/mcp/notes.h"

#include <array>

#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr std::string_view kNotesPrefix = "notes/", kNotesEnd = "notes0";
constexpr std::size_t kOverviewMax = 50;
constexpr std::size_t kCountedMax = 200;  // of those that an overview leaves out

std::string key_of(std::string_view name) { return cat(kNotesPrefix, name); }

std::string name_of(const dist_registry_item_t& item) {
  return std::string(static_cast<const char*>(item.key), item.key_size).substr(kNotesPrefix.size());
}

}  // namespace

std::unique_lock<std::timed_mutex> Notes::take_turn() {
  // By the system's clock, since the thread sanitizer does not see the other lock.
  std::unique_lock turn(mutex_, std::chrono::system_clock::now() + member_.terms.timeout);
  if (turn.owns_lock()) return turn;
  throw Refusal{"Nothing was done: earlier requests for notes still wait.\nNext: try again soon."};
}

dist_registry_t* Notes::registry() {
  if (registry_ != nullptr) return registry_.get();
  dist_net_options_t where{};
  where.socket = member_.terms.socket.c_str();
  where.node_id = DIST_NET_ANY_NODE;
  dist_registry_t* opened = nullptr;
  if (const auto error = dist_registry_open(&where, &opened); error != DIST_NET_SUCCESS) {
    throw Refusal{cat("The node does not answer: ", dist_net_strerror(error),
                      ".\nNext: try again in a few seconds.")};
  }
  registry_.reset(opened);
  return opened;
}

std::uint32_t Notes::timeout_ms() const { return internal::to_short_ms(member_.terms.timeout); }

void Notes::check(dist_registry_error_t error, bool is_write) {
  if (error == DIST_REGISTRY_OK) return;
  if (error == DIST_REGISTRY_TOO_LARGE) {
    throw Refusal{
        "The note or its name is too long. A name has at most 1,018 bytes. Both must fit one "
        "message of the node: 64,000 bytes by default.\nNext: split it into several notes."};
  }
  if (error == DIST_REGISTRY_NO_ROOM) {
    throw Refusal{cat("There is no space: ", one_line(dist_registry_reason(registry_.get())),
                      ".\nNext: delete_note for those that nobody needs.")};
  }
  throw Refusal{cat("The registry says ", dist_registry_strerror(error), ".\nNext: ",
                    is_write ? "read_note, since it may have been done." : "try again soon.")};
}

std::optional<Note> Notes::read(const std::string& name) {
  const auto turn = take_turn();
  const std::string key = key_of(name);
  dist_registry_item_t item{};
  const auto error = dist_registry_get(registry(), key.data(), key.size(),
                                       DIST_REGISTRY_LINEARIZABLE, timeout_ms(), &item);
  if (error == DIST_REGISTRY_NOT_FOUND) return std::nullopt;
  check(error);
  const std::string_view text(static_cast<const char*>(item.value), item.value_size);
  return Note{name, std::string(text), item.modified};
}

std::vector<ListedNote> Notes::list(const std::string& prefix, const std::string& after,
                                    std::size_t count_max) {
  const auto turn = take_turn();
  std::string from = after.empty() || after < prefix ? key_of(prefix) : key_of(after) + '\0';
  const std::string end = key_of(prefix) + '\xff';  // no byte of UTF-8
  std::vector<ListedNote> notes;
  std::vector<dist_registry_item_t> items(count_max);
  for (bool has_more = from < end; has_more && notes.size() < count_max;) {
    auto count = static_cast<std::uint32_t>(count_max - notes.size());
    const auto error = dist_registry_range(registry(), from.data(), from.size(), end.data(),
                                           end.size(), DIST_REGISTRY_LINEARIZABLE, timeout_ms(),
                                           items.data(), &count, &has_more);
    if (error == DIST_REGISTRY_COMPACTED && notes.empty()) continue;  // that of an earlier call
    check(error);
    if (count == 0) break;
    for (std::uint32_t i = 0; i < count; ++i) {
      notes.push_back({name_of(items[i]), items[i].value_size});
    }
    from = key_of(notes.back().name) + '\0';
  }
  return notes;
}

std::optional<std::uint64_t> Notes::write(const std::string& name, const std::string* text,
                                          std::optional<std::uint64_t> if_revision) {
  if (text == nullptr && if_revision == 0u) return std::nullopt;  // no note has that revision
  const auto turn = take_turn();
  const std::string key = key_of(name);
  dist_registry_result_t result{};
  dist_registry_error_t error = DIST_REGISTRY_OK;
  if (if_revision) {
    dist_registry_compare_t compare{};
    compare.condition = *if_revision == 0 ? DIST_REGISTRY_IF_ABSENT : DIST_REGISTRY_IF_REVISION;
    compare.revision = *if_revision;
    error = dist_registry_compare_and_swap(registry(), key.data(), key.size(), &compare,
                                           text ? text->data() : nullptr, text ? text->size() : 0,
                                           0, timeout_ms(), &result);
  } else if (text != nullptr) {
    error = dist_registry_put(registry(), key.data(), key.size(), text->data(), text->size(), 0,
                              timeout_ms(), &result);
  } else {
    error = dist_registry_delete(registry(), key.data(), key.size(), timeout_ms(), &result);
    if (error == DIST_REGISTRY_OK && result.deleted == 0) return std::nullopt;
  }
  if (error == DIST_REGISTRY_COMPARE_FAILED || error == DIST_REGISTRY_NOT_FOUND) {
    return std::nullopt;
  }
  check(error, true);
  return result.revision;
}

void Notes::begin_watch() {
  (void)read("");
  const auto turn = take_turn();
  watch_ = {.next_revision = dist_registry_revision(registry()) + 1};
}

std::optional<std::vector<std::string>> Notes::await_changes(Duration time) {
  auto turn = take_turn();
  std::array<dist_registry_event_t, 256> events;
  const auto error = dist_registry_watch(
      registry(), kNotesPrefix.data(), kNotesPrefix.size(), kNotesEnd.data(), kNotesEnd.size(),
      internal::to_short_ms(time), events.data(), events.size(), &watch_);
  if (error == DIST_REGISTRY_COMPACTED) {
    turn.unlock();
    begin_watch();
    return std::nullopt;
  }
  check(error);
  std::vector<std::string> names;
  for (std::uint32_t i = 0; i < watch_.count; ++i) names.push_back(name_of(events[i].item));
  return names;
}

std::string Notes::quote(const Note& note) {
  return member_.quoter.quote(cat("Note ", in_quotes(note.name), " at revision ", note.revision,
                                  ", which any agent may have written"),
                              note.text, kLongBytesMax);
}

std::string Notes::overview(const std::string& prefix, const std::string& after) {
  const std::vector<ListedNote> notes = list(prefix, after, kOverviewMax + kCountedMax);
  if (notes.empty()) {
    return cat("There is no such note.\nNext: ", member_.terms.is_read_only
                                                     ? "list_streams, or another prefix."
                                                     : "write_note makes one.");
  }
  std::string text = "Notes, by the names that any agent may have given them:\n";
  for (std::size_t i = 0; i < std::min(notes.size(), kOverviewMax); ++i) {
    text += cat(in_quotes(notes[i].name), ": ", plural(notes[i].bytes, "byte"), "\n");
  }
  if (notes.size() <= kOverviewMax) return text + "Next: read_note.";
  const std::size_t left = notes.size() - kOverviewMax;
  return cat(text, "Left out: ", left == kCountedMax ? "at least " : "", plural(left, "more note"),
             ".\nNext: read_note, or list_notes after=", in_quotes(notes[kOverviewMax - 1].name));
}

}  // namespace ringroad::mcp
