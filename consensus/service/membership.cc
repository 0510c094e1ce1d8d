#include "consensus/service/membership.h"

#include <algorithm>
#include <utility>

#include "consensus/machine/stream_names.h"

namespace ringroad::service {

namespace {

constexpr Nanos kRenewalInterval = kLeaseTime / 4;
constexpr Nanos kReportInterval = milliseconds(250);

}  // namespace

Membership::Membership(Port& port, const std::string& stream, machine::ReplicaReport report)
    : port_(port),
      stream_(stream),
      stream_end_(machine::successor(bytes_in(stream))),
      report_(std::move(report)) {
  service_.status.replicas.reserve(machine::kServiceReplicasMax);
}

machine::Request Membership::request(Kind kind, Bytes value) const {
  return {.kind = kind,
          .key = bytes_in(stream_),
          .value = value,
          .lease = kind == Kind::kPublishOutput ? machine::kNoLease : lease_,
          .after = id_.value};
}

void Membership::advance(Nanos now) {
  if (leasing_.is_due(now)) {
    leasing_.ask({.request = lease_ == machine::kNoLease
                                 ? machine::Request{.kind = Kind::kGrantLease, .time = kLeaseTime}
                                 : machine::Request{.kind = Kind::kKeepLease, .lease = lease_},
                  .flags = host::kGoesOn},
                 now);
  }
  if (lease_ != machine::kNoLease && reporting_.is_due(now)) {
    if (is_reported_ && report_ == reported_) {
      reporting_.again_at(now + kReportInterval);
    } else {
      reported_ = report_;
      value_.clear();
      machine::append_item(report_, value_);
      reporting_.ask({.request = request(Kind::kReportReplica, value_)}, now);
    }
  }
  if (id_.value != 0 && reading_.is_due(now)) {
    reading_.ask({.request = {.kind = Kind::kListServices,
                              .key = bytes_in(stream_),
                              .end = bytes_in(stream_end_)},
                  .consistency = DIST_REGISTRY_LEASE},
                 now);
  }
}

Nanos Membership::next_deadline() const {
  return std::min({leasing_.due_at(), lease_ == machine::kNoLease ? kNever : reporting_.due_at(),
                   id_.value == 0 ? kNever : reading_.due_at()});
}

void Membership::on_end(const RegistryEnd& end) {
  const bool is_ok = end.error == DIST_REGISTRY_OK;
  const Nanos now = port_.now();
  if (!is_ok) port_.on_refusal(end, stream_);
  if (end.error == DIST_REGISTRY_NOT_FOUND) fail_as_removed();
  if (asker_of(end.tag) == Asker::kStatus) {
    reading_.again_at(now + (is_ok ? kReportInterval : kRetryPause));
    if (is_ok) on_status(end);
  } else if (asker_of(end.tag) == Asker::kReport) {
    reporting_.again_at(now + (is_ok ? kReportInterval : kRetryPause));
    // The lease may have been replaced meanwhile. A status without this replica then shows that.
    has_place_ |= is_reported_ = is_ok;
    if (is_ok) id_ = machine::StreamId{end.reader().answer().value};
  } else {
    leasing_.again_at(now + (is_ok ? kRenewalInterval : kRetryPause));
    if (is_ok && lease_ == machine::kNoLease) lease_ = LeaseId{end.reader().answer().value};
    if (end.error != DIST_REGISTRY_LEASE_UNKNOWN) return;
    lease_ = machine::kNoLease;
    has_place_ = is_reported_ = false;
  }
}

void Membership::on_status(const RegistryEnd& end) {
  machine::AnswerReader reader = end.reader();
  if (!reader.take(service_) || service_.id != id_) return fail_as_removed();
  has_joined_ = true;
  const machine::ServiceReplica* const own = service_.status.find(lease_);
  if (own == nullptr) is_reported_ = false;
  if (own == nullptr || !own->is_outvoted) return;
  port_.fail(DIST_NET_DIVERGED,
             machine::stream_words(stream_) +
                 ": a majority of the replicas has other replies, events or snapshots than this "
                 "one; fix: make its functions deterministic, and start it again");
}

void Membership::fail_as_removed() {
  port_.fail(DIST_NET_NO_SUCH_SERVICE, machine::stream_words(stream_) + " was removed");
}

}  // namespace ringroad::service
