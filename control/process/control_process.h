// Puts a node's control process together: the channel to the dataplane, the state of node and
// cluster, the interface to people and programs, and the loop that they share. Once a second it
// reads the counters, reports to the other nodes' control processes, and tells systemd that it is
// alive.
//
// One thread runs the loop.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "asio/io_context.hpp"
#include "asio/steady_timer.hpp"
#include "control/audit/audited_handler.h"
#include "control/audit/peers.h"
#include "control/balance/balancing.h"
#include "control/base/log.h"
#include "control/capture/capture.h"
#include "control/capture/trace.h"
#include "control/cluster/duplicate_watch.h"
#include "control/cluster/gossip_driver.h"
#include "control/cluster/membership_manager.h"
#include "control/cluster/partition_watch.h"
#include "control/cluster/record_keeper.h"
#include "control/config/config_steps.h"
#include "control/config/configuration.h"
#include "control/discovery/discovery.h"
#include "control/methods/methods.h"
#include "control/metrics/metrics_server.h"
#include "control/page/page_answers.h"
#include "control/process/dataplane_channel.h"
#include "control/registry/registry_calls.h"
#include "control/remote/listener.h"
#include "control/rpc/server.h"
#include "control/state/node_model.h"
#include "control/state/restart_commands.h"
#include "control/streams/stream_watch.h"
#include "control/tls/link_keys.h"
#include "dataplane/system/service_notifier.h"

namespace ringroad::control {

class ControlProcess final : public DataplaneListener, public SnapshotSource {
 public:
  struct Options {
    std::string config_file;
    NodeConfig config;
    std::string version;
    Nanos look_interval = seconds(1);  // shorter in tests
  };
  ControlProcess(asio::io_context& loop, Options options, Log& log);
  ~ControlProcess();

  // Listens and begins to serve; what cannot be had is the error. The dataplane may come later.
  absl::Status start();
  // The loop ends when all is wound up.
  void stop();
  // Reads the configuration file again.
  void reload();

  void snapshot(MetricsSnapshot& out) override;
  std::string page_json(std::optional<uid_t> reader) override {
    return page_.latest(reader && server_.admits(*reader));
  }

  DataplaneChannel& channel() { return channel_; }
  const NodeModel& state() const { return state_; }

  void on_attached() override;
  void on_detached() override;
  void on_message(NodeId from, std::uint32_t type, std::span<const std::byte> payload,
                  Nanos came) override;
  void on_packet(const host::CapturedPacket& packet, std::span<const std::byte> bytes) override;
  void on_datagram(const IpAddress& from, std::uint16_t port,
                   std::span<const std::byte> bytes) override;
  void on_away(const std::string& reason) override;

 private:
  asio::awaitable<void> keep_time();
  asio::awaitable<void> feed_watchdog();
  asio::awaitable<std::uint64_t> ask_voters();
  asio::awaitable<void> keep_balance();
  asio::awaitable<void> read_file_again();
  absl::Status serve_metrics(const NodeConfig& config);
  void tick();
  void publish_own_record(Nanos now);
  void update_services();
  void refresh();
  std::string dataplane_fault();
  void note_changes();
  void on_config();
  void take_up_peers();
  asio::awaitable<void> send_rights();
  void maybe_reconcile(Nanos now);
  asio::awaitable<void> reconcile(std::vector<ConfigStep> steps);
  std::string service_status() const;  // for people, as systemctl status shows it
  ProcessFacts facts() const;

  asio::io_context& loop_;
  Log& log_;
  const std::string version_;
  const Nanos look_interval_;
  const Nanos started_;
  RpcInterface interface_;
  AuditLog audit_;
  AuditPeers audit_peers_;
  NodeModel state_;
  RestartCommands restart_commands_;
  DataplaneChannel channel_;
  DataplaneStepper stepper_;
  Configuration configuration_;
  Capture capture_;
  Trace trace_;
  LinkKeys keys_;
  Discovery discovery_;
  GossipDriver gossip_;
  DuplicateWatch duplicates_;
  RegistryLink registry_link_;
  RegistryCalls registry_;
  Services services_;
  StreamWatch streams_;
  Worker worker_;
  Joining joining_;
  Balancing balancing_;
  RecordKeeper keeper_;
  Methods methods_;
  AuditedHandler audited_methods_;
  RpcServer server_;
  std::unique_ptr<RemoteListener> remote_;  // null: nobody asks from other machines
  asio::steady_timer second_, watchdog_, balance_;
  bool is_stopping_ = false;
  std::uint64_t told_version_;  // of the configuration, in the log
  Nanos send_rights_at_;
  Nanos next_reconcile_;  // not before
  PartitionWatch partitions_;
  MembershipManager membership_manager_;
  PageAnswers page_;
  std::uint64_t links_seen_up_ = 0;
  bool port_seen_up_ = false;
  ServiceNotifier service_;
  std::unique_ptr<MetricsServer> metrics_;  // null: nobody asks by HTTP
};

}  // namespace ringroad::control
