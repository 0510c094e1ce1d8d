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

// The most in one report about a node. Higher numbers are refused.
constexpr std::uint64_t kRequestsMax = 1'000'000'000;
constexpr std::uint64_t kLatencySumMax = std::uint64_t{1} << 60;

bool is_report(const host::BalanceReport& report) {
  return report.magic == host::kBalanceMagic && report.version == host::kBalanceReportVersion;
}

// Counts only grow. Nothing: they did not, or by more than can be.
std::uint64_t growth(std::uint64_t before, std::uint64_t after, std::uint64_t most) {
  return after >= before && after - before <= most ? after - before : 0;
}

RequestResults results_between(const host::BalanceReport::Node& before,
                               const host::BalanceReport::Node& after) {
  const std::uint64_t successes = growth(before.successes, after.successes, kRequestsMax);
  const std::uint64_t failures = growth(before.failures, after.failures, kRequestsMax);
  return {
      .successes = static_cast<std::uint32_t>(successes),
      .failures = static_cast<std::uint32_t>(failures),
      .failures_in_row = static_cast<std::uint32_t>(std::min(after.failures_in_row, kRequestsMax)),
      .latency_ns =
          static_cast<double>(growth(before.latency_ns, after.latency_ns, kLatencySumMax)),
      .line = static_cast<double>(growth(before.line, after.line, kLatencySumMax))};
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

bool ResultSocket::read(Program& program, UserResults& sums) {
  constexpr int kReportsMax = 16;  // of one program, in one pass; the latest has all counts
  host::BalanceReport latest = program.last;
  bool is_there = true;
  for (int i = 0; i < kReportsMax; ++i) {
    host::BalanceReport report;
    const ReceivedBytes received =
        receive_bytes(program.socket.get(), std::as_writable_bytes(std::span{&report, 1}), {});
    if (received.result == SocketResult::kAgain) break;
    is_there = received.result == SocketResult::kDone && received.size == sizeof report &&
               is_report(report);
    if (!is_there) break;
    latest = report;
  }
  for (std::size_t node = 0; node < kNodesMax; ++node) {
    sums.nodes[node].add(results_between(program.last.nodes[node], latest.nodes[node]));
  }
  for (std::size_t k = 0; k < decisions_.size(); ++k) {
    decisions_[k] += growth(program.last.decisions[k], latest.decisions[k], kLatencySumMax);
  }
  program.last = latest;
  return is_there;
}

std::vector<UserResults> ResultSocket::poll() {
  accept_programs();
  std::map<uid_t, UserResults> users;
  std::erase_if(programs_, [&](Program& program) {
    UserResults& sums = users[program.user];
    sums.is_trusted = is_owner(program.user);
    return !read(program, sums);
  });
  std::vector<UserResults> results;
  for (const auto& [user, sums] : users) results.push_back(sums);
  return results;
}

}  // namespace ringroad::control
