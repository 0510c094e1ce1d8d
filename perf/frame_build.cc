// frame_build: what it costs to batch messages into frames: offer, pack, copy, and checksum or
// encrypt; no port.
//
// Two links stand face to face in one thread. The sender's offers and poll_frame are timed; the
// receiver's on_frame is timed apart; acknowledgements, which give credit back, are not timed.
// Source payloads and frames together fit L2. Prints the cycles a message of both ends.
#include <x86intrin.h>

#include <array>
#include <vector>

#include "dataplane/aead/libraries.h"
#include "dataplane/core/link.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/system/command_line.h"
#include "perf/microbenchmark.h"

namespace {

using namespace ringroad;

struct Sink final : LinkSink {
  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kDelivered; }
  // A node takes bursts, too.
  std::size_t on_messages(const InboundBurst& burst) override { return burst.payloads.size(); }
  void on_outcome(const OutboundMessage&, Outcome) override { ++ended; }
  void release_frame(std::uintptr_t) override {}
  void on_link_state(NodeId, LinkState) override {}
  const Kernels& kernels() const override { return chosen; }
  AeadLibrary* aead() override { return library.get(); }
  const KernelsRequest request = kernels_request("auto");
  const Kernels& chosen = *choose_kernels(request.wanted, request.source).value();
  const std::unique_ptr<AeadLibrary> library = make_ipsec_mb();
  std::uint64_t ended = 0;
};

LinkConfig link_config(std::uint16_t self, std::uint16_t peer, std::uint32_t frame_bytes,
                       bool encrypts) {
  LinkConfig config;
  config.self = NodeId{self};
  config.peer = NodeId{peer};
  config.frame_bytes_max = frame_bytes;
  config.encrypts = encrypts;
  return config;
}

struct Bench {
  Bench(std::uint32_t size, std::uint32_t frame_bytes, bool encrypts)
      : message_bytes(size),
        arena(512 * 1024),
        frames(kFrames, std::vector<std::byte>(frame_bytes)),
        sender(link_config(1, 2, frame_bytes, encrypts), sender_sink, Prng{1}, now),
        receiver(link_config(2, 1, frame_bytes, encrypts), receiver_sink, Prng{2}, now) {
    if (!encrypts) return;
    const LinkSecret secret{.bytes = {}, .id = 2};
    sender.install_secret(secret, true, now);
    receiver.install_secret(secret, true, now);
  }

  // Carries what `from` has to say to `to`, untimed.
  bool carry(Link& from, Link& to) {
    bool any = false;
    while (std::size_t bytes = from.poll_frame(now, frames[0])) {
      ReceivedFrame frame{.bytes = {frames[0].data(), bytes}};
      to.on_frame(frame, now);
      any = true;
    }
    return any;
  }

  bool connect() {
    for (int i = 0; i < 100'000 && sender.backpressure(Priority{1}) != Backpressure::kNone; ++i) {
      step();
    }
    for (int i = 0; i < 1'000; ++i) step();
    return sender.state() == LinkState::kUp;
  }

  void step() {
    now = now + microseconds(10);
    sender.on_time(now);
    receiver.on_time(now);
    while (carry(sender, receiver) || carry(receiver, sender)) {
    }
  }

  // Offers a burst and packs it; only this is timed. Returns the messages packed.
  std::uint32_t build(std::uint32_t count) {
    const std::uint64_t start = __rdtsc();
    std::uint32_t offered = 0;
    while (offered < count) {
      const std::uint32_t part = std::min<std::uint32_t>(count - offered, kOfferBurst);
      for (std::uint32_t i = 0; i < part; ++i) {
        if (next + message_bytes > arena.size()) next = 0;
        offers[i] = {.to = NodeId{2},
                     .type = MessageType{7},
                     .priority = Priority{1},
                     .length = message_bytes,
                     .payload = arena.data() + next};
        next += (message_bytes + 63) & ~63u;
      }
      SendResult refusal = SendResult::kAccepted;
      const std::uint32_t taken = sender.offer_burst({offers.data(), part}, refusal);
      offered += taken;
      if (taken < part) break;
    }
    built = 0;
    while (built < kFrames) {
      sizes[built] = sender.poll_frame(now, frames[built]);
      if (sizes[built] == 0) break;
      ++built;
    }
    cycles += __rdtsc() - start;
    return offered;
  }

  void absorb() {
    const std::uint64_t start = __rdtsc();
    for (std::size_t i = 0; i < built; ++i) {
      ReceivedFrame frame{.bytes = {frames[i].data(), sizes[i]}};
      receiver.on_frame(frame, now);
    }
    receive_cycles += __rdtsc() - start;
    step();
  }

  static constexpr std::size_t kFrames = 64;
  static constexpr std::uint32_t kOfferBurst = 32;  // as endpoints do
  Nanos now = seconds(1);
  std::uint32_t message_bytes;
  std::vector<std::byte> arena;
  std::vector<std::vector<std::byte>> frames;
  std::array<std::size_t, kFrames> sizes{};
  std::array<OutboundMessage, kOfferBurst> offers;
  std::size_t built = 0, next = 0;
  std::uint64_t cycles = 0, receive_cycles = 0;
  Sink sender_sink, receiver_sink;
  Link sender, receiver;
};

}  // namespace

int main(int argc, char** argv) {
  std::uint32_t size = 1'024, frame_bytes = 8'972;
  double run_seconds = 1;
  bool encrypts = false;
  args::App app{"Cycles a message to batch, copy and checksum messages into frames"};
  app.add_option("--size", size, "message bytes")->capture_default_str();
  app.add_option("--frame-bytes", frame_bytes, "header to trailer")
      ->capture_default_str()
      ->check(args::range(kFrameBytesMaxLeast, std::uint32_t{kFrameBytesMax}));
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  app.add_flag("--encrypt", encrypts, "encrypt frames instead of checksumming them");
  if (const auto code = parse_command_line(app, argc, argv)) return *code;

  Bench bench{size, frame_bytes, encrypts};
  if (!bench.connect()) return perf::fail("the two links did not come up");
  if (const std::uint32_t most = bench.sender.message_bytes_max(); size > most) {
    return perf::fail("in such frames, messages have at most " + std::to_string(most) + " bytes");
  }
  // A burst that fills about half the frames, at most 1,024 messages.
  const std::uint32_t burst = std::max(1u, std::min(1'024u, 32 * frame_bytes / (size + 16)));
  std::uint64_t messages = 0;
  for (int warm = 0; warm < 100; ++warm) bench.build(burst), bench.absorb();
  bench.cycles = bench.receive_cycles = 0;
  const std::uint64_t ended_before = bench.sender_sink.ended;
  perf::microbenchmark(run_seconds, [&] {
    for (int i = 0; i < 16; ++i) {
      messages += bench.build(burst);
      bench.absorb();
    }
  });
  const auto count = static_cast<double>(messages);
  perf::print_result({{"value", static_cast<double>(bench.cycles) / count},
                      {"receive_cycles", static_cast<double>(bench.receive_cycles) / count}});
  const bool is_whole = bench.sender_sink.ended - ended_before == messages;
  return is_whole ? 0 : perf::fail("some messages have no outcome");
}
