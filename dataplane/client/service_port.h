// The port of a service's client or replica (consensus/service/port.h), on an attachment of its
// own. It attaches again after its node has restarted. One thread's.
#pragma once

#include <functional>
#include <memory>

#include "consensus/service/port.h"
#include "dataplane/client/fork.h"
#include "dataplane/client/lease_keeper.h"

namespace ringroad::client {

// Clients of services each bind one of 2^24 types from this one on.
inline constexpr std::uint32_t kServiceClientTypeFirst = 0x5500'0000;

class ServicePort final : public service::Port, Forkable {
 public:
  ServicePort() = default;
  ~ServicePort() override;

  // Waits for the node until the deadline. Only a client gets notes.
  dist_net_error_t open(const dist_net_options_t* node, bool is_client, Nanos deadline);
  // Calls `is_done` after each event, until it is true. False: the time is over, or it has failed.
  bool drive(Nanos deadline, const std::function<bool()>& is_done,
             const std::function<Nanos()>& next_deadline);
  // Ends the lease, so that the service need not wait for its time.
  void revoke(service::LeaseId lease);
  // The port's failure, as this thread's error. Also in a child of fork().
  dist_net_error_t failure() const;
  bool is_usable() const { return !is_of_parent_ && error() == DIST_NET_SUCCESS; }

  int event_fd() const { return dist_net_event_fd(context_); }
  // Returns the milliseconds to sleep at most.
  int arm(Nanos until);
  void disarm();

  Nanos now() const override;
  std::uint64_t draw() override;
  service::Address address() const override { return address_; }
  void receive(Listener& listener) override;
  void send_requests() override;
  bool send_note(service::Address to, service::Bytes note) override;
  void wait(Nanos until) override;
  void hold_lease(service::LeaseId lease) override;

 private:
  void before_fork() override {}
  void after_fork(bool is_child) override { is_of_parent_ |= is_child; }
  dist_net_error_t start_keeper();
  Nanos next_event() { return is_attached_ ? client().next_deadline() : attach_at_; }

  dist_net_context_t* context_ = nullptr;
  bool is_attached_ = true, is_armed_ = false, is_of_parent_ = false;
  Nanos attach_at_, check_at_;
  service::Address address_;
  std::unique_ptr<LeaseKeeper> keeper_;
  service::LeaseId held_;
  ForkWatch fork_watch_{*this};
};

}  // namespace ringroad::client
