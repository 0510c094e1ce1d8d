// A long test of what encrypted links promise:
//
//   - no key and nonce close two frames, in however many sessions, under however many secrets;
//   - a frame that came before, was changed, cut or made by somebody else is refused, and changes
//     nothing: a pair of links that never sees such frames goes on sending the same as one that
//     does.
//
//   sealed_sim [--frames N] [--seed S]
//
// N frames are closed, a session for each 1,000 and a secret for each 10,000; half of the frames
// are in the last session, in which keys follow each other. Then N false ones are sent. Ten
// million frames take 80 MB. Output is TAP.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <string>
#include <tuple>

#include "dataplane/aead/libraries.h"
#include "dataplane/system/command_line.h"
#include "tests/sim/link/nonce_ledger.h"
#include "tests/sim/link/sealed_pair.h"
#include "tests/unit/core/frame_records.h"

namespace ringroad::sim {
namespace {

constexpr std::uint64_t kFramesASession = 500;

// An error, or nothing.
std::string close_frames(std::uint64_t frames, std::uint64_t seed) {
  // Under one key these numbers differ as the nonces do: the first 4 bytes are always the same. Two
  // frames of different keys have the same number once in 400,000 whole runs.
  std::vector<std::uint64_t> closed;
  closed.reserve(frames + 10'000);
  NotingLibrary library([&closed](std::uint64_t key, const AeadNonce& nonce) {
    std::uint64_t last;
    std::memcpy(&last, nonce.data() + nonce.size() - sizeof last, sizeof last);
    closed.push_back(key ^ last);
  });
  SealedPair pair(library, kFramesASession, seed);
  const auto exchange = [&pair] {
    pair.speak();
    for (std::size_t from = 0; from < 2; ++from) {
      for (const Frame& frame : pair.wire()[from]) (void)pair.receive(1 - from, frame);
    }
  };
  while (pair.sessions() < frames / (2 * kFramesASession)) exchange();
  pair.stream();
  while (closed.size() < frames) exchange();
  std::printf("# %zu frames closed, %" PRIu64 " sessions, %" PRIu64 " secrets\n", closed.size(),
              pair.sessions(), pair.secrets());
  std::ranges::sort(closed);
  return std::ranges::adjacent_find(closed) == closed.end() ? "" : "a key and nonce came twice";
}

// Makes frames that no end may take, from those that it took and the one on its way to it.
class Forger {
 public:
  Forger(AeadLibrary& library, std::uint64_t seed)
      : prng_(seed),
        foreign_seal_(library, best_kernels(), AeadSuite::kAes256Gcm, kFrameBytesMaxLeast) {
    foreign_seal_.install({.bytes = {}, .id = 2}, true);
  }

  // Stays until the next call.
  const Frame& forge(std::size_t to, const Frame& coming) {
    const bool has_taken = !taken_[0].empty() && !taken_[1].empty();
    kind_ = has_taken ? prng_.below(6) : 2 + prng_.below(4);
    switch (kind_) {
      case 0:
        return frame_ = pick(taken_[to]);
      case 1:
        return frame_ = pick(taken_[1 - to]);
      case 2:
        return frame_ = close_with_foreign_key(load_record<FrameHeader>(coming.data()));
      case 3:
        return frame_ = close_plainly(load_record<FrameHeader>(coming.data()));
      default:
        frame_ = has_taken && prng_.below(2) == 0 ? pick(taken_[to]) : coming;
        kind_ == 4 ? cut() : change();
        return frame_;
    }
  }
  const char* kind() const {
    static constexpr const char* kKinds[] = {
        "that came before", "that it sent itself",         "closed with another secret",
        "that is plain",    "of which the end is missing", "of which a byte was changed"};
    return kKinds[kind_];
  }
  // Hellos may come again.
  void on_taken(std::size_t by, const Frame& frame) {
    if (!SealedPair::is_sealed(frame)) return;
    if (taken_[by].size() < kTakenMax) {
      taken_[by].push_back(frame);
    } else {
      taken_[by][prng_.below(kTakenMax)] = frame;
    }
  }

 private:
  static constexpr std::size_t kTakenMax = 1'000;

  const Frame& pick(const std::vector<Frame>& frames) { return frames[prng_.below(frames.size())]; }

  // Would end the session.
  Frame close_with_foreign_key(FrameHeader header) {
    Frame frame(kFrameHeaderBytes + kRecordSlotBytes + kAeadTagBytes);
    header.kind = static_cast<std::uint8_t>(FrameKind::kData);
    header.record_slots = 1;
    header.packet_number += 1 + prng_.below(100);
    header.frame_bytes = static_cast<std::uint32_t>(frame.size());
    std::byte* const place = foreign_seal_.place(frame.data());
    store_record(place, header);
    store_record(place + kFrameHeaderBytes, CloseRecord{});
    foreign_seal_.close(frame, {});
    return frame;
  }
  Frame close_plainly(FrameHeader header) {
    header.kind = static_cast<std::uint8_t>(FrameKind::kData);
    header.key_epoch = 0;
    header.packet_number += 1 + prng_.below(100);
    return test::frame_of(header, "", CloseRecord{});
  }
  void cut() {
    frame_.resize(prng_.below(frame_.size()));
    if (frame_.size() < kFrameHeaderBytes || prng_.below(2) == 0) return;
    auto header = load_record<FrameHeader>(frame_.data());
    header.frame_bytes = static_cast<std::uint32_t>(frame_.size());
    store_record(frame_.data(), header);
  }
  void change() { frame_[prng_.below(frame_.size())] ^= std::byte(1 + prng_.below(255)); }

  Prng prng_;
  AeadSeal foreign_seal_;
  std::array<std::vector<Frame>, 2> taken_;  // by receiver
  Frame frame_;
  std::uint64_t kind_ = 0;
};

bool is_same(const LinkStatistics& one, const LinkStatistics& other) {
  const auto all = [](const LinkStatistics& each) {
    return std::tie(each.frames_received, each.frame_bytes_received, each.messages_received,
                    each.duplicate_messages, each.fragments_refused, each.beyond_window,
                    each.held_frames_full, each.sessions);
  };
  return all(one) == all(other);
}

// An error, or nothing.
std::string send_false_frames(std::uint64_t frames, std::uint64_t seed) {
  constexpr std::uint64_t kFalseForATrueOne = 50;
  const auto library = make_ipsec_mb();
  SealedPair attacked(*library, kFramesASession / 10, seed);
  SealedPair undisturbed(*library, kFramesASession / 10, seed);
  Forger forger(*library, seed + 1);
  std::uint64_t count = 0;
  while (count < frames) {
    attacked.speak();
    undisturbed.speak();
    if (attacked.wire() != undisturbed.wire()) return "false frames changed what a link sends";
    for (std::size_t to = 0; to < 2; ++to) {
      for (const Frame& frame : attacked.wire()[1 - to]) {
        for (std::uint64_t i = 0; i < kFalseForATrueOne; ++i, ++count) {
          if (attacked.receive(to, forger.forge(to, frame)) == FrameError::kNone) {
            return std::string("a link took a frame ") + forger.kind();
          }
        }
        const FrameError error = attacked.receive(to, frame);
        if (error != undisturbed.receive(to, frame)) return "a true frame was met otherwise";
        if (error == FrameError::kNone) forger.on_taken(to, frame);
      }
      if (!is_same(attacked.link(to).statistics(), undisturbed.link(to).statistics())) {
        return "false frames were counted as true ones";
      }
    }
  }
  std::printf("# %" PRIu64 " false frames, %" PRIu64 " sessions, %" PRIu64 " secrets\n", count,
              attacked.sessions(), attacked.secrets());
  return "";
}

bool report(int number, const char* promise, const std::string& error) {
  if (!error.empty()) std::printf("# %s\n", error.c_str());
  std::printf("%s %d - %s\n", error.empty() ? "ok" : "not ok", number, promise);
  std::fflush(stdout);
  return error.empty();
}

}  // namespace
}  // namespace ringroad::sim

int main(int argc, char** argv) {
  using namespace ringroad::sim;
  std::uint64_t frames = 1'000'000, seed = 1;
  ringroad::args::App app{"Encrypted links, at length"};
  app.add_option("--frames", frames, "true ones, and then false ones")->capture_default_str();
  app.add_option("--seed", seed, "what all follows from")->capture_default_str();
  if (const auto code = ringroad::parse_command_line(app, argc, argv)) return *code;

  std::printf("1..2\n");
  const bool is_unique = report(1, "no key and nonce close two frames", close_frames(frames, seed));
  const bool is_safe =
      report(2, "false frames are refused and change nothing", send_false_frames(frames, seed));
  return is_unique && is_safe ? 0 : 1;
}
