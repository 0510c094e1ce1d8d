// What all replicas of a service have alike besides the user's own state: its clients with their
// unconfirmed replies, its timers, its time, and a digest of all its output. Only entries of the
// log change it, and it is the first part of each snapshot.
#pragma once

#include <functional>
#include <map>
#include <memory_resource>
#include <optional>
#include <set>
#include <string>

#include "consensus/client/fifo.h"
#include "consensus/service/port.h"

namespace ringroad::service {

struct ClientRecord {
  std::uint64_t number = 0;  // the position at which it first came
  std::string name;
  std::uint64_t id = 0;        // of its present run
  LeaseId opened_by, lease;    // that run's first one, and its latest; none: it has ended
  std::uint64_t ended_at = 0;  // the position of its latest end
  std::uint64_t applied = 0, answered = 0;
  Fifo<std::byte> replies;  // those behind `answered`

  // This replica's own: where it stands in sending them.
  Address address;
  std::uint64_t sent = 0, owed = 0;
  std::size_t sent_bytes = 0;
  bool is_pending = false;

  // Forgets the replies up to that one.
  void confirm(std::uint64_t last);
  void send_again() {
    sent = answered;
    sent_bytes = 0;
  }
};

class Clients {
 public:
  static constexpr std::size_t kMax = 65'536;

  // All three return null if there is none.
  ClientRecord* find(std::uint64_t id);
  ClientRecord* find_named(std::string_view name);
  ClientRecord* find_holder(LeaseId lease);
  // Null: there are too many.
  ClientRecord* add(std::uint64_t number, std::string_view name, std::uint64_t id);
  void set_id(ClientRecord& client, std::uint64_t id);
  // Without a lease it has ended, at its `ended_at`. Past a limit, the unnamed one that ended first
  // is then forgotten.
  void set_lease(ClientRecord& client, LeaseId lease);
  const std::map<std::uint64_t, ClientRecord>& all() const { return by_number_; }

 private:
  std::map<std::uint64_t, ClientRecord> by_number_;
  std::map<std::uint64_t, ClientRecord*> by_id_;
  std::map<std::string, ClientRecord*, std::less<>> by_name_;
  std::set<std::pair<LeaseId, std::uint64_t>> by_lease_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> ended_;  // when and which; no named ones
};

class Timers {
 public:
  void set(std::uint64_t id, Nanos time);
  void cancel(std::uint64_t id);
  void clear();
  Nanos next() const { return by_time_.empty() ? kNever : by_time_.begin()->first; }
  // Removes the next one, and returns its id.
  std::uint64_t pop();
  const std::pmr::map<std::uint64_t, Nanos>& all() const { return by_id_; }

 private:
  std::pmr::unsynchronized_pool_resource nodes_;
  std::pmr::map<std::uint64_t, Nanos> by_id_{&nodes_};
  std::pmr::set<std::pair<Nanos, std::uint64_t>> by_time_{&nodes_};
};

struct State {
  std::uint64_t position = 0;  // in the log
  std::uint64_t commands = 0;  // calls of the user's functions
  std::uint64_t events = 0;
  std::uint64_t digest = 0;
  Nanos time;
  // Of the latest snapshot that the log has called for, whether or not it was stored.
  std::uint64_t snapshot_position = 0, snapshot_commands = 0;
  LeaseId storer;
  std::uint64_t bytes_since_snapshot = 0;
  bool is_snapshot_wished = false;
  Clients clients;
  Timers timers;
};

// Invariant: the log has just called for a snapshot.
void save(const State& state, const std::function<void(Bytes)>& write);
// `read` fills all of its buffer, or returns false. False: the bytes end early, or are no state.
[[nodiscard]] bool load(State& state, const std::function<bool(std::span<std::byte>)>& read);

}  // namespace ringroad::service
