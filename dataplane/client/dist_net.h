/* Ringroad's C API for messages between the programs of a cluster.
 *
 * A program attaches to the dataplane on its own machine over a Unix socket, and then shares memory
 * with it. Sending and receiving make no system call while both sides are awake. The dataplane owns
 * the ports, the links and the keys. This library owns only the attachment.
 *
 * Contexts. A dist_net_context_t is one attachment. dist_net_init() and dist_net_start() set up the
 * process's default context, and dist_net_open() creates further ones. Functions without a context
 * parameter use the default context. Passing NULL as a context also selects it.
 *
 * Units. Sizes are in bytes. A time's unit is in its name: _us for microseconds, _ms for
 * milliseconds.
 *
 * Errors. Functions that return a count as int32_t return a negative dist_net_error_t on failure.
 * dist_net_last_error() describes the failure. Like errno, it is kept for each thread.
 *
 * Threads. Any thread may send, claim, commit, abandon, poll outcomes and release messages. Only
 * one thread at a time may call dist_net_receive(), dist_net_wait(), dist_net_arm() and
 * dist_net_disarm(), while other threads send. Each direction of a local channel belongs to one
 * thread at a time. The functions that attach, reconnect or detach must not run concurrently with
 * any other call on the same context.
 *
 * Processes. An attachment belongs to the process that created it. In a child after fork(), calls
 * on it do nothing and return DIST_NET_DISCONNECTED. The child may close it or just exit, without
 * affecting the parent. Payloads that were received before the fork stay readable until the child
 * closes it. The child may open its own contexts, or call dist_net_start() again. If a standard
 * stream is closed, the library opens /dev/null in its place, so that none of its descriptors gets
 * that number. Reading and writing that stream still fail.
 *
 * Outcomes. A send that succeeds has only accepted the message. Each accepted message later has
 * exactly one outcome: delivered, not sent, no receiver or unknown. For example, the outcome is
 * "not sent" if the link goes down first. Set DIST_NET_WANT_OUTCOME to get a report of the outcome.
 * dist_net_statistics_t counts the outcomes of all messages.
 *
 * Backpressure. A call that finds no buffer space does nothing, and returns DIST_NET_WOULD_BLOCK at
 * once. dist_net_last_error() and dist_net_error_details() name the node, the priority and the full
 * queue. dist_net_wait() returns when there may be space again, and dist_net_send_within() waits
 * for it by itself. Each priority leaves a sixteenth of the quota for a node free for each more
 * urgent priority that the context has used.
 *
 * A message waits in the sending node until the receiving program has space for it. Once too many
 * messages of one type and priority wait for a node, further ones are refused with
 * DIST_NET_REASON_RECEIVER. Messages to other programs are not affected. Messages from one context
 * to one program arrive in order if they have the same priority.
 *
 * Broadcasts. A broadcast is accepted for all connected nodes or for none, so a sender that retries
 * runs at the pace of the slowest receiver. It leaves out only a node whose receiver has stopped,
 * which means that it has no space and has released no message for 250 ms. The count of accepted
 * nodes and dist_net_accepted_nodes() show that. If several nodes refuse a broadcast, and any of
 * them for lack of space, the error is DIST_NET_WOULD_BLOCK.
 *
 * Compatibility. A program runs with the library that it was built with, and with all later ones.
 * The library must be of the same release as its node. Otherwise attaching and reconnecting fail
 * with DIST_NET_VERSION, and dist_net_last_error() says what to restart or update.
 * dist_net_options_t may gain members. All other structs in dist_net.h and dist_registry.h never
 * change. Enumerations may gain values, so a program must expect unknown ones. */
#ifndef RINGROAD_DIST_NET_H
#define RINGROAD_DIST_NET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define DIST_NET_API __attribute__((visibility("default")))
#else
#define DIST_NET_API
#endif

/* A node id, from 1 to 64. 0 means no node. */
typedef uint32_t raft_node_id_t;
/* As the destination for dist_net_send() or dist_net_commit(): all nodes except this one. */
#define DIST_NET_BROADCAST ((raft_node_id_t)0xffff)
/* As a node id: use the node that the configuration or the socket names, or else the only node on
 * this machine. */
#define DIST_NET_ANY_NODE ((raft_node_id_t)0)

/* Priorities range from 1, the most urgent, to 7. Priority 0 is reserved for consensus. */
#define DIST_NET_PRIORITY_HIGH 1u
#define DIST_NET_PRIORITY_NORMAL 4u
#define DIST_NET_PRIORITY_LOW 7u

/* The highest message type that a program can use. The types from 0xfff00000 on belong to services
 * (service_discovery.h). The manual's c.md lists the types that Ringroad's tools use. */
#define DIST_NET_TYPE_MAX 0xfffffeffu

typedef enum {
  DIST_NET_SUCCESS = 0,
  DIST_NET_WOULD_BLOCK = -1,      /* a queue is full; see dist_net_error_details() */
  DIST_NET_INVALID_ARGUMENT = -2, /* a null pointer, an unknown flag, or a claim that
                                     dist_net_claim() did not return */
  DIST_NET_NOT_STARTED = -3,      /* dist_net_init() or dist_net_start() was not called */
  DIST_NET_ALREADY_STARTED = -4,  /* the default context is already attached */
  DIST_NET_DISCONNECTED = -5,     /* the dataplane, or the other end of a channel, is gone */
  DIST_NET_NO_SUCH_NODE = -6,     /* the node is neither configured nor discovered */
  DIST_NET_NOT_CONNECTED = -7,    /* the link to that node is down */
  DIST_NET_TOO_LARGE = -8,        /* the data exceeds the maximum size */
  DIST_NET_BAD_PRIORITY = -9,     /* the priority is not between 1 and 7 */
  DIST_NET_TYPE_TAKEN = -10,      /* another program is bound to that type */
  DIST_NET_LIMIT_REACHED = -11,   /* too many programs, bindings or channels */
  DIST_NET_NO_MEMORY = -12,
  DIST_NET_CONFIGURATION = -13, /* the file cannot be read, or contradicts the dataplane */
  DIST_NET_UNAVAILABLE = -14,   /* no dataplane listens at the socket */
  DIST_NET_VERSION = -15,       /* the library and the node are of different releases */
  DIST_NET_TIMEOUT = -16,
  DIST_NET_NO_CONSENSUS = -17,    /* this node takes no part in consensus */
  DIST_NET_NO_SUCH_PROGRAM = -18, /* no program of that name accepts local channels */
  DIST_NET_NAME_TAKEN = -19,      /* another program on this node has that name */
  DIST_NET_DENIED = -20,          /* /rights or the control socket denies access */
  DIST_NET_BAD_SIGNATURE = -21,   /* no node of this cluster signed that data */
  DIST_NET_NO_SUCH_SERVICE = -22, /* no replicated service has that name, or it was removed */
  DIST_NET_REPLACED = -23,        /* a later client of the service has taken this one's name */
  DIST_NET_DIVERGED = -24,        /* a majority of the service's replicas contradicts this one */
  DIST_NET_STATE_LOST = -25,      /* the service no longer has what this client or replica needs */
  DIST_NET_BAD_SNAPSHOT = -26,    /* this replica cannot load the service's snapshot */
  DIST_NET_CALLBACK_FAILED = -27  /* a function of the replicated service has failed */
} dist_net_error_t;

/* The queue or limit that is full when a call would block. */
typedef enum {
  DIST_NET_REASON_NONE = 0,
  DIST_NET_REASON_RING = 1,           /* the dataplane has not taken earlier messages yet */
  DIST_NET_REASON_ARENA = 2,          /* this program's memory for messages is full */
  DIST_NET_REASON_UNRESOLVED = 3,     /* too many messages await their outcome */
  DIST_NET_REASON_QUOTA_MESSAGES = 4, /* the program's message quota for that node is full */
  DIST_NET_REASON_QUOTA_BYTES = 5,    /* the program's byte quota for that node is full */
  DIST_NET_REASON_OUTCOMES = 6,       /* requested outcomes have not been collected */
  DIST_NET_REASON_QUEUE = 7,          /* the queue to that node is full at that priority */
  DIST_NET_REASON_MESSAGE_CREDIT = 8, /* the link to that node has no window for more messages */
  DIST_NET_REASON_BYTE_CREDIT = 9,    /* the link to that node has no window for more bytes */
  DIST_NET_REASON_FLIGHT = 10,        /* too much sent data is unacknowledged */
  DIST_NET_REASON_LOCAL = 11,         /* the other end of a local channel is not releasing */
  DIST_NET_REASON_DELAY = 12,         /* enough is in flight to that node; more would only wait
                                         in a queue */
  DIST_NET_REASON_RECEIVER = 13 /* the receiving program has no space; `used` is its type. Other
                                   programs on that node are not affected */
} dist_net_reason_t;

typedef struct {
  dist_net_error_t error;
  dist_net_reason_t reason;
  raft_node_id_t node; /* 0 if the error concerns no particular node */
  uint32_t priority;
  uint64_t used, limit; /* of the full resource; 0 if unknown */
} dist_net_error_details_t;

typedef enum {
  DIST_NET_DELIVERED = 1,   /* it is in the ring buffer of the receiving program */
  DIST_NET_NOT_SENT = 2,    /* it was not delivered, and never will be */
  DIST_NET_NO_RECEIVER = 3, /* it arrived, but no program there is bound to its type */
  DIST_NET_UNKNOWN = 4      /* the link failed meanwhile; it arrived once or not at all */
} dist_net_outcome_t;

typedef struct dist_net_context dist_net_context_t;
typedef struct dist_net_local dist_net_local_t;

/* ---- Attaching ------------------------------------------------------------------------------ */

/* Prepares the default context, but does not attach it yet.
 *   local_node_id        The node's id, or DIST_NET_ANY_NODE. This call checks it against the
 *                        configuration, and dist_net_start() against the dataplane.
 *   cluster_config_file  The node's JSON configuration, from which /host/socket and
 *                        /local_node/node_id are read. NULL selects the node's default socket.
 *   cert_file, key_file  Ignored, because the dataplane owns the keys. They may be NULL. */
DIST_NET_API dist_net_error_t dist_net_init(raft_node_id_t local_node_id,
                                            const char* cluster_config_file, const char* cert_file,
                                            const char* key_file);

/* Attaches the default context. `bind_address`, such as "10.0.0.1", and `bind_port` are only
 * compared with the dataplane's own, and a difference is DIST_NET_CONFIGURATION. NULL, "0.0.0.0"
 * and 0 match anything. The address is not compared if the node has only an IPv6 address. After
 * DIST_NET_DISCONNECTED, this call attaches again, but does not restore the bindings. */
DIST_NET_API dist_net_error_t dist_net_start(const char* bind_address, uint16_t bind_port);

/* Waits for messages in flight as dist_net_close() does, and detaches the default context. No
 * further outcomes are reported, and the payloads of received messages become invalid. You may call
 * dist_net_start() again afterwards. */
DIST_NET_API dist_net_error_t dist_net_stop(void);
/* Like dist_net_stop(), but also forgets the arguments of dist_net_init(). */
DIST_NET_API void dist_net_shutdown(void);

#define DIST_NET_ACCEPT_LOCAL 1u /* other programs on this node may open channels to this one */
#define DIST_NET_BY_REFERENCE 2u /* allows passing their payloads by reference */
/* Marks a short-lived operator's tool. It can attach even if programs have taken all their slots,
 * but may lose its slot if many other tools attach. */
#define DIST_NET_TOOL 4u
/* Selects io lcore n, from 0 to 15, to send this context's messages. Without this flag, the
 * environment variable RINGROAD_LCORE can select one. Otherwise the node chooses the least used.
 * Attaching fails with DIST_NET_CONFIGURATION if the node has no such lcore. */
#define DIST_NET_ON_LCORE(n) (((uint32_t)(n) + 1u) << 8)

typedef struct {
  const char* config_file; /* as for dist_net_init(), or NULL */
  const char* socket;      /* NULL: the configuration's socket, or the default */
  const char* name;        /* up to 31 bytes, unique on the node; NULL: the process name */
  raft_node_id_t node_id;  /* DIST_NET_ANY_NODE prefers the node of dist_net_init() */
  uint32_t flags;          /* DIST_NET_ACCEPT_LOCAL, _BY_REFERENCE, _TOOL, _ON_LCORE(), _SIZED */
} dist_net_options_t;

/* Later releases may add members after `flags`. The library reads them only if `flags` includes
 * this value, which encodes the size of the program's struct. 0 and NULL select their defaults. A
 * library that does not know a member rejects any other value with DIST_NET_INVALID_ARGUMENT. */
#define DIST_NET_SIZED ((uint32_t)sizeof(dist_net_options_t) << 16)

/* Attaches a new context. The caller owns `*context`, and frees it with dist_net_close(). */
DIST_NET_API dist_net_error_t dist_net_open(const dist_net_options_t* options,
                                            dist_net_context_t** context);
/* Detaches and frees the context. If accepted messages have no outcome yet, it stops receiving and
 * BLOCKS until they have one. It waits for at most 5 s, and gives up after 1 s without any outcome.
 * The remaining messages may be lost without a report, as when a program exits without closing. To
 * be sure of delivery, request outcomes and collect them first. */
DIST_NET_API void dist_net_close(dist_net_context_t* context);

/* Attaches again after DIST_NET_DISCONNECTED, and restores the bindings. Received payloads, claims
 * and local channels become invalid. The statistics continue, except for the dataplane's own
 * counters.
 *
 * Messages that had no outcome get DIST_NET_UNKNOWN. They get DIST_NET_NOT_SENT instead if the
 * dataplane stopped cleanly before it had taken them. dist_net_poll_outcomes() reports all
 * uncollected outcomes before or after this call, even if the call fails. */
DIST_NET_API dist_net_error_t dist_net_reconnect(dist_net_context_t* context);

typedef struct {
  raft_node_id_t node_id;
  uint32_t application_id;
  char bind_address[16]; /* IPv4; "0.0.0.0" if the node has only an IPv6 address */
  uint16_t bind_port;
  uint32_t message_bytes_max;
  uint32_t peer_count;
  raft_node_id_t peers[64];
  bool connected[64]; /* whether the link to peers[i] is up, as last known */
} dist_net_node_info_t;
/* Describes the node that the context is attached to, and its peers. */
DIST_NET_API dist_net_error_t dist_net_get_node_info(dist_net_context_t* context,
                                                     dist_net_node_info_t* info);
/* Writes the name of the routines that copy and checksum the node's messages, such as "avx512". */
DIST_NET_API dist_net_error_t dist_net_get_kernels(dist_net_context_t* context, char name[16]);
/* Returns whether the link to that node is up, as last known. */
DIST_NET_API bool dist_net_is_connected(dist_net_context_t* context, raft_node_id_t node);

/* ---- Sending -------------------------------------------------------------------------------- */

/* Sends a copy of the payload to one node, which may be this one. Never blocks. */
DIST_NET_API dist_net_error_t dist_net_send_message(raft_node_id_t dest_node_id,
                                                    uint32_t message_type, const void* payload,
                                                    size_t payload_size, uint32_t priority);

/* Sends a copy to every other node, and returns the number of nodes that it was accepted for. A
 * node is left out if it is not connected or its receiver has stopped, and dist_net_last_error()
 * names one such node. If the result is 0 and the error is DIST_NET_WOULD_BLOCK, no node got the
 * message, so try again. See "Broadcasts" above. */
DIST_NET_API uint32_t dist_net_broadcast_message(uint32_t message_type, const void* payload,
                                                 size_t payload_size, uint32_t priority);

/* Appends the data to the cluster's ordered log. dist_registry.h reads that log, and says how much
 * of it is retained. BLOCKS until a majority of the voters have the data on disk. Any thread may
 * call it, and concurrent calls share a batch.
 *
 * After these errors, the data may be in the log, or may get there later:
 *   DIST_NET_TIMEOUT        `timeout_ms` has elapsed
 *   DIST_NET_DISCONNECTED   the dataplane is gone
 *   DIST_NET_NO_CONSENSUS   the node is not a member and has found none, or its consensus stopped
 * After all other errors, such as these, the data is not in the log and never will be:
 *   DIST_NET_NOT_CONNECTED  the node cannot reach a leader or a majority
 *   DIST_NET_WOULD_BLOCK    too many requests are waiting */
DIST_NET_API dist_net_error_t dist_net_propose(const void* data, size_t data_size,
                                               uint32_t timeout_ms);

#define DIST_NET_WANT_OUTCOME 1u /* report the outcome; for a broadcast, that of each node */

typedef struct {
  raft_node_id_t node; /* or DIST_NET_BROADCAST, or load_balancer_service() */
  uint32_t type;
  uint32_t priority;
  uint32_t flags;
  uint64_t token; /* any value; it is returned with the outcome */
  const void* payload;
  size_t size;
  uint32_t accepted; /* output: the number of nodes that it was accepted for */
} dist_net_outgoing_t;

/* Sends copies of up to `count` messages in order, and wakes the dataplane once. Never blocks.
 * Returns the number of accepted messages. If that is less than `count`, dist_net_last_error() says
 * why the next one was refused. A broadcast counts as accepted even if it leaves out some nodes. */
DIST_NET_API uint32_t dist_net_send(dist_net_context_t* context, dist_net_outgoing_t* messages,
                                    uint32_t count);

/* Like dist_net_send(), but waits up to `timeout_us` while there is no space or the link is down. A
 * negative timeout waits forever. Any number of threads may call it, even while another thread is
 * in dist_net_wait(). */
DIST_NET_API uint32_t dist_net_send_within(dist_net_context_t* context,
                                           dist_net_outgoing_t* messages, uint32_t count,
                                           int64_t timeout_us);

/* Returns the nodes that this thread's last broadcast was accepted for. Bit n - 1 stands for node
 * n. */
DIST_NET_API uint64_t dist_net_accepted_nodes(void);

/* To send without a copy, claim a buffer, fill it, and then commit or abandon it. The program owns
 * the buffer until then. */
typedef struct {
  void* data;
  size_t size;
  uint32_t reserved[2];
} dist_net_claim_t;
DIST_NET_API dist_net_error_t dist_net_claim(dist_net_context_t* context, size_t size,
                                             dist_net_claim_t* claim);
/* Sends a claimed buffer. `message->payload` is ignored, and `message->size` must not exceed the
 * claim's size. On success, the buffer passes to the dataplane and `claim` is cleared. On failure,
 * the program still owns it. */
DIST_NET_API dist_net_error_t dist_net_commit(dist_net_context_t* context, dist_net_claim_t* claim,
                                              dist_net_outgoing_t* message);
/* Frees a claimed buffer without sending it. */
DIST_NET_API void dist_net_abandon(dist_net_context_t* context, dist_net_claim_t* claim);
/* Claims up to `count` buffers of `size` bytes. Returns their number, or an error if there is no
 * space for even one. Commit or abandon each of them, in any order. */
DIST_NET_API int32_t dist_net_claim_burst(dist_net_context_t* context, size_t size,
                                          dist_net_claim_t* claims, uint32_t count);
/* Commits the claims in order, and wakes the dataplane once. All messages get the node, type,
 * priority and flags of `common`. Message i gets the token `common->token + i` and the size
 * claims[i].size, which the program may reduce first. Returns the number of committed claims, and
 * clears those. The others stay claimed, and dist_net_last_error() says why the next one was
 * refused. */
DIST_NET_API uint32_t dist_net_commit_burst(dist_net_context_t* context, dist_net_claim_t* claims,
                                            uint32_t count, const dist_net_outgoing_t* common);

typedef struct {
  uint64_t token;
  raft_node_id_t node;
  dist_net_outcome_t outcome;
  dist_net_error_t error; /* why it was not sent, if known; otherwise DIST_NET_SUCCESS */
} dist_net_outcome_report_t;
/* Writes up to `count` outcomes to `reports`, and returns their number or an error. Never
 * blocks. */
DIST_NET_API int32_t dist_net_poll_outcomes(dist_net_context_t* context,
                                            dist_net_outcome_report_t* reports, uint32_t count);

/* ---- Receiving ------------------------------------------------------------------------------ */

typedef enum {
  DIST_NET_BIND_EXCLUSIVE = 0, /* only this program receives the type */
  DIST_NET_BIND_SHARED = 1,    /* each program bound this way gets every message of the type */
  DIST_NET_BIND_CATCH_ALL = 2, /* all unbound types; `message_type` is ignored */
  DIST_NET_BIND_LIVE = 3 /* like SHARED, but a program that has stopped reading, or has held up the
                            others for 50 ms, misses messages until it has caught up */
} dist_net_bind_mode_t;
/* Makes this context receive the messages of a type. A message whose type no program has bound gets
 * the outcome DIST_NET_NO_RECEIVER. A sender that already has messages waiting for a program on
 * this node may need a round trip to learn of the new receiver.
 *   DIST_NET_INVALID_ARGUMENT  The type is above DIST_NET_TYPE_MAX.
 *   DIST_NET_TYPE_TAKEN        Another program has bound it. The error's text names that program.
 *   DIST_NET_LIMIT_REACHED     A program can bind 4,096 / limits.applications_max types. That is
 *                              64 by default, and at least 16. The catch-all does not count. */
DIST_NET_API dist_net_error_t dist_net_bind(dist_net_context_t* context, uint32_t message_type,
                                            dist_net_bind_mode_t mode);
DIST_NET_API dist_net_error_t dist_net_unbind(dist_net_context_t* context, uint32_t message_type,
                                              dist_net_bind_mode_t mode);

typedef struct {
  const void* payload; /* owned by the library; valid until released */
  size_t size;
  raft_node_id_t from;
  uint32_t type;
  uint32_t priority;
  uint32_t handle;
} dist_net_message_t;
/* Writes up to `count` messages to `messages`, and returns their number or an error. Never blocks.
 * Pass each message to dist_net_release() when you are done with it. Senders have to wait while the
 * program holds 2,048 messages, or while its messages fill /limits/application_arena_bytes. Each
 * message takes at least 64 bytes there, even an empty one. */
DIST_NET_API int32_t dist_net_receive(dist_net_context_t* context, dist_net_message_t* messages,
                                      uint32_t count);
/* Returns the messages' memory to the dataplane. Their payloads become invalid. */
DIST_NET_API void dist_net_release(dist_net_context_t* context, const dist_net_message_t* messages,
                                   uint32_t count);
/* Writes to `missed` how many messages of DIST_NET_BIND_LIVE types this context has missed so far.
 * The count rises before a later message from the same sender is received. Makes no system call. */
DIST_NET_API dist_net_error_t dist_net_get_missed(dist_net_context_t* context, uint64_t* missed);

/* Waits for an event: a message, also on a local channel, an outcome, free space, a link that goes
 * up or down, or a channel to accept. Returns at once if there has been an event since the last
 * wait or disarm returned. Otherwise it spins briefly, and then sleeps. A negative timeout waits
 * forever.
 *
 * Returns DIST_NET_TIMEOUT if there was no event. Success does not guarantee one, because a signal
 * handler also ends the sleep, so that the program can check a flag. */
DIST_NET_API dist_net_error_t dist_net_wait(dist_net_context_t* context, int64_t timeout_us);
/* Sets how long dist_net_wait() spins before it sleeps. By default it spins for 50 us, and only
 * while most recent waits were short. If the process may use at most two CPUs, the default is 200
 * us, and it yields the CPU while it spins. */
DIST_NET_API void dist_net_set_spin(dist_net_context_t* context, uint32_t spin_us);

/* Returns a descriptor for the program's own event loop, or -1. Poll it for reading, but never read
 * or close it. It stays valid across dist_net_reconnect().
 *
 * Call dist_net_arm() before you sleep. If that returns true, you may sleep, and the descriptor
 * will wake you. If it returns false, there already is an event. In both cases, call
 * dist_net_disarm() afterwards. */
DIST_NET_API int dist_net_event_fd(dist_net_context_t* context);
DIST_NET_API bool dist_net_arm(dist_net_context_t* context);
DIST_NET_API void dist_net_disarm(dist_net_context_t* context);

/* ---- Local channels ------------------------------------------------------------------------- */

/* Opens a direct channel to the program with that name on the same node. The dataplane introduces
 * the two programs, and takes no further part. When either end closes or dies, the other is
 * disconnected. The caller frees `*channel` with dist_net_local_close().
 *
 * If both programs set DIST_NET_BY_REFERENCE and run as the same user or group, payloads are passed
 * by reference. The sender can then still modify a received payload, so copy it before you validate
 * it. Otherwise the library makes that copy. */
DIST_NET_API dist_net_error_t dist_net_local_open(dist_net_context_t* context, const char* name,
                                                  dist_net_local_t** channel);
/* Accepts a channel that another program has opened. Returns DIST_NET_WOULD_BLOCK if there is
 * none. */
DIST_NET_API dist_net_error_t dist_net_local_accept(dist_net_context_t* context,
                                                    dist_net_local_t** channel);
/* Closes and frees a channel. Call it before you close the channel's context. */
DIST_NET_API void dist_net_local_close(dist_net_local_t* channel);
/* These return the other program's name, and whether payloads are passed by reference. */
DIST_NET_API const char* dist_net_local_name(const dist_net_local_t* channel);
DIST_NET_API bool dist_net_local_is_by_reference(const dist_net_local_t* channel);

DIST_NET_API dist_net_error_t dist_net_local_claim(dist_net_local_t* channel, size_t size,
                                                   dist_net_claim_t* claim);
#define DIST_NET_MORE 1u /* more messages follow at once: do not wake the receiver yet */
DIST_NET_API dist_net_error_t dist_net_local_commit(dist_net_local_t* channel,
                                                    dist_net_claim_t* claim, uint32_t type,
                                                    size_t size, uint32_t flags);
DIST_NET_API void dist_net_local_abandon(dist_net_local_t* channel, dist_net_claim_t* claim);
/* Claims up to `count` buffers of `size` bytes, for many small messages. Returns their number, or
 * an error if there is no space for even one. Commit or abandon each of them, in any order and in
 * any groups. */
DIST_NET_API int32_t dist_net_local_claim_burst(dist_net_local_t* channel, size_t size,
                                                dist_net_claim_t* claims, uint32_t count);
/* Commits each claims[i] with the type types[i], in order. A message's size is claims[i].size,
 * which the program may reduce first. The receiver gets all the messages at once. Returns the
 * number of committed claims, and clears those. The others stay claimed, and dist_net_last_error()
 * has the reason. That is an invalid claim, or DIST_NET_WOULD_BLOCK if more than one burst is
 * claimed. */
DIST_NET_API uint32_t dist_net_local_commit_burst(dist_net_local_t* channel,
                                                  dist_net_claim_t* claims, const uint32_t* types,
                                                  uint32_t count, uint32_t flags);
/* Claims a buffer, copies the payload into it, and commits it. */
DIST_NET_API dist_net_error_t dist_net_local_send(dist_net_local_t* channel, uint32_t type,
                                                  const void* payload, size_t size, uint32_t flags);
DIST_NET_API int32_t dist_net_local_receive(dist_net_local_t* channel, dist_net_message_t* messages,
                                            uint32_t count);
/* Releases received messages. A sender that waits for space is woken by this program's next receive
 * or wait at the latest. */
DIST_NET_API void dist_net_local_release(dist_net_local_t* channel,
                                         const dist_net_message_t* messages, uint32_t count);

/* ---- Signing -------------------------------------------------------------------------------- */

/* A signature proves that data came from a node, even after the data was stored or travelled
 * outside the cluster. The node's control process signs with the node's key, and verifies other
 * nodes' signatures. The program carries the signature in its own messages.
 *
 * A signature includes the node's certificate. Anyone who trusts the same authority can verify it,
 * for as long as that certificate is valid and not revoked. It identifies only the node, so put the
 * program's name or the time into the data if you need them.
 *
 * Any thread may call both functions. They BLOCK until the control process has answered, for at
 * most `timeout_ms`. The user must be in the node's /control/group. Both can fail with:
 *   DIST_NET_UNAVAILABLE    no control process is listening
 *   DIST_NET_DENIED         this user may not use it
 *   DIST_NET_CONFIGURATION  the node has no certificate
 *   DIST_NET_WOULD_BLOCK    too many requests are waiting
 *   DIST_NET_TIMEOUT        no answer came in time
 *   DIST_NET_TOO_LARGE      `data_size` exceeds DIST_NET_SIGNED_BYTES_MAX */
#define DIST_NET_SIGNED_BYTES_MAX 65536u
#define DIST_NET_SIGNATURE_BYTES_MAX 16384u

/* Signs the data. On entry, `*signature_size` is the capacity of `signature`. On return, it is the
 * signature's size, usually less than 1,000 bytes. If the capacity is too small, nothing is
 * written, and the result is DIST_NET_TOO_LARGE. DIST_NET_SIGNATURE_BYTES_MAX is always enough. */
DIST_NET_API dist_net_error_t dist_net_sign(dist_net_context_t* context, const void* data,
                                            size_t data_size, void* signature,
                                            size_t* signature_size, uint32_t timeout_ms);
/* Verifies a signature, and writes the signing node to `signer`. Returns DIST_NET_BAD_SIGNATURE if
 * no node of this cluster signed the data, or its certificate is no longer valid. `signer` is then
 * 0, and dist_net_last_error() says which applies. */
DIST_NET_API dist_net_error_t dist_net_verify(dist_net_context_t* context, const void* data,
                                              size_t data_size, const void* signature,
                                              size_t signature_size, raft_node_id_t* signer,
                                              uint32_t timeout_ms);

/* ---- Errors and statistics ------------------------------------------------------------------ */

/* These return a constant's name as a static string, such as "DIST_NET_WOULD_BLOCK". */
DIST_NET_API const char* dist_net_strerror(dist_net_error_t error);
DIST_NET_API const char* dist_net_outcome_name(dist_net_outcome_t outcome);
DIST_NET_API const char* dist_net_reason_name(dist_net_reason_t reason);
/* Describes this thread's last error. The text is valid until the thread's next error. */
DIST_NET_API const char* dist_net_last_error(void);
DIST_NET_API dist_net_error_details_t dist_net_error_details(void);

typedef struct {
  uint64_t messages_sent, bytes_sent; /* accepted; a broadcast counts once for each node */
  uint64_t would_block;               /* calls that found no space */
  uint64_t delivered, not_sent, no_receiver, unknown;
  uint64_t refused_late; /* the part of not_sent that the dataplane refused */
  uint64_t messages_received, bytes_received;
  uint64_t bells_rung; /* times that this program woke the dataplane */
  uint64_t sleeps;     /* times that this program slept */
  /* The dataplane's counters for this program: */
  uint64_t dataplane_waited;       /* messages that waited for a link or a receiver */
  uint64_t dataplane_receive_busy; /* deliveries postponed because the program had no space */
  uint64_t dataplane_violations;   /* invalid data found in the program's rings */
} dist_net_statistics_t;
DIST_NET_API dist_net_error_t dist_net_get_statistics(dist_net_context_t* context,
                                                      dist_net_statistics_t* statistics);

#ifdef __cplusplus
}
#endif

#endif
