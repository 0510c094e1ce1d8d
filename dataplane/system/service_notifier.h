// Reports to the manager that started a service (sd_notify(3)): that it is ready, its status, that
// it is alive, and that it ends. Without a manager that listens (NOTIFY_SOCKET is not set) every
// call does nothing. One thread at a time; each call is one datagram.
//
// A ping says that the service's loop works, not only the thread that sends it. So the caller first
// makes a call in the loop, and sends no ping if it does not return.
#pragma once

#include <optional>
#include <string>

#include "dataplane/base/ids.h"

namespace ringroad {

class ServiceNotifier {
 public:
  // Reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID.
  ServiceNotifier();

  // Somebody listens.
  bool is_heard() const { return heard_; }
  // How often to ping: a quarter of the time after which the manager takes the service for hung.
  // None: no ping is wanted.
  std::optional<Nanos> ping_interval() const { return ping_interval_; }

  // `status` is one line for people, as systemctl status shows it.
  void ready(const std::string& status);
  void status(const std::string& status);  // told only when it is another one
  // Before ready(): the start has made progress, and needs more time. Sent at most once a second.
  void extend_start(const std::string& status, Nanos now);
  void ping();
  void stopping();

 private:
  void send(const std::string& message);

  bool heard_ = false;
  std::optional<Nanos> ping_interval_;
  Nanos extend_at_;
  std::string told_;  // the last status
};

}  // namespace ringroad
