#include "tests/sim/byzantine/summary.h"

#include "dataplane/base/hex.h"
#include "tests/sim/byzantine/fake_signer.h"

namespace ringroad::byzantine::twins {

std::string summary_of(Bytes item) {
  const auto slot = [](Slot one) {
    return " " + std::to_string(epoch_of(one)) + "." + std::to_string(number_of(one));
  };
  const auto block = [&](const BlockId& id) {
    return slot(id.slot) + "/" + hex_of(Bytes(id.digest).first(2));
  };
  if (const auto votes = decode<Votes>(item)) {
    constexpr const char* kNames[] = {"notarize", "finalize", "skip", "batch", "wish", "vouch"};
    const Statement& last = votes->votes.back().statement;
    std::string text = kNames[static_cast<std::size_t>(last.kind)] + block(last.block()) + " by";
    for (const Signed& vote : votes->votes) text += " " + std::to_string(vote.signer.value);
    return text;
  }
  if (const auto header = decode<Header>(item)) {
    return "header" + block({header->slot, sim::fake_hash(item)}) + " on" + block(header->parent) +
           ", batches " + std::to_string(header->batches.size()) +
           (header->ends_epoch() ? ", a change" : "");
  }
  if (const auto batch = decode<BatchBody>(item)) {
    return "batch " + std::to_string(batch->number.run) + ":" +
           std::to_string(batch->number.count) + " of " + std::to_string(batch->origin.value);
  }
  if (const auto it = decode<Status>(item)) {
    return "status" + slot(it->applied) + slot(it->finalized) + slot(it->notarized) +
           slot(it->slot);
  }
  if (const auto want = decode<Want>(item)) {
    return "want" + block(want->block) + ", batches " + std::to_string(want->batches);
  }
  return "item of type " + std::to_string(static_cast<int>(type_of(item)));
}

}  // namespace ringroad::byzantine::twins
