// Finds out whether one of two paths to a peer is silent while the other one works. PathChoice
// cannot tell: frames take only one path.
//
// In each round, an echo request goes out on both paths. A round counts against a path only if the
// other path has replied in it. So a peer that is away or stopped, or a pause of this node, makes
// neither path silent. Pure; owned by an io lcore.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <utility>

#include "dataplane/base/ids.h"
#include "dataplane/core/frame.h"
#include "dataplane/core/path_choice.h"

namespace ringroad {

class PathWatch {
 public:
  static constexpr Nanos kRound = seconds(1);
  static constexpr std::uint32_t kRoundsUntilSilent = 5;

  // Ends a round, and begins the next one.
  void begin_round(const PathChoice& choice, Nanos now) {
    for (std::uint8_t index = 0; index < 2; ++index) {
      Path& path = paths_[index];
      // Frames would have left a silent path. A busy one may drop echoes.
      const bool is_in_use = choice.path() == index && now - choice.changed() >= kRound;
      if (path.has_reply || is_in_use) {
        path.silent_rounds = 0;
      } else if (paths_[index ^ 1].has_reply) {
        ++path.silent_rounds;
      }
      path.is_request_due = true;
    }
    for (Path& path : paths_) path.has_reply = false;
  }

  void on_echo(std::uint8_t index, Echo echo) {
    Path& path = paths_[index];
    if (echo == Echo::kRequest) {
      path.is_reply_due = true;
    } else {
      path.has_reply = true;
      path.silent_rounds = 0;
    }
  }

  // The next echo to send on that path, if any.
  std::optional<Echo> poll_echo(std::uint8_t index) {
    if (std::exchange(paths_[index].is_reply_due, false)) return Echo::kReply;
    if (std::exchange(paths_[index].is_request_due, false)) return Echo::kRequest;
    return std::nullopt;
  }

  // For how many seconds that path has been silent. 0: it works, or it is too early to tell.
  std::uint32_t silent_seconds(std::uint8_t index) const {
    static_assert(kRound == seconds(1));
    const std::uint32_t rounds = paths_[index].silent_rounds;
    return rounds >= kRoundsUntilSilent ? rounds : 0;
  }

 private:
  struct Path {
    std::uint32_t silent_rounds = 0;
    bool has_reply = false;  // in this round
    bool is_request_due = false, is_reply_due = false;
  };

  // Invariant: at most one has silent rounds.
  std::array<Path, 2> paths_{};
};

}  // namespace ringroad
