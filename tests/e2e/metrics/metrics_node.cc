// Serves the hand-filled figures of tests/unit/control_metrics by HTTP, as a node's control process
// would serve its own, until it is told to end.
//
//   metrics-node LISTEN [full]   serves and says where; SIGUSR1: the node gets ready; SIGUSR2: it
//                                loses its dataplane; SIGTERM: ends and says how long that took
//   metrics-node LISTEN page F   the same, with the text of file F for the live page
//   metrics-node print [full]    prints the exposition
#include <signal.h>

#include <chrono>
#include <fstream>
#include <iostream>
#include <iterator>
#include <optional>
#include <string>

#include "asio/signal_set.hpp"
#include "control/metrics/metrics_server.h"
#include "control/metrics/node_collector.h"
#include "tests/unit/control_metrics/sample_snapshot.h"

namespace ringroad::control {
namespace {

class Figures final : public SnapshotSource {
 public:
  Figures(std::unique_ptr<MetricsSnapshot> snapshot, std::string page)
      : snapshot_(std::move(snapshot)), page_(std::move(page)) {}

  void snapshot(MetricsSnapshot& out) override { out = *snapshot_; }

  std::string page_json(std::optional<uid_t>) override { return page_; }

  void become_ready() { snapshot_->verdict.unready.clear(); }
  void lose_dataplane() {
    snapshot_->attached = false;
    snapshot_->verdict.unready = "no dataplane";
  }

 private:
  std::unique_ptr<MetricsSnapshot> snapshot_;
  const std::string page_;
};

int serve(const std::string& listen, Figures& figures) {
  asio::io_context loop{1};
  asio::signal_set signals(loop, SIGTERM, SIGUSR1, SIGUSR2);
  auto server = MetricsServer::start(loop, listen, figures);
  if (!server.ok()) {
    std::cerr << server.status().message() << std::endl;
    return 1;
  }
  std::cout << "listens at " << (*server)->address() << std::endl;
  for (int number = 0; number != SIGTERM;) {
    number = 0;
    signals.async_wait([&](asio::error_code /*none*/, int caught) { number = caught; });
    while (number == 0) loop.run_one();
    if (number == SIGUSR1) figures.become_ready();
    if (number == SIGUSR2) figures.lose_dataplane();
  }
  const auto before = std::chrono::steady_clock::now();
  server->reset();
  loop.run();
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - before;
  std::cout << "ended in " << took.count() << std::endl;
  return 0;
}

}  // namespace
}  // namespace ringroad::control

int main(int argc, char** argv) {
  using namespace ringroad::control;
  if (argc < 2) return 2;
  const bool is_full = argc > 2 && std::string(argv[2]) == "full";
  auto snapshot = is_full ? full_snapshot() : sample_snapshot();
  if (std::string(argv[1]) == "print") {
    std::cout << exposition(*snapshot);
    return 0;
  }
  std::string page;
  if (argc > 3) {
    std::ifstream file(argv[3]);
    page.assign(std::istreambuf_iterator<char>(file), {});
  }
  Figures figures(std::move(snapshot), std::move(page));
  return serve(argv[1], figures);
}
