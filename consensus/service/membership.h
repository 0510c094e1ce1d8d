// A replica's place in its service: it keeps a lease, sends its report, and reads the service's
// status. Outside save and load, only the replica's own thread renews the lease, so one that hangs
// loses its place.
#pragma once

#include "consensus/service/port.h"

namespace ringroad::service {

class Membership {
 public:
  // `port` and `stream` outlive it.
  Membership(Port& port, const std::string& stream, machine::ReplicaReport report);

  // None while it has no place.
  LeaseId lease() const { return has_place_ ? lease_ : machine::kNoLease; }
  LeaseId granted_lease() const { return lease_; }
  // Whether service() is known.
  bool has_joined() const { return has_joined_; }
  const machine::ServiceItem& service() const { return service_; }
  // A request about the service.
  machine::Request request(Kind kind, Bytes value = {}) const;

  // Changes go out with the next report.
  machine::ReplicaReport& report() { return report_; }
  const machine::ReplicaReport& report() const { return report_; }
  void report_soon() { reporting_.hurry({}); }
  void read_status_by(Nanos time) { reading_.hurry(time); }

  void advance(Nanos now);
  Nanos next_deadline() const;
  void on_end(const RegistryEnd& end);

 private:
  void on_status(const RegistryEnd& end);
  void fail_as_removed();

  Port& port_;
  const std::string& stream_;
  const std::string stream_end_;
  LeaseId lease_;
  bool has_place_ = false, has_joined_ = false;
  machine::StreamId id_;
  machine::ServiceItem service_;
  machine::ReplicaReport report_, reported_;
  bool is_reported_ = false;
  Buffer value_;
  Question leasing_{port_, Asker::kLease}, reporting_{port_, Asker::kReport},
      reading_{port_, Asker::kStatus};
};

}  // namespace ringroad::service
