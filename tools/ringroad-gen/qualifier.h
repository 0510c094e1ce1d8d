// Runs a qualification: one trial after the other over the node's link to the peer, with a line for
// each and the verdict at the end. The node may be in this process or in another one.
//
// Two threads: the caller's drives role(), between start() and finish(). The other one decides,
// waits, prints, and takes the signals that a user stops a program with (block_stop_signals()
// first).
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "tools/ringroad-gen/options.h"
#include "tools/ringroad-gen/qualification.h"
#include "tools/ringroad-gen/qualify_result.h"
#include "tools/ringroad-gen/traffic_plan.h"
#include "tools/ringroad-gen/trial_role.h"

namespace ringroad::gen {

class Qualifier {
 public:
  // plan_traffic() has made `run` of `options` for this node, which has started.
  Qualifier(const Options& options, const RunFacts& run, Host& host);
  ~Qualifier();

  Role& role() { return role_; }
  void start();
  // The caller's loop has ended, with an error if it had to. Says all there is to say, and returns
  // the program's exit code.
  int finish(const absl::Status& traffic);

 private:
  void conduct();
  void nap();
  bool wait_for_link();
  absl::StatusOr<TrafficPlan> plan(const Trial& trial) const;
  std::optional<TrialResult> run(const Trial& trial);
  void give_up(int code, const std::string& why);
  int write_json(const Result& result) const;

  Options options_;
  Host& host_;
  QualifyFacts facts_;
  Qualification qualification_;
  TrialRole role_;

  // The second thread's own, then finish()'s.
  std::unique_ptr<TrafficRole> traffic_;  // of the latest trial
  Nanos started_{};
  int code_ = kExitOk;  // when it ended before its time
  std::vector<std::string> faults_;
  bool is_interrupted_ = false;

  std::atomic<bool> has_ended_{false};  // the caller's loop
  std::thread thread_;
};

}  // namespace ringroad::gen
