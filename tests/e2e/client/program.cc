// The same from C++, where the header's names meet a stricter language.
#include <dist_net.h>
#include <dist_registry.h>
#include <load_balancer.h>
#include <service_discovery.h>

#include <cstdio>
#include <iterator>
#include <string_view>

#include "constants.h"

int main(int argc, char** argv) {
  int failures = 0, cases = 0;
  const auto check = [&](bool is_true, const char* what) {
    if (!is_true) ++failures;
    std::printf("%s %d - %s\n", is_true ? "ok" : "not ok", ++cases, what);
  };
  check(std::size(constants) > 80, "every constant has a value");
  check(std::string_view{dist_net_strerror(DIST_NET_WOULD_BLOCK)} == "DIST_NET_WOULD_BLOCK",
        "errors have names");
  check(std::string_view{dist_net_outcome_name(DIST_NET_NO_RECEIVER)} == "DIST_NET_NO_RECEIVER" &&
            std::string_view{dist_net_reason_name(DIST_NET_REASON_DELAY)} ==
                "DIST_NET_REASON_DELAY" &&
            std::string_view{dist_registry_event_name(DIST_REGISTRY_EXPIRED)} ==
                "DIST_REGISTRY_EXPIRED",
        "outcomes, reasons and events too");
  check(std::string_view{dist_consensus_role_name(DIST_CONSENSUS_LEADER)} ==
                "DIST_CONSENSUS_LEADER" &&
            std::string_view{dist_consensus_entry_kind_name(DIST_CONSENSUS_ENTRY_MEMBERS)} ==
                "DIST_CONSENSUS_ENTRY_MEMBERS",
        "so do roles and entries of consensus");
  check(std::string_view{dist_net_outcome_name(static_cast<dist_net_outcome_t>(7))} ==
            "DIST_NET_UNKNOWN_OUTCOME",
        "and what is no outcome is not taken for one");
  load_balancer_request_t request{};
  request.algorithm = LOAD_BALANCER_ROUND_ROBIN;
  request.among = LOAD_BALANCER_NODE(1);
  raft_node_id_t node = 0;
  check(load_balancer_select(&request, &node, 1) == 0, "no node is chosen without a table");
  const network_endpoint_t endpoint{"10.0.0.1", 80};
  check(service_discovery_register_service("type", "name", &endpoint, 17, nullptr) ==
                DIST_NET_LIMIT_REACHED &&
            std::string_view{service_discovery_strerror(DIST_NET_LIMIT_REACHED)} ==
                "DIST_NET_LIMIT_REACHED",
        "a service has 16 endpoints at most");
  dist_net_context_t* context = nullptr;
  const char* socket = argc > 1 ? argv[1] : "/nowhere/node.sock";
  const dist_net_options_t options{nullptr, socket, "cpp", DIST_NET_ANY_NODE, 0};
  const dist_net_error_t opened = dist_net_open(&options, &context);
  check(opened == (argc > 1 ? DIST_NET_SUCCESS : DIST_NET_UNAVAILABLE), "opens what is there");
  if (context != nullptr) {
    dist_net_claim_t claim;
    check(dist_net_claim(context, 100, &claim) == DIST_NET_SUCCESS, "claims");
    dist_net_abandon(context, &claim);
    raft_node_id_t signer = 7;
    check(dist_net_verify(context, "x", 1, "y", 1, &signer, 100) == DIST_NET_UNAVAILABLE &&
              signer == 0 &&
              std::string_view{dist_net_last_error()}.find("node-1-control.sock") !=
                  std::string_view::npos,
          "names the control process's socket where nobody checks signatures");
    dist_net_close(context);
  }
  std::printf("1..%d\n", cases);
  return failures != 0 ? 1 : 0;
}
