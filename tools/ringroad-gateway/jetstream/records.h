// Follows the keys of one folder of the registry.
#pragma once

#include <map>

#include "tools/ringroad-gateway/jetstream/engine.h"

namespace ringroad::gateway {

class Records {
 public:
  // The name is without the folder. Revision 0: the key has gone.
  using OnChange =
      std::function<void(const std::string& name, std::string_view value, std::uint64_t revision)>;

  // `folder` ends with a slash. `on_current` follows each series of changes.
  Records(agent::Line& line, const std::string& folder, OnChange on_change,
          std::function<void()> on_current)
      : line_(line),
        folder_(folder),
        end_(agent::end_of(folder)),
        on_change_(std::move(on_change)),
        on_current_(std::move(on_current)) {}

  // True when it has told all changes from before the call. From then on it watches for more, and
  // after a failure it tries again by itself.
  Future<bool> catch_up();
  // The first revision whose changes it has not told.
  std::uint64_t next_revision() const { return next_.number; }
  // 0: there is no such key.
  std::uint64_t revision_of(const std::string& name) const;

 private:
  Task<> run();
  void await_change();
  void retry_later();
  Task<> read_changes();
  Task<> read_all();
  void apply(const machine::KeyItem& item, bool is_there);
  machine::Request watch() const;

  agent::Line& line_;
  Engine engine_{line_};
  const std::string folder_, end_;
  const OnChange on_change_;
  const std::function<void()> on_current_;
  std::map<std::string, std::uint64_t> revisions_;
  machine::Next next_;  // 0: all keys have to be read
  std::vector<std::function<void(bool)>> waiters_;
  std::uint64_t watch_tag_ = 0;
  bool is_running_ = false, is_retry_due_ = false;
  std::optional<Task<>> running_;
};

}  // namespace ringroad::gateway
