// memif_bare: what a pair of processes moves over our memif with four copies, checksums
// and no protocol. The sender fills frames from an L2-sized arena, closes each with a
// CRC32C and transmits. The receiver receives them (a copy), checks the CRC, and copies the
// messages to an L2-sized arena. One CPU each; bytes in flight fit L2. Prints bytes a second,
// counted by the receiver.
#include <unistd.h>

#include <array>
#include <string>
#include <vector>

#include "dataplane/system/command_line.h"
#include "drivers/memif/interface.h"
#include "perf/baselines/frame_filler.h"
#include "perf/program.h"

namespace {

using namespace ringroad;

constexpr std::size_t kBurst = 8;  // frames

struct Options {
  std::size_t size = 1'024, frame_bytes = 8'192, arena_bytes = 256 * 1'024;
  unsigned log2_slots = 5;
  double seconds = 1;
  int cpu_a = 0, cpu_b = 1;
};

std::unique_ptr<memif::Interface> connect(const Options& options, memif::Role role,
                                          const std::string& socket) {
  memif::Config config;
  config.role = role;
  config.socket_path = socket;
  config.log2_ring_size = static_cast<std::uint16_t>(options.log2_slots);
  config.buffer_bytes = static_cast<std::uint32_t>((options.frame_bytes + 63) / 64 * 64);
  config.reconnect_interval = milliseconds(5);
  auto created = memif::Interface::create(config);
  if (!created.ok()) std::exit(perf::fail(created.status().ToString()));
  const Nanos begin = monotonic_now();
  while (!(*created)->is_connected()) {
    (*created)->service(monotonic_now());
    if (perf::seconds_since(begin) > 5) std::exit(perf::fail("not connected after 5 s"));
  }
  return std::move(*created);
}

// Until this process is killed.
[[noreturn]] void send(const Options& options, const std::string& socket) {
  const auto port = connect(options, memif::Role::kSlave, socket);
  std::vector<unsigned char> arena(options.arena_bytes, 0x5a);
  // Twice a burst: none is filled again before it was transmitted (transmit copies).
  perf::FrameFiller filler(options.frame_bytes, 2 * kBurst);
  std::array<memif::TransmitBuffer, kBurst> burst;
  std::size_t pending = 0;
  const auto flush = [&](unsigned char* frame) {
    perf::close_frame(frame, options.frame_bytes);
    burst[pending++] = {reinterpret_cast<const std::byte*>(frame),
                        static_cast<std::uint32_t>(options.frame_bytes)};
    if (pending < kBurst) return;
    for (std::size_t done = 0; done < kBurst;) {
      done += port->transmit({burst.data() + done, kBurst - done});
    }
    pending = 0;
  };
  const std::size_t slots = options.arena_bytes / options.size;
  for (std::size_t slot = 0;;) {
    filler.add(arena.data() + slot * options.size, options.size, flush);
    slot = slot + 1 == slots ? 0 : slot + 1;
  }
}

// Returns the bytes a second, from the first ones on.
double receive(const Options& options, memif::Interface& port) {
  std::vector<unsigned char> frames(kBurst * options.frame_bytes);
  perf::FrameEmptier emptier(options.frame_bytes, options.size, options.arena_bytes);
  std::uint64_t bytes = 0;
  const auto take = [&] {
    std::array<memif::ReceiveBuffer, kBurst> burst;
    for (std::size_t i = 0; i < kBurst; ++i) {
      burst[i] = {reinterpret_cast<std::byte*>(frames.data() + i * options.frame_bytes),
                  static_cast<std::uint32_t>(options.frame_bytes), 0};
    }
    const std::size_t count = port.receive(burst);
    for (std::size_t i = 0; i < count; ++i) {
      if (burst[i].length != options.frame_bytes ||
          !emptier.take(frames.data() + i * options.frame_bytes)) {
        std::exit(perf::fail("a frame came damaged"));
      }
    }
    bytes += count * (options.frame_bytes - 4);
  };
  const Nanos begin = monotonic_now();
  while (bytes == 0) {
    take();
    if (perf::seconds_since(begin) > 5) std::exit(perf::fail("nothing came in 5 s"));
  }
  bytes = 0;
  const double took = perf::run_for(options.seconds, [&] {
    for (int i = 0; i < 64; ++i) take();
  });
  return static_cast<double>(bytes) / took;
}

}  // namespace

int main(int argc, char** argv) {
  Options options;
  args::App app{"frames over our memif with copies and CRC32C, no protocol: bytes a second"};
  app.add_option("--size", options.size, "message bytes")->check(args::range(1, 1 << 18));
  app.add_option("--frame-bytes", options.frame_bytes)->check(args::range(64, 65'000));
  app.add_option("--arena-bytes", options.arena_bytes)->check(args::range(1 << 18, 1 << 26));
  app.add_option("--log2-slots", options.log2_slots, "ring slots")->check(args::range(1, 14));
  app.add_option("--seconds", options.seconds)->check(args::range(0.01, 60.0));
  app.add_option("--cpu-a", options.cpu_a, "the receiver's CPU");
  app.add_option("--cpu-b", options.cpu_b, "the sender's CPU");
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  const std::string socket = "@ringroad-memif-bare-" + std::to_string(getpid());
  const pid_t sender = fork();
  if (sender < 0) return std::perror("fork"), 1;
  if (sender == 0) {
    perf::end_with_parent();
    perf::pin_to(options.cpu_b);
    send(options, socket);
  }
  perf::pin_to(options.cpu_a);
  const auto port = connect(options, memif::Role::kMaster, socket);
  perf::print_result({{"value", receive(options, *port)}});
  return 0;
}
