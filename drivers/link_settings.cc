#include "drivers/link_settings.h"

#include <rte_errno.h>
#include <rte_version.h>

#include <algorithm>
#include <array>

#include "dataplane/system/text.h"
#include "drivers/device_calls.h"

namespace ringroad {
namespace {

// These drivers accept any speed, and never apply it.
bool ignores_speed(std::string_view driver) {
  constexpr std::array kNames = {"mlx", "mana", "virtio", "vhost", "vmxnet3", "net_ena", "net_gve"};
  if (driver == "net_ice") return RTE_VERSION < RTE_VERSION_NUM(23, 7, 0, 0);
  return driver.ends_with("vf") || std::ranges::any_of(kNames, [&](const char* name) {
           return driver.find(name) != driver.npos;
         });
}

rte_eth_fec_mode fec_mode_of(std::string_view name) {
  if (name == "off") return RTE_ETH_FEC_NOFEC;
  if (name == "baser") return RTE_ETH_FEC_BASER;
  return name == "rs" ? RTE_ETH_FEC_RS : RTE_ETH_FEC_AUTO;
}

// Keeps the driver's thresholds.
int set_pause_frames(const Ethdev& device, bool is_on) {
  rte_eth_fc_conf pause{};
  if (const int error = device.calls().get_pause(device.id(), &pause); error != 0) return error;
  pause.mode = is_on ? RTE_ETH_FC_FULL : RTE_ETH_FC_NONE;
  return device.calls().set_pause(device.id(), &pause);
}

}  // namespace

std::uint32_t link_speeds_of(const LinkSettings& settings) {
  const std::uint32_t speed =
      rte_eth_speed_bitflag(settings.speed_mbps.value_or(0), RTE_ETH_LINK_FULL_DUPLEX);
  return speed == 0 || settings.negotiates ? speed : speed | RTE_ETH_LINK_SPEED_FIXED;
}

std::vector<std::string> apply_link_settings(const Ethdev& device, std::string_view driver,
                                             const LinkSettings& settings) {
  const char* const fix = driver.find("mlx") != driver.npos ? "set it with ethtool"
                                                            : "match the switch port to the card";
  std::vector<std::string> refusals;
  const auto note = [&](const std::string& setting, int error) {
    if (error == 0) return;
    refusals.push_back(
        cat(setting, ": the driver cannot set it (", rte_strerror(-error), "), so ", fix));
  };
  if (settings.speed_mbps && (ignores_speed(driver) || link_speeds_of(settings) == 0)) {
    note(cat("speed_mbps ", *settings.speed_mbps), -ENOTSUP);
  }
  if (settings.fec) {
    note("fec " + *settings.fec,
         device.calls().set_fec(device.id(), RTE_ETH_FEC_MODE_TO_CAPA(fec_mode_of(*settings.fec))));
  }
  if (settings.pause_frames) note("pause_frames", set_pause_frames(device, *settings.pause_frames));
  return refusals;
}

}  // namespace ringroad
