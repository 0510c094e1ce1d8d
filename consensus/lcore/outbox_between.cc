#include "consensus/lcore/outbox_between.h"

namespace ringroad::consensus {

[[gnu::weak]] std::unique_ptr<Outbox> outbox_between(Outbox& /*links*/,
                                                     byzantine::Signer& /*signer*/,
                                                     const byzantine::Founding& /*founding*/,
                                                     NodeId /*self*/) {
  return nullptr;
}

}  // namespace ringroad::consensus
