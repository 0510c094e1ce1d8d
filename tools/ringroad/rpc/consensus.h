// Questions that the node's consensus answers, through the control process. While that is away, the
// dataplane of a node on this machine is asked itself, and a line on stderr says so.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/session.h"

namespace ringroad::cli {

// `params` are the method's, without timeout_seconds: that is --timeout. An error that consensus
// answers names no node, since the cluster has one consensus.
absl::StatusOr<nlohmann::json> ask_consensus(Session& session, const std::string& method,
                                             nlohmann::json params = nlohmann::json::object());

// As ask_consensus(), for a question that normally waits: no notice that the answer takes long.
absl::StatusOr<nlohmann::json> await_consensus(Session& session, const std::string& method,
                                               nlohmann::json params, double timeout_seconds);

// As ask_consensus(), for a change that waits for the members' streams. Without --timeout, it tells
// their progress and asks again for as long as waiting helps.
absl::StatusOr<nlohmann::json> ask_until_safe(Session& session, const std::string& method,
                                              const nlohmann::json& params);
// For --force: says why the change was refused without it.
void tell_risks(Session& session, const absl::Status& refusal);

nlohmann::json bytes_json(const std::string& bytes);

}  // namespace ringroad::cli
