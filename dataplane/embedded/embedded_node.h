// A whole node on threads of this process. Each of the process's contexts borrows its home's loop
// (loop_loan.h). libringroad-embedded and `ringroad-gen --inline` are both this class.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "dataplane/process/runtime.h"

namespace ringroad {
namespace consensus {
class ConsensusThreads;
}

class EmbeddedNode {
 public:
  // Called by the node's threads, one at a time.
  using Log = std::function<void(const std::string&)>;

  // kAborted: this process has called it before. A node that `is_held` lets programs attach and
  // bind, but has no links until resume().
  static absl::StatusOr<std::unique_ptr<EmbeddedNode>> start(const NodeConfig& config, Log log,
                                                             bool is_held = false);
  absl::Status resume() { return runtime_->loop().add(runtime_->node()); }
  // Stops the node in order.
  ~EmbeddedNode();

  Runtime& runtime() { return *runtime_; }

 private:
  explicit EmbeddedNode(Log log) : log_(std::move(log)) {}

  absl::Status run(const NodeConfig& config, bool is_held);
  void supervise(consensus::ConsensusThreads* consensus);
  void log(const std::string& text);

  std::mutex log_mutex_;
  const Log log_;
  std::promise<absl::Status> started_;
  std::promise<void> stopping_;
  Runtime* runtime_ = nullptr;  // thread_ owns it
  std::thread thread_;
};

}  // namespace ringroad
