#include "consensus/service/port.h"

#include <utility>

#include "consensus/client/registry_words.h"
#include "consensus/machine/stream_names.h"

namespace ringroad::service {

void Port::fail(dist_net_error_t error, std::string text) {
  if (error_ != DIST_NET_SUCCESS) return;
  error_ = error;
  error_text_ = std::move(text);
}

void Port::on_refusal(const RegistryEnd& end, std::string_view stream) {
  const std::string_view reason = reason_of(end);
  hindrance_ = reason.empty() ? text_of(end.error) : reason;
  if (end.error == DIST_REGISTRY_UNSUPPORTED) {
    hindrance_ = "replicated services need Raft, and release 0.6.0 on all members";
  } else if (end.error == DIST_REGISTRY_DENIED) {
    fail(DIST_NET_DENIED,
         machine::stream_words(stream) +
             ": /rights of the node refuses this user; fix: give clients the right to call it, "
             "and replicas the rights to serve it and to publish on its topics");
  } else if (end.error == DIST_REGISTRY_NO_CONSENSUS) {
    fail(DIST_NET_NO_CONSENSUS, hindrance_);
  } else if (end.error == DIST_REGISTRY_OTHER_VERSION) {
    fail(DIST_NET_VERSION, hindrance_);
  } else if (end.error == DIST_REGISTRY_TOO_LARGE) {
    fail(DIST_NET_TOO_LARGE,
         "a node takes no messages of 64 KiB; fix: raise its /limits/message_bytes_max");
  }
}

void Port::fail_if_restored() {
  if (client_.restores() == 0) return;
  fail(DIST_NET_STATE_LOST,
       "the cluster was restored from a backup, so the service is in an earlier state; fix: start "
       "this program again");
}

}  // namespace ringroad::service
