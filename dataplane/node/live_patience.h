// Decides whether a message of a live type waits for subscribers without room, or skips them.
//
// A subscriber may hold up one that keeps up for kPatience in all, which it earns back in
// kRecovery. After that it is skipped whenever it is full, until it has had room for kRecovery. So
// a hiccup loses nothing, and a steadily slower subscriber delays the others once.
//
// Waiting costs no patience while all subscribers are behind: the sender is too fast, and is
// slowed. A subscriber that has had no room at all for kPatience is skipped in any case.
//
// Pure. Owned by an io lcore; nothing is allocated.
#pragma once

#include <array>
#include <cstddef>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/ids.h"

namespace ringroad {

class LivePatience {
 public:
  static constexpr Nanos kPatience = milliseconds(50);
  static constexpr Nanos kRecovery = milliseconds(500);

  // Call for each try of a message. Returns those of `full` that it does not wait for.
  [[nodiscard]] EndpointSet skip(const EndpointSet& subscribers, const EndpointSet& full,
                                 Nanos now);
  // When a message that waits may skip a subscriber; kNever: none waits.
  Nanos next_deadline(Nanos now) const { return deadline_ > now ? deadline_ : kNever; }
  void forget(std::size_t program) { subscribers_[program] = {}; }

 private:
  struct Subscriber {
    Nanos spent{}, at{};        // patience, as of that time
    bool is_spending = false;   // since `at`
    Nanos full_since = kNever;  // kNever: it had room at the last try
    Nanos behind_until{};       // it does not count as keeping up before then
    Nanos skipped_until{};

    void settle(Nanos now);
  };

  std::array<Subscriber, kEndpointsMax> subscribers_{};
  Nanos deadline_{};
};

}  // namespace ringroad
