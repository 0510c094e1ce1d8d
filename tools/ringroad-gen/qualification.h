// Which trials qualify a path, and what they say of it. For each size of message: as fast as
// possible, then the search for the highest rate without loss (RFC 2544), latency at parts of that
// rate, and the longest burst. Then the highest rate for each size of frame. At the end a soak.
// Pure: the time is an argument, trials go out, results come in; who runs them is qualifier.h's
// business.
//
// Small messages share frames, so their rates say little of how many frames a card takes. By size
// of frame, each message has a frame to itself, which it fills.
//
// Messages are reliable: what a path loses is sent again. So a rate counts as carried when no frame
// was lost, as far as the node tells, and messages did not arrive later and later.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tools/ringroad-gen/summary.h"
#include "tools/ringroad-gen/threshold_search.h"

namespace ringroad::gen {

enum class TrialKind : std::uint8_t { kFastest, kRate, kLoad, kBurst, kSoak };
const char* name_of(TrialKind kind);

struct Trial {
  TrialKind kind = TrialKind::kFastest;
  std::uint32_t bytes = 0;         // payload of each message
  std::uint32_t frame_bytes = 0;   // of the frame that each one has to itself; 0: they share
  std::uint64_t rate_per_s = 0;    // 0: as fast as possible
  std::uint64_t messages = 0;      // of a burst; 0: no limit
  std::uint32_t load_percent = 0;  // the part of the throughput found that `rate_per_s` is
  Nanos duration{};
};

struct TrialResult {
  Summary summary;
  std::uint64_t refusals = 0;     // times that the node had no room for a message
  std::uint64_t frames_lost = 0;  // and sent again
  std::uint64_t link_downs = 0;
  // The longest message that fits a frame of this path. 0: messages can't have frames to
  // themselves.
  std::uint32_t whole_bytes_max = 0;
};

enum class TrialEnd : std::uint8_t {
  kCarried,
  kDamaged,     // messages were lost, duplicated, reordered or corrupt
  kFramesLost,  // the link had to send again
  kRefused,     // the node had no room for a burst
  kBehind,      // more came than the path carries
};
const char* name_of(TrialEnd end);
TrialEnd judge(const Trial& trial, const TrialResult& result);

struct LoadFinding {
  std::uint32_t percent = 0;
  std::uint64_t rate_per_s = 0;
  LatencyKind latency_kind = LatencyKind::kNone;
  Histogram latency;
};

struct SizeFinding {
  std::uint32_t bytes = 0;
  std::uint32_t frame_bytes = 0;  // as in Trial; with it there are no loads and no burst
  std::uint64_t msgs_per_s = 0;   // the highest rate without loss; 0: none was found
  std::vector<LoadFinding> loads = {};
  std::uint64_t burst_messages = 0;
  bool burst_is_bounded = false;  // a longer one failed
};

struct SoakFinding {
  Trial trial;
  TrialEnd end = TrialEnd::kCarried;
  TrialResult result;
};

struct QualificationPlan {
  std::vector<std::uint32_t> sizes;  // payload bytes
  // Bytes of frames. Those that the path allows are tried, and then its longest.
  std::vector<std::uint32_t> frames = {};
  std::uint32_t frame_overhead = 0;  // bytes of each frame that are not its message's payload
  Nanos trial = seconds(5);
  Nanos frame_trial = seconds(5);
  Nanos soak = seconds(3'600);
  Nanos total{};  // of everything: the soak takes what is left of it; 0: `soak` holds
  double resolution = 0.02;
};

class Qualification {
 public:
  explicit Qualification(const QualificationPlan& plan);

  // The next trial; none when all is known. `elapsed`: since the first one began.
  std::optional<Trial> next(Nanos elapsed) const;
  // The result of next()'s latest trial.
  void on_result(const Trial& trial, const TrialResult& result);

  // By size of message, and by size of frame.
  std::span<const SizeFinding> sizes() const { return std::span(sizes_).first(plan_.sizes.size()); }
  std::span<const SizeFinding> frames() const {
    return std::span(sizes_).subspan(plan_.sizes.size());
  }
  const std::optional<SoakFinding>& soak() const { return soak_; }
  std::uint32_t trials() const { return trials_; }
  std::uint64_t messages_damaged() const { return messages_damaged_; }
  std::uint64_t link_downs() const { return link_downs_; }
  // Why the path fails, a sentence each. Empty: it has passed, as far as it was tried.
  std::vector<std::string> faults() const;

 private:
  Trial trial_of(const SizeFinding& size) const;
  std::optional<Trial> soak_trial(Nanos elapsed) const;
  void begin_size();
  void add_frames(std::uint32_t whole_bytes_max);
  void begin_rates(const Summary& fastest);
  void begin_bursts(std::uint32_t bytes);

  QualificationPlan plan_;
  std::vector<SizeFinding> sizes_;        // of messages, then of frames
  std::size_t size_ = 0;                  // the one being tried
  TrialKind step_ = TrialKind::kFastest;  // of it
  ThresholdSearch search_{SearchPlan{}};  // of its rate, then of its burst
  std::optional<SoakFinding> soak_;
  std::uint32_t trials_ = 0;
  std::uint64_t messages_damaged_ = 0;
  std::uint64_t link_downs_ = 0;
};

}  // namespace ringroad::gen
