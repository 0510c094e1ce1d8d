// What stands between a Byzantine member and its links. In the product that is nothing: the
// definition is weak, and returns null. tools/ringroad-liar links its own, which lies.
#pragma once

#include <memory>

#include "consensus/byzantine/founding.h"
#include "consensus/replica/outbox.h"

namespace ringroad::consensus {

// `links` and `signer` outlive the result.
std::unique_ptr<Outbox> outbox_between(Outbox& links, byzantine::Signer& signer,
                                       const byzantine::Founding& founding, NodeId self);

}  // namespace ringroad::consensus
