/* Which node, or which instance of a service, should do this? The answer comes from shared memory,
 * in the caller's thread: without a message, a lock or a system call.
 *
 * The node's control process publishes a table of the cluster's nodes: their health, load, weights
 * and zones. A choice uses the table and what this program has seen itself. So tell the library how
 * each request ended, by load_balancer_report_request_result(). Without that it still balances, but
 * does not notice a node that fails for this program alone, and soon takes near nodes for busy.
 *
 * Each service is balanced by itself, and so are the choices without a service. Results of one
 * never change the choices for another. A node that is unreachable, failed or drained is left out
 * of all.
 *
 * Node 0 is no node. A choice returns it when no healthy node is left; dist_net_last_error() then
 * says why. Never send to it.
 *
 * Threads. All functions may be called from any thread. Each thread counts its own requests under
 * way, so threads do not slow each other down. Another thread than the one that chose may report a
 * result. Choices go on while the control process is away, with its last table. */
#ifndef RINGROAD_LOAD_BALANCER_H
#define RINGROAD_LOAD_BALANCER_H

#include "dist_net.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Algorithms. Any other number is refused. */
#define LOAD_BALANCER_ROUND_ROBIN 0     /* in turn, by weight */
#define LOAD_BALANCER_LEAST_LOADED 1    /* fewest requests of this thread, then the lowest load */
#define LOAD_BALANCER_LATENCY 2         /* the quicker of two random nodes */
#define LOAD_BALANCER_ADAPTIVE 3        /* the shortest expected time, by a model that learns */
#define LOAD_BALANCER_CONSISTENT_HASH 4 /* the same node for the same session key */

/* Finds the table of the node that dist_net_init() named; without that, of the only node on this
 * machine. Returns 0, or an error as a dist_net_error_t: DIST_NET_UNAVAILABLE when no control
 * process has published a table yet. Once it has returned 0, further calls do nothing; but
 * DIST_NET_ALREADY_STARTED tells that dist_net_init() has named another node since. */
DIST_NET_API int load_balancer_init(void);

/* Chooses a node. The key (of any bytes) is for LOAD_BALANCER_CONSISTENT_HASH; others ignore it,
 * and it may be NULL. Returns 0 if no healthy node is left, or on a wrong argument. */
DIST_NET_API raft_node_id_t load_balancer_select_node(int algorithm, const void* session_key,
                                                      size_t key_len);

/* Reports a node's load, for this program's own choices. The node's control process reports its
 * load by itself, so call this only if the program knows more, or sooner. It helps most to call it
 * with each reply, if the reply says how many requests still wait there. Once each near node
 * has a queue of 4 (at the default limit of load), other zones get work too.
 *   cpu_usage, memory_usage, network_usage   0 to 1
 *   queue_depth                              requests at the node, of all callers
 *   messages_per_second                      for people; does not change a choice */
DIST_NET_API void load_balancer_update_node_metrics(raft_node_id_t node_id, float cpu_usage,
                                                    float memory_usage, float network_usage,
                                                    uint32_t queue_depth,
                                                    uint64_t messages_per_second);

/* The end of a request to a chosen node. After 3 failures in a row (configurable) this program does
 * not choose the node for a second, then tries it again; after the next failure it waits twice as
 * long. Failures have no response time.
 *
 * If the node was chosen for a service, the result counts for that service's instance alone. While
 * choices for several services are open at the node, it counts for none of them: such programs use
 * load_balancer_select_instances(). */
DIST_NET_API void load_balancer_report_request_result(raft_node_id_t node_id, bool success,
                                                      uint64_t response_time_ns);

/* Takes a choice back, for a request that was not made after all, such as without room to send it.
 * That is neither a success nor a failure of the node. For about a quarter of a second this program
 * prefers other nodes, also those of other zones. A session key keeps its node. */
DIST_NET_API void load_balancer_take_back(raft_node_id_t node_id);

/* ---- More than one answer, or not from all nodes --------------------------------------------- */

/* Nodes as a mask: LOAD_BALANCER_NODE(1) | LOAD_BALANCER_NODE(3). */
#define LOAD_BALANCER_NODE(id) ((uint64_t)1 << ((id) - 1))

/* For work that needs consensus, such as writes to dist_registry.h: only nodes on a side of the
 * network that has a majority. A cut counts after a few seconds. Without such a node the error is
 * DIST_NET_NO_CONSENSUS. */
#define LOAD_BALANCER_NEEDS_CONSENSUS 1u

typedef struct {
  int algorithm;
  /* No node or instance with this many requests of this thread without a result. 0: no limit. If
   * all have it, the error is DIST_NET_WOULD_BLOCK: hold the request back until a result comes. */
  uint32_t outstanding_max;
  uint32_t flags;           /* LOAD_BALANCER_NEEDS_CONSENSUS or 0 */
  const void* session_keys; /* a key for each choice, one behind the other; or NULL */
  size_t key_len;           /* of one key */
  const char* service;      /* only nodes that have this service type; NULL: any */
  uint64_t among;           /* only these nodes; 0: any */
  uint64_t except;          /* not these nodes, such as one that has just failed */
  const float* weights;     /* of nodes 1 to 64, in place of the cluster's, above 0; or NULL */
} load_balancer_request_t;

/* Makes up to `count` choices, each as load_balancer_select_node() does. Returns how many it wrote
 * to `nodes`. If that is less than `count`, dist_net_last_error() says why. */
DIST_NET_API uint32_t load_balancer_select(const load_balancer_request_t* request,
                                           raft_node_id_t* nodes, uint32_t count);

/* ---- Instances of a service ------------------------------------------------------------------ */

/* An instance is one registration of service_discovery.h, and a service is all those of one type.
 * Each instance has its own health, statistics and slow start, also if several share a node. The
 * last healthy instance of a service is never ejected. */
typedef struct {
  raft_node_id_t node;
  uint32_t message_type; /* as a lookup shows it */
  uint64_t reserved[2];
} load_balancer_instance_t;

/* As load_balancer_select(), but chooses instances of `request->service`. Its masks and weights
 * apply to the instances' nodes. A thread allocates memory when it first uses a service.
 *   DIST_NET_NO_SUCH_NODE   the service has no instance
 *   DIST_NET_NOT_CONNECTED  none is on a node that takes work */
DIST_NET_API uint32_t load_balancer_select_instances(const load_balancer_request_t* request,
                                                     load_balancer_instance_t* instances,
                                                     uint32_t count);

/* As the functions for a chosen node above. They do nothing if the instance has gone. */
DIST_NET_API void load_balancer_report_instance_result(const load_balancer_instance_t* instance,
                                                       bool success, uint64_t response_time_ns);
DIST_NET_API void load_balancer_take_instance_back(const load_balancer_instance_t* instance);
DIST_NET_API void load_balancer_update_instance_queue(const load_balancer_instance_t* instance,
                                                      uint32_t queue_depth);

/* A message to a service with this type, or with the type of any instance, arrives with the type of
 * the chosen instance. Any other type stays as it is, so all instances must have bound it. */
#define LOAD_BALANCER_INSTANCE_TYPE 0xfff00000u

/* A service as a destination: put the result where dist_net_send_message(), dist_net_send() and
 * dist_net_commit() take a node. For each message, the node's dataplane chooses one of the
 * service's instances: in turn, by weight, first those that are near, healthy and have room. The
 * outcome names the node. Until the choice, the message counts toward the program's limits of each
 * node that may get it. Messages to a service may overtake each other.
 *
 * The number holds as long as the process runs, and needs load_balancer_init(). A program can name
 * 65,536 services. Returns 0 on an error. While no node has the service, sending to it fails with
 * DIST_NET_NO_SUCH_NODE. */
DIST_NET_API raft_node_id_t load_balancer_service(const char* service);

/* Writes for people what a choice would go by now: a line for each node or instance, and the
 * model's weights and error. Chooses nothing. Returns the length of the whole text, as snprintf()
 * does. */
DIST_NET_API size_t load_balancer_explain(const load_balancer_request_t* request, char* text,
                                          size_t size);

#ifdef __cplusplus
}
#endif

#endif
