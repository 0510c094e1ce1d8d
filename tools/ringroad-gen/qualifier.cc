#include "tools/ringroad-gen/qualifier.h"

#include <signal.h>

#include <algorithm>
#include <fstream>
#include <iostream>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "dataplane/core/frame_sizes.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/stop_signals.h"
#include "tools/ringroad-gen/complaint.h"

namespace ringroad::gen {
namespace {

constexpr std::initializer_list<std::uint32_t> kSizes = {64, 256, 1'024, 4'096, 16'384, 65'536};
constexpr std::initializer_list<std::uint32_t> kQuickSizes = {64, 1'024, 16'384};
// RFC 2544, section 9.1. Its 64 bytes do not hold our headers.
constexpr std::initializer_list<std::uint32_t> kFrames = {128, 256, 512, 1'024, 1'280, 1'518};
constexpr std::initializer_list<std::uint32_t> kQuickFrames = {128, 256};
constexpr Nanos kQuickTotal = seconds(60), kQuickTrial = seconds(1);
constexpr Nanos kQuickFrameTrial = milliseconds(500);
constexpr Nanos kWarmupMost = seconds(1);
// The time that a trial may take beside its duration: warm-up, late messages, outcomes, the last
// report.
constexpr Nanos kTrialBeside = seconds(20);

QualificationPlan plan_of(const Options& options, const LinkFacts& link,
                          std::uint32_t message_bytes_max) {
  const QualifyOptions& wanted = options.qualify;
  QualificationPlan plan;
  plan.sizes = wanted.sizes;
  if (plan.sizes.empty()) {
    plan.sizes = wanted.is_quick ? kQuickSizes : kSizes;
    std::erase_if(plan.sizes, [&](std::uint32_t bytes) { return bytes > message_bytes_max; });
  }
  plan.frames = wanted.is_quick ? kQuickFrames : kFrames;
  plan.frame_overhead = frame_overhead(link);
  if (wanted.is_quick) {
    plan.trial = kQuickTrial;
    plan.frame_trial = kQuickFrameTrial;
    plan.total = kQuickTotal;
    plan.resolution = 0.05;
  }
  if (wanted.trial > Nanos{}) plan.trial = plan.frame_trial = wanted.trial;
  if (wanted.soak > Nanos{}) {
    plan.soak = wanted.soak;
    plan.total = Nanos{};
  }
  return plan;
}

QualifyFacts facts_of(const Options& options, const RunFacts& run, const Surroundings& node) {
  QualifyFacts facts{.run = run, .link = node.link, .measured = options.limits};
  if (options.qualify.link_bits_per_s > 0) facts.link.bits_per_s = options.qualify.link_bits_per_s;
  return facts;
}

std::uint64_t risen(std::uint64_t before, std::uint64_t now) { return now - std::min(now, before); }

using Cards = absl::StatusOr<std::vector<CardReading>>;
Cards cards_risen(const Cards& before, Cards now) {
  if (!before.ok()) return before;
  if (!now.ok()) return now;
  for (CardReading& card : *now) card = risen_since(*before, card);
  return now;
}

// All trials are bound to the same types. This one is never begun.
std::vector<Role::Binding> bindings_of(const absl::StatusOr<TrafficPlan>& plan) {
  return plan.ok() ? TrafficRole{plan->role}.bindings() : std::vector<Role::Binding>{};
}

}  // namespace

Qualifier::Qualifier(const Options& options, const RunFacts& run, Host& host)
    : options_(options),
      host_(host),
      facts_(facts_of(options_, run, host_.node())),
      qualification_(plan_of(options_, facts_.link, host_.node().message_bytes_max)),
      role_(facts_.peer(), bindings_of(plan({.bytes = kStampBytes, .duration = seconds(1)}))) {}

Qualifier::~Qualifier() {
  has_ended_ = true;
  if (thread_.joinable()) thread_.join();
}

void Qualifier::start() {
  started_ = monotonic_now();
  thread_ = std::thread([this] { conduct(); });
}

void Qualifier::conduct() {
  std::cout << qualify_heading(facts_) << std::flush;
  if (wait_for_link()) {
    const auto cards_before = host_.cards();
    const Nanos begin = monotonic_now();
    while (const auto trial = qualification_.next(monotonic_now() - begin)) {
      const auto result = run(*trial);
      if (!result) break;
      qualification_.on_result(*trial, *result);
      std::cout << row_text(trial_progress(monotonic_now() - begin, *trial, *result)) << std::flush;
    }
    facts_.cards = cards_risen(cards_before, host_.cards());
  }
  role_.stop();
  host_.stop();
}

// Between two looks.
void Qualifier::nap() {
  constexpr timespec kNap{0, 2'000'000};
  const sigset_t signals = block_stop_signals();
  if (sigtimedwait(&signals, nullptr, &kNap) <= 0) return;
  if (std::exchange(is_interrupted_, true)) return host_.stop();
  complain("interrupted; what is in flight comes in first");
}

void Qualifier::give_up(int code, const std::string& why) {
  code_ = code;
  faults_.push_back(why);
}

bool Qualifier::wait_for_link() {
  while (!role_.is_connected()) {
    if (has_ended_ || is_interrupted_) return false;
    if (monotonic_now() - started_ > options_.connect_timeout) {
      give_up(kExitUnreachable,
              absl::StrCat("the link to node ", facts_.peer().value,
                           " did not come up within --connect-timeout; look at: the peer's "
                           "dataplane, its address in /cluster_nodes, the medium between them"));
      return false;
    }
    nap();
  }
  return true;
}

absl::StatusOr<TrafficPlan> Qualifier::plan(const Trial& trial) const {
  Options wanted = options_;
  wanted.mode = Mode::kRun;
  wanted.sizes = SizeMix{trial.bytes};
  wanted.rate_per_s = trial.rate_per_s;
  wanted.count = trial.messages;
  wanted.duration = trial.duration;
  if (trial.messages == 0) wanted.warmup = std::min(trial.duration / 10, kWarmupMost);
  auto made = plan_traffic(wanted, host_.node());
  if (!made.ok()) return made;
  if (trial.messages > 0) {
    // A burst waits for none of its own slots.
    SourceConfig& source = *made->role.source;
    source.slots_max = static_cast<std::uint32_t>(trial.messages);
    source.arena_bytes = trial.messages * (trial.bytes + kCacheLineBytes);
  }
  return made;
}

std::optional<TrialResult> Qualifier::run(const Trial& trial) {
  auto made = plan(trial);
  if (!made.ok()) {
    give_up(kExitUsage, std::string{made.status().message()});
    return std::nullopt;
  }
  if (!host_.set_alone(facts_.peer(), trial.frame_bytes > 0)) {
    give_up(kExitTimedOut, "the node's loop did not answer within a second");
    return std::nullopt;
  }
  traffic_ = std::make_unique<TrafficRole>(std::move(made->role));
  const PathCounts before = host_.counts(facts_.peer());
  const std::uint64_t downs_before = role_.link_downs();
  const Nanos until = monotonic_now() + trial.duration + kTrialBeside;
  role_.begin(*traffic_);
  while (!role_.is_idle()) {
    if (has_ended_) return std::nullopt;
    if (is_interrupted_) traffic_->stop();
    if (monotonic_now() > until) {
      give_up(kExitTimedOut, "a trial did not end in time: messages have no outcome");
      return std::nullopt;
    }
    nap();
  }
  if (is_interrupted_) return std::nullopt;
  const auto snapshot = std::make_unique<Snapshot>();
  traffic_->snapshot(*snapshot);
  const PathCounts now = host_.counts(facts_.peer());
  if (facts_.link.bits_per_s == 0) facts_.link.bits_per_s = now.bits_per_s;
  TrialResult result;
  result.summary = summarize(*snapshot, made->facts, Nanos{});
  if (qualification_.trials() == 0 && !result.summary.by_receiver) {
    give_up(kExitUnreachable, absl::StrCat("nothing reports from node ", facts_.peer().value,
                                           "; start there: ringroad gen sink"));
    return std::nullopt;
  }
  const auto& refused = snapshot->send.refused;
  result.refusals = std::accumulate(refused.begin(), refused.end(), std::uint64_t{});
  result.frames_lost = risen(before.frames_lost, now.frames_lost);
  // A port that went down and came back has changed twice.
  result.link_downs = std::max(risen(downs_before, role_.link_downs()),
                               (risen(before.port_changes, now.port_changes) + 1) / 2);
  if (now.path_frame_bytes > 0) {
    result.whole_bytes_max =
        std::min(whole_bytes_max(now.path_frame_bytes, facts_.link.trailer_bytes),
                 host_.node().message_bytes_max);
  }
  return result;
}

int Qualifier::finish(const absl::Status& traffic) {
  has_ended_ = true;
  if (thread_.joinable()) thread_.join();
  if (!traffic.ok()) give_up(kExitFailed, std::string{traffic.message()});
  if (is_interrupted_) give_up(kExitFailed, "interrupted before the end");
  std::vector<std::string> faults = qualification_.faults();
  faults.insert(faults.end(), faults_.begin(), faults_.end());
  const Result result =
      qualify_result(qualification_, facts_, faults, seconds_between(started_, monotonic_now()));
  if (qualification_.trials() > 0) {
    std::cout << table_text(result) << std::flush;
  } else {
    for (const std::string& fault : faults) complain(fault);
  }
  const int written = write_json(result);
  if (code_ != kExitOk) return code_;
  if (qualification_.messages_damaged() > 0) return kExitUnverified;
  return faults.empty() ? written : kExitFailed;
}

int Qualifier::write_json(const Result& result) const {
  const std::string& path = options_.qualify.json_path;
  if (path.empty()) return kExitOk;
  std::ofstream file{path};
  if (file << json_text(result) << std::flush) return kExitOk;
  complain(absl::StrCat("--json: \"", path, "\" cannot be written"));
  return kExitFailed;
}

}  // namespace ringroad::gen
