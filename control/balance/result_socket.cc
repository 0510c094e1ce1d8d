#include "control/balance/result_socket.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <map>
#include <span>

#include "control/rpc/peer_check.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad::control {
namespace {

// The most in one row of a report. Rows with higher numbers are left out.
constexpr std::uint32_t kRequestsMax = 100'000'000;
constexpr std::uint64_t kSumMax = std::uint64_t{1} << 60;
constexpr std::uint64_t kDecisionsMax = std::uint64_t{1} << 40;

bool is_report(const host::BalanceReport& report, std::size_t bytes) {
  return bytes >= host::BalanceReport::bytes_with(0) && report.magic == host::kBalanceMagic &&
         report.version == host::kBalanceReportVersion &&
         report.count <= host::BalanceReport::kRowsMax &&
         bytes == host::BalanceReport::bytes_with(report.count);
}

bool is_plausible(const host::BalanceReport::Row& row) {
  return row.successes <= kRequestsMax && row.failures <= kRequestsMax &&
         row.latency_ns <= kSumMax && row.line <= kSumMax;
}

}  // namespace

absl::Status ResultSocket::listen(const std::string& path, const std::string& group,
                                  std::string& warning) {
  auto listener = UnixListener::open(path, {.group = group});
  if (!listener.ok() && !group.empty()) {
    warning = std::string(listener.status().message());
    listener = UnixListener::open(path, {});
  }
  if (!listener.ok()) return listener.status();
  listener_ = *std::move(listener);
  return absl::OkStatus();
}

void ResultSocket::accept_programs() {
  // Linux makes a whole socket before it finds that nobody waits.
  pollfd waiting{listener_.get(), POLLIN, 0};
  while (::poll(&waiting, 1, 0) > 0) {
    FileDescriptor socket{
        ::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC)};
    if (!socket.valid()) return;
    const auto peer = identify_peer(socket.get());
    if (!peer) continue;
    const auto own = static_cast<std::size_t>(std::ranges::count(
        programs_, peer->user, [](const Program& program) { return program.user; }));
    // A user may have as many as a node can attach, and still keeps no other user out.
    if (programs_.size() >= 2 * kEndpointsMax || own >= kEndpointsMax) continue;
    programs_.push_back({.socket = std::move(socket), .user = peer->user});
  }
}

bool ResultSocket::read(const Program& program, Balancer& balancer) {
  std::map<std::pair<std::uint32_t, std::uint64_t>, RequestResults> sums;  // by place and key
  host::BalanceReport report;
  bool is_there = true;
  for (int i = 0; i < host::BalanceReport::kBurstMax; ++i) {
    const ReceivedBytes received =
        receive_bytes(program.socket.get(), std::as_writable_bytes(std::span{&report, 1}), {});
    if (received.result == SocketResult::kAgain) break;
    is_there = received.result == SocketResult::kDone && is_report(report, received.size);
    if (!is_there) break;
    for (const host::BalanceReport::Row& row : std::span(report.rows).first(report.count)) {
      if (!is_plausible(row)) continue;
      RequestResults& sum = sums[{row.place, row.key}];
      sum.add({.successes = row.successes,
               .failures = row.failures,
               .latency_ns = static_cast<double>(row.latency_ns),
               .line = static_cast<double>(row.line)});
      sum.failures_in_row = row.failures_in_row;  // the program's latest word
    }
    for (std::size_t k = 0; k < decisions_.size(); ++k) {
      if (report.decisions[k] <= kDecisionsMax) decisions_[k] += report.decisions[k];
    }
  }
  const Reporter reporter{.user = program.user, .is_trusted = is_owner(program.user)};
  for (const auto& [member, sum] : sums) {
    const auto [place, key] = member;
    if (place < host::kNodePlaces) {
      balancer.services().add_results(reporter, place, key, sum);
    } else if (place - host::kNodePlaces < kNodesMax) {
      balancer.add_results(reporter, place - host::kNodePlaces, sum);
    }
  }
  return is_there;
}

void ResultSocket::poll(Balancer& balancer) {
  accept_programs();
  std::erase_if(programs_, [&](const Program& program) { return !read(program, balancer); });
}

}  // namespace ringroad::control
