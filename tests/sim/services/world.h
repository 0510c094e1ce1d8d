// Replicas and clients of one service (consensus/service) on three real members, in one thread and
// virtual time. A replica that waits for a snapshot runs the rest of the world meanwhile.
#pragma once

#include <list>
#include <memory>

#include "consensus/service/client.h"
#include "consensus/service/replica.h"
#include "tests/sim/client_link.h"

namespace ringroad::service {

class World;

// A program on a node. To the cluster, one that stays halted was killed.
class Program : public Port {
 public:
  Program(World& world, std::uint16_t node);

  Nanos now() const override;
  std::uint64_t draw() override;
  Address address() const override { return address_; }
  void receive(Listener& listener) override;
  void send_requests() override;
  bool send_note(Address to, Bytes note) override;
  void wait(Nanos until) override;
  void hold_lease(LeaseId lease) override { held_ = lease; }

  bool is_halted = false;

 protected:
  friend class World;
  // The world runs it only when it has input or is due, so a wrong deadline stalls it.
  virtual void run() = 0;
  virtual Nanos due_at() const = 0;

  World& world_;

 private:
  void step();

  const Address address_;
  consensus::ClientLink link_;
  Listener* listener_ = nullptr;
  std::vector<Buffer> notes_;
  LeaseId held_;
  Nanos renew_at_;
  bool is_running_ = false;
};

// A replica that records each entry. A command is a text, and so is its reply:
//   "timer ID MS"  sets a timer
//   "cancel ID"
//   "huge"         has too large a reply
// Each command and timer also publishes its line, on "odd" or "even" by its position.
class Recorder final : public Program, Machine {
 public:
  struct Line {
    std::string text;  // "NAME#NUMBER COMMAND", "timer ID" or "end NAME"
    Nanos time;
    bool operator==(const Line&) const = default;
  };

  Recorder(World& world, std::uint16_t node, const Replica::Options& options);

  std::vector<Line> lines;
  std::size_t padding_bytes = 0;  // in each snapshot, and part of the state
  std::string reply_fault, snapshot_fault;
  std::vector<std::uint32_t> loaded_versions;
  std::function<void()> on_saved;
  Replica replica;

 private:
  void run() override { replica.poll(); }
  Nanos due_at() const override { return replica.next_deadline(); }
  bool record(const dist_service_entry_t& entry, std::string text);
  bool apply(const dist_service_entry_t& entry) override;
  bool on_timer(const dist_service_entry_t& entry) override;
  bool on_client_end(const dist_service_entry_t& entry) override;
  bool save() override;
  bool load(std::uint32_t version) override;
};

// Submits `commands` in order. A named one continues where the service says.
class Caller final : public Program {
 public:
  Caller(World& world, std::uint16_t node, const std::string& name, std::uint32_t window);

  bool is_done() const { return client.is_open() && last_reply == commands.size(); }

  std::vector<std::string> commands;
  std::size_t per_step = SIZE_MAX;
  std::map<std::uint64_t, std::string> replies;  // by number; an error is its code
  std::uint64_t last_reply = 0;
  Client client;

 private:
  void run() override;
  Nanos due_at() const override;
};

class World {
 public:
  static constexpr const char* kService = "book";

  explicit World(std::uint64_t seed = 1);

  Recorder& add_replica(std::uint16_t node, const Replica::Options& options = {});
  Caller& add_caller(std::uint16_t node, const std::string& name = "", std::uint32_t window = 1024);
  // Submits that many further commands, and waits for their replies.
  void call(Caller& caller, std::size_t count);
  void wish_snapshot();

  void step();
  void run_for(Nanos time);
  [[nodiscard]] bool run_until(const std::function<bool()>& condition, Nanos limit = seconds(60));
  // As a member that runs has it.
  const machine::Stream& stream();
  const machine::ServiceStatus& status() { return stream().service.value().status; }
  // The data of the topic's events.
  std::vector<std::string> events(const std::string& topic);
  // Those that the lines should have caused.
  static std::vector<std::string> events_of(const Recorder& replica, std::string_view topic);

  consensus::StreamCluster cluster;
  Prng prng;
  std::uint32_t note_faults_percent = 0;  // lost, or refused for now
  std::uint64_t notes_sent = 0;
  std::map<Kind, std::uint64_t> requests;

 private:
  friend class Program;
  std::vector<std::unique_ptr<Program>> programs_;
};

}  // namespace ringroad::service
