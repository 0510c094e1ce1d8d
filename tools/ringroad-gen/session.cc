#include "tools/ringroad-gen/session.h"

#include <signal.h>

#include <algorithm>
#include <filesystem>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/stop_signals.h"
#include "tools/ringroad-gen/complaint.h"
#include "tools/ringroad-gen/hgrm.h"
#include "tools/ringroad-gen/traffic_result.h"

namespace ringroad::gen {

void Session::start() {
  started_ = monotonic_now();
  say(heading());
  thread_ = std::thread([this] {
    const sigset_t signals = block_stop_signals();
    while (!has_ended_) {
      const timespec tick{0, until_tick(monotonic_now()).count};
      if (sigtimedwait(&signals, nullptr, &tick) > 0) on_signal();
      on_tick(monotonic_now());
    }
  });
}

// A long run may end a hundredth late. With a tick each 10 ms, 128 generators took 15 % of a CPU.
Nanos Session::until_tick(Nanos now) const {
  constexpr Nanos kLeast = milliseconds(10), kMost = milliseconds(100);
  if (running_since_ == Nanos{} || signals_ != 0) return kLeast;
  return std::clamp(std::min((now - running_since_) / 100, next_line_ - now), kLeast, kMost);
}

void Session::on_signal() {
  if (++signals_ > 1) return stop_traffic_();
  if (options_.mode != Mode::kSink) complain("interrupted; what is in flight comes in first");
  role_.stop();
}

void Session::on_tick(Nanos now) {
  if (role_.done()) return stop_traffic_();
  if (running_since_ == Nanos{}) {
    // Nothing is measured yet, so looking often disturbs nothing.
    if (!read()) return;
    if (!has_begun()) return await_begin(now - started_);
    running_since_ = now;
    cpu_at_start_ns_ = process_cpu_ns();
    next_line_ = now + seconds(1);
    (void)take_line(0);
    return;
  }
  if (options_.mode == Mode::kSink && options_.has_duration &&
      now - running_since_ >= options_.duration) {
    role_.stop();
  }
  if (now < next_line_ || has_ended_) return;
  next_line_ = next_line_ + seconds(1);
  ++lines_;
  if (!options_.quiet && read()) say(row_text(take_line(lines_)));
}

void Session::await_begin(Nanos waited) {
  if (waited > options_.connect_timeout) {
    has_timed_out_ = true;
    role_.stop();
  } else if (waited > seconds(1) && !said_waiting_) {
    said_waiting_ = true;
    complain(options_.mode == Mode::kConsensus ? "waiting for a leader"
                                               : "waiting for the links to come up");
  }
}

// Progress: on stdout, or on stderr with --json.
void Session::say(const std::string& text) const {
  std::ostream& out = options_.json ? std::cerr : std::cout;
  out << text << std::flush;
}

bool Session::tell(const Result& result) const {
  say(table_text(result));
  if (options_.json) std::cout << json_text(result) << std::flush;
  if (options_.hdr_file == nullptr) return true;
  std::error_code no_plain_file;  // a pipe has nothing to empty
  std::filesystem::resize_file(options_.hdr_path, 0, no_plain_file);
  *options_.hdr_file << write_hgrm(result.latency);
  if (options_.hdr_file->flush()) return true;
  complain(absl::StrCat("--hdr: \"", options_.hdr_path, "\" cannot be written"));
  return false;
}

int Session::finish(const absl::Status& traffic) {
  has_ended_ = true;
  thread_.join();
  const Nanos now = monotonic_now();
  if (running_since_ == Nanos{}) running_since_ = now;  // it ended before it was looked at
  const auto wall_ns = static_cast<double>((now - running_since_).count);
  const double cpu_share =
      wall_ns > 0 ? static_cast<double>(process_cpu_ns() - cpu_at_start_ns_) / wall_ns : 0;
  if (!traffic.ok()) complain(std::string{traffic.message()});
  if (absl::IsUnavailable(traffic)) {
    complain("the dataplane went away during the run: the figures are of what came before");
  }
  const int code = conclude(cpu_share);
  return traffic.ok() ? code : kExitFailed;
}

std::string TrafficSession::heading() const { return traffic_heading(facts_); }

bool TrafficSession::has_begun() const {
  return (facts_.mode == Mode::kSink ? now_.at : now_.measured_from) != Nanos{};
}

Figures TrafficSession::take_line(std::uint64_t second) {
  const Summary interval = summarize_interval(before_, now_, facts_);
  before_ = now_;
  return traffic_progress(second, interval);
}

int TrafficSession::conclude(double cpu_share) {
  role_.snapshot(now_);
  if (has_timed_out()) {
    complain(
        "the peers' links did not come up within --connect-timeout; look at: the peers' "
        "dataplanes, their addresses in /cluster_nodes, the medium between them");
    return kExitUnreachable;
  }
  if (!has_begun()) return kExitOk;
  Summary total = summarize(now_, facts_, running_since());
  total.cpu_share = cpu_share;
  if (!tell(traffic_result(total, facts_))) return kExitFailed;
  if (total.no_receiver > 0 && total.received == 0) return kExitUnreachable;
  if (!total.is_clean()) return kExitUnverified;
  if (facts_.mode != Mode::kRun || was_cut_off()) return kExitOk;
  const bool is_open = total.unresolved > 0 || (total.by_receiver && total.reports_missing);
  return is_open ? kExitTimedOut : kExitOk;
}

}  // namespace ringroad::gen
