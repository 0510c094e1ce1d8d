/* Ringroad's C API for choosing the node, or the instance of a service, that should handle a
 * request. A choice reads shared memory in the caller's thread, and needs no message, lock or
 * system call.
 *
 * The node's control process publishes a table with each node's health, load, weight and zone. A
 * choice combines that table with what this program has observed. So report how each request ended,
 * with load_balancer_report_request_result(). Without reports, the library still balances, but it
 * cannot notice a node that fails only for this program, and it soon considers nearby nodes busy.
 *
 * Each service is balanced separately, and so are the choices without a service. The results for
 * one never change the choices for another. A node that is unreachable, failed or drained is left
 * out of all choices.
 *
 * Errors. A choice returns node 0 if no healthy node is left, and dist_net_last_error() then says
 * why. Never send to node 0.
 *
 * Threads. Any thread may call any function. Each thread counts its own requests in flight, so
 * threads do not slow each other down. One thread may report the result of another's choice. While
 * the control process is down, choices continue with its last table. */
#ifndef RINGROAD_LOAD_BALANCER_H
#define RINGROAD_LOAD_BALANCER_H

#include "dist_net.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The algorithms. Any other number is rejected. */
#define LOAD_BALANCER_ROUND_ROBIN 0     /* in turn, by weight */
#define LOAD_BALANCER_LEAST_LOADED 1    /* fewest requests of this thread, then the lowest load */
#define LOAD_BALANCER_LATENCY 2         /* the quicker of two random nodes */
#define LOAD_BALANCER_ADAPTIVE 3        /* the shortest expected time, by a model that learns */
#define LOAD_BALANCER_CONSISTENT_HASH 4 /* the same node for the same session key */

/* Maps the table of the node that was given to dist_net_init(), or else of the only node on this
 * machine. Returns 0 or a dist_net_error_t. After one success, further calls do nothing.
 *   DIST_NET_UNAVAILABLE      No control process has published a table yet.
 *   DIST_NET_ALREADY_STARTED  dist_net_init() has named a different node since the first success.
 */
DIST_NET_API int load_balancer_init(void);

/* Chooses a node. Only LOAD_BALANCER_CONSISTENT_HASH uses the key, which consists of `key_len`
 * arbitrary bytes. For the other algorithms it may be NULL. Returns 0 if no healthy node is left,
 * or an argument is invalid. */
DIST_NET_API raft_node_id_t load_balancer_select_node(int algorithm, const void* session_key,
                                                      size_t key_len);

/* Reports a node's load, which affects only this program's choices. Each control process already
 * reports its node's load, so call this only if the program has better or newer information. It
 * helps most if each reply says how many requests are still waiting at that node. With the default
 * load limit, other zones get work once every nearby node has a queue of 4.
 *   cpu_usage, memory_usage, network_usage   from 0 to 1
 *   queue_depth                              the requests at the node, from all callers
 *   messages_per_second                      only for display; it does not affect choices */
DIST_NET_API void load_balancer_update_node_metrics(raft_node_id_t node_id, float cpu_usage,
                                                    float memory_usage, float network_usage,
                                                    uint32_t queue_depth,
                                                    uint64_t messages_per_second);

/* Reports how a request to a chosen node ended. The response time of a failure is ignored. After 3
 * consecutive failures, or the configured number, this program avoids the node for a second and
 * then tries it again. Another failure doubles that pause.
 *
 * If the node was chosen for a service, the result counts only for that service's instance. If
 * choices for several services are outstanding at the node, it counts for none of them. Such
 * programs should use load_balancer_select_instances(). */
DIST_NET_API void load_balancer_report_request_result(raft_node_id_t node_id, bool success,
                                                      uint64_t response_time_ns);

/* Cancels a choice whose request was not made, for example because there was no buffer space. That
 * counts as neither a success nor a failure. For about a quarter of a second, this program prefers
 * other nodes, even in other zones. A session key keeps its node. */
DIST_NET_API void load_balancer_take_back(raft_node_id_t node_id);

/* ---- Several choices at once, and choices among some nodes ---------------------------------- */

/* Nodes as a mask: LOAD_BALANCER_NODE(1) | LOAD_BALANCER_NODE(3). */
#define LOAD_BALANCER_NODE(id) ((uint64_t)1 << ((id) - 1))

/* Chooses only among nodes that can reach a majority, for work such as registry writes. A partition
 * is noticed after a few seconds. If there is no such node, the error is DIST_NET_NO_CONSENSUS. */
#define LOAD_BALANCER_NEEDS_CONSENSUS 1u

typedef struct {
  int algorithm;
  /* Skips a node or instance that has this many of this thread's requests outstanding. 0 means no
   * limit. If all are skipped, the error is DIST_NET_WOULD_BLOCK, so hold the request until a
   * result arrives. */
  uint32_t outstanding_max;
  uint32_t flags;           /* LOAD_BALANCER_NEEDS_CONSENSUS or 0 */
  const void* session_keys; /* one key for each choice, stored back to back; or NULL */
  size_t key_len;           /* the size of one key, in bytes */
  const char* service;      /* only nodes that have this service type; NULL: any */
  uint64_t among;           /* only these nodes; 0: any */
  uint64_t except;          /* not these nodes, such as one that has just failed */
  const float* weights;     /* NULL, or positive weights that replace those of nodes 1 to 64 */
} load_balancer_request_t;

/* Makes up to `count` choices, each like load_balancer_select_node(), and writes them to `nodes`.
 * Returns their number. If that is less than `count`, dist_net_last_error() says why. */
DIST_NET_API uint32_t load_balancer_select(const load_balancer_request_t* request,
                                           raft_node_id_t* nodes, uint32_t count);

/* ---- Instances of a service ------------------------------------------------------------------ */

/* An instance is one registration through service_discovery.h, and a service consists of all
 * instances of one type. Each instance has its own health, statistics and slow start, even if
 * several share a node. The last healthy instance of a service is never ejected. */
typedef struct {
  raft_node_id_t node;
  uint32_t message_type; /* the type with which to send to this instance */
  uint64_t reserved[2];
} load_balancer_instance_t;

/* Like load_balancer_select(), but chooses instances of `request->service`. The request's masks and
 * weights apply to the instances' nodes. A thread allocates memory when it first uses a service.
 *   DIST_NET_NO_SUCH_NODE   The service has no instance.
 *   DIST_NET_NOT_CONNECTED  No instance is on a node that accepts work. */
DIST_NET_API uint32_t load_balancer_select_instances(const load_balancer_request_t* request,
                                                     load_balancer_instance_t* instances,
                                                     uint32_t count);

/* These report a result, cancel a choice, and report a queue length, like the functions for nodes
 * above. They do nothing if the instance no longer exists. */
DIST_NET_API void load_balancer_report_instance_result(const load_balancer_instance_t* instance,
                                                       bool success, uint64_t response_time_ns);
DIST_NET_API void load_balancer_take_instance_back(const load_balancer_instance_t* instance);
DIST_NET_API void load_balancer_update_instance_queue(const load_balancer_instance_t* instance,
                                                      uint32_t queue_depth);

/* If a message to a service has this type, or the type of any instance, it arrives with the chosen
 * instance's type. Any other type is left unchanged, so all instances must have bound it. */
#define LOAD_BALANCER_INSTANCE_TYPE 0xfff00000u

/* Returns a destination that stands for a service, or 0 on an error. Pass it in place of a node to
 * dist_net_send_message(), dist_net_send() or dist_net_commit(). It requires load_balancer_init(),
 * and stays valid for the life of the process. A program can name 65,536 services.
 *
 * The dataplane chooses an instance for each message. It takes them in turn, by weight, and prefers
 * those that are nearby, healthy and have space. The outcome names the chosen node. Until the
 * choice is made, the message counts toward the program's limits for every node that may get it.
 * Messages to a service may overtake each other. While the service has no instance, sending fails
 * with DIST_NET_NO_SUCH_NODE. */
DIST_NET_API raft_node_id_t load_balancer_service(const char* service);

/* Writes a readable description of what a choice would be based on now, without making one. It has
 * a line for each node or instance, and the model's weights and error. Like snprintf(), it returns
 * the length of the whole text. */
DIST_NET_API size_t load_balancer_explain(const load_balancer_request_t* request, char* text,
                                          size_t size);

#ifdef __cplusplus
}
#endif

#endif
