// The gateway's loop: one thread with epoll, for all connections. A pass reads each ready client
// once, takes what the cluster has sent, and then writes. So many messages share a system call.
#pragma once

#include "dataplane/system/spare_descriptor.h"
#include "tools/ringroad-gateway/cluster/router.h"
#include "tools/ringroad-gateway/server/connection.h"
#include "tools/ringroad-gateway/server/door.h"
#include "tools/ringroad-gateway/server/greeting.h"

namespace ringroad::gateway {

struct Listener {
  FileDescriptor socket;
  IpEndpoint place;

  // With port 0 the kernel chooses one. At "::" it also takes clients of IPv4.
  static absl::StatusOr<Listener> open(const IpEndpoint& place);
};

class Server final : Broker::Host {
 public:
  // `stop` is a descriptor that becomes readable when the gateway is to end.
  Server(const NodeConfig& config, std::shared_ptr<const Door> door, Listener listener,
         const Cluster& cluster, int stop);

  // One pass. It waits for work until `until` at most. False: the gateway is to end.
  bool poll(Nanos until);
  // Empty, unless it ends because it cannot go on.
  const std::string& failure() const { return router_.failure(); }
  // About once a second. Without a quorum and other gateways, it sends its clients elsewhere.
  void tick(Nanos now, bool has_quorum);
  // The next tick without a quorum will send the clients elsewhere.
  bool is_almost_cut_off() const;
  // Judges the clients anew, over the next ticks.
  void replace_door(std::shared_ptr<const Door> door);
  // Tells the clients and the other gateways, and hangs up.
  void leave();

  std::size_t connection_count() const { return connections_.size(); }

 private:
  std::optional<std::string_view> admit(Client& client, std::string_view json) override;
  bool route(const Client& from, const Message& message, const Reach& reach) override {
    return router_.route(from, static_cast<const Connection&>(from).in_flight, message, reach);
  }
  void on_interest(const Subscription& subscription, bool has_come) override {
    router_.on_interest(subscription, has_come);
  }
  std::optional<Nanos> hold_pong() override { return router_.hold_pong(); }

  void accept_clients(Nanos now);
  void welcome(FileDescriptor socket, const IpAddress& address, Nanos now);
  void on_ready(Connection& connection, std::uint32_t events);
  void write_backlogs();
  void watch(Connection& connection);
  void drop(Connection& connection);
  void resume_paused();
  void relieve();
  void tell_news();
  std::optional<Permissions> judge(Connection& connection);
  void report(const Connection& connection, std::string_view what);

  Shares<std::string> connection_shares_;  // by address
  std::shared_ptr<const Door> door_;
  std::uint32_t door_number_ = 1;
  Listener listener_;
  Bell& bell_;
  FileDescriptor epoll_;
  SpareDescriptor spare_;
  Info info_;
  Broker broker_;
  Router router_;
  std::vector<std::unique_ptr<Connection>> connections_;
  std::vector<char> buffer_;
  std::uint64_t last_id_ = 0;
  Nanos flush_at_;
  bool has_paused_ = false;
  std::uint32_t ticks_cut_off_ = 0;
  std::uint32_t reports_ = 0;  // since the last tick
};

}  // namespace ringroad::gateway
