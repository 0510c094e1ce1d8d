/* Shared by the scenarios of consensus: a handle on the registry, and who leads. */
#ifndef RINGROAD_DEMO_AGREEMENT_H
#define RINGROAD_DEMO_AGREEMENT_H

#include "dataplane/client/dist_registry.h"
#include "tools/distributed_network_demo/demo.h"

/* Opens it, waits until there is a leader, and explains both. An exit code, or -1. */
int open_registry(const Demo* demo, dist_registry_t** registry);
/* 0: none is known here, or nobody answers. */
raft_node_id_t find_leader(dist_registry_t* registry);
/* No later call would succeed. */
bool is_final(dist_registry_error_t error);
/* Says what is wrong and how to mend it; an exit code. */
int report_registry_error(const Demo* demo, const char* call, dist_registry_error_t error);

#endif
