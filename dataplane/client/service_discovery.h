/* Ringroad's C API for service discovery: which services run in the cluster, and how to reach them.
 *
 * A program registers its service with its node, and all nodes know of it within about a second.
 * The program need not renew it. The service disappears within 5 s after the program deregisters it
 * or exits. A drained node keeps its services. While a node's control process is down, that node's
 * services are unlisted too. If the dataplane restarts, a program that had bound a message type has
 * 5 s to call dist_net_reconnect(). Otherwise its services are unlisted until it does.
 *
 * A lookup reads a copy in shared memory, in the caller's thread, and needs no message, lock or
 * system call. The control process updates that copy from the registry. On a node that cannot reach
 * a majority, lookups return the last known services, and mark them as stale.
 *
 * Errors. Functions that return int return 0 or a dist_net_error_t, which dist_net_last_error()
 * describes.
 *
 * Threads. Any thread may call any function. Registering and deregistering BLOCK for up to 10 s,
 * and require the user to be in the node's /control/group. */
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

/* Another address at which a service listens, such as for HTTP. Messages need no endpoint. */
typedef struct {
  char address[64]; /* an address or a name, without blanks */
  uint16_t port;
} network_endpoint_t;

/* Maps the copy of a node on this machine. DIST_NET_ANY_NODE selects the node that was given to
 * dist_net_init(), or else the machine's only node. `bind_interface` is ignored, and may be NULL.
 * After one success, further calls do nothing.
 *   DIST_NET_ALREADY_STARTED  This process already uses another node's copy.
 *   DIST_NET_UNAVAILABLE      No control process is running, or the node is not a member.
 *   DIST_NET_CONFIGURATION    The copy belongs to another node. */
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
/* Removes a service. Returns DIST_NET_NO_SUCH_PROGRAM if this program has not registered it. */
DIST_NET_API int service_discovery_deregister_service(const char* service_type,
                                                      const char* service_name);

/* While it is registered, each service has a message type that is unique in the cluster. Bind it
 * with dist_net_bind(). These types begin at the value below, so do not use them for anything else.
 * load_balancer.h can choose among the services of one type, and gives a message the chosen one's
 * message type. */
#define SERVICE_DISCOVERY_TYPE_FIRST 0xfff00000u
/* Returns the message type of a service on this node, or 0 if it is not registered. */
DIST_NET_API uint32_t service_discovery_get_message_type(const char* service_type,
                                                         const char* service_name);

/* Returns whether this node has lost more than one other node, or cannot reach a majority. The
 * answer is up to a second old. */
DIST_NET_API bool service_discovery_is_partitioned(void);
/* Returns whether a majority has confirmed this node's copy within the last 3 s. Also returns false
 * before service_discovery_init(), and while no control process is running. */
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

/* How fresh the copy is. */
typedef struct {
  uint64_t age_ns; /* since a majority of the cluster agreed with it */
  bool is_stale;   /* that was more than 3 s ago: services may have come and gone */
} service_discovery_copy_t;

/* Writes up to `count` services that match, in no order. Returns their number, or an error. `copy`
 * may be NULL. */
DIST_NET_API int32_t service_discovery_lookup(const service_discovery_query_t* query,
                                              service_discovery_service_t* services, uint32_t count,
                                              service_discovery_copy_t* copy);
/* Writes a service's metadata to `text`, truncated to `size` bytes. Like snprintf(), it returns the
 * length of the whole text, or 0 if the service no longer exists. */
DIST_NET_API size_t service_discovery_get_metadata(const service_discovery_service_t* service,
                                                   char* text, size_t size);

/* Waits until any service has appeared, gone or changed since `*version`, and then updates
 * `*version`. Look the services up again afterwards. It returns at once if `*version` is 0, and may
 * also return without a change. Returns DIST_NET_TIMEOUT if nothing changed in time. */
DIST_NET_API int service_discovery_watch(uint64_t* version, uint32_t timeout_ms);

/* The name of a result: "DIST_NET_SUCCESS", "DIST_NET_NAME_TAKEN". */
DIST_NET_API const char* service_discovery_strerror(int result);

#ifdef __cplusplus
}
#endif

#endif
