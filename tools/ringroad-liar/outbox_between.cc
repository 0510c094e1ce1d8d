// Linked with the dataplane's main, this makes ringroad-liar: a Liar stands between the member and
// its links. $RINGROAD_LIES chooses the lies.
#include "consensus/lcore/outbox_between.h"

#include <cstdlib>
#include <iostream>

#include "dataplane/system/random_seed.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-liar/liar.h"

namespace ringroad::consensus {
namespace {

liar::Lies announce_lies() {
  const char* const text = std::getenv("RINGROAD_LIES");
  const auto lies = liar::read_lies(text == nullptr ? "" : text);
  if (!lies.ok()) {
    std::cerr << "ringroad-liar: RINGROAD_LIES: " << message_of(lies.status()) << "\n";
    std::exit(2);
  }
  std::vector<std::string_view> names;
  for (std::size_t i = 0; i < lies->size(); ++i) {
    if ((*lies)[i]) names.push_back(liar::kLieNames[i]);
  }
  std::cerr << "THIS DATAPLANE LIES to a Byzantine cluster: " << join(names, ", ")
            << "\nIt is for tests. What it signs stays as evidence against this node.\n";
  return *lies;
}

// Before main, which is the dataplane's and knows nothing of lies.
const liar::Lies kLies = announce_lies();

}  // namespace

std::unique_ptr<Outbox> outbox_between(Outbox& links, byzantine::Signer& signer,
                                       const byzantine::Founding& founding, NodeId self) {
  return std::make_unique<liar::Liar>(links, signer, founding, self, kLies, random_seed(),
                                      &std::cerr);
}

}  // namespace ringroad::consensus
