// HTTP: /metrics in Prometheus' text format, the probes, a live page, and / that names them.
// Served on the process's event loop, of whose time it takes half at most.
//
//   /metrics   200 and every figure of the node (README.md lists them)
//   /healthz   200 while that loop runs
//   /readyz    200 when the node is ready, else 503 and why not
//   /syncz     likewise, when it is in sync; /syncz/voter also requires that it votes
//   /page      the live page, which asks for /page.json each second
//
// The page is for users of this machine: both of its paths are refused to clients that do not come
// over the loopback interface, and to browsers that know us by another name than localhost or a
// loopback address. So no other site can read them through a browser of this machine. The source
// decides how much of it a user sees.
//
// Requests are GET or HEAD, of at most kRequestBytesMax. HttpServer bounds what clients can take.
// No file is ever served, and nothing is written anywhere.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "asio/io_context.hpp"
#include "control/http/http_server.h"
#include "control/metrics/metrics_snapshot.h"

namespace ringroad::control {

class MetricsServer {
 public:
  static constexpr std::size_t kClientsMax = HttpServer::kClientsMax;
  static constexpr int kPatienceMs = HttpServer::kPatienceMs;
  static constexpr std::size_t kRequestBytesMax = kHttpRequestBytesMax;

  // Listens at `listen` ("address:port", as the configuration has it). Port 0 lets the kernel
  // choose. A port that is taken gives ResourceExhausted. `source` outlives the server.
  static absl::StatusOr<std::unique_ptr<MetricsServer>> start(asio::io_context& loop,
                                                              const std::string& listen,
                                                              SnapshotSource& source);
  // Closes all connections. The loop then ends their coroutines.
  ~MetricsServer();
  MetricsServer(const MetricsServer&) = delete;
  MetricsServer& operator=(const MetricsServer&) = delete;

  // Where it listens in fact: "127.0.0.1:8901".
  const std::string& address() const;

 private:
  struct Impl;
  explicit MetricsServer(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

}  // namespace ringroad::control
