// Four voters, of which the first ones run. Items, checks and flushes take no time. A test speaks
// for the others.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "consensus/byzantine/simplex.h"
#include "tests/sim/byzantine/fake_founding.h"

namespace ringroad::byzantine::test {

inline constexpr NodeId kOne{1}, kTwo{2}, kThree{3}, kFour{4};
inline constexpr NodeSet kVoters{kOne, kTwo, kThree, kFour};
inline constexpr Nanos kTimeout = milliseconds(150);
inline constexpr std::array<std::byte, 1'000> kCommand{};

class Cluster {
 public:
  struct Sent {
    NodeId from, to;
    Item item;
  };

  explicit Cluster(NodeSet running, Config config = {}, std::uint32_t window_slots = 4) {
    const Founding founding = sim::fake_founding(kVoters, window_slots);
    for (const NodeId id : running) {
      config.id = id;
      cores_[id] = std::make_unique<Simplex>(config, founding, Restored{},
                                             signers_.emplace_back(id), Prng(id.value), now_);
    }
    settle();
  }

  Simplex& operator[](NodeId id) { return *cores_.at(id); }

  // Until nothing is left to do at this time.
  void settle() {
    for (bool is_busy = true; is_busy;) {
      is_busy = false;
      for (const auto& [id, core] : cores_) {
        if (!core->has_ready()) continue;
        is_busy = true;
        const Ready& ready = core->ready();
        for (const Outgoing& message : ready.messages) deliver(id, message);
        if (!ready.checks.empty()) ++rounds_of_checks[id];
        for (const Check& check : ready.checks) results_[id].push_back(sim::holds(check));
        if (id != checks_late) end_checks(id);
        for (const Outgoing& response : ready.responses) deliver(id, response);
        if (ready.committed != nullptr) committed[id].push_back(ready.committed);
      }
    }
  }

  void end_checks(NodeId id, std::size_t most = CheckQueue::kUnderWayMax) {
    for (auto& results = results_[id]; most > 0 && !results.empty(); --most, results.pop_front()) {
      cores_[id]->on_checked(results.front());
    }
  }

  void pass(Nanos time) {
    for (const Nanos end = now_ + time; now_ < end; settle()) {
      Nanos next = end;
      for (const auto& [id, core] : cores_) next = std::min(next, core->next_deadline());
      now_ = next;
      for (const auto& [id, core] : cores_) core->tick(now_);
    }
  }

  Signed sign(NodeId id, const Statement& statement) const {
    return sim::fake_signed(cores_.begin()->second->cluster(), statement, id);
  }

  BatchPtr sign(BatchBody body) const {
    sim::FakeSigner signer(body.origin);
    body.signature = sign(body.origin, Batch::of(encode(body), signer)->statement()).signature;
    return Batch::of(encode(body), signer);
  }

  // True: it does not arrive.
  std::function<bool(const Sent&)> is_lost = [](const Sent&) { return false; };
  NodeId checks_late = kNoNode;  // its checks last until end_checks()
  std::vector<Sent> sent;
  std::map<NodeId, std::vector<BlockPtr>> committed;
  std::map<NodeId, std::size_t> rounds_of_checks;  // how often it waited for the checker

 private:
  void deliver(NodeId from, const Outgoing& message) {
    for (const NodeId to : message.to) {
      sent.push_back({from, to, message.item});
      if (cores_.contains(to) && (from == to || !is_lost(sent.back()))) {
        cores_[to]->step(from, *message.item);
      }
    }
  }

  Nanos now_ = seconds(1);
  std::map<NodeId, std::deque<bool>> results_;
  std::deque<sim::FakeSigner> signers_;
  std::map<NodeId, std::unique_ptr<Simplex>> cores_;
};

inline bool has_vote(const Cluster::Sent& one, Kind kind, std::uint64_t slot) {
  const std::optional<Votes> votes = decode<Votes>(*one.item);
  return votes && votes->votes[0].statement.kind == kind &&
         votes->votes[0].statement.slot == Slot{slot};
}

}  // namespace ringroad::byzantine::test
