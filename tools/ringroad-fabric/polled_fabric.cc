#include "tools/ringroad-fabric/polled_fabric.h"

#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <fcntl.h>
#include <sys/resource.h>
#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <string_view>

#include "dataplane/system/advice.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/stop_signals.h"
#include "tools/ringroad-fabric/commands.h"

namespace ringroad::fabric {
namespace {

bool add_to(int epoll, int descriptor, PortSet port = 0) {
  epoll_event event{.events = EPOLLIN, .data = {.u64 = port}};
  return epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &event) == 0;
}

}  // namespace

absl::StatusOr<std::unique_ptr<PolledFabric>> PolledFabric::create(Fabric& fabric,
                                                                   ControlServer& control,
                                                                   const Options& options) {
  std::unique_ptr<PolledFabric> made(new PolledFabric(fabric, control, options));
  if (absl::Status status = made->open_descriptors(); !status.ok()) return status;
  return made;
}

absl::Status PolledFabric::open_descriptors() {
  const sigset_t signals = block_stop_signals();
  signals_.reset(signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC));
  epoll_.reset(epoll_create1(EPOLL_CLOEXEC));
  bool watched = epoll_.valid() && add_to(epoll_.get(), signals_.get()) &&
                 add_to(epoll_.get(), control_.wait_descriptor());
  for (std::size_t i = 0; watched && i < fabric_.ports(); ++i) {
    const int descriptor = fabric_.port(port_at(i)).wait_descriptor();
    has_signal_ = has_signal_ && descriptor >= 0;
    watched = descriptor < 0 || add_to(epoll_.get(), descriptor, set_of(port_at(i)));
  }
  if (!watched) return absl::ErrnoToStatus(errno, "cannot wait on ports and sockets");
  if (options_.duration) stop_at_ = monotonic_now() + *options_.duration;
  return absl::OkStatus();
}

std::uint32_t PolledFabric::poll(Nanos now) {
  std::uint32_t work = fabric_.poll(now);
  if (now >= service_at_ || (is_signalled_ && work == 0)) {
    work += service(now);
    service_at_ = now + kServiceInterval;
    is_signalled_ = false;
  }
  return work;
}

std::uint32_t PolledFabric::service(Nanos now) {
  const bool sweeps = now >= sweep_at_ || !has_signal_;
  if (sweeps) sweep_at_ = now + kSweepInterval;
  PortSet ports = sweeps ? ~PortSet{0} : 0;
  bool has_commands = sweeps || now >= std::min(control_.next_deadline(), stop_at_);
  epoll_event events[kPortsMax + 2];
  const int ready = epoll_wait(epoll_.get(), events, static_cast<int>(std::size(events)), 0);
  for (int i = 0; i < ready; ++i) {
    ports |= events[i].data.u64;
    has_commands = has_commands || events[i].data.u64 == 0;
  }
  const std::uint32_t work = fabric_.service(now, ports);
  if (ready > 0 && now >= files_check_at_) check_open_files(now);
  return work + (has_commands ? serve_commands(now) : 0);
}

std::uint32_t PolledFabric::serve_commands(Nanos now) {
  signalfd_siginfo signal;
  if (!is_over_ && (read(signals_.get(), &signal, sizeof signal) > 0 || now >= stop_at_)) {
    is_over_ = true;
    options_.on_end();
  }
  const auto handler = [this](std::string_view line, Nanos at) {
    return execute(line, fabric_, at, wall_clock_now() - at);
  };
  const std::uint32_t work = control_.service(now, handler);
  print_capture_failure();
  return work;
}

// A connection can fail for lack of a descriptor at any step, and then closes those that it had.
void PolledFabric::check_open_files(Nanos now) {
  files_check_at_ = now + seconds(1);
  std::array<FileDescriptor, 8> of_one_connection;
  for (FileDescriptor& one : of_one_connection) one.reset(fcntl(epoll_.get(), F_DUPFD_CLOEXEC, 0));
  rlimit limit{};
  if (of_one_connection.back().valid() || getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  files_check_at_ = now + seconds(60);
  std::fprintf(stderr,
               "ringroad-fabric: it is at its limit of %lu open files, so nodes and commands "
               "cannot connect\n  fix: %s\n",
               limit.rlim_cur, Advice().raise(Advice::Limit::kFiles).c_str());
}

void PolledFabric::print_capture_failure() {
  if (const auto failure = fabric_.capture().take_failure()) {
    std::fprintf(stderr, "ringroad-fabric: %s\n", failure->c_str());
  }
}

Nanos PolledFabric::next_deadline() const {
  return std::min({fabric_.next_deadline(), control_.next_deadline(), stop_at_});
}

bool PolledFabric::arm() {
  fabric_.capture().flush();
  print_capture_failure();
  return fabric_.arm();
}

}  // namespace ringroad::fabric
