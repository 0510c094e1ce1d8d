// Shared notes: the registry's keys below "notes/". A model reaches no other key, since those hold
// the cluster's own state. Functions throw a Refusal. Any thread may use it, one after the other.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "dataplane/base/freed.h"
#include "dataplane/client/dist_registry.h"
#include "tools/mcp/member.h"

namespace ringroad::mcp {

struct Note {
  std::string name, text;
  std::uint64_t revision = 0;  // of its last change
};

struct ListedNote {
  std::string name;
  std::size_t bytes = 0;  // of its text
};

class Notes {
 public:
  // It attaches to the node at its first use.
  explicit Notes(Member& member) : member_(member) {}

  std::optional<Note> read(const std::string& name);
  // Those that begin with the prefix, by name, behind `after`.
  std::vector<ListedNote> list(const std::string& prefix, const std::string& after,
                               std::size_t count_max);
  // `text` null: deletes it. `if_revision` 0: only if there is none. Returns the new revision, or
  // nothing if the note is not as expected.
  std::optional<std::uint64_t> write(const std::string& name, const std::string* text,
                                     std::optional<std::uint64_t> if_revision);

  void begin_watch();
  // The notes that have changed since, waited for. Nothing: any of them may have.
  std::optional<std::vector<std::string>> await_changes(Duration time);

  // As a model reads them.
  std::string quote(const Note& note);
  std::string overview(const std::string& prefix, const std::string& after);

 private:
  // Requests to a node that is away would otherwise queue up, each with its own timeout.
  std::unique_lock<std::timed_mutex> take_turn();
  // These need the turn.
  dist_registry_t* registry();
  std::uint32_t timeout_ms() const;
  void check(dist_registry_error_t error, bool is_write = false);

  Member& member_;
  std::timed_mutex mutex_;
  std::unique_ptr<dist_registry_t, Freed<dist_registry_close>> registry_;
  dist_registry_watch_t watch_{};
};

}  // namespace ringroad::mcp
