// What waits for its signatures to be checked. Each peer has a line of its own, and only a few
// checks of each are under way. So a peer that sends much delays the others by little.
// One more line, a wider one, has the small batches that a member needs to catch up.
// Owned by one Simplex.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/byzantine/blocks.h"
#include "dataplane/base/check.h"

namespace ringroad::byzantine {

class CheckQueue {
 public:
  // So many checks are under way at most: the width of each line, and the wishes of a header.
  static constexpr std::size_t kUnderWayMax = 2'048;

  struct Job {
    NodeId sender;
    std::uint64_t epoch = 0;  // whose keys it is checked with
    std::vector<Signed> signatures;
    Item item = nullptr;  // null: a vote of the tally
    BatchPtr batch = nullptr;
    bool catches_up = false;
    // While it is under way.
    bool is_hurried = false;
    std::size_t answered = 0;
    bool is_good = true;

    std::uint64_t bytes() const { return item == nullptr ? 0 : item->size(); }
    bool is_ballot() const { return item == nullptr && signatures.front().statement.is_vote(); }
    NodeId line() const { return catches_up ? kNoNode : sender; }
  };

  // False: the sender's line is full. It also takes what does not fit the wide line.
  [[nodiscard]] bool add(Job job) {
    job.catches_up = job.catches_up && job.bytes() <= kBytesMax / kJobsMax &&
                     lines_[kNoNode].jobs.size() < kJobsMax;
    Line& line = lines_[job.line()];
    if (line.jobs.size() >= kJobsMax || line.bytes >= kBytesMax) return false;
    line.bytes += job.bytes();
    line.jobs.push_back(std::move(job));
    return true;
  }

  // Long lines lag unequally, so a checked vote would leave the tally before its quorum is full.
  // They drop the votes for which `is_gone(vote)` holds, and their latest finalize vote goes first.
  // All do so at one time, and thus choose one slot. They wait for these, so other jobs go on too.
  template <typename F>
  void hurry_long_lines(F is_gone) {
    if (slow().empty() || std::ranges::any_of(under_way_, &Job::is_hurried)) return;
    const auto is_final = [](const Job& job) {
      return job.is_ballot() && job.signatures.front().statement.kind == Kind::kFinalize;
    };
    for (auto& [sender, line] : lines_) {
      if (!line.is_long() || std::ranges::none_of(line.jobs, is_final)) continue;
      std::erase_if(line.jobs, [&](const Job& job) {
        return job.is_ballot() && is_gone(job.signatures.front());
      });
      const auto latest = std::find_if(line.jobs.rbegin(), line.jobs.rend(), is_final);
      if (latest == line.jobs.rend()) continue;
      latest->is_hurried = true;
      std::rotate(latest, latest + 1, line.jobs.rend());
    }
  }

  // Calls `check(signature)` for those whose turn has come.
  template <typename F>
  void begin(F check) {
    for (auto& [sender, line] : lines_) {
      const std::size_t width = sender == kNoNode ? kUnderWayToCatchUp : kUnderWayEach;
      while (!line.jobs.empty() && (line.under_way < width || line.jobs.front().is_hurried)) {
        const Job& job = under_way_.emplace_back(std::move(line.jobs.front()));
        line.jobs.pop_front();
        line.bytes -= job.bytes();
        line.under_way += job.signatures.size();
        std::ranges::for_each(job.signatures, check);
      }
    }
  }

  // Results come in the order of the checks. Returns a job when it has all of them.
  std::optional<Job> on_result(bool is_good) {
    RR_CHECK(!under_way_.empty());
    Job& job = under_way_.front();
    --lines_[job.line()].under_way;
    job.is_good = job.is_good && is_good;
    if (++job.answered < job.signatures.size()) return std::nullopt;
    std::optional<Job> done = std::move(job);
    under_way_.pop_front();
    return done;
  }

  // The peers whose lines are long.
  NodeSet slow() const {
    NodeSet slow;
    for (const auto& [sender, line] : lines_) {
      if (sender != kNoNode && line.is_long()) slow.insert(sender);
    }
    return slow;
  }

  bool has(const BatchId& id) const {
    const auto is_it = [&id](const Job& job) {
      return job.batch != nullptr && job.batch->id == id;
    };
    return std::ranges::any_of(under_way_, is_it) ||
           std::ranges::any_of(lines_, [&](const auto& line) {
             return std::ranges::any_of(line.second.jobs, is_it);
           });
  }

  // A batch with these bytes is checked no later than it would be in the sender's line. A copy
  // that is further back does not count: a liar may keep its own line long.
  bool has_copy_ahead(NodeId sender, std::uint64_t epoch, Bytes item) const {
    const auto is_copy = [&](const Job& job) {
      return job.batch != nullptr && job.epoch == epoch && job.bytes() == item.size() &&
             std::memcmp(job.item->data(), item.data(), item.size()) == 0;
    };
    const auto own = lines_.find(sender);
    const std::size_t places = 1 + (own == lines_.end() ? 0 : own->second.jobs.size());
    return std::ranges::any_of(under_way_, is_copy) ||
           std::ranges::any_of(lines_, [&](const auto& line) {
             const std::deque<Job>& jobs = line.second.jobs;
             return std::any_of(jobs.begin(), jobs.begin() + std::min(places, jobs.size()),
                                is_copy);
           });
  }

 private:
  static constexpr std::size_t kJobsMax = 256, kJobsOfALongLine = 16, kUnderWayEach = 6;
  static constexpr std::size_t kUnderWayToCatchUp = 64;
  static constexpr std::uint64_t kBytesMax = 16 << 20;
  static_assert(kNodesMax * (kUnderWayEach + liars_of(kNodesMax) + 1) + kUnderWayToCatchUp <=
                kUnderWayMax);

  struct Line {
    std::deque<Job> jobs;
    std::uint64_t bytes = 0;
    std::size_t under_way = 0;

    bool is_long() const { return jobs.size() > kJobsOfALongLine; }
  };
  std::map<NodeId, Line> lines_;
  std::deque<Job> under_way_;
};

}  // namespace ringroad::byzantine
