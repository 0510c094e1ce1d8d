#include "tools/ringroad-fabric/memif_port.h"

#include <bit>

#include "dataplane/system/text.h"

namespace ringroad::fabric {

absl::StatusOr<std::vector<std::unique_ptr<Port>>> open_ports(const MemifPorts& options) {
  std::vector<std::unique_ptr<Port>> ports;
  for (std::uint32_t number = 1; number <= options.count; ++number) {
    memif::Config config;
    config.role = memif::Role::kMaster;
    config.socket_path = options.socket_directory.empty()
                             ? options.socket
                             : cat(options.socket_directory, "/port-", number, ".sock");
    config.id = number;
    config.accepts = number == 1 || !options.socket_directory.empty();
    config.name = "ringroad-fabric";
    config.log2_ring_size = static_cast<std::uint16_t>(std::countr_zero(options.ring_slots));
    config.buffer_bytes = options.buffer_bytes;
    auto interface = memif::Interface::create(config);
    if (!interface.ok()) return interface.status();
    ports.push_back(std::make_unique<MemifPort>(std::move(*interface)));
  }
  return ports;
}

}  // namespace ringroad::fabric
