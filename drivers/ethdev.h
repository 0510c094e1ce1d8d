// One of DPDK's ethdevs, for as long as this object lives.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/base/ids.h"
#include "drivers/bond_members.h"

namespace ringroad {

struct DeviceCalls;  // drivers/device_calls.h

// DPDK's lists of devices and of their arguments are global and have no lock. Each port's mender
// may change them, also while the next port is being made.
std::unique_lock<std::recursive_mutex> lock_buses();

// The driver arguments that EAL was given for a PCI address: "key=value,key=value".
std::string card_arguments(const std::string& address);
// Whether no installed driver knows a card that EAL could not probe. Probes it once more.
bool lacks_driver(const std::string& address);

class Ethdev {
 public:
  // Makes a device on the virtual bus, which goes with this object. `driver` is DPDK's name
  // ("net_tap"), `arguments` its device arguments. An error names both and the mend.
  static absl::StatusOr<std::unique_ptr<Ethdev>> make_virtual(const std::string& driver,
                                                              const std::string& arguments);
  // Which of the ports behind one name of the bus: that of the kernel's interface where the driver
  // tells it, or else the one with that index.
  struct Which {
    std::string interface;
    std::uint32_t index = 0;
  };
  // A card, or a virtual device, that EAL found or made as it started. `name` is what its bus calls
  // it: "0000:3b:00.0", "net_vhost0". It is closed with this object. kUnavailable: EAL could not
  // probe the card.
  static absl::StatusOr<std::unique_ptr<Ethdev>> find(const std::string& name, const Which& which);
  // A card that attach() has yet to find. `name` is its address, or else an interface on it.
  // `arguments` are for its driver, unless EAL has them.
  static std::unique_ptr<Ethdev> absent(const std::string& name, const Which& which,
                                        const std::string& arguments);
  // The device that `calls`, which outlive this, know as `id`. For tests.
  static std::unique_ptr<Ethdev> stand_in(std::uint16_t id, const DeviceCalls& calls);
  virtual ~Ethdev();
  Ethdev(const Ethdev&) = delete;
  Ethdev& operator=(const Ethdev&) = delete;

  std::uint16_t id() const { return id_; }  // DPDK's "port id"; attach() may change it
  const DeviceCalls& calls() const { return calls_; }

  const std::string& arguments() const { return arguments_; }  // as its bus has them
  // Whether a device without a link has to be made anew, as vhost_socket.h says.
  bool ends_with_its_link() const { return ends_with_its_link_; }

  // Once the device was removed from its bus: lets go of what is left of it. Nothing else may be
  // asked of it until attach() has found it there again, which takes long.
  virtual void detach();
  virtual bool attach();
  bool is_attached() const { return is_attached_; }
  // Whether the kernel has asked for a card since this was asked last. Until detach() it waits: for
  // a card that is pulled out, or given back to its driver. Any thread, but not during attach().
  virtual bool take_removal() {
    return removal_ != nullptr && removal_->load(std::memory_order_relaxed) &&
           removal_->exchange(false, std::memory_order_acquire);
  }

  // A bond (bond.h) differs from a card in these three.
  // Lets the driver send packets of its own on queue 0. For that queue's lcore, every millisecond.
  virtual void send_own_packets() {}
  // The attached devices that have a cable, and settings and counters of their own.
  virtual std::vector<const Ethdev*> cards() const { return {this}; }
  virtual MemberStates member_states() const { return {}; }

 private:
  friend class Bond;

  Ethdev(std::string name, std::string arguments, std::uint16_t id, const DeviceCalls& calls,
         bool is_made_here);

  std::string name_;
  const std::string arguments_;
  Which which_;
  const bool ends_with_its_link_;
  std::uint16_t id_;
  const DeviceCalls& calls_;
  const bool is_made_here_;
  bool is_attached_ = true;
  Nanos next_probe_;            // after a driver has refused the card
  std::atomic<bool>* removal_;  // the process's; null: of a virtual device
};

}  // namespace ringroad
