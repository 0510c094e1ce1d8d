// The bytes between the CLI and a control process: over a Unix socket (local_transport.h), or TLS
// to another machine (remote_transport.h). No call blocks; wait with Interrupts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace ringroad::cli {

class Transport {
 public:
  // kWaits: nothing moved; ask again when the descriptor is ready.
  enum class State : std::uint8_t { kDone, kWaits, kHungUp, kFailed };
  struct Moved {
    State state = State::kDone;
    std::size_t bytes = 0;
  };

  virtual ~Transport() = default;
  virtual Moved send(std::string_view bytes) = 0;
  virtual Moved receive(std::span<char> room) = 0;
  // Why the last call failed.
  virtual absl::Status fault() const = 0;
  // Whether received bytes are kept here, for which the descriptor does not get ready.
  virtual bool has_received() const = 0;
  // Whether the other side is gone, as far as can be known without asking.
  virtual bool has_hung_up() const = 0;
  virtual int descriptor() const = 0;
};

// Errors of a wait. `name` is the other side's: a socket's path, or HOST:PORT.
absl::Status interrupted();
absl::Status too_late(std::string_view name, std::string_view what);
// strerror, as the end of a sentence.
std::string reason_of(int error);

}  // namespace ringroad::cli
