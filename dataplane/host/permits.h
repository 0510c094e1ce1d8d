// The permits of the users that have attached, and /rights on their way from control:
//
//   a row of items, little-endian:   kind 1, size 2, text
//
// Kind 4 begins a rule with its `who`. Kinds 0 to 3 add a pattern for that Right.
#pragma once

#include <sys/types.h>

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "dataplane/core/local_service.h"

namespace ringroad::host {

inline constexpr std::size_t kEncodedRightsBytesMax = 32 << 20;
std::vector<std::byte> encode_rights(const Rights& rights);
std::optional<Rights> decode_rights(std::span<const std::byte> bytes);

// The slow thread's. Lcores read without a lock, so it frees nothing: each change of the rules
// keeps one more copy of them.
class Permits {
 public:
  explicit Permits(Rights rights) { rules_.push_back(std::move(rights)); }

  bool has_rules() const { return !rules_.back().rules.empty(); }
  const PermitSlot& slot_of(uid_t user, std::vector<gid_t> groups);
  void set_rules(Rights rights);

 private:
  using Identity = std::pair<uid_t, std::vector<gid_t>>;
  void update(const Identity& identity, PermitSlot& slot);

  std::deque<Rights> rules_;  // the last ones hold
  std::deque<Permit> permits_;
  std::map<Identity, PermitSlot> slots_;
};

}  // namespace ringroad::host
