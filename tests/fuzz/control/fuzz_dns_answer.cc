// Answers of a resolver, or of somebody in its place: names end, and have no control characters.
#include <algorithm>
#include <cstdint>

#include "control/discovery/dns_answer.h"
#include "dataplane/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringroad;
  using namespace ringroad::control;
  const auto records = parse_dns_answer({reinterpret_cast<const std::byte*>(data), size});
  if (!records) return 0;
  RR_CHECK(records->size() <= kDnsRecordsMax);
  for (const DnsRecord& record : *records) {
    for (const std::string* name : {&record.name, &record.target}) {
      RR_CHECK(name->size() <= 510);  // each character may have a backslash
      RR_CHECK(std::ranges::none_of(*name, [](char c) { return c >= 0 && c < ' '; }));
    }
    RR_CHECK(record.ttl_seconds <= 0x7fff'ffff);
  }
  return 0;
}
