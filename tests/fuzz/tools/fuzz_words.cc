// Words of command lines and of the fabric's socket, and what generators tell each other. Each
// parser gets the whole input, and keeps to the range that its header states. An input with form
// feeds is also the files of /proc that show which interface the host depends on.
#include "absl/strings/str_split.h"
#include "dataplane/base/check.h"
#include "dataplane/net/address.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "drivers/card.h"
#include "drivers/host_traffic.h"
#include "tests/temporary_directory.h"
#include "tests/unit/tools/fabric/memory_port.h"
#include "tools/ringroad-fabric/commands.h"
#include "tools/ringroad-fabric/fault_words.h"
#include "tools/ringroad-fabric/words.h"
#include "tools/ringroad-gen/feedback.h"
#include "tools/ringroad-gen/measured_limits.h"
#include "tools/ringroad-gen/size_mix.h"
#include "tools/ringroad-gen/stamp.h"

namespace {

void read_host_traffic(const std::string& root, std::string_view text) {
  std::vector<std::string> files = absl::StrSplit(std::string(text), '\f');
  const std::array names = {"net/route", "net/ipv6_route", "net/tcp", "self/environ",
                            "self/status"};
  files.resize(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::filesystem::path path = root + "/proc/" + names[i];
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << files[i];
  }
  const ringroad::HostTraffic traffic = ringroad::host_traffic_of("eth0", root);
  RR_CHECK(traffic.exists() || !(traffic.has_ssh || traffic.has_active_default_route));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringroad;
  const std::string_view text{reinterpret_cast<const char*>(data), size};
  const std::span<const std::byte> bytes = std::as_bytes(std::span(text));
  (void)parse_quantity(text, 1'024);
  (void)parse_number(text, 16);
  if (const auto address = parse_ip(text)) RR_CHECK(parse_ip(to_string(*address)) == address);
  (void)parse_ipv4(text);
  (void)parse_ip_endpoint(text);
  (void)parse_mac(text);
  (void)parse_cpu_list(text);
  RR_CHECK(parse_duration(text).value_or(Nanos{}) >= Nanos{});
  if (const auto address = parse_pci_address(text))
    RR_CHECK(parse_pci_address(*address) == address);

  RR_CHECK(fabric::parse_delay(text).value_or(Nanos{}) >= Nanos{});
  RR_CHECK(fabric::parse_ppm(text).value_or(0) <= 1'000'000);
  RR_CHECK(fabric::parse_bytes(text).value_or(0) <= std::uint64_t{1} << 40);
  RR_CHECK(fabric::parse_count(text, 64).value_or(0) <= 64);
  (void)fabric::parse_bits_per_s(text);
  (void)fabric::parse_direction(text, 8);
  static fabric::WiredFabric wired{3};
  const auto run = [](std::string_view command) {
    RR_CHECK(execute(command, wired.fabric, wired.now, {}).find("\"ok\":") != command.npos);
  };
  if (text.find("capture") == text.npos) run(text);  // the input must not name a file to write
  static const TemporaryDirectory kDirectory;
  run(cat("capture ", kDirectory / "frames", " ", text));
  run("capture stop");
  if (text.find('\f') != text.npos) read_host_traffic(kDirectory / "root", text);

  (void)gen::SizeMix::parse(text);
  (void)gen::Limits::parse(text, "input");
  gen::Finish finish;
  (void)decode_finish(bytes, finish);
  gen::Report report;
  Histogram latency;
  (void)decode_report(bytes, report, latency);
  gen::Stamp stamp;
  if (size >= gen::kStampBytes)
    (void)read_stamp(bytes.data(), static_cast<std::uint32_t>(size), NodeId{1}, stamp);
  return 0;
}
