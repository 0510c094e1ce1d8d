// Disks: room where sockets and state are kept, and how long a flush takes there. The one check
// that writes: into a file without a name, which is gone however it ends.
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "dataplane/core/stream_counts.h"
#include "dataplane/system/file_descriptor.h"
#include "tools/ringroad/doctor/checks.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/interrupts.h"

namespace ringroad::cli {
namespace {

constexpr std::uint64_t kFreeBytesFull = 1u << 20;
constexpr std::uint64_t kFreeBytesLittle = 64u << 20;
constexpr int kFlushes = 16;
constexpr std::size_t kFlushBytes = 4'096;
constexpr std::chrono::milliseconds kFlushSlow{10};
constexpr std::chrono::seconds kMeasureMax{2};

std::string look_mend(const Machine& machine, const std::string& folder) {
  return cat("df -h ", shell_word(folder),
             "; free some space: ", machine.advice().as_root("du -xh --max-depth=2 "),
             shell_word(folder), " | sort -h | tail");
}

void say_space(const Machine& machine, const std::string& folder, bool has_log,
               Findings& findings) {
  struct statvfs space{};
  if (statvfs(machine.real(folder).c_str(), &space) != 0) {
    return findings.warning(
        cat("not known: space in ", folder, " is not readable: ", std::strerror(errno)),
        machine.advice().as_root("ringroad doctor"));
  }
  const std::uint64_t free = space.f_bavail * space.f_frsize;
  const std::string text = cat(megabytes(free), " free in ", folder);
  if (space.f_files > 0 && space.f_favail == 0) {
    return findings.wrong(cat(folder, " is full: no file can be made (no inode is free)"),
                          cat("df -i ", shell_word(folder), "; remove files there"));
  }
  if (free < kFreeBytesFull) {
    return findings.wrong(cat(folder, " is full: ", text), look_mend(machine, folder));
  }
  if (has_log && free < StreamHealth::kReserveBytes) {
    return findings.warning(cat(text, ": below ", megabytes(StreamHealth::kReserveBytes),
                                ", streams refuse publishers"),
                            look_mend(machine, folder));
  }
  if (free < kFreeBytesLittle) return findings.warning(text, look_mend(machine, folder));
  findings.ok(text);
}

struct Flushes {
  int error = 0;  // errno of what failed; 0: nothing did
  std::vector<std::chrono::nanoseconds> took;
};

// Writes and flushes a file that has no name from its first moment, so that nothing is left behind
// however this ends.
Flushes measure_flushes(const std::string& folder) {
  Flushes flushes;
  std::string path = cat(folder, "/.ringroad-doctor-XXXXXX");
  const FileDescriptor file{mkostemp(path.data(), O_CLOEXEC)};
  if (!file.valid()) {
    flushes.error = errno;
    return flushes;
  }
  unlink(path.c_str());
  std::array<char, kFlushBytes> block{};
  const auto begin = Clock::now();
  for (int i = 0; i < kFlushes && Clock::now() - begin < kMeasureMax; ++i) {
    block.fill(static_cast<char>(i + 1));
    const auto start = Clock::now();
    const ssize_t written = pwrite(file.get(), block.data(), block.size(), i * off_t{kFlushBytes});
    if (written != static_cast<ssize_t>(block.size())) {
      flushes.error = written < 0 ? errno : ENOSPC;
      return flushes;
    }
    if (fdatasync(file.get()) != 0) {
      flushes.error = errno;
      return flushes;
    }
    flushes.took.push_back(Clock::now() - start);
  }
  return flushes;
}

// A write to such a disk would hang this process too, beyond the reach of any signal.
bool is_disk_stalled(const Machine& machine) {
  const auto is_own_stall = [&](const nlohmann::json& problem) {
    return count_of(problem, "node_id") == machine.status_number("/node_id") &&
           text_of(problem, "name") == "slow_disk" && text_of(problem, "severity") == "wrong";
  };
  return machine.control_waits_for_disk() ||
         std::ranges::any_of(list_of(machine.status(), "problems"), is_own_stall);
}

double milliseconds(std::chrono::nanoseconds duration) {
  return std::chrono::duration<double, std::milli>(duration).count();
}

}  // namespace

void check_free_space(const Machine& machine, Findings& findings) {
  std::set<dev_t> seen;  // two folders of one disk are one finding
  struct stat log{};
  const bool has_log = stat(machine.real(machine.state_folder() + "/identity").c_str(), &log) == 0;
  for (const std::string& wanted : {machine.runtime_folder(), machine.state_folder()}) {
    const std::string folder = machine.closest_folder(wanted);
    struct stat status{};
    if (stat(machine.real(folder).c_str(), &status) != 0 || seen.insert(status.st_dev).second) {
      say_space(machine, folder, has_log && status.st_dev == log.st_dev, findings);
    }
  }
}

void check_flush_latency(const Machine& machine, Findings& findings) {
  if (is_disk_stalled(machine)) {
    return findings.warning("not measured: a disk stalls", control::kDiskStallFix);
  }
  // The state's disk, where this user may write; else the one of the sockets.
  std::string folder = machine.closest_folder(machine.state_folder());
  if (!machine.is_writable(folder)) folder = machine.closest_folder(machine.runtime_folder());
  Flushes flushes = measure_flushes(machine.real(folder));
  if (flushes.error == ENOSPC || flushes.error == EDQUOT) {
    return findings.wrong(cat(folder, " is full: nothing can be written"),
                          look_mend(machine, folder));
  }
  if (flushes.error == EACCES || flushes.error == EPERM || flushes.error == EROFS) {
    return findings.warning(cat("not known: this user may not write to ", folder),
                            machine.advice().as_root("ringroad doctor"));
  }
  if (flushes.error != 0) {
    return findings.wrong(cat("a flush in ", folder, " failed: ", std::strerror(flushes.error)),
                          "look for errors of the disk: sudo dmesg | tail -n 50");
  }
  judge_flushes(folder, std::move(flushes.took), findings);
}

void judge_flushes(const std::string& folder, std::vector<std::chrono::nanoseconds> took,
                   Findings& findings) {
  std::sort(took.begin(), took.end());
  const auto median = took[took.size() / 2];
  const std::string text = absl::StrFormat(
      "4 KB written and flushed in %s: median %.2f ms, worst "
      "%.2f ms of %d",
      folder, milliseconds(median), milliseconds(took.back()), took.size());
  if (median < kFlushSlow) return findings.ok(text);
  findings.warning(
      text + ": slow for anything that has to be durable",
      cat("see what disk it is and what else writes there: findmnt -T ", shell_word(folder)));
}

}  // namespace ringroad::cli
