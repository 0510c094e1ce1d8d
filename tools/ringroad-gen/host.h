// The node that a role runs on: one that runs already (application_driver.h), or one in this
// process (inline_host.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "drivers/card_reading.h"
#include "tools/ringroad-gen/role.h"
#include "tools/ringroad-gen/wire_limit.h"

namespace ringroad::gen {

// Facts about the node that a run needs.
struct Surroundings {
  NodeId self;
  std::vector<NodeId> peers;
  std::uint32_t message_bytes_max = 0;
  std::string medium;
  std::optional<bool> encrypts = {};  // empty: not known
  std::string kernels = {};           // empty: not told
  LinkFacts link = {};                // of its port
  std::uint16_t index = 0;            // of the role among the node's endpoints
};

// The node's counters so far, and what has turned out of its link. 0: not known.
struct PathCounts {
  std::uint64_t frames_lost = 0;
  std::uint64_t port_changes = 0;      // of its link, up or down
  std::uint64_t bits_per_s = 0;        // of its link
  std::uint32_t path_frame_bytes = 0;  // as Link::path_frame_bytes(), where set_alone() works
};

class Host {
 public:
  virtual ~Host() = default;

  virtual const Surroundings& node() const = 0;
  // Whether it is known to have only null ports, over which no link comes up.
  virtual bool discards_packets() { return false; }
  // Once, before run(). node() may tell more after it.
  virtual absl::Status start() { return absl::OkStatus(); }
  // Binds the role's types ahead of run(), which does it otherwise.
  virtual absl::Status bind(const Role& /*role*/) { return absl::OkStatus(); }
  // Drives the role in the calling thread until it is done, or stop(). An error if the dataplane
  // went away, or a type is taken.
  virtual absl::Status run(Role& role) = 0;

  // From any thread.
  virtual void stop() = 0;
  virtual PathCounts counts(NodeId /*peer*/) { return {}; }
  // The latest readings of the node's cards, or why they are not known.
  virtual absl::StatusOr<std::vector<CardReading>> cards() { return std::vector<CardReading>{}; }
  // Gives each message to the peer a frame to itself from now on, or lets them share again. False:
  // the node did not answer.
  virtual bool set_alone(NodeId /*peer*/, bool /*is_alone*/) { return true; }
};

}  // namespace ringroad::gen
