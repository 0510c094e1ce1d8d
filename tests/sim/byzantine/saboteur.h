// A liar that follows a plan, and leaves no evidence. An honest core runs inside it. The saboteur
// decides what that core reads, and who gets what it sends, and when. It has only that core's key.
#pragma once

#include <vector>

#include "consensus/byzantine/simplex.h"
#include "tests/sim/byzantine/scenario.h"

namespace ringroad::byzantine::twins {

class Saboteur {
 public:
  // The scenario outlives it.
  Saboteur(NodeId id, const Plan& plan, const Scenario& scenario)
      : id_(id), plan_(plan), scenario_(scenario) {}

  // Called each tick. Gives the core commands, and returns the items that are made up or were held.
  std::vector<Outgoing> act(Simplex& core, Nanos now);
  // Whether the core may read an item that arrived `age` ago. If not, it is offered again.
  bool admits(Simplex& core, const Item& item, Nanos age);
  // What leaves instead of the core's message.
  std::vector<Outgoing> redirect(const Simplex& core, const Outgoing& message);

 private:
  struct Held {
    Outgoing message;
    Nanos due;  // kNever: a batch that no header has named yet
  };

  std::vector<Outgoing> filter(const Simplex& core, Outgoing message) const;
  Nanos due_of(const Item& item) const;
  void schedule_batches(const Item& item, Nanos header_at);
  std::uint64_t slots_done(Slot slot) const;
  bool leads(Slot slot) const;
  bool is_mute(Slot slot) const;
  std::vector<Outgoing> spread(const Simplex& core, const Outgoing& message, BatchBody body) const;

  NodeId id_;
  Plan plan_;
  const Scenario& scenario_;
  std::vector<Held> held_;
  Nanos now_, wrote_at_, vouched_at_;
  Slot wrote_in_, skipped_until_;
  BatchNumber named_;  // its latest batch in a header
  Item hoarded_;
  bool is_hoard_due_ = false;
};

}  // namespace ringroad::byzantine::twins
