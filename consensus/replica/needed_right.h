// Which right of /rights a request needs. Agents keep their names, services, patterns and leaders
// as keys, and their topics, queues and inboxes as streams (consensus/agent/). The gateway's keys
// need a right, too. Other keys need none. Pure.
//
// Followers, groups and leases also have an owner. On a node with rules, the member records it in
// an owner key, which no restricted user may write (owners.h):
//
//   ringroad/owners/followers/t/TOPIC NAME   "user:NAME", or "unrestricted"
//   ringroad/owners/leases/ID                "user:NAME", attached to that lease
#pragma once

#include <string>

#include "consensus/machine/request.h"
#include "dataplane/base/rights.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad::consensus {

bool is_allowed(const Rights& rights, Rights::Grant grant, const machine::Request& request);

inline constexpr std::string_view kOwnerKeys = "ringroad/owners/",
                                  kFollowerOwnerKeys = "ringroad/owners/followers/",
                                  kLeaseOwnerKeys = "ringroad/owners/leases/";

// Whose followers, groups or leases a request may change. The numbers are sent between nodes.
enum class Scope : std::uint8_t {
  kUnchecked = 0,  // anyone's, and no owner is recorded
  kOwn = 1,
  kAllButGateways = 2,
  kAll = 3,
};

// A test that needs no decoding. has_owner() decides.
constexpr bool may_have_owner(machine::Kind kind) {
  using enum machine::Kind;
  return kind == kGrantLease || kind == kRevokeLease || kind == kSeek || kind == kRemoveStream ||
         kind == kDeclareGroup || kind == kDeliver || kind == kAcknowledge;
}
// Whether it creates or changes something that has an owner key.
bool has_owner(const machine::Request& request);
// On a node with rules. `permit` is null for an unrestricted user.
Scope scope_of(const Permit* permit, const machine::Request& request);

inline std::string owner_key_of(std::string_view stream, std::string_view follower) {
  return std::string(kFollowerOwnerKeys).append(stream).append(" ").append(follower);
}
// Of the request's follower or group; without one, of its lease.
std::string owner_key_of(const machine::Request& request);

// Removes what the user may not see from the body of a reply, and returns the new size: keys in a
// list of leases.
std::size_t redact(const Permit& permit, host::RegistryVerb verb, std::span<std::byte> body);

// Removes the description of a request, for a restricted user. It can name a bucket's key, or a
// stream of results, which is protected only by its secret name.
void redact(host::LogRow& row);

// The reply to host::RegistryVerb::kRights, by which the library can name a denial at once.
std::string rights_text(const Permit* permit);

}  // namespace ringroad::consensus
