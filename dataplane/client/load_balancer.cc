// The C functions of load_balancer.h, over one BalanceSource for the process and a BalanceThread
// for each thread that chooses.
#include "dataplane/client/load_balancer.h"

#include <sys/random.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "dataplane/client/balance_source.h"
#include "dataplane/client/config_file.h"
#include "dataplane/client/error.h"
#include "dataplane/client/guard.h"
#include "dataplane/client/service_nodes.h"
#include "dataplane/client/text_writer.h"

using namespace ringroad::client;
using ringroad::BalanceAlgorithm;
using ringroad::BalanceCaller;
using ringroad::BalanceFilter;
using ringroad::ChosenInstance;
using ringroad::kBalanceAlgorithms;
using ringroad::kNodesMax;
using ringroad::ServiceCaller;
using ringroad::ServiceRef;

static_assert(LOAD_BALANCER_INSTANCE_TYPE == ringroad::kServiceMessageTypes);

namespace {

// Never freed: threads may choose until the process ends.
std::atomic<BalanceSource*> balance_source{nullptr};

// A plain pointer, found without a call, beside the object that owns it.
[[gnu::tls_model("initial-exec")]] constinit thread_local BalanceThread* balance_thread = nullptr;

BalanceThread* make_balance_thread() {
  BalanceSource* source = balance_source.load(std::memory_order_acquire);
  if (source == nullptr) {
    fail(DIST_NET_NOT_STARTED, "load_balancer_init() was not called, or failed");
    return nullptr;
  }
  struct Owner {
    std::unique_ptr<BalanceThread> thread;
    ~Owner() { balance_thread = nullptr; }
  };
  thread_local Owner owner;
  const dist_net_error_t error = guarded([&] {
    std::uint64_t seed = 0;
    if (::getrandom(&seed, sizeof seed, GRND_NONBLOCK) != sizeof seed) {
      seed = reinterpret_cast<std::uintptr_t>(&owner);
    }
    owner.thread = std::make_unique<BalanceThread>(*source, seed);
    return DIST_NET_SUCCESS;
  });
  if (error == DIST_NET_SUCCESS) balance_thread = owner.thread.get();
  return balance_thread;
}

BalanceThread* this_balance_thread() {
  return balance_thread != nullptr ? balance_thread : make_balance_thread();
}

bool is_node(raft_node_id_t node) { return node >= 1 && node <= kNodesMax; }

dist_net_error_t no_algorithm(int algorithm) {
  return fail(DIST_NET_INVALID_ARGUMENT,
              "algorithm " + std::to_string(algorithm) + ": they are 0 to 4");
}

// Why there is no choice, when all arguments were right.
dist_net_error_t no_node_left(const BalanceCaller& caller, const BalanceFilter& filter) {
  const std::uint64_t usable = caller.nodes().usable;
  if (usable == 0) {
    return fail(DIST_NET_NOT_CONNECTED, "no healthy node is left; next: ringroad lb show");
  }
  if ((usable & filter.among) == 0) {
    return fail(DIST_NET_NOT_CONNECTED,
                "none of the nodes asked for is healthy; next: ringroad lb show");
  }
  if (caller.candidates(filter.among) == 0) {
    return fail(DIST_NET_NOT_CONNECTED,
                "requests of this program failed at each node; they are tried again in a moment");
  }
  return fail(DIST_NET_WOULD_BLOCK, "each node has outstanding_max requests of this thread");
}

// A function for each algorithm, so that a simple one does not save the registers of the others.
template <BalanceAlgorithm kAlgorithm>
raft_node_id_t select_by(BalanceThread& thread, const void* key, std::size_t size) {
  const std::uint32_t node = thread.choose(kAlgorithm, key, key == nullptr ? 0 : size);
  if (node == 0) [[unlikely]]
    no_node_left(thread.caller(), {});
  return node;
}
constexpr std::array kSelectors = {
    select_by<BalanceAlgorithm::kRoundRobin>, select_by<BalanceAlgorithm::kLeastLoaded>,
    select_by<BalanceAlgorithm::kLatency>, select_by<BalanceAlgorithm::kAdaptive>,
    select_by<BalanceAlgorithm::kConsistentHash>};
static_assert(kSelectors.size() == kBalanceAlgorithms);

[[gnu::cold, gnu::noinline]] raft_node_id_t select_first_or_refuse(int algorithm, const void* key,
                                                                   std::size_t size) {
  BalanceThread* const thread = this_balance_thread();
  if (thread == nullptr) return 0;
  if (static_cast<unsigned>(algorithm) >= kBalanceAlgorithms) {
    no_algorithm(algorithm);
    return 0;
  }
  return kSelectors[static_cast<std::size_t>(algorithm)](*thread, key, size);
}

// A request whose arguments are right.
struct Request {
  BalanceAlgorithm algorithm{};
  BalanceFilter filter;  // of nodes
  ServiceRef service;    // all zeros: among the cluster's nodes
  const std::byte* keys = nullptr;
  std::size_t key_size = 0;

  const std::byte* key(std::uint32_t choice) const { return keys + choice * key_size; }
};

dist_net_error_t no_such_service(std::string_view name) {
  return fail(DIST_NET_NO_SUCH_NODE, "no node has the service " + std::string{name});
}

// The nodes that take the request's work, and those on a side of the network with a quorum.
std::pair<std::uint64_t, std::uint64_t> usable_nodes(BalanceThread& thread, ServiceRef service) {
  if (service.word == 0)
    return {thread.caller().nodes().usable, thread.caller().nodes().with_quorum};
  std::uint64_t usable = 0, with_quorum = 0;
  thread.services().for_each_group(service, [&](const ServiceCaller::Group& group) {
    with_quorum = group.caller.nodes().with_quorum;
    ringroad::for_each_member(group.caller.nodes().usable, [&](std::size_t member) {
      usable |= LOAD_BALANCER_NODE(group.head.node_of(member));
    });
  });
  return {usable, with_quorum};
}

dist_net_error_t no_instance_left(BalanceThread& thread, const Request& request, const char* name) {
  const std::uint64_t usable = usable_nodes(thread, request.service).first;
  if ((usable & request.filter.among) != 0 && request.filter.outstanding_max != 0) {
    return fail(DIST_NET_WOULD_BLOCK, "each instance has outstanding_max requests of this thread");
  }
  const char* const cause = usable == 0 ? " has no instance on a node that takes work"
                                        : " has no healthy instance on the nodes asked for";
  return fail(DIST_NET_NOT_CONNECTED,
              "the service " + std::string{name} + cause + "; next: ringroad lb show " + name);
}

// Leaves the nodes of sides without a quorum out.
dist_net_error_t require_quorum(BalanceThread& thread, Request& request) {
  const auto [usable, with_quorum] = usable_nodes(thread, request.service);
  if ((with_quorum & usable & request.filter.among) == 0) {
    return fail(
        DIST_NET_NO_CONSENSUS,
        with_quorum == 0
            ? "no majority of the voters is in reach; next: ringroad cluster partitions"
            : "none of the nodes asked for is healthy and reaches a majority of the voters; next: "
              "ringroad lb show");
  }
  request.filter.among &= with_quorum;
  return DIST_NET_SUCCESS;
}

dist_net_error_t read_request(const load_balancer_request_t* given, BalanceThread& thread,
                              Request& request) {
  if (given == nullptr) return fail(DIST_NET_INVALID_ARGUMENT, "the request is NULL");
  if (given->algorithm < 0 || given->algorithm >= static_cast<int>(kBalanceAlgorithms)) {
    return no_algorithm(given->algorithm);
  }
  if ((given->flags & ~LOAD_BALANCER_NEEDS_CONSENSUS) != 0) {
    return fail(DIST_NET_INVALID_ARGUMENT, "flags: unknown ones are set");
  }
  request.algorithm = static_cast<BalanceAlgorithm>(given->algorithm);
  request.keys = static_cast<const std::byte*>(given->session_keys);
  request.key_size = request.keys == nullptr ? 0 : given->key_len;
  BalanceFilter& filter = request.filter;
  filter.outstanding_max = given->outstanding_max;
  if (given->among != 0) filter.among = given->among;
  filter.among &= ~given->except;
  if (given->weights != nullptr) {
    const auto is_wrong = [](float weight) { return !(weight > 0 && weight < 1e9f); };
    if (std::any_of(given->weights, given->weights + kNodesMax, is_wrong)) {
      return fail(DIST_NET_INVALID_ARGUMENT, "weights: each of the 64 is above 0");
    }
    filter.weights = given->weights;
  }
  if (given->service != nullptr) {
    request.service = thread.services().find(given->service);
    if (request.service.word == 0) return no_such_service(given->service);
  }
  const bool needs_quorum = (given->flags & LOAD_BALANCER_NEEDS_CONSENSUS) != 0;
  return needs_quorum ? require_quorum(thread, request) : DIST_NET_SUCCESS;
}

// Calls use(thread), if the thread can balance. A service's first use allocates, and so may throw.
template <typename Use>
void with_thread(Use use) {
  BalanceThread* const thread = this_balance_thread();
  if (thread == nullptr) return;
  [[maybe_unused]] const dist_net_error_t error = guarded([&] {
    use(*thread);
    return DIST_NET_SUCCESS;
  });
}

// Calls take(instance) for up to `count` choices, with the error recorded if there are fewer.
template <typename Take>
void choose_instances(BalanceThread& thread, const Request& request, const char* name,
                      std::uint32_t count, Take take) {
  for (std::uint32_t i = 0; i < count; ++i) {
    const ChosenInstance chosen = thread.choose(request.service, request.algorithm, request.filter,
                                                request.key(i), request.key_size);
    if (chosen.node == 0) {
      no_instance_left(thread, request, name);
      return;
    }
    take(chosen);
  }
}

ChosenInstance chosen_of(const load_balancer_instance_t* instance) {
  if (instance == nullptr) return {};
  return {.node = instance->node,
          .type = instance->message_type,
          .place = static_cast<std::uint32_t>(instance->reserved[0]),
          .key = instance->reserved[1]};
}

// `head`: the pool is a group of instances.
void explain_pool(const BalanceCaller& caller, const ringroad::GroupHead* head,
                  BalanceAlgorithm algorithm, std::uint64_t among, TextWriter& explanation) {
  const ringroad::BalancePool& table = caller.nodes();
  const std::uint64_t chosen_from = algorithm == BalanceAlgorithm::kConsistentHash
                                        ? caller.available(among)
                                        : caller.candidates(among) | (table.spill & among);
  explanation.add("table %llu; among the %s marked *\n",
                  static_cast<unsigned long long>(table.version),
                  head != nullptr ? "instances" : "nodes");
  explanation.add("  NODE  SHARE  REQUESTS  LOAD  LATENCY ms  EXPECTED ms%s\n",
                  head != nullptr ? "  MESSAGE TYPE" : "");
  ringroad::for_each_member(table.known, [&](std::size_t member) {
    explanation.add("%c %4zu  %5.2f  %8u  %4.2f  %10.3f  %11.3f",
                    (chosen_from >> member & 1) != 0 ? '*' : ' ',
                    head != nullptr ? head->node_of(member) : member + 1,
                    static_cast<double>(table.rows[member].share), caller.outstanding(member),
                    static_cast<double>(table.rows[member].load),
                    static_cast<double>(caller.latency_cost(member)) / 1e6,
                    static_cast<double>(caller.expected_ns(member)) / 1e6);
    if (head != nullptr) explanation.add("  %12u", head->type_of(member));
    explanation.add("\n");
  });
  explanation.add("model: error %.2f (without it %.2f)%s; weights",
                  static_cast<double>(table.model_error),
                  static_cast<double>(table.error_without_model),
                  table.uses_model != 0 ? "" : ", not in use: adaptive works as least loaded");
  for (const float weight : table.model_weights) {
    explanation.add(" %.3f", static_cast<double>(weight));
  }
  explanation.add("\n");
}

// A service that this process sends to.
struct NamedService {
  std::string name;
  std::uint64_t hash;
};
// More than can be registered at a time, since names come and go.
constexpr std::uint32_t kNamedServicesMax = 65'536;
// Never freed, likewise.
std::array<std::atomic<const NamedService*>, kNamedServicesMax> named_services{};

dist_net_error_t name_service(const char* name, raft_node_id_t& destination) {
  using ringroad::kServiceWordBytes;
  if (name == nullptr || name[0] == '\0' ||
      ::strnlen(name, kServiceWordBytes) == kServiceWordBytes) {
    return fail(DIST_NET_INVALID_ARGUMENT, "service: a name has 1 to 55 bytes");
  }
  static std::mutex mutex;
  static auto& indices = *new std::map<std::string_view, std::uint32_t>;
  const std::scoped_lock lock{mutex};
  auto found = indices.find(name);
  if (found == indices.end()) {
    const auto index = static_cast<std::uint32_t>(indices.size());
    if (index == kNamedServicesMax) {
      return fail(DIST_NET_LIMIT_REACHED, "a program names at most 65,536 services");
    }
    const auto* const service = new NamedService{name, ringroad::hash_name(name)};
    named_services[index].store(service, std::memory_order_release);
    found = indices.emplace(service->name, index).first;
  }
  destination = kServiceFirst + found->second;
  return DIST_NET_SUCCESS;
}

}  // namespace

ServiceTargets ringroad::client::targets_of_service(raft_node_id_t destination,
                                                    std::uint32_t type) {
  const std::uint32_t index = destination - kServiceFirst;  // huge for a destination below
  const NamedService* const named =
      index < kNamedServicesMax ? named_services[index].load(std::memory_order_acquire) : nullptr;
  ServiceTargets found;
  if (named == nullptr) {
    fail(DIST_NET_NO_SUCH_NODE);
    return found;
  }
  with_thread([&](BalanceThread& thread) {
    std::vector<ServiceTargets::Target>& targets = thread.targets();
    targets.clear();
    ServiceCaller& services = thread.services();
    const ServiceRef service = services.find(named->name, named->hash);
    if (service.word != 0) {
      services.note_message(service);
      services.for_each_group(service, [&](const ServiceCaller::Group& group) {
        for_each_member(group.caller.nodes().known, [&](std::size_t member) {
          targets.push_back({group.head.node_of(member), group.head.type_for(member, type)});
        });
      });
    }
    if (targets.empty()) no_such_service(named->name);
    found = {service.word, targets};
  });
  return found;
}

extern "C" {

int load_balancer_init(void) {
  return guarded([] {
    static std::mutex mutex;
    const std::scoped_lock lock{mutex};
    if (const BalanceSource* const before = balance_source.load(std::memory_order_acquire)) {
      const ConfigFile* const named = default_node();
      if (named == nullptr || named->socket == before->host_socket()) return DIST_NET_SUCCESS;
      return fail(DIST_NET_ALREADY_STARTED, "this process balances by the node of " +
                                                before->host_socket() + ", not of " +
                                                named->socket);
    }
    ConfigFile node;
    dist_net_error_t error = find_node_here(DIST_NET_ANY_NODE, node);
    if (error != DIST_NET_SUCCESS) return error;
    auto source = std::make_unique<BalanceSource>(node.socket);
    error = source->open();
    if (error != DIST_NET_SUCCESS) return error;
    balance_source.store(source.release(), std::memory_order_release);
    return DIST_NET_SUCCESS;
  });
}

raft_node_id_t load_balancer_select_node(int algorithm, const void* session_key, size_t key_len) {
  BalanceThread* const thread = balance_thread;
  if (thread == nullptr || static_cast<unsigned>(algorithm) >= kBalanceAlgorithms) [[unlikely]] {
    return select_first_or_refuse(algorithm, session_key, key_len);
  }
  return kSelectors[static_cast<std::size_t>(algorithm)](*thread, session_key, key_len);
}

void load_balancer_update_node_metrics(raft_node_id_t node_id, float cpu_usage, float memory_usage,
                                       float network_usage, uint32_t queue_depth,
                                       uint64_t /*messages_per_second*/) {
  const float load = ringroad::combined_load(cpu_usage, memory_usage, network_usage, queue_depth);
  with_thread([&](BalanceThread& thread) {
    if (is_node(node_id)) thread.hear(node_id - 1, queue_depth, load);
  });
}

void load_balancer_report_request_result(raft_node_id_t node_id, bool success,
                                         uint64_t response_time_ns) {
  with_thread([&](BalanceThread& thread) {
    if (is_node(node_id)) thread.report(node_id - 1, success, response_time_ns);
  });
}

void load_balancer_take_back(raft_node_id_t node_id) {
  with_thread([&](BalanceThread& thread) {
    if (is_node(node_id)) thread.take_back(node_id - 1);
  });
}

uint32_t load_balancer_select(const load_balancer_request_t* request, raft_node_id_t* nodes,
                              uint32_t count) {
  std::uint32_t done = 0;
  with_thread([&](BalanceThread& thread) {
    Request read;
    if (read_request(request, thread, read) != DIST_NET_SUCCESS) return;
    if (request->service != nullptr) {
      return choose_instances(thread, read, request->service, count,
                              [&](const ChosenInstance& chosen) {
                                thread.services().remember(read.service, chosen);
                                nodes[done++] = chosen.node;
                              });
    }
    for (; done < count; ++done) {
      const std::uint32_t node =
          thread.choose(read.algorithm, read.filter, read.key(done), read.key_size);
      if (node == 0) {
        no_node_left(thread.caller(), read.filter);
        return;
      }
      nodes[done] = node;
    }
  });
  return done;
}

uint32_t load_balancer_select_instances(const load_balancer_request_t* request,
                                        load_balancer_instance_t* instances, uint32_t count) {
  std::uint32_t done = 0;
  with_thread([&](BalanceThread& thread) {
    if (request != nullptr && request->service == nullptr) {
      fail(DIST_NET_INVALID_ARGUMENT, "service: it is NULL, and only services have instances");
      return;
    }
    Request read;
    if (read_request(request, thread, read) != DIST_NET_SUCCESS) return;
    choose_instances(thread, read, request->service, count, [&](const ChosenInstance& chosen) {
      instances[done++] = {chosen.node, chosen.type, {chosen.place, chosen.key}};
    });
  });
  return done;
}

void load_balancer_report_instance_result(const load_balancer_instance_t* instance, bool success,
                                          uint64_t response_time_ns) {
  with_thread([&](BalanceThread& thread) {
    thread.report(chosen_of(instance), success, response_time_ns);
  });
}

void load_balancer_take_instance_back(const load_balancer_instance_t* instance) {
  with_thread([&](BalanceThread& thread) { thread.take_back(chosen_of(instance)); });
}

void load_balancer_update_instance_queue(const load_balancer_instance_t* instance,
                                         uint32_t queue_depth) {
  with_thread([&](BalanceThread& thread) { thread.hear(chosen_of(instance), queue_depth); });
}

raft_node_id_t load_balancer_service(const char* service) {
  raft_node_id_t destination = 0;
  [[maybe_unused]] const dist_net_error_t error =
      guarded([&] { return name_service(service, destination); });
  return destination;
}

size_t load_balancer_explain(const load_balancer_request_t* request, char* text, size_t size) {
  TextWriter explanation{text, text == nullptr ? 0 : size};
  with_thread([&](BalanceThread& thread) {
    Request read;
    if (read_request(request, thread, read) != DIST_NET_SUCCESS) return;
    if (request->service == nullptr) {
      return explain_pool(thread.caller(), nullptr, read.algorithm, read.filter.among, explanation);
    }
    thread.services().for_each_group(read.service, [&](const ServiceCaller::Group& group) {
      const std::uint64_t among =
          group.head.members_on(group.caller.nodes().known, read.filter.among);
      explain_pool(group.caller, &group.head, read.algorithm, among, explanation);
    });
  });
  if (explanation.length() == 0) explanation.add("%s\n", dist_net_last_error());
  return explanation.length();
}

}  // extern "C"
