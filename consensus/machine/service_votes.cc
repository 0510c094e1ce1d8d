#include "consensus/machine/service_votes.h"

#include <utility>

namespace ringroad::machine {

namespace {

enum class Opinion : std::uint8_t { kNone, kUnknown, kSame, kOther };  // kNone: it has no vote

// `opinion_of` compares another replica's report with one digest of `own`.
template <typename OpinionOf>
void judge(ServiceStatus& status, ServiceReplica& own, OpinionOf opinion_of) {
  for (ServiceReplica& other : status.replicas) {
    if (opinion_of(own.report, other.report) != Opinion::kOther) continue;
    own.differs_from = other.lease;
    std::size_t voters = 0, agreeing = 0;
    for (const ServiceReplica& one : status.replicas) {
      const Opinion opinion = opinion_of(other.report, one.report);
      voters += opinion == Opinion::kNone ? 0 : 1;
      agreeing += opinion == Opinion::kSame ? 1 : 0;
    }
    if (2 * agreeing <= voters) continue;
    own.is_outvoted = true;
    ++status.outvoted_total;
    return;
  }
}

const ServiceCheck* check_at(const ReplicaReport& report, std::uint64_t position) {
  if (report.saved.position() == position) return &report.saved.check;
  const auto at = std::ranges::find(report.checks, position, &ServiceCheck::position);
  return at == report.checks.end() ? nullptr : &*at;
}

void judge_at(ServiceStatus& status, ServiceReplica& own, std::uint64_t position) {
  if (position == 0 || own.is_outvoted) return;
  judge(status, own, [position](const ReplicaReport& one, const ReplicaReport& other) {
    const ServiceCheck* const theirs = check_at(other, position);
    if (theirs == nullptr) return Opinion::kUnknown;
    return *theirs == *check_at(one, position) ? Opinion::kSame : Opinion::kOther;
  });
}

void judge_snapshot(ServiceStatus& status, ServiceReplica& own) {
  if (own.report.saved.position() == 0 || own.is_outvoted) return;
  judge(status, own, [](const ReplicaReport& one, const ReplicaReport& other) {
    if (one.version != other.version) return Opinion::kNone;
    if (one.saved.position() != other.saved.position()) return Opinion::kUnknown;
    return one.saved.state_digest == other.saved.state_digest ? Opinion::kSame : Opinion::kOther;
  });
}

// Returns the position of the snapshot that the candidate has replaced, or 0.
std::uint64_t decide_candidate(ServiceStatus& status) {
  const ServiceSnapshot& candidate = status.candidate;
  if (candidate.position() == 0 || status.replicas.empty()) return 0;
  std::size_t agreeing = 0, pending = 0;
  for (const ServiceReplica& one : status.replicas) {
    const ServiceSnapshot& saved = one.report.saved;
    pending += saved.position() < candidate.position() ? 1 : 0;
    agreeing += saved.position() == candidate.position() && saved.agrees_with(candidate) ? 1 : 0;
  }
  if (2 * agreeing > status.replicas.size())
    return std::exchange(status.snapshot, std::exchange(status.candidate, {})).position();
  if (2 * (agreeing + pending) <= status.replicas.size()) status.candidate = {};
  return 0;
}

}  // namespace

std::uint64_t count_votes(ServiceStatus& status) {
  for (ServiceReplica& one : status.replicas) {
    // The one that is left may be the wrong one, so it does not get a majority by itself.
    if (status.replicas.size() > 1 && status.find(one.differs_from) == nullptr)
      one.differs_from = kNoLease;
    for (const ServiceCheck& check : one.report.checks) judge_at(status, one, check.position);
    judge_at(status, one, one.report.saved.position());
    judge_snapshot(status, one);
  }
  if (status.has_difference()) return 0;
  // A replica that is behind keeps the log from being cut, but only until the next snapshot.
  const std::uint64_t previous = decide_candidate(status);
  const bool have_all_passed = std::ranges::all_of(status.replicas, [&](const auto& one) {
    return one.report.position >= status.snapshot.position();
  });
  return have_all_passed ? status.snapshot.position() : previous;
}

}  // namespace ringroad::machine
