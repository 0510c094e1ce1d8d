// The CLI's side of the control process's JSON-RPC 2.0: one JSON object a line, over any transport.
// Calls block, but never longer than their deadline, and ctrl-C ends them. The other side is not
// trusted. An answer that is too long, no JSON, or for another request is an error, and the
// connection cannot be used any more.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/rpc/transport.h"
#include "tools/ringroad/terminal/interrupts.h"

namespace ringroad::cli {

inline constexpr std::size_t kAnswerBytesMax = 64 * 1024 * 1024;

// Errors: Unavailable (no server, or it disconnected), PermissionDenied, DeadlineExceeded (no
// answer in time), Cancelled (a signal), Internal (no JSON-RPC), and the errors of the other side
// as status_of_rpc_error() converts them.
class RpcConnection {
 public:
  // To a control process of this machine.
  static absl::StatusOr<RpcConnection> connect(const std::string& socket, double timeout_seconds,
                                               Interrupts& interrupts);
  // Over a connection that stands. Errors call the other side `name`.
  RpcConnection(std::string name, std::unique_ptr<Transport> transport, Interrupts& interrupts)
      : name_(std::move(name)), transport_(std::move(transport)), interrupts_(&interrupts) {}

  // `on_slow`, when there is one, is called once if the answer takes longer than a second.
  absl::StatusOr<nlohmann::json> call(const std::string& method, const nlohmann::json& params,
                                      double timeout_seconds, std::function<void()> on_slow = {});

  // {"method": ..., "params": ...}, those that came while waiting for answers first. After a
  // DeadlineExceeded or Cancelled the connection can still be used.
  absl::StatusOr<nlohmann::json> next_notification(Deadline deadline);

  bool has_hung_up() const { return transport_->has_hung_up(); }

 private:
  absl::Status send(const std::string& line, Deadline deadline);
  absl::StatusOr<std::string> read_line(Deadline deadline);
  absl::StatusOr<nlohmann::json> read_object(Deadline deadline);
  absl::Status keep(nlohmann::json notification, std::size_t bytes);

  std::string name_;
  std::unique_ptr<Transport> transport_;
  Interrupts* interrupts_;
  std::string received_;        // not yet taken as lines
  std::size_t searched_ = 0;    // of received_: holds no newline
  std::size_t line_bytes_ = 0;  // of the last line
  std::uint64_t next_id_ = 1;
  std::deque<nlohmann::json> notifications_;
  std::size_t notification_bytes_ = 0;
};

}  // namespace ringroad::cli
