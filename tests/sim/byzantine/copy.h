// One simulated process: a core with its disk, its inbox and its work in flight.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "tests/sim/byzantine/liar.h"
#include "tests/sim/byzantine/saboteur.h"

namespace ringroad::byzantine::twins {

inline constexpr Nanos kStart = seconds(1);

struct Envelope {
  Nanos due;
  NodeId from;
  Item item;
};

struct Flush {
  Nanos due;
  std::size_t records = 0;  // so many are durable then
  std::vector<Outgoing> responses;
};

struct Disk {
  std::shared_ptr<const Ledger> snapshot;
  std::vector<Statement> checkpoints;
  std::vector<Item> records;
  std::size_t durable = 0;
};

struct Copy {
  Copy(std::size_t its_place, NodeId its_id) : place(its_place), id(its_id), signer(its_id) {}

  std::size_t place;
  NodeId id;
  sim::FakeSigner signer;
  bool is_honest = true;
  std::unique_ptr<Liar> liar;
  std::unique_ptr<Saboteur> saboteur;
  bool has_outdated_founding = false;
  Disk disk;
  std::uint32_t life = 0;

  std::unique_ptr<Simplex> core;  // null: it is down
  Nanos due = kStart;             // of its next turn, or of its start
  std::vector<Envelope> inbox;
  std::vector<std::pair<Nanos, bool>> results;  // of checks
  std::vector<Flush> flushes;

  // After the healing.
  std::optional<std::uint64_t> last_command, last_read;
  bool is_served = false;
};

}  // namespace ringroad::byzantine::twins
