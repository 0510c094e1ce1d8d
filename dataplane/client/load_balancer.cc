// The C functions of load_balancer.h, over one BalanceSource for the process and a BalanceThread
// for each thread that chooses.
#include "dataplane/client/load_balancer.h"

#include <sys/random.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstring>
#include <memory>
#include <mutex>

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
using ringroad::kBalanceAlgorithms;
using ringroad::kNodesMax;
using ringroad::kServiceNameMax;
using ringroad::kServicesMax;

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

// Leaves the nodes of sides without a quorum out.
dist_net_error_t require_quorum(const ringroad::BalanceNodes& table, BalanceFilter& filter) {
  if ((table.with_quorum & table.usable & filter.among) == 0) {
    return fail(
        DIST_NET_NO_CONSENSUS,
        table.with_quorum == 0
            ? "no majority of the voters is in reach; next: ringroad cluster partitions"
            : "none of the nodes asked for is healthy and reaches a majority of the voters; next: "
              "ringroad lb show");
  }
  filter.among &= table.with_quorum;
  return DIST_NET_SUCCESS;
}

dist_net_error_t read_request(const load_balancer_request_t* request, BalanceThread& thread,
                              BalanceFilter& filter) {
  if (request == nullptr) return fail(DIST_NET_INVALID_ARGUMENT, "the request is NULL");
  if (request->algorithm < 0 || request->algorithm >= static_cast<int>(kBalanceAlgorithms)) {
    return no_algorithm(request->algorithm);
  }
  if ((request->flags & ~LOAD_BALANCER_NEEDS_CONSENSUS) != 0) {
    return fail(DIST_NET_INVALID_ARGUMENT, "flags: unknown ones are set");
  }
  filter.outstanding_max = request->outstanding_max;
  if (request->among != 0) filter.among = request->among;
  filter.among &= ~request->except;
  if (request->weights != nullptr) {
    const auto is_wrong = [](float weight) { return !(weight > 0 && weight < 1e9f); };
    if (std::any_of(request->weights, request->weights + kNodesMax, is_wrong)) {
      return fail(DIST_NET_INVALID_ARGUMENT, "weights: each of the 64 is above 0");
    }
    filter.weights = request->weights;
  }
  if (request->service != nullptr) {
    const std::uint64_t nodes =
        balance_source.load(std::memory_order_acquire)->find_service(request->service);
    if (nodes == 0) {
      return fail(DIST_NET_NO_SUCH_NODE,
                  "no node has the service " + std::string{request->service});
    }
    filter.among &= nodes;
  }
  const bool needs_quorum = (request->flags & LOAD_BALANCER_NEEDS_CONSENSUS) != 0;
  return needs_quorum ? require_quorum(thread.caller().nodes(), filter) : DIST_NET_SUCCESS;
}

// A service that this process sends to, with its nodes by the table of that version.
struct NamedService {
  std::string name;
  std::atomic<std::uint64_t> version{0}, nodes{0};
};
// Never freed, likewise.
std::array<std::atomic<NamedService*>, kServicesMax> named_services{};

dist_net_error_t name_service(const char* name, raft_node_id_t& destination) {
  if (name == nullptr || name[0] == '\0' || ::strnlen(name, kServiceNameMax) == kServiceNameMax) {
    return fail(DIST_NET_INVALID_ARGUMENT, "service: a name has 1 to 55 bytes");
  }
  static std::mutex mutex;
  const std::scoped_lock lock{mutex};
  for (std::uint32_t i = 0; i < kServicesMax; ++i) {
    NamedService* service = named_services[i].load(std::memory_order_relaxed);
    if (service == nullptr) {
      service = new NamedService{.name = name};
      named_services[i].store(service, std::memory_order_release);
    }
    if (service->name != name) continue;
    destination = kServiceFirst + i;
    return DIST_NET_SUCCESS;
  }
  return fail(DIST_NET_LIMIT_REACHED, "a program sends to at most 64 services");
}

}  // namespace

std::uint64_t ringroad::client::nodes_of_service(raft_node_id_t destination) {
  const std::uint32_t index = destination - kServiceFirst;  // huge for a destination below
  NamedService* const service =
      index < kServicesMax ? named_services[index].load(std::memory_order_acquire) : nullptr;
  if (service == nullptr) {
    fail(DIST_NET_NO_SUCH_NODE);
    return 0;
  }
  BalanceThread* const thread = this_balance_thread();
  if (thread == nullptr) return 0;
  const std::uint64_t version = thread->caller().nodes().version;
  if (service->version.load(std::memory_order_acquire) != version) {
    const BalanceSource* const source = balance_source.load(std::memory_order_acquire);
    service->nodes.store(source->find_service(service->name.c_str()), std::memory_order_relaxed);
    service->version.store(version, std::memory_order_release);
  }
  const std::uint64_t nodes = service->nodes.load(std::memory_order_relaxed);
  if (nodes == 0) fail(DIST_NET_NO_SUCH_NODE, "no node has the service " + service->name);
  return nodes;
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
  BalanceThread* thread = this_balance_thread();
  if (thread == nullptr || !is_node(node_id)) return;
  const float load = ringroad::combined_load(cpu_usage, memory_usage, network_usage, queue_depth);
  thread->hear(node_id - 1, queue_depth, load);
}

void load_balancer_report_request_result(raft_node_id_t node_id, bool success,
                                         uint64_t response_time_ns) {
  BalanceThread* thread = this_balance_thread();
  if (thread == nullptr || !is_node(node_id)) return;
  thread->report(node_id - 1, success, response_time_ns);
}

void load_balancer_take_back(raft_node_id_t node_id) {
  BalanceThread* thread = this_balance_thread();
  if (thread != nullptr && is_node(node_id)) thread->take_back(node_id - 1);
}

uint32_t load_balancer_select(const load_balancer_request_t* request, raft_node_id_t* nodes,
                              uint32_t count) {
  BalanceThread* thread = this_balance_thread();
  BalanceFilter filter;
  if (thread == nullptr || read_request(request, *thread, filter) != DIST_NET_SUCCESS) return 0;
  const auto algorithm = static_cast<BalanceAlgorithm>(request->algorithm);
  const auto* key = static_cast<const std::byte*>(request->session_keys);
  const std::size_t size = key == nullptr ? 0 : request->key_len;
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::uint32_t node =
        thread->choose(algorithm, filter, size == 0 ? key : key + i * size, size);
    if (node == 0) {
      no_node_left(thread->caller(), filter);
      return i;
    }
    nodes[i] = node;
  }
  return count;
}

raft_node_id_t load_balancer_service(const char* service) {
  raft_node_id_t destination = 0;
  [[maybe_unused]] const dist_net_error_t error =
      guarded([&] { return name_service(service, destination); });
  return destination;
}

size_t load_balancer_explain(const load_balancer_request_t* request, char* text, size_t size) {
  BalanceThread* thread = this_balance_thread();
  BalanceFilter filter;
  TextWriter explanation{text, text == nullptr ? 0 : size};
  if (thread == nullptr || read_request(request, *thread, filter) != DIST_NET_SUCCESS) {
    explanation.add("%s\n", dist_net_last_error());
    return explanation.length();
  }
  const BalanceCaller& caller = thread->caller();
  const ringroad::BalanceNodes& table = caller.nodes();
  const bool is_hash = request->algorithm == LOAD_BALANCER_CONSISTENT_HASH;
  const std::uint64_t chosen_from =
      is_hash ? caller.hash_candidates(filter.among) : caller.candidates(filter.among);
  explanation.add("table %llu; among the nodes marked *\n",
                  static_cast<unsigned long long>(table.version));
  explanation.add("  NODE  SHARE  REQUESTS  LOAD  LATENCY ms  EXPECTED ms\n");
  for (std::uint64_t left = table.known; left != 0; left &= left - 1) {
    const auto node = static_cast<std::size_t>(std::countr_zero(left));
    explanation.add("%c %4zu  %5.2f  %8u  %4.2f  %10.3f  %11.3f\n",
                    (chosen_from >> node & 1) != 0 ? '*' : ' ', node + 1,
                    static_cast<double>(table.nodes[node].share), caller.outstanding(node),
                    static_cast<double>(table.nodes[node].load),
                    static_cast<double>(caller.latency_cost(node)) / 1e6,
                    static_cast<double>(caller.expected_ns(node)) / 1e6);
  }
  explanation.add("model: error %.2f (without it %.2f)%s; weights",
                  static_cast<double>(table.model_error),
                  static_cast<double>(table.error_without_model),
                  table.uses_model != 0 ? "" : ", not in use: adaptive works as least loaded");
  for (const float weight : table.model_weights) {
    explanation.add(" %.3f", static_cast<double>(weight));
  }
  explanation.add("\n");
  return explanation.length();
}

}  // extern "C"
