// The interface of a switch port: memif, a virtual card, or plain memory in tests. Only the
// fabric's loop calls it, and no call blocks. Frames are whole Ethernet frames without FCS, copied
// in and out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "dataplane/base/ids.h"
#include "drivers/memif/interface.h"

namespace ringroad::fabric {

class Port {
 public:
  virtual ~Port() = default;

  // Applies peers that came or went. Returns how much it did.
  virtual std::uint32_t service(Nanos now) = 0;
  [[nodiscard]] virtual bool is_connected() const = 0;
  [[nodiscard]] virtual std::string peer_name() const = 0;
  // Fills from the front; returns how many.
  [[nodiscard]] virtual std::size_t receive(std::span<memif::ReceiveBuffer> frames) = 0;
  // As memif::Interface's. A port without them leaves all frames to receive().
  [[nodiscard]] virtual std::span<const std::byte> peek() { return {}; }
  virtual void skip(std::size_t /*length*/) {}
  // Takes from the front; returns how many.
  [[nodiscard]] virtual std::size_t transmit(std::span<const memif::TransmitBuffer> frames) = 0;
  // Ends a pass in which it took frames. A port may keep them from its peer until then.
  virtual void publish() {}

  // Frames that never reached the switch: longer than its buffers, or malformed in the ring.
  struct Refused {
    std::uint64_t too_long = 0, malformed = 0;
  };
  [[nodiscard]] virtual Refused refused() const = 0;

  // A descriptor to wait on, or -1 where there is none; arm() asks for wake-ups and is false when
  // frames are there already.
  [[nodiscard]] virtual int wait_descriptor() const = 0;
  [[nodiscard]] virtual bool arm() = 0;
  virtual void disarm() = 0;
};

}  // namespace ringroad::fabric
