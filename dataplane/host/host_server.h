// The slow path of the applications' channel: the node's Unix socket, attach and detach, and what
// applications ask for. Runs on one slow thread, which waits on wait_descriptor() and calls
// service(). It changes the node through a HostedNode, and waits for that meanwhile.
//
// wake_descriptor() and clear_wake() are the io lcore's; everything else is the slow thread's.
//
// Invariant: an Application is destroyed only after the node has detached it, or with the server,
// when the loop has ended.
#pragma once

#include <atomic>
#include <bitset>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/ids.h"
#include "dataplane/config/config.h"
#include "dataplane/host/balance_protocol.h"
#include "dataplane/host/host_client.h"
#include "dataplane/host/node_chooser.h"
#include "dataplane/host/permits.h"
#include "dataplane/host/socket.h"
#include "dataplane/node/node.h"
#include "dataplane/system/spare_descriptor.h"
#include "dataplane/system/unix_listener.h"

namespace ringroad::host {

// The node, as the server changes it. Each function returns when all io lcores know of the change.
// They do not touch what was detached from then on. `index` is below kEndpointsMax.
class HostedNode {
 public:
  virtual void attach(std::uint16_t index, Endpoint& program, std::size_t home) = 0;
  virtual void detach(std::uint16_t index) = 0;
  virtual BindResult bind(std::uint16_t index, MessageType type, BindMode mode) = 0;
  virtual void unbind(std::uint16_t index, MessageType type, BindMode mode) = 0;
  // The control process's; null: it has gone.
  virtual void set_control(ControlChannel* channel) = 0;

 protected:
  ~HostedNode() = default;
};

struct HostServerConfig {
  std::string socket;  // a path; its directory is made when missing
  std::string group;   // may connect besides our own user; empty: nobody else
  NodeId self;
  std::vector<NodeId> peers;  // ascending, without self
  Ipv4Address bind_address;
  std::uint16_t bind_port = 0;
  LimitsConfig limits;
  Rights rights;
  bool never_sleeps = false;   // the io lcore polls always: applications need not ring
  std::string started_config;  // the node's whole configuration as text, for control
  std::string kernels;         // which the node uses, for people; below kKernelsNameMax bytes
  std::uint32_t lanes = 1;     // io lcores
};

// `config.host.socket` is already filled in.
HostServerConfig host_server_config(const NodeConfig& config);

class HostServer final {
 public:
  // Listens. An unused socket left behind at the path is replaced; one in use is an error.
  static absl::StatusOr<std::unique_ptr<HostServer>> create(const HostServerConfig& config);
  // Only when the io lcore makes no more calls, and the node has detached all applications.
  ~HostServer();

  // Before the first program comes. It lasts as long as service() is called.
  void set_node(HostedNode& node) { node_ = &node; }

  int wait_descriptor() const { return events_.get(); }
  // Handles connections, requests, answers, hang-ups and deadlines. Returns how much.
  std::uint32_t service(Nanos now);
  // When service() is next due unasked.
  Nanos next_deadline() const;

  // Readable when a program with that home rang. Not to be read: clear_wake() after waking.
  int wake_descriptor(std::size_t lane = 0) const { return wakes_[lane].get(); }
  void clear_wake(std::size_t lane = 0);

  // Passes them to the control process, if one is attached.
  void report_cards(std::span<const CardReading> cards);

  // From the slow thread: the peers that applications get when they attach.
  void set_peers(std::vector<NodeId> peers) { config_.peers = std::move(peers); }
  // The io lcore may now sleep, or does no more: for applications that attach from now on. From
  // any thread.
  void set_never_sleeps(bool never_sleeps) {
    never_sleeps_.store(never_sleeps, std::memory_order_relaxed);
  }
  bool never_sleeps() const { return never_sleeps_.load(std::memory_order_relaxed); }

  // For the node's log: the programs that were refused for their library since the last call. A
  // program that reconnects by itself may not tell anybody.
  std::vector<std::string> take_notices() { return std::exchange(notices_, {}); }

  std::size_t attached_count() const;
  bool has_control() const { return control_ != nullptr; }
  const HostStatistics& statistics() const { return statistics_; }

 private:
  explicit HostServer(const HostServerConfig& config)
      : config_(config),
        permits_(config.rights),
        chooser_(balance_file(config.socket), config.lanes),
        never_sleeps_(config.never_sleeps) {}

  // host_server.cc: lifecycle, the io lcore's side, the event loop
  absl::Status open();
  bool watch(int descriptor, void* what);
  bool wake_by(const Client& client);
  std::uint32_t accept_all(Nanos now);
  void take_in(FileDescriptor socket, Nanos now);
  void listen_again(Nanos now);
  std::uint32_t reap_ended();
  std::uint32_t expire(Nanos now);
  std::uint32_t reap_broken();
  void report_applications(Nanos now);
  void hang_up(Client& client);

  // host_places.cc: who finds a place, and what the others are told
  std::size_t places_taken() const;
  std::size_t free_indices(std::size_t begin, std::size_t end) const;
  bool is_further(const Client& client) const;
  bool is_tool(const Client& client) const;
  bool find_place(Client& client);
  std::uint32_t choose_home(const Client& client) const;
  void take_index(Client& client, std::size_t end);
  void displace(const std::vector<Client*>& candidates);
  void displace_tool(const Client& newcomer);
  void displace_attaching();
  std::size_t bindings_max(const Client& client) const;
  bool may_bind_more(Client& client);
  std::string places_text() const;
  std::string types_text(const Client& client) const;
  std::string name_text(const std::string& name) const;
  std::string owner_text(const Client& client, MessageType type, BindMode mode) const;
  static std::string missing_text(int error);
  static void send_reason(int socket, const std::string& reason);
  static void refuse(int socket, Reply reply, const std::string& reason);

  // host_requests.cc: requests of a connection, and their answers
  std::uint32_t read_requests(Client& client, Nanos now);
  bool handle(Client& client, SocketMessage& message, Nanos now);
  bool on_hello(Client& client, const Hello& hello, Nanos now);
  bool on_control_hello(Client& client, const ControlHello& hello);
  bool on_rights(Client& client, int file, std::uint32_t size);
  std::string free_name(const Client& client) const;
  bool is_name_taken(const std::string& name) const;
  struct Refusal {
    Reply reply = Reply::kDone;
    std::string reason = {};
  };
  Refusal admit(Client& client, const Hello& hello);
  Refusal make_channel(Client& client);
  bool refuse_version(Client& client, std::uint32_t version);
  bool on_mapped(Client& client, const Mapped& mapped);
  bool on_bind(Client& client, std::uint32_t type, std::uint32_t mode);
  bool on_unbind(Client& client, std::uint32_t type, std::uint32_t mode);
  bool has_channel_room(const Client& client) const;
  bool on_open(Client& client, const Open& open);
  bool answer(Client& client, Reply reply);
  bool turn_away(Client& client, Reply reply, const std::string& reason = "");

  HostServerConfig config_;
  Permits permits_;
  NodeChooser chooser_;
  HostStatistics statistics_;
  UnixListener listener_;
  HostedNode* node_ = nullptr;
  FileDescriptor events_;
  std::vector<FileDescriptor> wakes_;  // by lane
  FileDescriptor notice_bell_;         // an Application rings it when it is broken
  FileDescriptor ends_;                // of clients' processes
  SpareDescriptor spare_;
  Nanos deaf_until_ = kNever;  // no descriptor is left: nobody is let in before
  std::vector<std::unique_ptr<Client>> clients_;
  std::bitset<kEndpointsMax> indices_;
  std::vector<ClientPair> channels_;
  std::uint32_t last_channel_ = 0;
  std::set<pid_t> of_other_version_;  // each is named once
  std::vector<std::string> notices_;
  std::atomic<bool> never_sleeps_;
  Client* control_ = nullptr;  // the control process, while it is attached
  Nanos applications_time_;    // when control next gets the list of applications
  std::unique_ptr<ApplicationsReport> applications_ = std::make_unique<ApplicationsReport>();
};

}  // namespace ringroad::host
