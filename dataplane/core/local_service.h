// A part of the node that answers programs of the same node. A request is a message to the node
// itself, of a reserved type, and the answer is one back to that program. No binding is involved,
// so no other program can stand in for it, or be taken for the asker.
//
// Called by the io lcore only; no call blocks or allocates.
#pragma once

#include <atomic>
#include <cstdint>

#include "dataplane/base/rights.h"
#include "dataplane/core/consensus_counts.h"
#include "dataplane/core/message.h"

namespace ringroad {

// Types that no program can be bound to. Messages of these types from other nodes have no receiver.
inline constexpr std::uint32_t kServiceTypeFirst = 0xffffff00;
inline constexpr MessageType kRegistryRequest{kServiceTypeFirst};
inline constexpr MessageType kRegistryReply{kServiceTypeFirst + 1};
constexpr bool is_service_type(MessageType type) { return type.value >= kServiceTypeFirst; }

// A user's present permit, which a reload of /rights replaces. Null: all is allowed. Slots and
// permits last as long as the node, so any thread may read them.
using PermitSlot = std::atomic<const Permit*>;

// Who a program is, as its node has seen it.
struct ProgramFacts {
  char name[32]{};        // ends with a zero
  bool is_owner = false;  // it runs as the node's own user, or as root
  char zero[7]{};
  const PermitSlot* permit = nullptr;  // null: it may always do all
};

class LocalService {
 public:
  // A program is attached as `owner`, before its first request.
  virtual void on_attached(std::uint16_t /*owner*/, const ProgramFacts& /*facts*/) {}
  // From the program attached as `owner`.
  [[nodiscard]] virtual DeliverResult on_request(std::uint16_t owner,
                                                 const InboundMessage& message) = 0;
  // That program is gone, and needs no answers any more.
  virtual void on_detached(std::uint16_t owner) = 0;
  // Its counters, up to 100 ms old.
  virtual void report(ConsensusCounts& out) = 0;

 protected:
  ~LocalService() = default;
};

}  // namespace ringroad
