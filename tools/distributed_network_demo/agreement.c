#include "tools/distributed_network_demo/agreement.h"

#include <stdio.h>

enum { kPatienceMs = 10000, kStatusMs = 1000 };

raft_node_id_t find_leader(dist_registry_t* registry) {
  dist_consensus_status_t status;
  if (dist_consensus_status(registry, kStatusMs, &status) != DIST_REGISTRY_OK) return 0;
  return status.leader;
}

bool is_final(dist_registry_error_t error) {
  return error == DIST_REGISTRY_NO_CONSENSUS || error == DIST_REGISTRY_NOT_MEMBER ||
         error == DIST_REGISTRY_STOPPED || error == DIST_REGISTRY_DISCONNECTED;
}

int report_registry_error(const Demo* demo, const char* call, dist_registry_error_t error) {
  const char* const text = dist_registry_strerror(error);
  if (error == DIST_REGISTRY_NO_CONSENSUS) {
    return fail(kExitFailed,
                "%s: %s\n"
                "  fix: ringroad deploy %s    whose nodes agree",
                call, text, deploy_options(demo));
  }
  return fail(error == DIST_REGISTRY_DISCONNECTED ? kExitUnreachable : kExitFailed,
              "%s: %s\n"
              "  fix: ringroad raft status --node %u    says who is missing",
              call, text, demo->options.node_id);
}

int open_registry(const Demo* demo, dist_registry_t** registry) {
  const dist_net_options_t options = {
      .config_file = demo->options.config[0] != '\0' ? demo->options.config : nullptr,
      .node_id = demo->options.node_id};
  if (dist_registry_open(&options, registry) != DIST_NET_SUCCESS) {
    return fail(kExitUnreachable,
                "dist_registry_open: %s\n"
                "  fix: ringroad node show --node %u    says whether it runs, and who is attached",
                dist_net_last_error(), demo->options.node_id);
  }
  printf(
      "dist_registry_open             keys and values that all nodes agree on: an attachment of\n"
      "                               its own, whose calls wait for their answer\n");
  dist_consensus_status_t status = {0};
  const int64_t until = now_ns() + (int64_t)kPatienceMs * 1000000;
  dist_registry_error_t error = DIST_REGISTRY_OK;
  do {
    error = dist_consensus_status(*registry, kStatusMs, &status);
    if (error != DIST_REGISTRY_OK || status.leader != 0) break;
    (void)dist_net_wait(nullptr, 10000);
  } while (now_ns() < until);
  if (error == DIST_REGISTRY_OK && status.leader == 0) error = DIST_REGISTRY_NO_LEADER;
  if (error != DIST_REGISTRY_OK) {
    dist_registry_close(*registry);
    return report_registry_error(demo, "dist_consensus_status", error);
  }
  printf("dist_consensus_status          node %u leads in term %llu; registry at revision %llu\n",
         status.leader, (unsigned long long)status.term, (unsigned long long)status.revision);
  return -1;
}
