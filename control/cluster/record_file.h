// The settings of a node's copy of the record, in a JSON file. control/tls keeps the copy's facts
// about certificates beside the node's own, where its gateway reads them too.
#pragma once

#include <span>
#include <string>

#include "absl/status/status.h"
#include "control/core/lifecycle/reconciler.h"

namespace ringroad::control {

// Both use the first of `paths` that works. What is missing or damaged is left out: the record has
// it again.
RecordCopy read_record_file(std::span<const std::string> paths);
absl::Status write_record_file(std::span<const std::string> paths, const RecordCopy& copy);

}  // namespace ringroad::control
