#include "tools/ringroad-kernels/commands.h"

#include <algorithm>
#include <cstring>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"
#include "dataplane/kernels/check.h"
#include "dataplane/kernels/crc32c.h"
#include "dataplane/system/clock.h"
#include "nlohmann/json.hpp"

// ISA-L's CRC32C for CPUs without VPCLMULQDQ. It exports this function, but has no header for it.
extern "C" [[gnu::weak]] unsigned crc32_iscsi_01(unsigned char* bytes, int length, unsigned state);

namespace ringroad::kernels_tool {
namespace {

using Json = nlohmann::ordered_json;

// As the unit tests. Less than a second a set.
constexpr std::size_t kCheckedBytesMax = 4'096;
constexpr std::uint64_t kCheckSeed = 1;

std::vector<const Kernels*> runnable(std::span<const Kernels* const> sets) {
  std::vector<const Kernels*> found;
  for (const Kernels* kernels : sets) {
    if (missing_for(kernels->set).empty()) found.push_back(kernels);
  }
  return found;
}

void print(const Json& json, std::ostream& out) { out << json.dump(2) << "\n"; }

// Sets take turns in each round, so that whatever disturbs the machine meets them alike; a round is
// too short for most disturbances, and the median leaves the others out.
constexpr std::size_t kRounds = 41;  // odd: one of them is the median
constexpr std::size_t kRoundBytes = 4 * 1024 * 1024;

std::uint32_t copy_then_checksum(std::uint32_t crc, std::byte* to, const Piece* pieces, std::size_t,
                                 std::size_t bytes) {
  std::memcpy(to, pieces->data, bytes);
  return crc32c_isal_extend(crc, {to, bytes});
}

// The portable set as it runs on a CPU without VPCLMULQDQ: what avx2-pclmul has to beat.
std::uint32_t portable_without_vpclmul(std::uint32_t crc, std::byte* to, const Piece* pieces,
                                       std::size_t count, std::size_t bytes) {
  if (bytes < kCrc32cInlineBytesMax) return kPortableKernels.gather(crc, to, pieces, count, bytes);
  kPortableKernels.pack(to, pieces, count);
  return ~crc32_iscsi_01(reinterpret_cast<unsigned char*>(to), static_cast<int>(bytes), ~crc);
}

bool can_leave_out_vpclmul() {
  return crc32_iscsi_01 != nullptr && missing_for(KernelSet::kAvx2).empty();
}

double bytes_a_second(decltype(Kernels::gather) gather, std::span<const std::byte> from,
                      std::byte* to) {
  const Piece piece{from.data(), from.size()};
  const std::size_t times = kRoundBytes / from.size();
  std::uint32_t crc = 0;
  const Nanos start = monotonic_now();
  for (std::size_t i = 0; i < times; ++i) crc = gather(crc, to, &piece, 1, from.size());
  const Nanos took = monotonic_now() - start;
  asm volatile("" : : "r"(crc));  // it was wanted
  return static_cast<double>(times * from.size()) * 1e9 /
         static_cast<double>(std::max<std::int64_t>(1, took.count));
}

double median(std::vector<double>& values) {
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::ranges::nth_element(values, middle);
  return *middle;
}

struct Speeds {                // bytes a second, medians
  std::vector<double> sets;    // in the order asked for
  double baseline = 0;         // memcpy, then ISA-L's CRC over the copy
  double without_vpclmul = 0;  // of the portable set; 0: not measured
};

// For messages of `length` bytes, with source and target in the first caches. Takes about 20 ms a
// set.
Speeds measure_speeds(std::span<const Kernels* const> sets, std::size_t length) {
  const std::vector<std::byte> from(length, std::byte{0x5a});
  std::vector<std::byte> to(length);
  std::vector<decltype(Kernels::gather)> ways;
  for (const Kernels* kernels : sets) ways.push_back(kernels->gather);
  ways.push_back(copy_then_checksum);
  if (can_leave_out_vpclmul()) ways.push_back(portable_without_vpclmul);
  std::vector<std::vector<double>> found(ways.size());
  for (std::size_t round = 0; round < kRounds; ++round) {
    for (std::size_t i = 0; i < ways.size(); ++i) {
      found[i].push_back(bytes_a_second(ways[i], from, to.data()));
    }
  }
  Speeds speeds;
  for (std::size_t i = 0; i < sets.size(); ++i) speeds.sets.push_back(median(found[i]));
  speeds.baseline = median(found[sets.size()]);
  if (can_leave_out_vpclmul()) speeds.without_vpclmul = median(found.back());
  return speeds;
}

}  // namespace

int list(const KernelsRequest& request, bool is_json, std::ostream& out, std::ostream& err) {
  const auto chosen = choose_kernels(request.wanted, request.source);
  Json sets = Json::array();
  for (const Kernels* kernels : all_kernels()) {
    const std::string missing = missing_for(kernels->set);
    const bool is_chosen = chosen.ok() && *chosen == kernels;
    sets.push_back({{"name", kernel_set_name(kernels->set)},
                    {"runs", missing.empty()},
                    {"missing", missing},
                    {"chosen", is_chosen}});
    if (is_json) continue;
    out << absl::StrFormat("%-8s  %s%s\n", kernel_set_name(kernels->set),
                           missing.empty() ? "runs here" : "lacks " + missing,
                           is_chosen ? ", chosen" : "");
  }
  if (is_json) {
    print({{"schema_version", 1},
           {"wanted", request.wanted},
           {"chosen", chosen.ok() ? Json(kernel_set_name((*chosen)->set)) : Json()},
           {"sets", std::move(sets)}},
          out);
  } else if (chosen.ok()) {
    out << "a node started here uses " << describe(**chosen, request) << "\n";
  }
  if (chosen.ok()) return kExitOk;
  err << "ringroad-kernels: " << std::string(chosen.status().message()) << "\n";
  return kExitUsage;
}

int check(std::span<const Kernels* const> sets, bool is_json, std::ostream& out) {
  Json results = Json::array();
  bool is_ok = true;
  for (const Kernels* kernels : runnable(sets)) {
    const KernelCheck result = check_kernels(*kernels, kCheckedBytesMax, kCheckSeed);
    is_ok = is_ok && result.problem.empty();
    results.push_back({{"name", kernel_set_name(kernels->set)},
                       {"cases", result.cases},
                       {"problem", result.problem}});
    if (is_json) continue;
    if (result.problem.empty()) {
      out << absl::StrFormat("%-8s  ok, %u cases\n", kernel_set_name(kernels->set), result.cases);
    } else {
      out << "wrong: " << result.problem << "\n";
    }
  }
  if (is_json) print({{"schema_version", 1}, {"ok", is_ok}, {"sets", std::move(results)}}, out);
  return is_ok ? kExitOk : kExitFailed;
}

int measure(std::span<const Kernels* const> sets, bool is_json, std::ostream& out) {
  const std::vector<const Kernels*> here = runnable(sets);
  Json rows = Json::array();
  if (!is_json) {
    out << "copy with CRC32C, GB/s\n" << absl::StrFormat("%8s", "bytes");
    for (const Kernels* kernels : here) {
      out << absl::StrFormat("%13s", kernel_set_name(kernels->set));
    }
    out << "  memcpy, then ISA-L"
        << (can_leave_out_vpclmul() ? "  portable, no VPCLMULQDQ\n" : "\n");
  }
  for (const std::size_t length : {64, 256, 1'024, 4'096, 16'384}) {
    const Speeds speeds = measure_speeds(here, length);
    Json row = {{"length_bytes", length}};
    for (std::size_t i = 0; i < here.size(); ++i) {
      row["bytes_per_second"][kernel_set_name(here[i]->set)] = speeds.sets[i];
    }
    row["bytes_per_second"]["memcpy_isal"] = speeds.baseline;
    if (can_leave_out_vpclmul())
      row["bytes_per_second"]["portable_no_vpclmulqdq"] = speeds.without_vpclmul;
    rows.push_back(std::move(row));
    if (is_json) continue;
    out << absl::StrFormat("%8u", length);
    for (const double speed : speeds.sets) out << absl::StrFormat("%13.1f", speed * 1e-9);
    out << absl::StrFormat("%20.1f", speeds.baseline * 1e-9);
    if (can_leave_out_vpclmul()) out << absl::StrFormat("%25.1f", speeds.without_vpclmul * 1e-9);
    out << std::endl;
  }
  if (is_json) print({{"schema_version", 1}, {"rows", std::move(rows)}}, out);
  return kExitOk;
}

}  // namespace ringroad::kernels_tool
