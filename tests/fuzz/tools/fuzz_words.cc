// Words of command lines and of the fabric's socket, and what generators tell each other. Each
// parser gets the whole input, and keeps to the range that its header states.
#include "dataplane/base/check.h"
#include "dataplane/net/address.h"
#include "dataplane/system/quantity.h"
#include "dataplane/system/text.h"
#include "drivers/card.h"
#include "tests/temporary_directory.h"
#include "tests/unit/tools/fabric/memory_port.h"
#include "tools/ringroad-fabric/commands.h"
#include "tools/ringroad-fabric/fault_words.h"
#include "tools/ringroad-fabric/words.h"
#include "tools/ringroad-gen/feedback.h"
#include "tools/ringroad-gen/measured_limits.h"
#include "tools/ringroad-gen/size_mix.h"
#include "tools/ringroad-gen/stamp.h"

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

  RR_CHECK(fabric::parse_duration(text).value_or(Nanos{}) >= Nanos{});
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
