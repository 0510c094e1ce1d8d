// What the finders of problems share: the facts, and the list they add to.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "control/core/problems.h"

namespace ringroad::control {

class ProblemFinder {
 public:
  ProblemFinder(const NodeTable& table, const LocalFacts& local, Nanos now,
                std::vector<Problem>& problems)
      : table_(table), local_(local), now_(now), problems_(problems) {}

 protected:
  using enum ProblemKind;
  using enum ProblemSeverity;
  using enum ProblemSubject;
  using enum Restart;

  Problem& add(ProblemKind kind, ProblemSeverity severity, ProblemSubject subject, NodeId node,
               NodeId peer, const std::string& text, std::vector<std::string> next,
               Restart restart = kNothing, std::optional<PortFault> port = std::nullopt) {
    // The worst first, and of the same severity the first found.
    const auto place =
        std::ranges::upper_bound(problems_, severity, std::ranges::greater{}, &Problem::severity);
    return *problems_.insert(
        place, {kind, severity, subject, absl::StrCat("node ", node.value, ": ", text), node, peer,
                std::move(next), restart, std::move(port), node_bit(node)});
  }

  static std::string at_node(const char* command, NodeId node) {
    return absl::StrFormat("ringroad %s --node %d", command, node.value);
  }

  const NodeTable& table_;
  const LocalFacts& local_;
  Nanos now_;
  std::vector<Problem>& problems_;
};

}  // namespace ringroad::control
