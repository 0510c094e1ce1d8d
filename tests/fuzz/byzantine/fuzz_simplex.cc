// Fuzzes Simplex::step(). Three honest members run, and the input speaks for the fourth, which
// leads first. It is repeated:
//
//   1 byte    bits 0 to 2: who gets the item. 3: it is signed with the fourth key, and a header
//             gets its votes. 4: node 1 has a command. 5: 100 ms pass.
//   2 bytes   a length, little-endian, and an item of that many bytes
//
// No member stops itself, commits another block than the others, or accuses an honest one. The
// whole input is also read as a founding and as a ledger.
#include <string_view>

#include "tests/fuzz/input.h"
#include "tests/unit/byzantine/cluster.h"

namespace {

using namespace ringroad;
using namespace ringroad::byzantine;
using namespace ringroad::byzantine::test;

constexpr NodeSet kHonest{kOne, kTwo, kThree};
constexpr int kStepsMax = 64;

void read_as_files(Bytes bytes) {
  const auto founding = read_founding({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  if (founding.ok()) RR_CHECK(read_founding(text_of(*founding)) == founding);
  if (const auto ledger = Ledger::read(bytes)) RR_CHECK(std::ranges::equal(ledger->bytes(), bytes));
}

std::vector<Item> signed_by_fourth(const Cluster& cluster, Bytes item) {
  if (auto votes = decode<Votes>(item)) {
    for (Signed& vote : votes->votes) vote = cluster.sign(kFour, vote.statement);
    return {encode(*votes)};
  }
  if (auto body = decode<BatchBody>(item)) {
    body->origin = kFour;
    return {cluster.sign(*body)->item};
  }
  const auto header = decode<Header>(item);
  if (!header) return {copy_of(item)};
  Statement statement{.slot = header->slot, .digest = sim::fake_hash(item)};
  const Signed notarize = cluster.sign(kFour, statement);
  statement.kind = Kind::kFinalize;
  return {copy_of(item), encode(Votes{{notarize, cluster.sign(kFour, statement)}})};
}

void check_honest(Cluster& cluster) {
  const std::vector<BlockPtr>& first = cluster.committed[kOne];
  for (const NodeId id : kHonest) {
    RR_CHECK(!cluster[id].is_forked());
    RR_CHECK(((cluster[id].accused() | cluster[id].forgers()) & kHonest).empty());
    const std::vector<BlockPtr>& its = cluster.committed[id];
    for (std::size_t i = 0; i < std::min(first.size(), its.size()); ++i) {
      RR_CHECK(first[i]->id == its[i]->id);
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  read_as_files(std::as_bytes(std::span(data, size)));
  fuzz::Input input(data, size);
  Cluster cluster(kHonest, {.first_leaders = {kFour}}, 2);
  for (int step = 0; step < kStepsMax && !input.empty(); ++step) {
    const auto how = input.take<std::uint8_t>();
    const Bytes item = std::as_bytes(input.take_piece());
    for (const Item& one :
         (how & 8) != 0 ? signed_by_fourth(cluster, item) : std::vector{copy_of(item)}) {
      for (const NodeId id : NodeSet{how & kHonest.bits()}) cluster[id].step(kFour, *one);
    }
    if ((how & 16) != 0 && cluster[kOne].has_room()) cluster[kOne].propose(item);
    cluster.settle();
    if ((how & 32) != 0) cluster.pass(milliseconds(100));
  }
  check_honest(cluster);
  return 0;
}
