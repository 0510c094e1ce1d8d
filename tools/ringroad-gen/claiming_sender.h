// A sender that lends its own memory, so that payloads need no copy.
#pragma once

#include <span>

#include "dataplane/client/dist_net.h"
#include "dataplane/core/endpoint.h"

namespace ringroad::gen {

class ClaimingSender : public Sender {
 public:
  // Memory for up to `count` payloads, valid until commit().
  virtual std::span<const dist_net_claim_t> claim(std::uint32_t length, std::uint32_t count) = 0;
  // Sends them like `first`, with tokens that count up from its token. Returns how many were
  // accepted, and frees the others.
  virtual std::uint32_t commit(const OutboundMessage& first) = 0;

 protected:
  ~ClaimingSender() = default;
};

}  // namespace ringroad::gen
