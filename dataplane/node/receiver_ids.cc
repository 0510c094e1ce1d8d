#include "dataplane/node/receiver_ids.h"

#include <algorithm>
#include <numeric>

namespace ringroad {
namespace {

using Table = std::array<std::uint16_t, kEndpointsMax>;
constexpr std::uint16_t kNone = 0xffff;

// By program: the lowest index of those that need the same id. `staying` keep their old partners.
Table find_leaders(const Bindings& bindings, const Table& ids, const EndpointSet& staying) {
  Table leaders{};
  std::iota(leaders.begin(), leaders.end(), std::uint16_t{0});
  const auto join = [&leaders](std::size_t a, std::size_t b) {
    const std::uint16_t low = std::min(leaders[a], leaders[b]);
    const std::uint16_t high = std::max(leaders[a], leaders[b]);
    if (low != high) std::ranges::replace(leaders, high, low);
  };
  bindings.for_each_shared([&](const EndpointSet& programs) {
    programs.for_each([&](std::size_t program) { join(programs.first(), program); });
  });
  Table holders{};  // by id
  staying.for_each(
      [&](std::size_t program) { holders[ids[program]] = static_cast<std::uint16_t>(program); });
  staying.for_each([&](std::size_t program) { join(holders[ids[program]], program); });
  return leaders;
}

}  // namespace

ReceiverIds::ReceiverIds() { std::iota(ids_.begin(), ids_.end(), std::uint16_t{0}); }

void ReceiverIds::update(const Bindings& bindings, ReceiverGates& gates,
                         const EndpointSet& detached) {
  EndpointSet staying, ended;  // programs, and ids
  for (std::size_t program = 0; program < kEndpointsMax; ++program) {
    if (!gates.is_in_use(ids_[program])) continue;
    ended.add(ids_[program]);
    if (!detached.has(program)) staying.add(program);
  }
  const Table leaders = find_leaders(bindings, ids_, staying);

  Table chosen{};  // by leader
  chosen.fill(kNone);
  EndpointSet taken;
  const auto offer = [&](std::uint16_t leader, std::uint16_t id) {
    if (chosen[leader] != kNone || taken.has(id)) return;
    chosen[leader] = id;
    taken.add(id);
  };
  staying.for_each([&](std::size_t program) { offer(leaders[program], ids_[program]); });
  ended.without(taken).for_each(
      [&](std::size_t id) { gates.forget_receiver(static_cast<std::uint16_t>(id)); });
  for (const std::uint16_t leader : leaders) offer(leader, leader);
  // There are as many ids as programs, so one is free.
  for (const std::uint16_t leader : leaders) {
    for (std::uint16_t id = 0; chosen[leader] == kNone; ++id) offer(leader, id);
  }

  for (std::size_t program = 0; program < kEndpointsMax; ++program) {
    ids_[program] = chosen[leaders[program]];
    if (!staying.has(program)) sharing_.remove(program);
    if (leaders[program] == program) continue;
    sharing_.add(program);
    sharing_.add(leaders[program]);
  }
}

}  // namespace ringroad
