// Which programs with services received messages, and did not come back after a restart of the
// dataplane. A program that never bound a type, or that left by itself, is not missed.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "dataplane/base/ids.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {

// How long a program may take to attach to a new dataplane.
inline constexpr Nanos kReconnectWithin = seconds(5);

class Receivers {
 public:
  // What a dataplane reports.
  struct Seen {
    Nanos dataplane{};                    // when it started
    std::set<std::uint32_t> processes{};  // that are attached, and have bound a type
  };

  // `offering` are the processes that have services. Others are forgotten.
  void look(const std::set<std::uint32_t>& offering, const Seen& seen, Nanos now);
  void forget(std::uint32_t process) { known_.erase(process); }
  bool is_lost(std::uint32_t process) const;

  // For the next control process. What restore() can't read, it leaves out.
  nlohmann::json saved() const;
  void restore(const nlohmann::json& saved);

 private:
  struct Receiver {
    Nanos dataplane{};  // the last one that it was attached to
    bool is_lost = false;
    Nanos missed_by{};  // a dataplane, likewise
    Nanos missed_since{};
  };

  std::map<std::uint32_t, Receiver> known_;
};

}  // namespace ringroad::control
