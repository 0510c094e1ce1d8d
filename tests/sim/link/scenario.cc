// Draws the scenarios of link_world.h from their seeds.
#include <algorithm>

#include "tests/sim/link/link_world.h"

namespace ringroad::sim {
namespace {

template <typename T, std::size_t N>
T pick(Prng& prng, const T (&values)[N]) {
  return values[prng.below(N)];
}

void use_defaults_and_routes(Scenario& s, Prng& prng) {
  const bool encrypts = s.link.encrypts;
  s.link = default_link(pick(prng, kNetworkPorts));
  s.link.encrypts = encrypts;
  s.features.fill(s.link.features);
  s.frame_bytes_max_of_1 = 0;
  s.rare_size_max = std::min(s.rare_size_max, s.link.message_bytes_max);
  s.routes = {draw_route(prng), draw_route(prng), draw_route(prng)};
  for (Route& route : s.routes) {
    route.faults.duplicate_ppm = s.faults[0].duplicate_ppm;
    route.faults.flip_ppm = s.faults[0].flip_ppm;
  }
}

}  // namespace

Scenario draw_scenario(std::uint64_t seed, std::uint32_t messages) {
  Prng prng{seed * 0x2545f4914f6cdd1d + 1};
  Scenario s;
  s.seed = seed;
  LinkConfig& link = s.link;
  link.frame_bytes_max = pick(prng, {512u, 1'432u, 1'432u, 8'932u, 65'000u});
  if (prng.below(3) == 0) link.window_messages = pick(prng, {1u, 4u, 64u});
  if (prng.below(3) == 0) link.window_bytes = pick(prng, {100u, 4'000u, 64'000u});
  if (prng.below(3) == 0) link.queue_messages_max = pick(prng, {1u, 8u, 256u});
  if (prng.below(3) == 0) link.held_frames_max = pick(prng, {0u, 3u, 16u, 100u});
  if (prng.below(3) == 0) link.flight_frames_max = pick(prng, {4u, 32u, 128u});
  if (prng.below(2) == 0) link.dead_after = milliseconds(150);
  link.message_bytes_max = 64 * 1024;
  s.messages = messages;
  switch (prng.below(6)) {
    case 0:  // long ones now and then
      s.rare_size_max = 64 * 1024;
      s.messages = messages / 2;
      break;
    case 1:  // all sizes
      s.size_max = s.rare_size_max = 64 * 1024;
      s.messages = messages / 40;
      break;
    case 2:  // a few huge ones
      if (prng.below(4) == 0) {
        link.message_bytes_max = s.rare_size_max = 1024 * 1024;
        link.held_frames_max = 8'192;
        s.messages = messages / 40;
      }
      break;
    default:
      break;
  }
  s.burst_max = pick(prng, {1u, 30u, 200u, 1'000u});
  s.latency = Nanos{static_cast<std::int64_t>(pick(prng, {2'000u, 10'000u, 100'000u, 1'000'000u}))};
  s.bits_per_second = pick(prng, {std::uint64_t{1'000'000'000}, std::uint64_t{10'000'000'000},
                                  std::uint64_t{100'000'000'000}});
  for (PathFaults& faults : s.faults) {
    faults.loss_ppm = pick(prng, {0u, 0u, 1'000u, 10'000u, 50'000u, 300'000u});
    faults.duplicate_ppm = pick(prng, {0u, 0u, 10'000u, 100'000u});
    faults.flip_ppm = pick(prng, {0u, 0u, 1'000u, 20'000u});
    faults.reorder_ppm = pick(prng, {0u, 0u, 50'000u, 500'000u});
    faults.reorder_delay_max = microseconds(pick(prng, {50, 500, 20'000}));
  }
  s.no_receiver_ppm = pick(prng, {0u, 10'000u, 500'000u});
  s.busy_ppm = pick(prng, {0u, 0u, 5'000u, 50'000u});
  // Rarer the longer they are, so that half the time the path is there.
  const auto blackout_ms = pick(prng, {2u, 30u, 1'500u});
  s.blackout_ppm = pick(prng, {0u, 0u, 0u, 40'000u}) / blackout_ms;
  s.blackout_max = milliseconds(blackout_ms);
  s.restart_ppm = pick(prng, {0u, 0u, 0u, 2'000u});
  s.forget_ppm = pick(prng, {0u, 0u, 5'000u});
  if (prng.below(3) == 0) s.frame_bytes_max_of_1 = pick(prng, {512u, 1'472u, 8'972u});
  for (std::uint64_t& features : s.features) features = pick(prng, {kFeatureRuns, kFeatures});
  s.alike_ppm = pick(prng, {0u, 900'000u, 990'000u});
  link.encrypts = prng.below(2) == 0;
  s.renew_ppm = pick(prng, {0u, 100u, 20'000u});
  link.backs_off_on_loss = prng.below(2) == 0;
  link.copied_frames_max = pick(prng, {0u, 20u, 300u});
  for (std::uint64_t& offered : s.extensions)
    offered = prng.below(4) == 0 ? kExtensionFullFrames : kExtensions;
  link.pads_frames = prng.below(2) == 0;
  s.poll_interval = microseconds(pick(prng, {0, 5, 100}));
  s.are_frames_borrowed = prng.below(2) == 0;
  // Streams of sizes around a frame's, which continue in the next frame.
  if (prng.below(3) == 0) {
    s.priorities = pick(prng, {1u, 2u});
    s.size_max = std::max(s.size_max, pick(prng, {300u, 2'000u, 5'000u}));
    s.rare_size_max = std::max(s.rare_size_max, s.size_max);
    s.messages = std::min(s.messages, messages / 8);
  }
  if (seed % 3 == 0) use_defaults_and_routes(s, prng);
  return s;
}

}  // namespace ringroad::sim
