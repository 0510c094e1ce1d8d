#include "consensus/byzantine/ledger.h"

#include <algorithm>

#include "consensus/byzantine/fields.h"

namespace ringroad::byzantine {
namespace {

// A round without leases may last for ever. Nothing depends on its length.
constexpr Nanos kReadingMax = seconds(3'600);

template <typename C, Coded<Ledger> T>
void code_ledger(C& c, T& ledger) {
  code(c, ledger.tip);
  code_nodes(c, ledger.members.voters);
  code_nodes(c, ledger.members.learners);
  code_nanos(c, ledger.clock);
  c.number(ledger.clock_round);
  code_nodes(c, ledger.readers);
  for (std::size_t id = 1; id <= kNodesMax; ++id) {
    code_array(c, ledger.members.keys[id]);
    c.number(ledger.numbers[id].run);
    c.number(ledger.numbers[id].count);
    code_nanos(c, ledger.readings[id]);
  }
}

void forget_readings(Ledger& ledger) {
  ledger.readers = {};
  ledger.readings = {};
  ++ledger.clock_round;
}

bool take_reading(Ledger& ledger, const BatchBody& batch) {
  const NodeSet may_read = ledger.members.voters - ledger.readers;
  if (batch.clock_round != ledger.clock_round || !may_read.contains(batch.origin)) return false;
  ledger.readers.insert(batch.origin);
  ledger.readings[batch.origin.value] = std::clamp(batch.elapsed, Nanos{}, kReadingMax);
  const std::uint32_t liars = ledger.members.liars();
  if (ledger.readers.count() <= 2 * liars) return false;
  std::vector<Nanos> readings;
  for (const NodeId id : ledger.readers) readings.push_back(ledger.readings[id.value]);
  std::ranges::sort(readings);
  ledger.clock = ledger.clock + readings[liars];
  forget_readings(ledger);
  return true;
}

}  // namespace

// A round ends with its block, so readings for the next one that the same block has are too early.
bool Ledger::apply(const Block& block) {
  RR_CHECK(block.header.parent == tip);
  bool has_moved = false;
  for (const BatchPtr& batch : block.batches) {
    numbers[batch->id.origin.value] = batch->id.number;
    has_moved = has_moved || take_reading(*this, batch->body);
  }
  tip = block.id;
  if (block.header.ends_epoch()) {
    // A new key has signed no batch yet, and a liar may have used up the old one's numbers.
    const Change& change = block.header.change;
    const PublicKey former = members.keys[change.node.value];
    members.apply(change);
    if (members.keys[change.node.value] != former) numbers[change.node.value] = {};
    forget_readings(*this);
    tip.slot = base_of(epoch() + 1);
  }
  return has_moved;
}

std::size_t Ledger::size_bytes() {
  Counter counter;
  const Ledger any;
  code_ledger(counter, any);
  return counter.counted();
}

std::vector<std::byte> Ledger::bytes() const {
  return written([this](auto& c) { code_ledger(c, *this); });
}

std::optional<Ledger> Ledger::read(Bytes bytes) {
  Reader reader(bytes);
  Ledger ledger;
  code_ledger(reader, ledger);
  const bool is_good =
      reader.wrong() == Wrong::kNothing && reader.rest().empty() && !ledger.members.voters.empty();
  return is_good ? std::optional(ledger) : std::nullopt;
}

}  // namespace ringroad::byzantine
