#include "consensus/byzantine/blocks.h"

#include <algorithm>
#include <utility>

namespace ringroad::byzantine {

BatchPtr Batch::of(Item item, Signer& signer) {
  const std::optional<BatchBody> body = decode<BatchBody>(*item);
  if (!body) return nullptr;
  const Digest digest = signer.hash(Bytes(*item).subspan(BatchBody::kSignedFrom));
  return std::make_shared<Batch>(
      Batch{.id = {body->origin, body->number, digest}, .body = *body, .item = std::move(item)});
}

BlockPtr Block::of(Item item, Signer& signer) {
  std::optional<Header> header = decode<Header>(*item);
  if (!header) return nullptr;
  auto block = std::make_shared<Block>();
  block->id = {header->slot, signer.hash(*item)};
  block->batches.resize(header->batches.size());
  block->header = *std::move(header);
  block->item = std::move(item);
  return block;
}

std::uint64_t Block::bytes() const {
  constexpr std::uint64_t kBeside = 512;  // its certificates in the log, its structs in memory
  std::uint64_t sum = item->size() + kBeside;
  for (const BatchPtr& batch : batches) sum += batch == nullptr ? 0 : batch->item->size();
  return sum;
}

void Pool::add(const BatchPtr& batch, const BatchNumber& last) {
  auto& [batches, bytes] = origins_[batch->id.origin];
  if (!batches.emplace(batch->id.number, batch).second) return;
  bytes += batch->item->size();
  while (batches.size() > kBatchesMax || (bytes > kBytesMax && batches.size() > 1)) {
    const BatchPtr next = following(batch->id.origin, last);
    const std::uint64_t run = (next != nullptr ? next : batch)->id.number.run;
    // An earlier run is of no use once that one has begun.
    const auto victim =
        batches.begin()->first.run < run ? batches.begin() : std::prev(batches.end());
    bytes -= victim->second->item->size();
    batches.erase(victim);
  }
}

bool Pool::has(NodeId origin, const BatchNumber& number) const {
  const auto at = origins_.find(origin);
  return at != origins_.end() && at->second.batches.contains(number);
}

BatchPtr Pool::find(const BatchId& id) const {
  if (!has(id.origin, id.number)) return nullptr;
  const BatchPtr& batch = origins_.at(id.origin).batches.at(id.number);
  return batch->id == id ? batch : nullptr;
}

BatchPtr Pool::following(NodeId origin, const BatchNumber& last) const {
  const auto at = origins_.find(origin);
  if (at == origins_.end()) return nullptr;
  const auto& batches = at->second.batches;
  const auto next = std::find_if(batches.upper_bound(last), batches.end(),
                                 [&last](const auto& one) { return one.first.follows(last); });
  return next == batches.end() ? nullptr : next->second;
}

void Pool::drop_up_to(NodeId origin, const BatchNumber& last) {
  const auto at = origins_.find(origin);
  if (at == origins_.end()) return;
  auto& [batches, bytes] = at->second;
  while (!batches.empty() && batches.begin()->first <= last) {
    bytes -= batches.begin()->second->item->size();
    batches.erase(batches.begin());
  }
}

std::uint64_t Pool::bytes(NodeId origin, std::uint64_t run) const {
  const auto at = origins_.find(origin);
  if (at == origins_.end()) return 0;
  std::uint64_t sum = 0;
  for (const auto& [number, batch] : at->second.batches) {
    if (number.run == run) sum += batch->item->size();
  }
  return sum;
}

void History::add(BlockPtr block) {
  bytes_ += block->bytes();
  blocks_.push_back(std::move(block));
}

BlockPtr History::find(const BlockId& id) const {
  const auto at =
      std::ranges::lower_bound(blocks_, id, {}, [](const BlockPtr& block) { return block->id; });
  return at != blocks_.end() && (*at)->id == id ? *at : nullptr;
}

void History::begin_after(Slot slot) {
  blocks_.clear();
  bytes_ = 0;
  base_ = slot;
}

void History::trim(Slot last, std::uint64_t bytes_max) {
  while (bytes_ > bytes_max && blocks_.front()->id.slot <= last) {
    base_ = blocks_.front()->id.slot;
    bytes_ -= blocks_.front()->bytes();
    blocks_.pop_front();
  }
}

}  // namespace ringroad::byzantine
