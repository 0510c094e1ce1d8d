// What the methods of consensus answer in the Byzantine mode: parts of results, and the errors of a
// change of the members. Pure.
#pragma once

#include <cstdint>

#include "control/rpc/message.h"
#include "dataplane/host/registry_protocol.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {

inline bool is_byzantine(const host::ConsensusReport& report) {
  return report.byzantine.is_on != 0;
}
inline const char* mode_name(bool is_byzantine) { return is_byzantine ? "byzantine" : "raft"; }

// The key "byzantine" of raft.status. Null under Raft.
nlohmann::json byzantine_json(const host::ConsensusReport& report);

// The result of consensus.evidence, without any pieces yet, and one piece.
nlohmann::json evidence_json(const host::ConsensusReport& report);
nlohmann::json piece_json(std::uint16_t node, const host::EvidenceRow& row);

// The node has taken the request as its wish, and more voters have to.
RpcError needs_others(const host::ConsensusReport& report, const host::MembershipRequest& request);
RpcError lacks_key(const host::ConsensusReport& report, std::uint16_t node);
// The node that was asked has no vote.
RpcError may_not_wish(const host::ConsensusReport& report, const host::MembershipRequest& request);

}  // namespace ringroad::control
