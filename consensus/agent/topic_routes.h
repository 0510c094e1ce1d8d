// An agent's copy of what becomes of events on the topics that it publishes to. The cluster decides
// that (consensus/machine/routes.h). It refuses an event that it cannot store, so only the answer
// "live" needs a lease.
#pragma once

#include <map>

#include "consensus/agent/route_lease.h"

namespace ringroad::agent {

enum class Route : std::uint8_t {
  kUnknown,
  kLive,
  kDurable,
  kIntoStream,  // a NATS client's stream has the topic among its subjects
  kIntoQueue,   // likewise, and it is a work queue
};

// Its answer's value is the stream's id, or 0.
RegistryQuestion look_at(const std::string& stream, bool may_be_stale);

class TopicRoutes final : private RouteLease::Holder {
 public:
  explicit TopicRoutes(Line& line) : line_(line) {}

  Route known(std::string_view topic, Nanos now) const {
    const auto found = routes_.find(topic);
    if (found == routes_.end()) return Route::kUnknown;
    const Known& one = found->second;
    const bool is_valid = now < one.look_at && now < lease_.valid_until();
    return one.route != Route::kLive || is_valid ? one.route : Route::kUnknown;
  }
  // Whether it was asked about the topic before.
  bool has_seen(std::string_view topic) const { return routes_.contains(topic); }
  // Asks the cluster. The answer holds for the call that has asked.
  dist_agent_error_t look_up(const std::string& topic, Nanos deadline, Route& route);
  void set(const std::string& topic, Route route);
  void forget(const std::string& topic) { routes_.erase(topic); }
  RouteLease& lease() { return lease_; }

 private:
  struct Known {
    Route route = Route::kUnknown;
    Nanos look_at = {};  // again, if it is live
  };

  void on_routes(const std::vector<machine::RouteChange>& changes,
                 std::function<void(bool)> done) override;
  void doubt(std::string_view pattern);

  Line& line_;
  RouteLease lease_{line_, *this};
  std::map<std::string, Known, std::less<>> routes_;
  std::uint64_t changes_ = 0;
};

}  // namespace ringroad::agent
