// The C functions of service_discovery.h, over one ServiceView for the process. The node's control
// process registers services: it sees when their programs end.
#include "dataplane/client/service_discovery.h"

#include <time.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

#include "dataplane/base/utf8.h"
#include "dataplane/client/config_file.h"
#include "dataplane/client/control_call.h"
#include "dataplane/client/error.h"
#include "dataplane/client/guard.h"
#include "dataplane/client/service_view.h"
#include "dataplane/system/clock.h"

using namespace ringroad::client;
using ringroad::Nanos;
using ringroad::ServiceFacts;
using ringroad::ServiceReach;
using ringroad::ServiceRecord;
using ringroad::ServiceTable;

static_assert(SERVICE_DISCOVERY_SERVICES_MAX == ringroad::kServiceSlots &&
              SERVICE_DISCOVERY_ENDPOINTS_MAX == ringroad::kServiceEndpointsMax &&
              SERVICE_DISCOVERY_METADATA_MAX == ringroad::kServiceMetadataMax &&
              SERVICE_DISCOVERY_TYPE_FIRST == ringroad::kServiceMessageTypes &&
              SERVICE_DISCOVERY_TYPE_FIRST + SERVICE_DISCOVERY_SERVICES_MAX <= DIST_NET_TYPE_MAX);
static_assert(sizeof(network_endpoint_t) == sizeof(ringroad::ServiceEndpoint) &&
              sizeof(service_discovery_service_t::type) == ringroad::kServiceWordBytes &&
              sizeof(service_discovery_service_t::name) == ringroad::kServiceWordBytes &&
              sizeof(service_discovery_service_t::zone) == ringroad::kServiceZoneBytes);

namespace {

using ServiceJson = nlohmann::json;

constexpr std::uint32_t kControlPatienceMs = 10'000;
constexpr timespec kWatchPause = {.tv_sec = 0, .tv_nsec = 20'000'000};

struct ServiceNode {
  explicit ServiceNode(const std::string& host_socket) : view(host_socket) {}
  ServiceView view;
  std::string control_socket;
};

// Never freed: threads may look up until the process ends.
std::atomic<ServiceNode*> service_node{nullptr};

ServiceNode* find_service_node() {
  ServiceNode* node = service_node.load(std::memory_order_acquire);
  if (node == nullptr) {
    fail(DIST_NET_NOT_STARTED, "service_discovery_init() was not called, or failed");
  }
  return node;
}

dist_net_error_t open_service_node(raft_node_id_t wanted) {
  ConfigFile where;
  dist_net_error_t error = find_node_here(wanted, where);
  if (error != DIST_NET_SUCCESS) return error;
  auto node = std::make_unique<ServiceNode>(where.socket);
  error = node->view.open();
  if (error != DIST_NET_SUCCESS) return error;
  const std::uint32_t id = node->view.table(ringroad::monotonic_now()).node();
  if (wanted != DIST_NET_ANY_NODE && wanted != id) {
    return fail(DIST_NET_CONFIGURATION, where.socket + ": belongs to node " + std::to_string(id) +
                                            ", not " + std::to_string(wanted));
  }
  node->control_socket = control_socket_of(where, id);
  service_node.store(node.release(), std::memory_order_release);
  return DIST_NET_SUCCESS;
}

std::string_view text_or_nothing(const char* text) { return text == nullptr ? "" : text; }

dist_net_error_t check_words(const char* type, const char* name) {
  const auto check = [](const char* what, const char* text) {
    if (ringroad::is_service_word(text_or_nothing(text))) return DIST_NET_SUCCESS;
    return fail(DIST_NET_INVALID_ARGUMENT,
                std::string{what} +
                    ": expected 1 to 55 visible ASCII characters, without quotes and backslashes");
  };
  const dist_net_error_t error = check("service_type", type);
  return error != DIST_NET_SUCCESS ? error : check("service_name", name);
}

dist_net_error_t read_endpoints(const network_endpoint_t* endpoints, std::uint32_t count,
                                ServiceJson& out) {
  out = ServiceJson::array();
  if (endpoints == nullptr && count > 0) {
    return fail(DIST_NET_INVALID_ARGUMENT, "endpoints: is NULL");
  }
  if (count > SERVICE_DISCOVERY_ENDPOINTS_MAX) {
    return fail(DIST_NET_LIMIT_REACHED, "endpoint_count: " + std::to_string(count) +
                                            "; a service has at most " +
                                            std::to_string(SERVICE_DISCOVERY_ENDPOINTS_MAX));
  }
  for (std::uint32_t i = 0; i < count; ++i) {
    const network_endpoint_t& endpoint = endpoints[i];
    const std::string address(endpoint.address,
                              ::strnlen(endpoint.address, sizeof endpoint.address));
    if (address.size() == sizeof endpoint.address || !ringroad::is_service_address(address)) {
      return fail(DIST_NET_INVALID_ARGUMENT,
                  "endpoints[" + std::to_string(i) +
                      "].address: expected 1 to 63 visible ASCII characters, and a NUL");
    }
    out.push_back({{"address", address}, {"port", endpoint.port}});
  }
  return DIST_NET_SUCCESS;
}

dist_net_error_t register_service(const char* type, const char* name,
                                  const network_endpoint_t* endpoints, std::uint32_t count,
                                  const std::string& metadata) {
  dist_net_error_t error = check_words(type, name);
  if (error != DIST_NET_SUCCESS) return error;
  ServiceJson places;
  error = read_endpoints(endpoints, count, places);
  if (error != DIST_NET_SUCCESS) return error;
  if (metadata.size() > SERVICE_DISCOVERY_METADATA_MAX) {
    return fail(DIST_NET_TOO_LARGE, "metadata: " + std::to_string(metadata.size()) +
                                        " bytes; at most " +
                                        std::to_string(SERVICE_DISCOVERY_METADATA_MAX));
  }
  if (!ringroad::is_utf8_text(metadata))
    return fail(DIST_NET_INVALID_ARGUMENT, "metadata: is not UTF-8");
  const ServiceNode* node = find_service_node();
  if (node == nullptr) return DIST_NET_NOT_STARTED;
  ServiceJson answer;
  return ask_control(
      node->control_socket, "service.register",
      {{"type", type}, {"name", name}, {"endpoints", places}, {"metadata", metadata}},
      kControlPatienceMs, answer);
}

// Whether each word of `wanted` is one of `text`.
bool has_words(std::string_view text, std::string_view wanted) {
  const auto take_word = [](std::string_view& rest) {
    rest.remove_prefix(std::min(rest.find_first_not_of(" \t\n"), rest.size()));
    const std::string_view word = rest.substr(0, rest.find_first_of(" \t\n"));
    rest.remove_prefix(word.size());
    return word;
  };
  for (std::string_view word = take_word(wanted); !word.empty(); word = take_word(wanted)) {
    std::string_view rest = text, own = take_word(rest);
    while (!own.empty() && own != word) own = take_word(rest);
    if (own.empty()) return false;
  }
  return true;
}

bool fits(const service_discovery_query_t& query, const ServiceTable& table, std::uint32_t slot,
          const ServiceFacts& facts) {
  const auto is_wanted = [](const char* wanted, const char* text) {
    return text_or_nothing(wanted).empty() || text_or_nothing(wanted) == text;
  };
  if (!is_wanted(query.name, facts.name) || !is_wanted(query.zone, facts.zone) ||
      (query.node != DIST_NET_ANY_NODE && query.node != facts.node)) {
    return false;
  }
  const std::string_view metadata = text_or_nothing(query.metadata);
  if (metadata.empty()) return true;
  ServiceRecord record;
  return table.read(slot, record) && has_words({record.metadata, record.metadata_bytes}, metadata);
}

bool is_node_up(const ServiceTable& table, std::uint32_t node) {
  return node >= 1 && node <= ringroad::kNodesMax && (table.nodes_up() >> (node - 1) & 1) != 0;
}

// False: the service has just gone.
bool copy_service(const ServiceTable& table, std::uint32_t slot, service_discovery_service_t& out) {
  ServiceReach reach;
  if (!table.read(slot, reach)) return false;
  std::memcpy(out.type, reach.type, sizeof out.type);
  std::memcpy(out.name, reach.name, sizeof out.name);
  std::memcpy(out.zone, reach.zone, sizeof out.zone);
  out.node = reach.node;
  out.message_type = SERVICE_DISCOVERY_TYPE_FIRST + slot;
  out.registered_ms = reach.registered_ms;
  out.is_reachable = is_node_up(table, reach.node);
  out.endpoint_count = reach.endpoint_count;
  std::memcpy(out.endpoints, reach.endpoints, sizeof out.endpoints);
  return true;
}

}  // namespace

extern "C" {

int service_discovery_init(raft_node_id_t local_node_id, const char* /*bind_interface*/) {
  return guarded([&] {
    static std::mutex mutex;
    const std::scoped_lock lock{mutex};
    if (ServiceNode* const before = service_node.load(std::memory_order_acquire)) {
      const std::uint32_t id = before->view.table(ringroad::monotonic_now()).node();
      if (local_node_id == DIST_NET_ANY_NODE || local_node_id == id) return DIST_NET_SUCCESS;
      return fail(DIST_NET_ALREADY_STARTED, "this process sees the services as node " +
                                                std::to_string(id) + " does, not node " +
                                                std::to_string(local_node_id));
    }
    return open_service_node(local_node_id);
  });
}

int service_discovery_register_service(const char* service_type, const char* service_name,
                                       const network_endpoint_t* endpoints, uint32_t endpoint_count,
                                       const char* metadata) {
  return guarded([&] {
    return register_service(service_type, service_name, endpoints, endpoint_count,
                            std::string{text_or_nothing(metadata)});
  });
}

int service_discovery_deregister_service(const char* service_type, const char* service_name) {
  return guarded([&] {
    const dist_net_error_t error = check_words(service_type, service_name);
    if (error != DIST_NET_SUCCESS) return error;
    const ServiceNode* node = find_service_node();
    if (node == nullptr) return DIST_NET_NOT_STARTED;
    ServiceJson answer;
    return ask_control(node->control_socket, "service.deregister",
                       {{"type", service_type}, {"name", service_name}}, kControlPatienceMs,
                       answer);
  });
}

uint32_t service_discovery_get_message_type(const char* service_type, const char* service_name) {
  ServiceNode* node = find_service_node();
  if (node == nullptr || service_type == nullptr || service_name == nullptr) return 0;
  const ServiceTable& table = node->view.table(ringroad::monotonic_now());
  std::uint32_t type = 0;
  table.read_steadily([&] {
    type = 0;
    table.for_each(service_type, [&](std::uint32_t slot, const ServiceFacts& facts) {
      const bool is_it = facts.node == table.node() && std::strcmp(facts.name, service_name) == 0;
      if (is_it) type = SERVICE_DISCOVERY_TYPE_FIRST + slot;
      return !is_it;
    });
  });
  return type;
}

bool service_discovery_is_partitioned(void) {
  ServiceNode* node = find_service_node();
  return node != nullptr && node->view.table(ringroad::monotonic_now()).is_partitioned();
}

bool service_discovery_has_quorum(void) {
  ServiceNode* node = find_service_node();
  if (node == nullptr) return false;
  const Nanos now = ringroad::monotonic_now();
  return !node->view.table(now).is_stale(now);
}

int32_t service_discovery_lookup(const service_discovery_query_t* query,
                                 service_discovery_service_t* services, uint32_t count,
                                 service_discovery_copy_t* copy) {
  ServiceNode* node = find_service_node();
  if (node == nullptr) return DIST_NET_NOT_STARTED;
  if (services == nullptr || count == 0) {
    return fail(DIST_NET_INVALID_ARGUMENT, "services: there is no space for one");
  }
  count = std::min<std::uint32_t>(count, SERVICE_DISCOVERY_SERVICES_MAX);
  const Nanos now = ringroad::monotonic_now();
  const ServiceTable& table = node->view.table(now);
  static constexpr service_discovery_query_t kAll{};
  const service_discovery_query_t& wanted = query == nullptr ? kAll : *query;
  const std::string_view type = text_or_nothing(wanted.type);
  std::uint32_t found = 0;
  table.read_steadily([&] {
    found = 0;
    table.for_each(type, [&](std::uint32_t slot, const ServiceFacts& facts) {
      if (fits(wanted, table, slot, facts) && copy_service(table, slot, services[found])) ++found;
      return found < count;
    });
  });
  if (copy != nullptr) {
    copy->age_ns = static_cast<std::uint64_t>(std::max(now - table.confirmed(), Nanos{}).count);
    copy->is_stale = table.is_stale(now);
  }
  return static_cast<std::int32_t>(found);
}

size_t service_discovery_get_metadata(const service_discovery_service_t* service, char* text,
                                      size_t size) {
  if (size > 0 && text != nullptr) text[0] = '\0';
  ServiceNode* node = find_service_node();
  if (node == nullptr || service == nullptr) return 0;
  const std::uint32_t slot = service->message_type - SERVICE_DISCOVERY_TYPE_FIRST;
  ServiceRecord record;
  const bool is_there = slot < SERVICE_DISCOVERY_SERVICES_MAX &&
                        node->view.table(ringroad::monotonic_now()).read(slot, record) &&
                        record.registered_ms == service->registered_ms &&
                        std::strcmp(record.name, service->name) == 0;
  if (!is_there) return 0;
  if (size > 0 && text != nullptr) {
    const std::size_t length = std::min<std::size_t>(record.metadata_bytes, size - 1);
    std::memcpy(text, record.metadata, length);
    text[length] = '\0';
  }
  return record.metadata_bytes;
}

int service_discovery_watch(uint64_t* version, uint32_t timeout_ms) {
  ServiceNode* node = find_service_node();
  if (node == nullptr) return DIST_NET_NOT_STARTED;
  if (version == nullptr) return fail(DIST_NET_INVALID_ARGUMENT, "version: is NULL");
  const Nanos deadline = ringroad::monotonic_now() + ringroad::milliseconds(timeout_ms);
  for (;;) {
    const Nanos now = ringroad::monotonic_now();
    const std::uint64_t latest = node->view.table(now).version();
    if (latest % 2 == 0 && latest != *version) {
      *version = latest;
      return DIST_NET_SUCCESS;
    }
    if (now >= deadline) return fail(DIST_NET_TIMEOUT);
    ::nanosleep(&kWatchPause, nullptr);
  }
}

const char* service_discovery_strerror(int result) {
  return dist_net_strerror(static_cast<dist_net_error_t>(result));
}

}  // extern "C"
