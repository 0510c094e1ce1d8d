// What requests, answers and snapshots hold about replicated services (services.cc), little-endian.
//
// A service is the stream "v/NAME". Each of its entries begins with a ServiceEntry:
//
//   time 8, kind 1, repeats replies 1, node 2, message type 4, commit time 8, lease 8, client 8,
//   first 8, answered 8, answerer 8
//
// consensus/service/README.md explains how replicas and clients use the fields.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "consensus/machine/stream_items.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

inline constexpr std::string_view kServicePrefix = "v/";
inline constexpr std::size_t kServiceReplicasMax = 16, kServiceClientsMax = 4096;
inline constexpr std::size_t kReplicaChecksMax = 8, kReplicaTextBytesMax = 255;
inline constexpr std::size_t kOutputsMax = 256;  // in one request

struct ServiceEntry {
  static constexpr std::size_t kBytes = 64;
  enum class Kind : std::uint8_t {
    kCommands,      // the body has commands, each behind its size 4
    kOpen,          // the body is the client's name, if it has one
    kTick,          // only brings the time, for timers
    kSnapshot,      // the replica `lease` stores one here, if the previous one was at `first`
    kSnapshotWish,  // of an operator
    // Only the machine appends these.
    kClientEnd,  // `lease` has ended
    kStored,     // its pieces are a snapshot
  };

  Nanos time = {};  // since 1970; the member that takes the request writes it
  Kind kind = Kind::kCommands;
  bool repeats_replies = false;
  std::uint16_t node = 0;  // with `message_type`: where replies go
  std::uint32_t message_type = 0;
  Nanos commit_time = {};  // of the client's latest batch; 0: no new measurement
  LeaseId lease = {};
  std::uint64_t client = 0;    // random, and known only to it and the replicas
  std::uint64_t first = 0;     // the number of the first command
  std::uint64_t answered = 0;  // the client needs no reply up to this one again
  LeaseId answerer = {};       // the replica that replies; none: all do

  bool is_of_client() const { return kind <= Kind::kOpen; }
};

template <typename C, Coded<ServiceEntry> E>
void code(C& c, E& e) {
  code_nanos(c, e.time);
  code_enum(c, e.kind, 7);
  code_flag(c, e.repeats_replies);
  c.number(e.node);
  c.number(e.message_type);
  code_nanos(c, e.commit_time);
  code_id(c, e.lease);
  for (auto* field : {&e.client, &e.first, &e.answered}) c.number(*field);
  code_id(c, e.answerer);
  if constexpr (C::kReads) {
    c.require(e.time >= Nanos{} && e.time < kClockMax && e.commit_time >= Nanos{} &&
              e.commit_time < kClockMax);
  }
}

// Events that a service publishes on one topic.
struct OutputItem {
  static constexpr std::size_t kHeadBytes = 6;
  Bytes topic;    // the stream's name
  Bytes entries;  // a row of EntryItem
};

template <typename C, Coded<OutputItem> O>
void code(C& c, O& o) {
  c.template size<std::uint16_t>(o.topic, kStreamNameBytesMax);
  c.template size<std::uint32_t>(o.entries, kValueBytesMax);
  c.bytes(o.topic);
  c.bytes(o.entries);
}

// Calls `with` for each event of a valid row of outputs, with the rest of its output from that
// event on. Stops when `with` returns false.
template <typename With>
void for_each_event(Bytes outputs, With with) {
  for_each_item<OutputItem>(outputs, [&](OutputItem rest) {
    for (; !rest.entries.empty(); rest.entries = EntryRun::of_row(rest.entries).others) {
      if (!with(rest)) return false;
    }
    return true;
  });
}

// The rest of an output, behind the first `skipped` events of the row. Empty at its end.
inline OutputItem output_after(Bytes outputs, std::uint64_t skipped) {
  OutputItem found;
  for_each_event(outputs, [&](const OutputItem& rest) {
    if (skipped == 0) found = rest;
    return skipped-- > 0;
  });
  return found;
}

// The digest of all replies and events up to a position of the log.
struct ServiceCheck {
  std::uint64_t position = 0, digest = 0;
  bool operator==(const ServiceCheck&) const = default;
};

struct ServiceSnapshot {
  ServiceCheck check;  // its position is 0 if there is no snapshot
  std::uint64_t state_digest = 0;
  std::uint32_t version = 0;
  std::uint64_t commands = 0, events = 0, bytes = 0;
  Nanos time = {};
  std::uint64_t stored_at = 0;  // the position of the entry that has its pieces

  bool operator==(const ServiceSnapshot&) const = default;
  std::uint64_t position() const { return check.position; }
  // Invariant: both are of one position. Versions may save the same state differently.
  bool agrees_with(const ServiceSnapshot& other) const {
    return check == other.check && (version != other.version || state_digest == other.state_digest);
  }
};

template <typename C, Coded<ServiceSnapshot> S>
void code(C& c, S& s) {
  for (auto* field : {&s.check.position, &s.check.digest, &s.state_digest}) c.number(*field);
  c.number(s.version);
  for (auto* field : {&s.commands, &s.events, &s.bytes}) c.number(*field);
  code_nanos(c, s.time);
  c.number(s.stored_at);
}

// What a replica says about itself.
struct ReplicaReport {
  enum class Phase : std::uint8_t { kLoading, kRunning, kStoring };

  std::string name = {};
  std::string problem = {};  // why its events wait
  std::uint16_t node = 0;
  Phase phase = Phase::kLoading;
  std::uint32_t version = 0;
  std::uint64_t position = 0;  // of the last entry that it has applied
  std::uint64_t commands = 0;
  std::array<ServiceCheck, kReplicaChecksMax> checks{};
  ServiceSnapshot saved = {};  // the latest one that it has made, stored or not

  bool operator==(const ReplicaReport&) const = default;
};

template <typename C, Coded<std::string> T>
void code_text(C& c, T& text, std::size_t bytes_max) {
  auto size = static_cast<std::uint16_t>(text.size());
  c.number(size);
  if constexpr (C::kReads) {
    c.require(size <= bytes_max);
    text = text_in(c.take(size));
  } else {
    c.bytes(bytes_in(text));
  }
}

template <typename C, Coded<ReplicaReport> R>
void code(C& c, R& r) {
  code_text(c, r.name, kReplicaTextBytesMax);
  code_text(c, r.problem, kReplicaTextBytesMax);
  c.number(r.node);
  code_enum(c, r.phase, 3);
  c.number(r.version);
  c.number(r.position);
  c.number(r.commands);
  for (auto& check : r.checks) {
    c.number(check.position);
    c.number(check.digest);
  }
  code(c, r.saved);
}

struct ServiceReplica {
  LeaseId lease = {};
  ReplicaReport report = {};
  LeaseId differs_from = {};  // a replica that is still there
  bool is_outvoted = false;
};

// `code_one` is given each element. A reader reuses their memory.
template <typename C, typename Vector, typename CodeOne>
void code_vector(C& c, Vector& all, std::size_t count_max, CodeOne code_one) {
  auto count = static_cast<std::uint16_t>(all.size());
  c.number(count);
  if constexpr (C::kReads) {
    c.require(count <= count_max);
    all.resize(std::min<std::size_t>(count, count_max));
  }
  for (auto& one : all) code_one(one);
}

struct ServiceStatus {
  std::uint64_t events = 0;          // that were published
  std::uint64_t outvoted_total = 0;  // replicas
  Nanos commit_time = {};            // smoothed, as clients report it
  ServiceSnapshot snapshot = {};     // which replicas load
  ServiceSnapshot candidate = {};    // a later one that a majority has yet to confirm
  std::vector<ServiceReplica> replicas = {};

  bool has_difference() const {
    return std::ranges::any_of(replicas, [](const ServiceReplica& one) {
      return one.is_outvoted || one.differs_from != kNoLease;
    });
  }
  // Null: there is none.
  template <typename Self>
  auto* find(this Self& self, LeaseId lease) {
    const auto at = std::ranges::find(self.replicas, lease, &ServiceReplica::lease);
    return at == self.replicas.end() ? nullptr : &*at;
  }
};

template <typename C, Coded<ServiceStatus> S>
void code(C& c, S& s) {
  c.number(s.events);
  c.number(s.outvoted_total);
  code_nanos(c, s.commit_time);
  if constexpr (C::kReads) c.require(s.commit_time >= Nanos{} && s.commit_time < kClockMax);
  code(c, s.snapshot);
  code(c, s.candidate);
  code_vector(c, s.replicas, kServiceReplicasMax, [&c](auto& replica) {
    code_id(c, replica.lease);
    code(c, replica.report);
    code_id(c, replica.differs_from);
    code_flag(c, replica.is_outvoted);
  });
}

// An item of `list services`.
struct ServiceItem {
  std::string name = {};  // of its stream
  StreamId id = {};
  std::uint64_t first = 0, last = 0, bytes = 0;  // of its log; the bytes include the snapshots
  std::uint32_t clients = 0;
  ServiceStatus status = {};
};

template <typename C, Coded<ServiceItem> S>
void code(C& c, S& s) {
  code_text(c, s.name, kStreamNameBytesMax);
  code_id(c, s.id);
  for (auto* field : {&s.first, &s.last, &s.bytes}) c.number(*field);
  c.number(s.clients);
  code(c, s.status);
}

// A service's part of its stream's record.
struct ServiceRecord {
  ServiceStatus status;
  std::vector<LeaseId> clients;  // ascending
  // The snapshot that a replica is storing.
  LeaseId storer;
  std::string staged;
  // The latest time of an entry, and the cluster's clock when it came.
  Nanos entry_time, entry_clock;
};

template <typename C, Coded<ServiceRecord> S>
void code(C& c, S& s) {
  code(c, s.status);
  code_vector(c, s.clients, kServiceClientsMax, [&c](auto& lease) { code_id(c, lease); });
  code_id(c, s.storer);
  code_text(c, s.staged, kFollowerNameBytesMax);
  for (auto* time : {&s.entry_time, &s.entry_clock}) {
    code_nanos(c, *time);
    if constexpr (C::kReads) c.require(*time >= Nanos{} && *time <= kClockMax);
  }
  if constexpr (C::kReads) {
    c.require(std::ranges::is_sorted(s.clients) &&
              (s.staged.empty() || s.staged.starts_with(kStagedPrefix)));
  }
}

}  // namespace ringroad::machine
