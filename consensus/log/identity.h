// The owner of a folder. A node with an old id and an empty disk is dangerous, since it would vote
// again in terms in which it has voted. So each folder names its owner. format() writes the name
// last: no promise was ever made from a folder without one.
//
// The caller decides about a fresh folder, and about that of another node.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/log/file_system.h"
#include "dataplane/base/ids.h"

namespace ringroad::raft::durable {

struct Identity {
  std::string cluster;  // 1 to 64 bytes
  NodeId node = kNoNode;
  // Lets people tell folders that had the same name; no code compares it. format() gets it as an
  // argument.
  std::uint64_t incarnation = 0;
  // Its records are those of consensus/byzantine.
  bool is_byzantine = false;
  bool operator==(const Identity&) const = default;
};

// kNotFound when there is none, kDataLoss when it is not as it was written.
[[nodiscard]] absl::StatusOr<Identity> read_identity(FileSystem& files);
// kInvalidArgument for a name that is none.
[[nodiscard]] absl::Status write_identity(FileSystem& files, const Identity& identity);

}  // namespace ringroad::raft::durable
