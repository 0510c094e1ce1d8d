// Programs' results (BalanceReport of dataplane/host/balance_protocol.h): listens at the socket,
// reads what has come, and hands it to the balancer. Does not block, and is polled.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "control/core/balancer.h"
#include "dataplane/host/balance_protocol.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/unix_listener.h"

namespace ringroad::control {

class ResultSocket {
 public:
  // `group` may connect besides our own user; empty: nobody else. The message of an error that
  // leaves the socket usable for our own user is in `warning`.
  absl::Status listen(const std::string& path, const std::string& group, std::string& warning);

  // Adds the reports since the last call to the balancer's next tick.
  void poll(Balancer& balancer);

  // Choices of all programs since the start, by algorithm.
  const std::array<std::uint64_t, kBalanceAlgorithms>& decisions() const { return decisions_; }
  std::size_t programs() const { return programs_.size(); }

 private:
  struct Program {
    FileDescriptor socket;
    uid_t user = 0;
  };

  void accept_programs();
  // False: the program has gone, or sent what no library sends.
  bool read(const Program& program, Balancer& balancer);

  UnixListener listener_;
  std::vector<Program> programs_;
  std::array<std::uint64_t, kBalanceAlgorithms> decisions_{};
};

}  // namespace ringroad::control
