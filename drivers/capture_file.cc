#include "drivers/capture_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <bit>
#include <cstdint>
#include <optional>

#include "dataplane/system/open_file.h"
#include "dataplane/system/text.h"

namespace ringroad {
namespace {

constexpr std::uint32_t kLinkTypeEthernet = 1;

// From the header of a pcap file, or from the first interface of a pcapng file.
std::optional<std::uint32_t> link_type_of(int file) {
  constexpr std::uint32_t kPcap = 0xa1b2, kSection = 0x0a0d0d0a, kByteOrder = 0x1a2b3c4d;
  constexpr std::uint32_t kInterfaceBlock = 1, kBlocksMax = 64;
  for (const bool is_swapped : {false, true}) {
    const auto word = [&](off_t at) -> std::uint32_t {
      std::uint32_t value = 0;
      if (::pread(file, &value, sizeof value, at) != sizeof value) return 0;
      return is_swapped ? std::byteswap(value) : value;
    };
    if (word(0) >> 16 == kPcap) return word(20) & 0xffff;
    if (word(0) != kSection || word(8) != kByteOrder) continue;
    off_t at = 0;
    for (std::uint32_t i = 0; i < kBlocksMax; ++i, at += word(at + 4)) {
      if (word(at) == kInterfaceBlock) return word(at + 8) >> (is_swapped ? 16 : 0) & 0xffff;
    }
  }
  return std::nullopt;
}

}  // namespace

absl::Status check_capture_file(const std::string& path) {
  const OpenedFile opened = open_file(path, O_RDONLY, Pipes::kRefused);
  if (!opened.file.valid()) {
    return absl::NotFoundError(cat(opened.fault, "; name a capture that this user may read"));
  }
  const std::uint32_t type = link_type_of(opened.file.get()).value_or(kLinkTypeEthernet);
  if (type == kLinkTypeEthernet) return absl::OkStatus();
  return absl::InvalidArgumentError(
      cat("its link type is ", type,
          ", not Ethernet; capture on one interface, as with tcpdump -i eth0"));
}

}  // namespace ringroad
