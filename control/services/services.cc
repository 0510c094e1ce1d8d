#include "control/services/services.h"

#include "control/base/wait_for_call.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

constexpr Nanos kServicesPause = milliseconds(500);

}  // namespace

Services::Services(asio::io_context& loop, RegistryLink& link, NodeId node, Log& log,
                   const std::string& group)
    : log_(log), pause_(loop), view_(link.socket()), registry_(loop, link, node, group) {}

void Services::stop() {
  is_stopped_ = true;
  pause_.cancel();
}

void Services::tick(bool takes_part, const ServiceRegistry::Network& network) {
  if (takes_part && !takes_part_) registry_.start_over();
  takes_part_ = takes_part;
  network_ = network;
}

asio::awaitable<void> Services::run() {
  while (!is_stopped_) {
    if (takes_part_) {
      ServiceRegistry::Network network = network_;
      const RpcResult result = co_await registry_.follow(std::move(network));
      if (is_stopped_) break;
      note(result);
      if (std::holds_alternative<nlohmann::json>(result)) continue;  // it has waited itself
    }
    co_await wait_for(pause_, kServicesPause);
  }
}

// A fault is told once.
void Services::note(const RpcResult& result) {
  const auto* error = std::get_if<RpcError>(&result);
  const std::string fault = error == nullptr ? "" : error->message;
  if (fault == fault_) return;
  fault_ = fault;
  if (fault.empty()) {
    log_.info("services are up to date");
  } else {
    log_.warning("services may be out of date", {{"reason", fault}});
  }
}

const ServiceTable* Services::table() {
  if (!view_.is_open() && view_.open() != DIST_NET_SUCCESS) return nullptr;
  return &view_.table(monotonic_now());
}

std::shared_ptr<const ServiceList> Services::services() const {
  if (!view_.is_open() && view_.open() != DIST_NET_SUCCESS) return listed_.services;
  const ServiceTable& table = view_.table(monotonic_now());
  if (&table == listed_.table && table.version() == listed_.version) return listed_.services;
  const auto list = std::make_shared<ServiceList>();
  listed_ = {.table = &table, .version = table.version(), .services = list};
  table.read_steadily([&] {
    list->clear();
    table.for_each("", [&](std::uint32_t slot, const ServiceFacts& facts) {
      if (facts.node >= 1 && facts.node <= kNodesMax) {
        (*list)[facts.type].push_back(
            {slot, NodeId{static_cast<std::uint16_t>(facts.node)}, facts.name});
      }
      return true;
    });
  });
  return list;
}

}  // namespace ringroad::control
