// The cluster's record: the members of consensus, and registry keys that only control writes.
//
//   setting/POINTER       fact     a setting that must agree; the highest version holds
//   revoked/ID and so on  fact     see trust_facts.h
//   node/N/role           claim    "any": the reconciler chooses whether N votes; or "leaving"
//   node/N/drain          claim    N is drained
//   node/N/turn           claim    N wants to stop; the oldest of these claims has the turn
//   node/N/token/ID       claim    an unused token of N
//   request/remove/N      request  the facts that hold once N is no member
//   request/withdraw/ID   request  the node that has this token is to withdraw it
//
// Facts are never taken back. Each node keeps them on its disk, and writes those that the keys
// lack. So a fact that a node learns without a quorum arrives later, and a restore loses none. A
// claim is what one member says about itself. A request is removed when it is done.
//
// Under Raft, the key is the name. In the Byzantine mode, each author signs a key of its own,
// "NAME AUTHOR". A fact or request then counts only if f + 1 voters have written it.
//
// Pure. Masks have bit n-1 for node n.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "control/core/summary.h"

namespace ringroad::control {

inline constexpr std::string_view kSettingFacts = "setting";  // followed by a JSON pointer
inline constexpr std::string_view kClaims = "node/", kRequests = "request/";
inline constexpr std::string_view kRemoveRequests = "request/remove/";
inline constexpr std::string_view kWithdrawRequests = "request/withdraw/";
inline constexpr std::string_view kRoleClaim = "role", kDrainClaim = "drain", kTurnClaim = "turn";
inline constexpr std::string_view kTokenClaims = "token/";
inline constexpr std::string_view kAnyRole = "any", kLeavingRole = "leaving";

// Of two facts with one name, the greater one holds.
struct Fact {
  std::uint64_t version = 0;
  std::string value;
  auto operator<=>(const Fact&) const = default;
};
using Facts = std::map<std::string, Fact, std::less<>>;

// Whether `facts` has this fact, or a greater one of its name.
bool covers(const Facts& facts, std::string_view name, const Fact& fact);
void merge(Facts& facts, const Facts& more);

// One registry key of the record.
struct RecordEntry {
  std::string name;
  NodeId author;                // kNoNode under Raft
  std::optional<Fact> content;  // nothing: it is malformed, or not signed by its author
  std::uint64_t revision = 0;   // of its latest write
};

// The key, without the prefix of all the record's keys.
std::string record_key(std::string_view name, NodeId author);
// "VERSION VALUE"
std::string record_text(const Fact& fact);
RecordEntry parse_record_entry(std::string_view key, std::string_view text, std::uint64_t revision);

std::string claim_name(NodeId node, std::string_view what);
// The node that a name of a claim, or of a request to remove, is about. Otherwise kNoNode.
NodeId node_named_in(std::string_view name);

struct RecordMembers {
  std::uint64_t voters = 0, learners = 0;  // both 0 on a node outside consensus
  bool is_byzantine = false;
  int liars_max = 0;

  std::uint64_t all() const { return voters | learners; }
  bool operator==(const RecordMembers&) const = default;
};

class Record {
 public:
  Record(std::vector<RecordEntry> entries, RecordMembers members);

  const RecordMembers& members() const { return members_; }
  // By key.
  const std::map<std::string, RecordEntry>& entries() const { return entries_; }
  // Those that count.
  const Facts& facts() const { return facts_; }
  // For each request, the words of its value that count.
  const std::map<std::string, std::set<std::string>>& requests() const { return requests_; }

  // The author of the keys that `node` writes.
  NodeId author(NodeId node) const { return members_.is_byzantine ? node : kNoNode; }
  // The key that `node` would write for this name; null if it does not exist.
  const RecordEntry* entry_of(NodeId node, std::string_view name) const;
  // Nothing if that node has no such claim.
  std::optional<std::string> claim(NodeId node, std::string_view what) const;
  // The members that have this claim; with `value`, only those whose claim has it.
  std::uint64_t claimants(std::string_view what, std::string_view value = {}) const;
  // The member whose turn it is to stop; kNoNode if none wants to.
  NodeId turn() const;

  struct Token {
    NodeId inviter;
    std::string description;
  };
  // By id.
  std::map<std::string, Token> tokens() const;

 private:
  RecordMembers members_;
  std::map<std::string, RecordEntry> entries_;
  Facts facts_;
  std::map<std::string, std::set<std::string>> requests_;
};

}  // namespace ringroad::control
