// The cluster's replicated services, as the CLI, the metrics and the live page show them.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "asio/awaitable.hpp"
#include "consensus/machine/service_items.h"
#include "control/registry/registry_link.h"
#include "control/streams/stream_figures.h"
#include "nlohmann/json_fwd.hpp"

namespace ringroad::control {

ListedService listed_service(const machine::ServiceItem& item);
nlohmann::json json_of(const ListedService& service);

using AskRegistry = std::function<asio::awaitable<RegistryReply>(RegistryQuestion)>;
// Adds the service of that name, or all for an empty one, up to `count_max`. Returns the last
// reply.
asio::awaitable<RegistryReply> list_services(AskRegistry ask, std::string name,
                                             std::size_t count_max,
                                             std::vector<ListedService>& services);

}  // namespace ringroad::control
