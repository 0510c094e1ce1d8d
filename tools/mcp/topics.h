// The topics that the agent follows. Any thread may use it.
//
// A topic stays followed between two tools, so that its live events wait here. The follower has the
// agent's name. Its position moves behind an event only when settle() says that the client has it.
//
// Beyond 32 topics, the one that was unused longest ends. The next result says so.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "tools/mcp/member.h"

namespace ringroad::mcp {

bool is_pattern(std::string_view name);

class Topics {
 public:
  explicit Topics(Member& member) : member_(member) {}

  // The tool's text. `from` moves the position first. Throws a Refusal or an Error.
  std::string follow(const std::string& topic, std::optional<std::uint64_t> from,
                     std::uint64_t history, Wait& wait, Duration time);

  void settle(RequestNumber request, Fate fate);
  bool has_shown(RequestNumber request);

 private:
  struct Event {
    Message message;
    Showing showing = {};
  };
  struct Followed {
    std::list<Event> events;  // they end after the source, and so do not count as read
    Source source;
    Clock::time_point used = {};
  };

  struct Dropped {
    std::string topic;
    Showing showing = {};
  };

  std::shared_ptr<Followed> open(const std::string& topic, std::optional<std::uint64_t> from,
                                 std::uint64_t history);
  // Returns whether there is an event to show.
  bool collect(const std::string& topic, Followed& followed);
  // Empty: another request has shown them. `last` is the topic's last position, or 0.
  std::string show(Followed& followed, std::uint64_t last, const Wait& wait);

  // Needs the lock.
  void drop_unused();
  std::string show_dropped(const Wait& wait);

  Member& member_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Followed>> followed_;
  std::list<Dropped> dropped_;  // until the client has read that they have ended
};

}  // namespace ringroad::mcp
