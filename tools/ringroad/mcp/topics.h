// The topics that the agent follows. Any thread may use it.
//
// A topic stays followed between two tools, so that its live events wait here. The follower has the
// agent's name. Its position moves behind an event only when confirm() says that the client has it.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "tools/ringroad/mcp/member.h"

namespace ringroad::mcp {

bool is_pattern(std::string_view name);

class Topics {
 public:
  explicit Topics(Member& member) : member_(member) {}

  // The tool's text. `from` moves the position first. Throws a Refusal or an Error.
  std::string follow(const std::string& topic, std::optional<std::uint64_t> from, Wait& wait,
                     Duration time);

  void confirm();
  void show_again();
  bool has_shown();

 private:
  struct Followed {
    std::vector<Message> events;  // they end after the source, and so do not count as read
    Source source;
    std::size_t shown = 0;  // of the events, from the first on
    Clock::time_point used = {};
  };

  std::shared_ptr<Followed> open(const std::string& topic, std::optional<std::uint64_t> from);

  Member& member_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Followed>> followed_;
};

}  // namespace ringroad::mcp
