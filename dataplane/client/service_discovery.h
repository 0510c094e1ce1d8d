/* Which services run in the cluster, where they are, and how to reach them.
 *
 * A program registers its service with its node. Within about a second all nodes know it, until the
 * program deregisters it or ends: then it is gone within 5 s. Nobody has to renew anything. A
 * drained node keeps its services. While a node's control process is away, its services end too.
 * They come back with it. A program that had bound a message type has 5 s for dist_net_reconnect()
 * after a restart of the dataplane. Else its services are gone until it has called that.
 *
 * A lookup reads a copy in shared memory, in the caller's thread: without a message, a lock or a
 * system call. The node's control process keeps the copy from the registry that the cluster agrees
 * on. On a side of the network without a majority, lookups return the last known services, marked
 * stale.
 *
 * Functions that return int return 0, or an error as a dist_net_error_t; dist_net_last_error() has
 * its text. Any thread may call any function. Registering and deregistering BLOCK, up to 10 s. The
 * user has to be in /control/group of the node's configuration for that. */
#ifndef RINGROAD_SERVICE_DISCOVERY_H
#define RINGROAD_SERVICE_DISCOVERY_H

#include "dist_net.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Limit of the cluster. */
#define SERVICE_DISCOVERY_SERVICES_MAX 10000
/* Limits of one service. */
#define SERVICE_DISCOVERY_ENDPOINTS_MAX 16
#define SERVICE_DISCOVERY_METADATA_MAX 4096 /* bytes */

/* Where else a service listens, such as for HTTP. Messages need no endpoint. */
typedef struct {
  char address[64]; /* an address or a name, without blanks */
  uint16_t port;
} network_endpoint_t;

/* Finds the copy of a node on this machine. DIST_NET_ANY_NODE: of the node that dist_net_init()
 * named, or else of the only one here. `bind_interface` may be NULL and is not used: the node owns
 * its ports. Once it has returned 0, further calls do nothing.
 *   DIST_NET_ALREADY_STARTED  this process has the copy of another node
 *   DIST_NET_UNAVAILABLE   no control process runs there, or the node takes no part in consensus
 *   DIST_NET_CONFIGURATION it is another node's copy */
DIST_NET_API int service_discovery_init(raft_node_id_t local_node_id, const char* bind_interface);

/* Registers a service of this program, or changes one that it has registered.
 *   service_type    what it does, for those who look for it: "inference"
 *   service_name    tells it from others of its type on this node
 *   endpoints       may be NULL if endpoint_count is 0
 *   metadata        any text in UTF-8, or NULL; lookups find words of it
 * Type and name have 1 to 55 visible ASCII characters, without quotes and backslashes. Errors:
 *   DIST_NET_INVALID_ARGUMENT, _TOO_LARGE, _LIMIT_REACHED  beyond the limits above
 *   DIST_NET_NAME_TAKEN     another program of this node has registered that
 *   DIST_NET_WOULD_BLOCK    the cluster has as many services as there may be, or control is busy
 *   DIST_NET_NOT_CONNECTED  the node reaches no majority of the cluster
 *   DIST_NET_TIMEOUT        no answer: it may be registered, or soon be
 *   DIST_NET_UNAVAILABLE, DIST_NET_DENIED  of the control process */
DIST_NET_API int service_discovery_register_service(const char* service_type,
                                                    const char* service_name,
                                                    const network_endpoint_t* endpoints,
                                                    uint32_t endpoint_count, const char* metadata);
/* DIST_NET_NO_SUCH_PROGRAM: this program has not registered it. */
DIST_NET_API int service_discovery_deregister_service(const char* service_type,
                                                      const char* service_name);

/* Each service has a message type that no other service of the cluster has, for as long as it is
 * registered. Bind it with dist_net_bind(). These types are from here on, one for each service:
 * don't choose one of them for anything else. load_balancer.h chooses among the services of one
 * type, and gives a message the type of the chosen one. */
#define SERVICE_DISCOVERY_TYPE_FIRST 0xfff00000u
/* That of a service on this node. 0: it is not registered. */
DIST_NET_API uint32_t service_discovery_get_message_type(const char* service_type,
                                                         const char* service_name);

/* More than one node is lost to this one, or its side has no majority; as of the last second. */
DIST_NET_API bool service_discovery_is_partitioned(void);
/* A majority of the cluster has agreed with this node's copy within the last 3 s. False also if
 * service_discovery_init() was not called, or no control process runs. */
DIST_NET_API bool service_discovery_has_quorum(void);

/* ---- Looking up ------------------------------------------------------------------------------ */

/* NULL and 0 match everything. */
typedef struct {
  const char* type;
  const char* name;
  const char* zone;
  const char* metadata; /* words that must all be there, between blanks: "gpu model=small" */
  raft_node_id_t node;
} service_discovery_query_t;

typedef struct {
  char type[56];
  char name[56];
  char zone[64]; /* of its node; or "" */
  raft_node_id_t node;
  uint32_t message_type;  /* for dist_net_send_message() */
  uint64_t registered_ms; /* since 1970, by the clock of its node */
  bool is_reachable;      /* this node has a link to its node */
  uint32_t endpoint_count;
  network_endpoint_t endpoints[SERVICE_DISCOVERY_ENDPOINTS_MAX];
} service_discovery_service_t;

/* How far the copy can be trusted. */
typedef struct {
  uint64_t age_ns; /* since a majority of the cluster agreed with it */
  bool is_stale;   /* that was more than 3 s ago: services may have come and gone */
} service_discovery_copy_t;

/* Writes up to `count` services that match, in no order. Returns their number, or an error. `copy`
 * may be NULL. */
DIST_NET_API int32_t service_discovery_lookup(const service_discovery_query_t* query,
                                              service_discovery_service_t* services, uint32_t count,
                                              service_discovery_copy_t* copy);
/* Writes the metadata of a service that a lookup found, as far as there is room. Returns the length
 * of the whole text, as snprintf() does; 0 if the service is gone. */
DIST_NET_API size_t service_discovery_get_metadata(const service_discovery_service_t* service,
                                                   char* text, size_t size);

/* Waits until some service comes, goes or changes after the moment that `*version` stands for. Then
 * sets that to now, and the program looks up again. With 0 it returns at once. It may return
 * without a change. DIST_NET_TIMEOUT: there was none. */
DIST_NET_API int service_discovery_watch(uint64_t* version, uint32_t timeout_ms);

/* The name of a result: "DIST_NET_SUCCESS", "DIST_NET_NAME_TAKEN". */
DIST_NET_API const char* service_discovery_strerror(int result);

#ifdef __cplusplus
}
#endif

#endif
