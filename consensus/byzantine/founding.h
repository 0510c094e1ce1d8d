// What all nodes of a cluster know before its first block: a text that `ringroad-log found` writes,
// and of which each folder has a copy.
//
//   ringroad-byzantine 1
//   cluster NAME
//   id HEX                  16 random bytes: votes of an earlier cluster of this name do not count
//   window-slots 64         one leader has so many slots in a row
//   checkpoint-bytes N      the least that lies between two snapshots
//   voter NODE HEX          one line for each first member, with its public key
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "consensus/byzantine/members.h"

namespace ringroad::byzantine {

struct Founding {
  std::string cluster;
  std::array<std::byte, 16> id{};
  std::uint32_t window_slots = 64;
  std::uint64_t checkpoint_bytes = 16 << 20;
  Members members;

  bool operator==(const Founding&) const = default;
  // What signed texts name. It leaves the members out: a node that joins late may know later ones.
  Digest digest(Signer& signer) const;
};

inline constexpr std::size_t kFoundingBytesMax = 64 * 1024;

std::string text_of(const Founding& founding);
// The error names the line. Takes any ends of lines and blanks, and comments that begin with '#'.
absl::StatusOr<Founding> read_founding(std::string_view text);

// False unless `hex` has exactly the bytes of `to`.
[[nodiscard]] bool read_hex(std::string_view hex, std::span<std::byte> to);

}  // namespace ringroad::byzantine
