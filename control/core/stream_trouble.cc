#include "control/core/stream_trouble.h"

#include "absl/strings/str_cat.h"
#include "control/core/partition.h"

namespace ringroad::control {
namespace {

// Above the reserve, a disk counts as full only if a write has found no room.
std::string disk_full_text(std::uint64_t free_bytes) {
  const std::string front = absl::StrCat("disk full: it has ", free_bytes >> 20, " MiB free, ");
  if (free_bytes >= StreamHealth::kReserveBytes) {
    return front +
           "but cannot write its streams, so all publishers are refused; fix: free some "
           "inodes (df -i), or raise the disk quota or the limit of open files";
  }
  return absl::StrCat(
      front, "and below ", StreamHealth::kReserveBytes >> 20,
      " all publishers are refused; fix: free some space, or let streams keep less");
}

}  // namespace

std::vector<StreamProblem> describe(const StreamHealth& health) {
  using absl::StrCat;
  using enum ProblemKind;
  const auto entries = [](std::uint64_t count) {
    return StrCat(count, count == 1 ? " entry" : " entries");
  };
  std::vector<StreamProblem> all;
  if (health.is(StreamState::kLost)) {
    all.push_back({.kind = kStreamsLost,
                   .text = StrCat("streams have lost ", entries(health.entries_lost),
                                  ": no member has a copy, and readers skip them"),
                   .is_grave = true,
                   .is_of_cluster = true,
                   .next = "cluster losses"});
  }
  if (health.is(StreamState::kDiskFull)) {
    all.push_back({.kind = kStreamsDiskFull,
                   .text = disk_full_text(health.free_bytes),
                   .is_grave = true,
                   .next = "doctor"});
  }
  if (health.is(StreamState::kLimitReached)) {
    all.push_back({.kind = kStreamsLimitReached,
                   .text = "limit reached: the cluster takes no further stream or named follower; "
                           "fix: remove those that are not needed",
                   .is_grave = true,
                   .is_of_cluster = true,
                   .next = "topic list"});
  }
  if (health.is(StreamState::kJobsWait)) {
    all.push_back({.kind = kJobsWait,
                   .text = StrCat("finished jobs wait until their results can be stored: a member "
                                  "has less than ",
                                  StreamHealth::kReserveBytes >> 21,
                                  " MiB of disk space, or the replicated state is full; fix: free "
                                  "some space, or cancel the jobs"),
                   .is_grave = true,
                   .is_of_cluster = true,
                   .next = "queue list"});
  }
  if (health.entries_missing > 0) {
    all.push_back(
        {.kind = kStreamsMissing,
         .text = StrCat("streams are under-replicated: it lacks ", entries(health.entries_missing),
                        ", and cannot fetch or store them; fix: start or remove the "
                        "members that are down, or free some space on its disk"),
         .is_grave = true});
  }
  if (health.keepers_away != 0) {
    all.push_back({.kind = kStreamsUnderReplicated,
                   .text = StrCat("streams are under-replicated: the copies on ",
                                  describe_nodes(health.keepers_away), " cannot be reached"),
                   .is_of_cluster = true});
  }
  if (health.is(StreamState::kRepairing) || health.is(StreamState::kChecking)) {
    all.push_back(
        {.kind = health.is(StreamState::kRepairing) ? kStreamsRepairing : kStreamsChecking,
         .text = StrCat(health.is(StreamState::kRepairing)
                            ? "it is repairing its streams from peers: "
                            : "it is checking the files of its streams: ",
                        entries(health.entries_left), " to go")});
  }
  return all;
}

}  // namespace ringroad::control
