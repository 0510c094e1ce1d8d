// The services of the cluster: a ServiceRegistry that follows it all the time, and the table that
// it keeps. One event loop's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "asio/steady_timer.hpp"
#include "control/balance/balancing.h"
#include "control/base/log.h"
#include "control/services/service_registry.h"
#include "dataplane/client/service_view.h"

namespace ringroad::control {

class Services final : public ServiceLister {
 public:
  Services(asio::io_context& loop, RegistryLink& link, NodeId node, Log& log,
           const std::string& group = "");

  // Until stop(). Does nothing while the node takes no part in consensus.
  asio::awaitable<void> run();
  void stop();
  // Once a second.
  void tick(bool takes_part, const ServiceRegistry::Network& network);

  ServiceRegistry& registry() { return registry_; }

  // Null: there is none yet; fault() says why.
  const ServiceTable* table();
  const std::string& fault() const { return fault_; }
  std::shared_ptr<const ServiceList> services() const override;

 private:
  void note(const RpcResult& result);

  Log& log_;
  asio::steady_timer pause_;
  mutable client::ServiceView view_;
  // The latest answer of services(). The balancer asks ten times a second.
  mutable struct {
    const ServiceTable* table = nullptr;
    std::uint64_t version = 0;
    std::shared_ptr<const ServiceList> services = std::make_shared<ServiceList>();
  } listed_;
  bool is_stopped_ = false, takes_part_ = false;
  ServiceRegistry::Network network_;
  std::string fault_;
  ServiceRegistry registry_;
};

}  // namespace ringroad::control
