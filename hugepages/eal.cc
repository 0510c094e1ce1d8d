// Facts about Debian's DPDK 22.11, found by experiment, that this file relies on:
//
//   - `-d` adds to the plug-ins of the default folder, it does not replace them, and all 96 load in
//     about 40 ms. So nothing is gained by naming those we need.
//   - --no-huge refuses --in-memory, but takes --no-shconf, which leaves no file behind either:
//     only an empty directory <runtime>/dpdk/<prefix>.
//   - As root EAL ignores XDG_RUNTIME_DIR and uses /var/run; RUNTIME_DIRECTORY is obeyed for all.
//   - --in-memory takes hugepages as anonymous memory: no hugetlbfs mount, no right to one.
//   - net_virtio_user lends its peer all of EAL's memory, in 8 files at most. --no-huge has one
//     file, --in-memory one a page, unless --single-file-segments is given too.
#include "hugepages/eal.h"

#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_log.h>
#include <rte_version.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/file.h"
#include "dataplane/system/temporary_folder.h"
#include "dataplane/system/text.h"
#include "hugepages/bundled_drivers.h"
#include "hugepages/topology.h"

namespace ringroad {
namespace {

// "0@3,1@5": lcore 0 on CPU 3, lcore 1 on CPU 5. Lcores are numbered apart from CPUs because EAL
// knows no lcore beyond 127, and machines have more CPUs.
bool mentions(std::span<const std::string> words, absl::string_view driver) {
  return std::ranges::any_of(
      words, [&](const std::string& word) { return absl::StrContains(word, driver); });
}

// Adds the driver arguments of `device` ("3b:00.0,key=value") to its entry in `cards`. False if it
// has no entry there.
bool merge_into(std::vector<std::string>& cards, absl::string_view device) {
  absl::ConsumePrefix(&device, "pci:");
  const std::size_t end = std::min(device.find(','), device.size());
  const std::string address = absl::AsciiStrToLower(device.substr(0, end));
  for (std::string& card : cards) {
    const std::string own = card.substr(0, card.find(','));
    if (own != address && own != "0000:" + address) continue;
    if (!absl::EndsWith(card, device.substr(end))) absl::StrAppend(&card, device.substr(end));
    return true;
  }
  return false;
}

// EAL reads only the first -a of a card. So those of `eal_extra` are merged into `cards`. Returns
// the other words.
std::vector<std::string> merge_allowed_cards(std::span<const std::string> eal_extra,
                                             std::vector<std::string>& cards) {
  std::vector<std::string> others;
  for (std::size_t i = 0; i < eal_extra.size(); ++i) {
    absl::string_view word = eal_extra[i];
    const bool has_value_next = (word == "-a" || word == "--allow") && i + 1 < eal_extra.size();
    if (has_value_next && merge_into(cards, eal_extra[i + 1])) {
      ++i;
      continue;
    }
    const bool has_value =
        absl::ConsumePrefix(&word, "-a") || absl::ConsumePrefix(&word, "--allow=");
    if (!has_value || !merge_into(cards, word)) others.push_back(eal_extra[i]);
  }
  return others;
}

std::uint64_t whole_mb(std::uint64_t bytes) { return (bytes + (1u << 20) - 1) >> 20; }

// Megabytes for each NUMA node from 0 to the last one that wants some: "0,512".
std::string socket_memory(std::span<const MemoryDemand> demands) {
  std::vector<std::uint64_t> mb;
  for (const MemoryDemand& demand : demands) {
    if (mb.size() <= demand.numa_node) mb.resize(demand.numa_node + 1);
    mb[demand.numa_node] += whole_mb(demand.bytes);
  }
  return absl::StrJoin(mb, ",");
}

// RUNTIME_DIRECTORY names `path` while this lives.
class RuntimeDirectory {
 public:
  explicit RuntimeDirectory(const std::string& path) {
    if (const char* value = std::getenv(kVariable)) earlier_ = value;
    setenv(kVariable, path.c_str(), 1);
  }
  ~RuntimeDirectory() {
    if (earlier_) {
      setenv(kVariable, earlier_->c_str(), 1);
    } else {
      unsetenv(kVariable);
    }
  }

 private:
  static constexpr char kVariable[] = "RUNTIME_DIRECTORY";

  std::optional<std::string> earlier_;
};

constexpr char kRefusedPagesFix[] =
    "\nfix: another program took the free hugepages, or a cgroup denies them; reserve more, or set "
    "/memory/mode to \"none\"";

// For the failures whose cause EAL does not name.
std::string mend_of(std::string_view log) {
  if (log.find("failed to parse device") != log.npos) {
    return absl::StrCat("\nfix: check the device's name, and install its driver (",
                        Advice().install_drivers(), ")");
  }
  if (log.find("Cannot init VFIO") != log.npos) {
    return "\nfix: in a container, bind /sys/module into it, read-only";
  }
  return "";
}

// Whether one of `words` is that option, under any of its names. From 25.11 on, EAL refuses an
// option that is given twice.
bool names_option(std::span<const std::string> words, std::string_view option) {
  const auto usual_name = [](std::string_view word) -> std::string_view {
    word = word.substr(0, word.starts_with("--") ? word.find('=') : 2);
    if (word == "-l") return "--lcores";
    if (word == "--memory-size") return "-m";
    return word == "--numa-mem" ? "--socket-mem" : word;
  };
  return std::ranges::any_of(words,
                             [&](const std::string& word) { return usual_name(word) == option; });
}

std::vector<char*> argv_of(std::vector<std::string>& words) {
  std::vector<char*> argv;
  argv.reserve(words.size() + 1);
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  return argv;
}

// Runs rte_eal_init with its log collected in `log`. Negative on failure.
int start_logged(std::span<const std::string> arguments, std::string& log) {
  std::vector<std::string> copies{"ringroad"};  // EAL writes into its arguments
  copies.insert(copies.end(), arguments.begin(), arguments.end());
  std::vector<char*> argv = argv_of(copies);

  char* text = nullptr;
  std::size_t text_bytes = 0;
  // From 25.11 on, EAL ends the process at a wrong option: its words must not wait in memory.
  constexpr bool kReturns = RTE_VERSION < RTE_VERSION_NUM(25, 11, 0, 0);
  FILE* stream = kReturns ? open_memstream(&text, &text_bytes) : nullptr;
  if (stream != nullptr) rte_openlog_stream(stream);
  const int result = rte_eal_init(static_cast<int>(copies.size()), argv.data());
  if (stream != nullptr) {
    rte_openlog_stream(nullptr);
    std::fclose(stream);
    log.assign(text, text_bytes);
    std::free(text);
  }
  return result;
}

}  // namespace

std::vector<std::string> derive_eal_arguments(const CpuPlan& cpus, MemoryMode mode,
                                              std::span<const MemoryDemand> demands,
                                              std::span<const std::string> eal_extra,
                                              std::span<const std::string> cards,
                                              bool by_physical_address) {
  std::vector<std::string> arguments;
  const auto append = [&](std::initializer_list<std::string> option) {
    if (!names_option(eal_extra, *option.begin())) arguments.insert(arguments.end(), option);
  };
  // Other loops have threads of their own. For each further lcore, EAL would park a thread on that
  // CPU, and keep its interrupt thread off it, even if that leaves only the polling lcore 0.
  append({"--lcores", absl::StrCat("0@", cpus.placements.front().cpu)});
  append({"--main-lcore", "0"});
  if (cards.empty()) append({"--no-pci"});
  std::vector<std::string> allowed;
  for (const std::string& card : cards) {
    if (!merge_into(allowed, card)) allowed.push_back(card);
  }
  const std::vector<std::string> others = merge_allowed_cards(eal_extra, allowed);
  for (const std::string& card : allowed) arguments.insert(arguments.end(), {"-a", card});
  append({"--no-telemetry"});  // its socket would be one more thing anyone may connect to
  // Physical addresses take root to learn. An IOMMU translates virtual ones for cards.
  append({"--iova-mode", by_physical_address ? "pa" : "va"});
  // EAL warns of every size of hugepage the machine could have and has not.
  arguments.insert(arguments.end(), {"--log-level", "warning", "--log-level", "lib.eal:error"});
  if (mode == MemoryMode::kHuge) {
    append({"--in-memory"});
    append({"--socket-mem", socket_memory(demands)});
    if (mentions(eal_extra, "virtio_user")) append({"--single-file-segments"});
  } else {
    std::uint64_t mb = 0;
    for (const MemoryDemand& demand : demands) mb += whole_mb(demand.bytes);
    append({"--no-huge"});
    append({"--no-shconf"});
    append({"-m", absl::StrCat(mb)});
  }
  arguments.insert(arguments.end(), others.begin(), others.end());
  return arguments;
}

std::vector<std::string> netvsc_arguments(bool is_hyper_v, std::span<const std::string> eal_extra) {
  constexpr char kDriver[] = "net_vdev_netvsc";
  const bool would_attach = is_hyper_v && !mentions(eal_extra, kDriver) && !are_drivers_bundled() &&
                            mentions(names_in(RTE_EAL_PMD_PATH), kDriver);
  if (!would_attach) return {};
  return {"--vdev", cat(kDriver, ",ignore=1")};
}

std::string print_eal_arguments(std::span<const std::string> arguments) {
  return absl::StrJoin(arguments, " ", [](std::string* out, const std::string& word) {
    out->append(shell_word(word));
  });
}

void restart_without_hugepages(const absl::Status& failure) {
  if (!absl::EndsWith(failure.message(), kRefusedPagesFix)) return;
  if (std::getenv(kHugepagesRefusedVariable) != nullptr) return;
  std::vector<std::string> words;
  std::ifstream command_line("/proc/self/cmdline");
  for (std::string word; std::getline(command_line, word, '\0');) words.push_back(word);
  command_line.close();
  // By its own path, because the process is named after the file that it executes.
  std::error_code ignored;
  const std::string program = std::filesystem::read_symlink("/proc/self/exe", ignored);
  setenv(kHugepagesRefusedVariable, "1", 1);
  closefrom(STDERR_FILENO + 1);  // EAL still holds a lock on hugetlbfs, which it would wait for
  execv(program.c_str(), argv_of(words).data());
}

absl::StatusOr<std::unique_ptr<Eal>> Eal::start(std::span<const std::string> arguments,
                                                std::span<const std::uint32_t> other_cpus) {
  auto affinity = std::make_unique<ScopedAffinity>(other_cpus);
  const TemporaryFolder folder;  // for EAL's runtime files
  if (folder.path().empty()) {
    return absl::ErrnoToStatus(errno,
                               "cannot make a directory for EAL; set TMPDIR to a writable one");
  }
  const RuntimeDirectory directory(folder.path());

  std::string log;
  if (start_logged(arguments, log) < 0) {
    const int error = rte_errno;
    // EACCES: EAL found no free page. ENOMEM: it could not map enough of them.
    const bool lacks_pages =
        !mentions(arguments, "--no-huge") && (error == EACCES || error == ENOMEM);
    return absl::FailedPreconditionError(absl::StrCat(
        "EAL does not start (", rte_strerror(error), ") with: ", print_eal_arguments(arguments),
        "\n", absl::StripAsciiWhitespace(log), lacks_pages ? kRefusedPagesFix : mend_of(log)));
  }
  std::fputs(log.c_str(), stderr);  // warnings
  return std::unique_ptr<Eal>(new Eal(std::move(affinity)));
}

Eal::~Eal() { rte_eal_cleanup(); }

}  // namespace ringroad
