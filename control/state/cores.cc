#include "control/state/cores.h"

#include <algorithm>
#include <filesystem>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr std::size_t kProcFileBytes = 16 * 1024;

std::string read_line(const std::string& path) {
  return std::string(absl::StripAsciiWhitespace(read_file(path, kProcFileBytes).value_or("")));
}

// The CPUs of the thread or process in that folder of /proc. Empty: it is gone.
std::string allowed_cpus_of(const std::string& folder) {
  const std::string status = read_file(folder + "/status", kProcFileBytes).value_or("");
  for (absl::string_view line : absl::StrSplit(status, '\n')) {
    if (absl::ConsumePrefix(&line, "Cpus_allowed_list:")) {
      return std::string(absl::StripAsciiWhitespace(line));
    }
  }
  return "";
}

// Whether there are efficient cores, and the list has none of them.
bool is_without(const std::string& cpus, const std::vector<std::uint32_t>& efficient) {
  const auto is_efficient = [&](std::uint32_t cpu) {
    return std::ranges::count(efficient, cpu) != 0;
  };
  return !efficient.empty() && std::ranges::none_of(parse_cpu_list(cpus), is_efficient);
}

// `is_on_fast`: a hybrid processor's efficient cores are none of its CPUs.
std::string why_there(IdlePolicy idle, bool is_named, const char* key, bool is_on_fast) {
  if (is_named) return absl::StrCat("named in ", key);
  if (idle == IdlePolicy::kPoll) {
    return "it polls: a performance core to itself, where there is one";
  }
  return is_on_fast ? "it needs performance cores, and sleeps when idle"
                    : "it sleeps when idle, and runs on any free CPU";
}

// The threads' names are those that the programs give them.
std::optional<CoreUse> use_of_thread(const CpuConfig& config, const std::string& name, bool is_main,
                                     bool is_on_fast) {
  const std::string io_why =
      why_there(config.idle_of_io(), !config.io.empty(), "/cpu/io", is_on_fast);
  if (is_main) return CoreUse{"io-0", "", io_why};
  if (name.starts_with("rr-io-")) return CoreUse{name.substr(3), "", io_why};
  if (name == "rr-consensus") {
    return CoreUse{"consensus", "",
                   why_there(config.idle_of_consensus(), config.consensus.has_value(),
                             "/cpu/consensus", is_on_fast)};
  }
  if (name == "rr-log-writer") return CoreUse{"log writer", "", "it waits for the disk"};
  return std::nullopt;
}

// io-2 before io-10, and what is no io lcore behind them.
std::pair<int, std::string> rank_of(const CoreUse& use) {
  int number = 1'000;
  if (use.role.starts_with("io-")) (void)absl::SimpleAtoi(use.role.substr(3), &number);
  return {number, use.role};
}

}  // namespace

std::vector<CoreUse> core_uses(const CpuConfig& config, std::uint32_t dataplane,
                               std::uint32_t control, const std::string& root) {
  std::vector<CoreUse> uses;
  const std::vector<std::uint32_t> efficient = efficient_cpus(root);
  const std::string process = absl::StrCat(root, "/proc/", dataplane);
  std::error_code error;
  if (dataplane != 0) {
    for (const auto& thread : std::filesystem::directory_iterator(process + "/task", error)) {
      const std::string folder = thread.path().string();
      const bool is_main = thread.path().filename() == std::to_string(dataplane);
      const std::string cpus = allowed_cpus_of(folder);
      auto use =
          use_of_thread(config, read_line(folder + "/comm"), is_main, is_without(cpus, efficient));
      if (!use || cpus.empty()) continue;
      use->cpus = cpus;
      uses.push_back(*std::move(use));
    }
  }
  std::ranges::sort(uses, {}, rank_of);
  const std::string own = allowed_cpus_of(absl::StrCat(root, "/proc/", control));
  if (own.empty()) return uses;
  const char* const why = config.control       ? "named in /cpu/control"
                          : !efficient.empty() ? "efficient cores are enough for it"
                                               : "it sleeps most of the time";
  uses.push_back({"control", own, why});
  return uses;
}

std::vector<std::uint32_t> efficient_cpus(const std::string& root) {
  return parse_cpu_list(read_line(root + "/sys/devices/cpu_atom/cpus"));
}

}  // namespace ringroad::control
