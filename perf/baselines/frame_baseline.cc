// frame_baseline: the least that filling frames can cost: memcpy of each message from an L2-sized
// arena into frame buffers, and ISA-L's CRC32C of each full frame. No headers, records, windows.
// --seal: ipsec-mb's AES-256-GCM of each full frame in place instead. --parse: the least that the
// receiver can cost: the CRC32C of such frames, and the messages copied out to the arena. Prints
// cycles (TSC) and nanoseconds a message.
#include <intel-ipsec-mb.h>
#include <x86intrin.h>

#include <cstdlib>
#include <vector>

#include "dataplane/system/command_line.h"
#include "perf/baselines/frame_filler.h"
#include "perf/microbenchmark.h"

namespace {

using namespace ringroad;
using perf::FrameEmptier, perf::FrameFiller, perf::close_frame, perf::keep;

void print_cost(const perf::Cost& cost, double messages) {
  perf::print_result({{"value", cost.cycles / messages}, {"ns", cost.seconds * 1e9 / messages}});
}

struct Options {
  std::size_t size = 1'024;
  std::size_t frame_bytes = 8'192;
  std::size_t frames = 16;
  std::size_t arena_bytes = 512 * 1'024;
  double seconds = 1;
  int cpu = -1;
  bool parse = false, seal = false;
};

constexpr std::uint64_t kBatch = 1'024;  // messages, about, between looks at the clock

class Sealer {
 public:
  static constexpr std::size_t kTagBytes = 16;

  explicit Sealer(std::size_t frame_bytes) : payload_(frame_bytes - kTagBytes) {
    perf::is_without_avx512() ? init_mb_mgr_avx2(manager_) : init_mb_mgr_auto(manager_, nullptr);
    const unsigned char key[32] = {1, 2, 3};
    IMB_AES256_GCM_PRE(manager_, key, &key_);
  }
  void seal(unsigned char* frame) {
    ++nonce_[0];
    const auto* const nonce = reinterpret_cast<const unsigned char*>(nonce_);
    IMB_AES256_GCM_ENC(manager_, &key_, &context_, frame, frame, payload_, nonce, nonce, 0,
                       frame + payload_, kTagBytes);
  }

 private:
  IMB_MGR* const manager_ = alloc_mb_mgr(0);
  alignas(64) gcm_key_data key_{};
  gcm_context_data context_{};
  std::uint32_t nonce_[3]{};
  std::size_t payload_;
};

// Both return how many messages they handled in that time.
template <typename OnFrame>
void build(const Options& options, std::size_t closing, OnFrame on_frame) {
  std::vector<unsigned char> arena(options.arena_bytes);
  for (std::size_t i = 0; i < arena.size(); ++i) arena[i] = static_cast<unsigned char>(i * 7);
  FrameFiller filler(options.frame_bytes, options.frames, closing);
  const std::uint64_t slots = arena.size() / options.size;
  std::uint64_t slot = 0;
  const perf::Cost cost = perf::microbenchmark(options.seconds, [&] {
    for (std::uint64_t i = 0; i < kBatch; ++i) {
      filler.add(arena.data() + slot * options.size, options.size, on_frame);
      slot = slot + 1 == slots ? 0 : slot + 1;
    }
  });
  print_cost(cost, kBatch);
}

void parse(const Options& options) {
  FrameFiller filler(options.frame_bytes, options.frames);
  std::vector<const unsigned char*> frames;
  const std::vector<unsigned char> message(options.size, 0x5a);
  while (frames.size() < options.frames) {
    filler.add(message.data(), message.size(), [&](unsigned char* frame) {
      close_frame(frame, options.frame_bytes);
      frames.push_back(frame);
    });
  }
  frames.resize(options.frames);  // a long message filled some again, with the same
  FrameEmptier emptier(options.frame_bytes, options.size, options.arena_bytes);
  const std::size_t payload = options.frame_bytes - 4;
  const std::uint64_t bytes = (kBatch * options.size + payload - 1) / payload * payload;
  std::size_t next = 0;
  const perf::Cost cost = perf::microbenchmark(options.seconds, [&] {
    for (std::uint64_t batch = 0; batch < bytes; batch += payload) {
      if (!emptier.take(frames[next])) std::abort();
      next = next + 1 == frames.size() ? 0 : next + 1;
    }
  });
  print_cost(cost, static_cast<double>(bytes) / static_cast<double>(options.size));
}

}  // namespace

int main(int argc, char** argv) {
  Options options;
  args::App app{"memcpy and CRC32C of messages into frames: cycles a message"};
  app.add_option("--size", options.size, "payload bytes")->check(args::range(1, 1 << 18));
  app.add_option("--frame-bytes", options.frame_bytes)->check(args::range(64, 65'000));
  app.add_option("--frames", options.frames, "buffers in turn")->check(args::range(1, 1'024));
  app.add_option("--arena-bytes", options.arena_bytes)->check(args::range(1 << 18, 1 << 26));
  app.add_option("--seconds", options.seconds)->check(args::range(0.01, 60.0));
  app.add_option("--cpu", options.cpu);
  app.add_flag("--parse", options.parse, "take frames apart instead");
  app.add_flag("--seal", options.seal, "encrypt frames instead of checksumming them");
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  if (options.cpu >= 0) perf::pin_to(options.cpu);

  Sealer sealer(options.frame_bytes);
  const auto seal = [&](unsigned char* frame) { sealer.seal(frame), keep(frame); };
  const auto checksum = [&](unsigned char* frame) {
    close_frame(frame, options.frame_bytes);
    keep(frame);
  };

  if (options.parse) {
    parse(options);
  } else if (options.seal) {
    build(options, Sealer::kTagBytes, seal);
  } else {
    build(options, 4, checksum);
  }
  return 0;
}
