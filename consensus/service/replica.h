// A replica of a service: it reads the service's log, calls the user's functions for each entry,
// and sends replies. README.md has the protocol.
//
// Invariant: the user's functions are called only from poll(), and never from one another.
#pragma once

#include <string>
#include <vector>

#include "consensus/service/publisher.h"
#include "consensus/service/snapshots.h"
#include "consensus/service/state.h"

namespace ringroad::service {

// The user's functions. False ends the replica, since its state may be half changed.
class Machine {
 public:
  virtual bool apply(const dist_service_entry_t& entry) = 0;
  virtual bool on_timer(const dist_service_entry_t& entry) = 0;
  virtual bool on_client_end(const dist_service_entry_t& entry) = 0;
  virtual bool save() = 0;
  virtual bool load(std::uint32_t version) = 0;

 protected:
  ~Machine() = default;
};

class Replica final : Port::Listener {
 public:
  struct Options {
    std::string name = {};
    std::uint32_t version = 0;
    std::uint64_t snapshot_every = 0;  // commands; 0: only by the size of the log
  };

  // `port` and `machine` outlive it.
  Replica(Port& port, Machine& machine, const std::string& service, const Options& options);

  bool has_joined() const { return membership_.has_joined(); }
  LeaseId lease() const { return membership_.granted_lease(); }
  // It has no reply, event or snapshot to send.
  bool is_idle() const { return pending_.empty() && publisher_.is_idle() && !writer_.is_storing(); }
  const State& state() const { return state_; }

  // Does all that is due but for applying entries, and never waits.
  void exchange();
  // Also applies a bounded number of entries. Returns how many. It waits only for a snapshot.
  std::uint32_t poll();
  Nanos next_deadline() const;

  // For apply(), on_timer() and on_client_end(). They set `why` if they fail.
  dist_net_error_t reply(Bytes data, const char*& why);
  dist_net_error_t publish(std::string_view topic, Bytes data, const char*& why);
  dist_net_error_t schedule(std::uint64_t id, std::optional<Nanos> time, const char*& why);
  // For save() and load(). Elsewhere they do nothing.
  bool write(Bytes bytes);
  std::size_t read(std::span<std::byte> to) { return in_ == In::kLoad ? reader_.read(to) : 0; }

 private:
  enum class In : std::uint8_t { kLibrary, kEntry, kSave, kLoad };

  void on_end(const RegistryEnd& end) override;
  void advance(Nanos now);
  bool is_well() const { return port_.error() == DIST_NET_SUCCESS; }
  bool may_apply() const;

  // ---- entries ----
  std::uint32_t apply_page(Nanos now);
  void apply_entry(Bytes payload, Nanos now);
  void call(bool (Machine::*function)(const dist_service_entry_t&), const ClientRecord* client,
            std::uint64_t number, Bytes data = {});
  void open_client(const ServiceEntry& entry, std::string_view name);
  void end_client(ClientRecord& client);
  void apply_commands(const ServiceEntry& entry, Bytes commands);
  void hear_from(ClientRecord& client, const ServiceEntry& entry);
  void apply_command(ClientRecord& client, Bytes command);
  dist_net_error_t refuse_output(dist_net_error_t error);

  // ---- replies ----
  void owe_replies(ClientRecord& client);
  void refuse(const ServiceEntry& entry, Note::Kind kind);
  bool send_replies(ClientRecord& client);

  // ---- snapshots and timers ----
  void enter(In where);
  void save_snapshot();
  void load_snapshot();
  bool is_snapshot_due(Nanos now) const;
  Nanos tick_at() const;
  void append_own_entry(Nanos now);

  Port& port_;
  Machine& machine_;
  const std::string stream_;
  const std::uint64_t snapshot_every_;
  Membership membership_;
  Publisher publisher_{port_, membership_, stream_};
  const Pump pump_;
  SnapshotWriter writer_{port_, membership_, pump_};
  SnapshotReader reader_{port_, membership_, pump_};
  PageReader log_{port_.client(), tag_of(Asker::kLog)};
  Buffer page_;
  Bytes items_;  // of the page, not applied yet
  Nanos read_at_;
  bool is_loaded_ = false;
  bool is_intact_ = true;  // no load has ended halfway

  State state_;
  machine::StateHash output_;  // of the present entry
  std::size_t checks_ = 0;
  In in_ = In::kLibrary;
  ClientRecord* caller_ = nullptr;  // of the present command
  dist_net_error_t reply_error_ = DIST_NET_SUCCESS;
  Buffer reply_;  // behind its size
  std::string valid_topic_;

  std::vector<std::uint64_t> pending_;  // the ids of clients that have a note to get
  Buffer note_;

  Question appending_{port_, Asker::kEntry};
  std::uint64_t appended_at_ = 0;  // the position of its own latest entry
  // The service's time less the port's, as far as entries have shown it.
  std::optional<Nanos> time_offset_;
  Nanos retry_snapshot_at_, snapshot_pause_ = seconds(1);
};

}  // namespace ringroad::service
