// JetStream as the rest of the gateway sees it: a thread with a mailbox.
#pragma once

#include <memory>

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"
#include "tools/ringroad-gateway/cluster/interest.h"
#include "tools/ringroad-gateway/cluster/mailbox.h"

namespace ringroad::gateway {

// Each gateway follows it. The previous release's gateways create no stream while one does not.
inline constexpr char kEngineTopic[] = "$RINGROAD.ENGINE";

class JetStreamThread {
 public:
  // When it returns, `loop` has the subjects of the streams. `loop` and `interest` outlive the
  // thread.
  static absl::StatusOr<std::unique_ptr<JetStreamThread>> start(const std::string& name,
                                                                const dist_net_options_t& node,
                                                                Mailbox& loop, Interest& interest);
  virtual ~JetStreamThread() = default;

  // Takes the clients' messages to "$JS.>", and to the subjects of streams. Ring its bell after
  // each change of `interest`.
  virtual Mailbox& mailbox() = 0;
  // Ends the waiting pulls with that status. `loop` has the messages when it returns.
  virtual void dismiss(std::string_view status) = 0;
  // Whether a majority of the cluster has answered lately.
  virtual bool has_quorum(Nanos now) const = 0;
};

}  // namespace ringroad::gateway
