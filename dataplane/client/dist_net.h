/* Ringroad's C API: messages between the programs of a cluster, through the dataplane that runs on
 * this machine.
 *
 * A program attaches to the node's dataplane over a Unix socket and then shares memory with it.
 * Sending and receiving make no system call while both are awake. The dataplane owns the ports, the
 * links and the keys. This library owns only the attachment.
 *
 * Contexts. One attachment is one dist_net_context_t. The functions without a context parameter use
 * the process's default context, made by dist_net_init() and dist_net_start(); wherever a context
 * is a parameter, NULL stands for the default one. dist_net_open() makes further ones.
 *
 * Threads. Sending (send_message, broadcast_message, send, send_within, claim, commit, abandon,
 * their bursts, poll_outcomes) and dist_net_release() may be called from any thread.
 * dist_net_receive(), dist_net_wait(), dist_net_arm() and dist_net_disarm() may be called by one
 * thread at a time, which may be another than those that send. Each direction of a local channel
 * belongs to one thread at a time. init, start, open, reconnect, stop, shutdown and close must not
 * run beside any other call on the same context. Errors are per thread, like errno.
 *
 * Processes. An attachment stays with the process that made it. In a child after fork() its calls
 * return DIST_NET_DISCONNECTED and do nothing, whether the child closes it or just ends. Payloads
 * that were received before stay readable there until it is closed. The child may open contexts of
 * its own, or call dist_net_start() again. The library's descriptors never get the numbers of
 * closed standard streams: it opens /dev/null there, in a way that reading and writing still fail.
 *
 * Outcomes. An accepted message has exactly one outcome: delivered, not sent, no receiver or
 * unknown. DIST_NET_WANT_OUTCOME asks for a report of it; dist_net_statistics_t counts all
 * outcomes. Accepted does not mean sent: if the link goes down first, the outcome is "not sent".
 *
 * Backpressure. A call that finds no room does nothing and returns DIST_NET_WOULD_BLOCK at once.
 * dist_net_last_error() and dist_net_error_details() name the node, the priority and the full
 * queue. dist_net_wait() returns when there may be room again, and dist_net_send_within() waits for
 * it itself. A priority leaves a sixteenth of a node's quota for each more urgent one that the
 * context has used.
 *
 * A message waits in its node until the receiving program has space for it. When enough of one type
 * and priority wait for a node, further ones are refused with DIST_NET_REASON_RECEIVER. Messages to
 * other programs go on. Messages from one context to one program at one priority arrive in order.
 *
 * Broadcasts. A broadcast is accepted for all connected nodes, or refused for all, so a sender that
 * tries again goes at the pace of the slowest. It leaves out only a node whose reader has stopped:
 * one that has no space, and has released no message for 250 ms. The count of accepted nodes and
 * dist_net_accepted_nodes() show that. If several nodes refuse, the error is DIST_NET_WOULD_BLOCK
 * if any of them would block.
 *
 * Releases. A program runs with the library that it was built with and with all later ones. That
 * library must be of its node's release. Otherwise attaching and reconnecting fail with
 * DIST_NET_VERSION, and dist_net_last_error() says what to restart or update.
 * dist_net_options_t can get more members. All other structs of dist_net.h and dist_registry.h are
 * fixed for ever: new figures get new functions. Enumerations can get more values, so a program
 * must expect values that it does not know.
 */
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

/* 1 to 64; 0 is no node. */
typedef uint32_t raft_node_id_t;
/* As a destination of dist_net_send() and dist_net_commit(): every node but this one. */
#define DIST_NET_BROADCAST ((raft_node_id_t)0xffff)
/* As a node id: the node that the configuration or the socket names, else the only one here. */
#define DIST_NET_ANY_NODE ((raft_node_id_t)0)

/* From 1 (most urgent) to 7. Priority 0 belongs to consensus and is refused. */
#define DIST_NET_PRIORITY_HIGH 1u
#define DIST_NET_PRIORITY_NORMAL 4u
#define DIST_NET_PRIORITY_LOW 7u

/* Programs can use the message types from 0 to this one. Those from 0xfff00000 on belong to
 * services (service_discovery.h). dataplane/client/README.md lists those that tools use. */
#define DIST_NET_TYPE_MAX 0xfffffeffu

typedef enum {
  DIST_NET_SUCCESS = 0,
  DIST_NET_WOULD_BLOCK = -1,      /* a queue is full; see dist_net_error_details() */
  DIST_NET_INVALID_ARGUMENT = -2, /* a null pointer, an unknown flag, or a claim that
                                     dist_net_claim() did not return */
  DIST_NET_NOT_STARTED = -3,      /* dist_net_init() or dist_net_start() was not called */
  DIST_NET_ALREADY_STARTED = -4,  /* the default context is attached already */
  DIST_NET_DISCONNECTED = -5,     /* the dataplane, or the other end of a channel, is gone */
  DIST_NET_NO_SUCH_NODE = -6,     /* the node is neither configured nor discovered */
  DIST_NET_NOT_CONNECTED = -7,    /* the link to that node is down */
  DIST_NET_TOO_LARGE = -8,        /* over the configured maximum */
  DIST_NET_BAD_PRIORITY = -9,     /* not 1 to 7 */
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
  DIST_NET_DENIED = -20,          /* control's socket or /rights refuses this user */
  DIST_NET_BAD_SIGNATURE = -21,   /* not made by a node of this cluster for that data */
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
  DIST_NET_REASON_QUOTA_MESSAGES = 4, /* this program's message quota for that node is used */
  DIST_NET_REASON_QUOTA_BYTES = 5,    /* this program's byte quota for that node is used */
  DIST_NET_REASON_OUTCOMES = 6,       /* outcomes were asked for and are not collected */
  DIST_NET_REASON_QUEUE = 7,          /* the queue to that node is full at that priority */
  DIST_NET_REASON_MESSAGE_CREDIT = 8, /* the link to that node has no window for more messages */
  DIST_NET_REASON_BYTE_CREDIT = 9,    /* likewise, for more bytes */
  DIST_NET_REASON_FLIGHT = 10,        /* too much data is sent and not acknowledged */
  DIST_NET_REASON_LOCAL = 11,         /* the other end of a local channel is not releasing */
  DIST_NET_REASON_DELAY = 12,         /* enough is in flight to that node; more would only wait
                                         in a queue */
  DIST_NET_REASON_RECEIVER = 13       /* the program bound to that type has no space; `used` is the
                                         type. Others on that node get their messages */
} dist_net_reason_t;

typedef struct {
  dist_net_error_t error;
  dist_net_reason_t reason;
  raft_node_id_t node; /* 0: of no one node */
  uint32_t priority;
  uint64_t used, limit; /* of what is full, where that is known; otherwise 0 */
} dist_net_error_details_t;

typedef enum {
  DIST_NET_DELIVERED = 1,   /* in the ring of the program bound to its type */
  DIST_NET_NOT_SENT = 2,    /* it was not delivered, and never will be */
  DIST_NET_NO_RECEIVER = 3, /* it arrived, but no program there is bound to its type */
  DIST_NET_UNKNOWN = 4      /* the link died with it in flight: delivered once, or not at all */
} dist_net_outcome_t;

typedef struct dist_net_context dist_net_context_t;
typedef struct dist_net_local dist_net_local_t;

/* ---- Attaching ------------------------------------------------------------------------------ */

/* Prepares the default context. Attaches nothing yet.
 *   local_node_id        this node, or DIST_NET_ANY_NODE; checked against the configuration here
 *                        and against the dataplane in dist_net_start().
 *   cluster_config_file  the node's configuration (JSON), of which /host/socket and
 *                        /local_node/node_id are read; NULL: the default socket of local_node_id.
 *   cert_file, key_file  may be NULL, and are not read: the dataplane owns the keys. */
DIST_NET_API dist_net_error_t dist_net_init(raft_node_id_t local_node_id,
                                            const char* cluster_config_file, const char* cert_file,
                                            const char* key_file);

/* Attaches the default context. The dataplane owns the ports: bind_address ("10.0.0.1") and
 * bind_port are compared with its own (DIST_NET_CONFIGURATION when they differ); NULL, "0.0.0.0"
 * and 0 match any. If the node has only an IPv6 address, bind_address is not compared. After
 * DIST_NET_DISCONNECTED, starts anew (without earlier bindings). */
DIST_NET_API dist_net_error_t dist_net_start(const char* bind_address, uint16_t bind_port);

/* Detaches the default context, and first waits as dist_net_close() does; dist_net_start() may
 * follow. Reports no further outcomes. Payloads of received messages are no longer valid. */
DIST_NET_API dist_net_error_t dist_net_stop(void);
/* Detaches likewise, and forgets the arguments of dist_net_init(). */
DIST_NET_API void dist_net_shutdown(void);

#define DIST_NET_ACCEPT_LOCAL 1u /* other programs on this node may open channels to this one */
#define DIST_NET_BY_REFERENCE 2u /* and share memory with it, if of the same user or group */
/* An operator's tool that asks something and ends. It finds a place where programs have taken all
 * of theirs, and may lose it when many other tools come. */
#define DIST_NET_TOOL 4u
/* Asks for io lcore n, 0 to 15, as the context's home: the lcore that sends its messages. Without
 * this, the variable RINGROAD_LCORE may name one; else the node chooses the least used. Attaching
 * fails with DIST_NET_CONFIGURATION if the node has no such lcore. */
#define DIST_NET_ON_LCORE(n) (((uint32_t)(n) + 1u) << 8)

typedef struct {
  const char* config_file; /* as for dist_net_init(), or NULL */
  const char* socket;      /* the node's socket; NULL: as the configuration or the default says */
  const char* name;        /* up to 31 bytes, unique on the node; NULL: the process's */
  raft_node_id_t node_id;  /* or DIST_NET_ANY_NODE; a node named to dist_net_init() goes first */
  uint32_t flags;          /* DIST_NET_ACCEPT_LOCAL, _BY_REFERENCE, _TOOL, _ON_LCORE(), _SIZED */
} dist_net_options_t;

/* Later releases add members behind `flags`. The library reads them only if `flags` has this value,
 * which holds the size of the program's struct. 0 and NULL are the defaults. A library that does
 * not know a member refuses any other value with DIST_NET_INVALID_ARGUMENT. */
#define DIST_NET_SIZED ((uint32_t)sizeof(dist_net_options_t) << 16)

/* Attaches another context. */
DIST_NET_API dist_net_error_t dist_net_open(const dist_net_options_t* options,
                                            dist_net_context_t** context);
/* Detaches and frees the context. If accepted messages have no outcome yet, it stops receiving and
 * BLOCKS until they have one: at most 5 s, and at most 1 s without any outcome. The rest may be
 * lost without a report, as when a program exits without closing. To be sure of delivery, ask for
 * outcomes and collect them first. */
DIST_NET_API void dist_net_close(dist_net_context_t* context);

/* After DIST_NET_DISCONNECTED: attaches again and restores the bindings. The outcome of messages
 * without one becomes DIST_NET_UNKNOWN; or DIST_NET_NOT_SENT if the dataplane stopped in order, and
 * had not taken them. dist_net_poll_outcomes() reports these and all other uncollected outcomes
 * before or after this call, even if it fails. The statistics go on, except for the dataplane's own
 * counts. Received payloads, claims and local channels are no longer valid. */
DIST_NET_API dist_net_error_t dist_net_reconnect(dist_net_context_t* context);

typedef struct {
  raft_node_id_t node_id;
  uint32_t application_id;
  char bind_address[16]; /* of IPv4; "0.0.0.0" if the node has only an IPv6 address */
  uint16_t bind_port;
  uint32_t message_bytes_max;
  uint32_t peer_count;
  raft_node_id_t peers[64];
  bool connected[64]; /* to peers[i], as far as is known now */
} dist_net_node_info_t;
DIST_NET_API dist_net_error_t dist_net_get_node_info(dist_net_context_t* context,
                                                     dist_net_node_info_t* info);
/* The set of kernels that copies and checksums the node's messages, such as "portable" or "avx512".
 */
DIST_NET_API dist_net_error_t dist_net_get_kernels(dist_net_context_t* context, char name[16]);
DIST_NET_API bool dist_net_is_connected(dist_net_context_t* context, raft_node_id_t node);

/* ---- Sending -------------------------------------------------------------------------------- */

/* Sends a copy of the payload to one node (this one included). */
DIST_NET_API dist_net_error_t dist_net_send_message(raft_node_id_t dest_node_id,
                                                    uint32_t message_type, const void* payload,
                                                    size_t payload_size, uint32_t priority);

/* Sends a copy to every other node. Returns the number of nodes that it was accepted for. The
 * others are not connected, or their reader has stopped; dist_net_last_error() names one.
 * 0 with DIST_NET_WOULD_BLOCK: no node got it; try again (see "Broadcasts" above). */
DIST_NET_API uint32_t dist_net_broadcast_message(uint32_t message_type, const void* payload,
                                                 size_t payload_size, uint32_t priority);

/* Appends the data to the cluster's ordered log (dist_registry.h reads it, and says how much it
 * keeps). BLOCKS until a majority of the nodes has it on disk; threads that call it at the same
 * time share that wait. After these errors the data may be in the log, or get there later:
 *   DIST_NET_TIMEOUT        `timeout_ms` is over
 *   DIST_NET_DISCONNECTED   the dataplane is gone
 *   DIST_NET_NO_CONSENSUS   the node is no member and has found none, or its consensus stopped
 * After all others it is not, and never will be:
 *   DIST_NET_NOT_CONNECTED  the node reaches no leader or no majority
 *   DIST_NET_WOULD_BLOCK    too many requests are waiting
 * Any thread may call it; calls wait for each other. */
DIST_NET_API dist_net_error_t dist_net_propose(const void* data, size_t data_size,
                                               uint32_t timeout_ms);

#define DIST_NET_WANT_OUTCOME 1u /* report the outcome; for a broadcast, that of each node */

typedef struct {
  raft_node_id_t node; /* or DIST_NET_BROADCAST, or load_balancer_service() */
  uint32_t type;
  uint32_t priority;
  uint32_t flags;
  uint64_t token; /* comes back with the outcome */
  const void* payload;
  size_t size;
  uint32_t accepted; /* out: number of nodes */
} dist_net_outgoing_t;

/* Sends copies of up to `count` messages, in order, and wakes the dataplane once. Returns the
 * number of accepted messages. If it is less than `count`, dist_net_last_error() has the reason for
 * the next one. A broadcast counts as accepted even if it leaves out some nodes. */
DIST_NET_API uint32_t dist_net_send(dist_net_context_t* context, dist_net_outgoing_t* messages,
                                    uint32_t count);

/* As dist_net_send(). While there is no room, or the link is down, it waits, at most `timeout_us`;
 * a negative one waits for ever. Any number of threads may do so, also while another one waits. */
DIST_NET_API uint32_t dist_net_send_within(dist_net_context_t* context,
                                           dist_net_outgoing_t* messages, uint32_t count,
                                           int64_t timeout_us);

/* The nodes that this thread's last broadcast was accepted for. Bit n - 1 stands for node n. */
DIST_NET_API uint64_t dist_net_accepted_nodes(void);

/* Zero-copy sending: claim memory, fill it, commit it (or abandon it). */
typedef struct {
  void* data;
  size_t size;
  uint32_t reserved[2];
} dist_net_claim_t;
DIST_NET_API dist_net_error_t dist_net_claim(dist_net_context_t* context, size_t size,
                                             dist_net_claim_t* claim);
/* `message->payload` is ignored; `message->size` is at most the claim's. On success the memory is
 * the dataplane's and `claim` is cleared; on failure it stays claimed. */
DIST_NET_API dist_net_error_t dist_net_commit(dist_net_context_t* context, dist_net_claim_t* claim,
                                              dist_net_outgoing_t* message);
DIST_NET_API void dist_net_abandon(dist_net_context_t* context, dist_net_claim_t* claim);
/* Claims up to `count` pieces of `size` bytes. Returns their number, or an error if there is no
 * room for one. Commit or abandon each, in any order. */
DIST_NET_API int32_t dist_net_claim_burst(dist_net_context_t* context, size_t size,
                                          dist_net_claim_t* claims, uint32_t count);
/* Commits the claims in order, and wakes the dataplane once. All get the node, type, priority and
 * flags of `common`. Message i has the token `common->token + i`, and the size claims[i].size,
 * which the program may reduce before. Returns the number of committed claims, and clears them.
 * The others stay claimed, and dist_net_last_error() has the reason for the next one. */
DIST_NET_API uint32_t dist_net_commit_burst(dist_net_context_t* context, dist_net_claim_t* claims,
                                            uint32_t count, const dist_net_outgoing_t* common);

typedef struct {
  uint64_t token;
  raft_node_id_t node;
  dist_net_outcome_t outcome;
  dist_net_error_t error; /* reason for not sending, if this node knows one; otherwise success */
} dist_net_outcome_report_t;
/* Writes up to `count` outcomes to `reports`. Returns their number, or an error. */
DIST_NET_API int32_t dist_net_poll_outcomes(dist_net_context_t* context,
                                            dist_net_outcome_report_t* reports, uint32_t count);

/* ---- Receiving ------------------------------------------------------------------------------ */

typedef enum {
  DIST_NET_BIND_EXCLUSIVE = 0, /* this program alone */
  DIST_NET_BIND_SHARED = 1,    /* each program bound this way gets every message of the type */
  DIST_NET_BIND_CATCH_ALL = 2, /* all types nobody is bound to; `message_type` is ignored */
  DIST_NET_BIND_LIVE = 3       /* as SHARED, but a program that has stopped reading, or has held up
                                  the others for 50 ms, misses messages until it has caught up */
} dist_net_bind_mode_t;
/* Types above DIST_NET_TYPE_MAX are DIST_NET_INVALID_ARGUMENT.
 * Messages of a type nobody is bound to end as DIST_NET_NO_RECEIVER. A program may be bound to its
 * share of the node's 4,096 types: 4,096 / limits.applications_max, which is at least 16 (and 64
 * unless configured); DIST_NET_LIMIT_REACHED beyond. The catch-all does not count. The text of
 * DIST_NET_TYPE_TAKEN names the program that has the type.
 * A sender whose messages are waiting for a program of this node may need a round trip to include
 * the new receiver. */
DIST_NET_API dist_net_error_t dist_net_bind(dist_net_context_t* context, uint32_t message_type,
                                            dist_net_bind_mode_t mode);
DIST_NET_API dist_net_error_t dist_net_unbind(dist_net_context_t* context, uint32_t message_type,
                                              dist_net_bind_mode_t mode);

typedef struct {
  const void* payload; /* valid until released */
  size_t size;
  raft_node_id_t from;
  uint32_t type;
  uint32_t priority;
  uint32_t handle;
} dist_net_message_t;
/* Writes up to `count` messages to `messages`. Returns their number, or an error; never blocks.
 * Each must be released. Senders get no more credit while the program holds 2,048, or while they
 * fill /limits/application_arena_bytes. Each takes at least 64 bytes of it, even if empty. */
DIST_NET_API int32_t dist_net_receive(dist_net_context_t* context, dist_net_message_t* messages,
                                      uint32_t count);
DIST_NET_API void dist_net_release(dist_net_context_t* context, const dist_net_message_t* messages,
                                   uint32_t count);
/* Writes to `missed` how many messages of LIVE types have skipped this context so far. The count
 * has risen before a later message of their sender is received. Makes no system call. */
DIST_NET_API dist_net_error_t dist_net_get_missed(dist_net_context_t* context, uint64_t* missed);

/* Waits for an event: a message, also on a local channel; an outcome; room; a link that comes or
 * goes; a channel to accept. An event since the last wait or disarm returned ends the wait at once.
 * Spins briefly, then sleeps. A negative timeout waits for ever. DIST_NET_TIMEOUT: no event.
 * Success does not promise an event: a signal's handler also ends the sleep, so that the program
 * can look at a flag. */
DIST_NET_API dist_net_error_t dist_net_wait(dist_net_context_t* context, int64_t timeout_us);
/* How long each dist_net_wait() spins before it sleeps. Unless set, it spins for 50 us, and only
 * while most recent waits were short. Where this process may use no more than two CPUs, that
 * time is 200 us, and it yields them all the while. */
DIST_NET_API void dist_net_set_spin(dist_net_context_t* context, uint32_t spin_us);

/* For the program's own event loop: a descriptor to poll for reading (never read it), or -1.
 * Call dist_net_arm() before sleeping. True: sleep, the descriptor will wake you. False: there is
 * an event already. Call dist_net_disarm() afterwards in either case. The descriptor stays valid
 * across dist_net_reconnect(). */
DIST_NET_API int dist_net_event_fd(dist_net_context_t* context);
DIST_NET_API bool dist_net_arm(dist_net_context_t* context);
DIST_NET_API void dist_net_disarm(dist_net_context_t* context);

/* ---- Local channels ------------------------------------------------------------------------- */

/* Two programs of one node, directly: the dataplane introduces them and takes no further part.
 * By reference (both asked for DIST_NET_BY_REFERENCE and run as the same user or group), received
 * payloads lie in memory the sender can still change: copy before trusting. Otherwise the library
 * copies first. Either end closing, or dying, disconnects the other. */
DIST_NET_API dist_net_error_t dist_net_local_open(dist_net_context_t* context, const char* name,
                                                  dist_net_local_t** channel);
/* A channel another program opened to this one; DIST_NET_WOULD_BLOCK when there is none. */
DIST_NET_API dist_net_error_t dist_net_local_accept(dist_net_context_t* context,
                                                    dist_net_local_t** channel);
/* Must come before its context is closed. */
DIST_NET_API void dist_net_local_close(dist_net_local_t* channel);
/* The other program's name, and whether payloads are by reference. */
DIST_NET_API const char* dist_net_local_name(const dist_net_local_t* channel);
DIST_NET_API bool dist_net_local_is_by_reference(const dist_net_local_t* channel);

DIST_NET_API dist_net_error_t dist_net_local_claim(dist_net_local_t* channel, size_t size,
                                                   dist_net_claim_t* claim);
#define DIST_NET_MORE 1u /* more messages follow at once: do not wake the receiver yet */
DIST_NET_API dist_net_error_t dist_net_local_commit(dist_net_local_t* channel,
                                                    dist_net_claim_t* claim, uint32_t type,
                                                    size_t size, uint32_t flags);
DIST_NET_API void dist_net_local_abandon(dist_net_local_t* channel, dist_net_claim_t* claim);
/* Claims up to `count` pieces of `size` bytes, for many small messages. Returns the number of
 * pieces, or an error if there is no room for one. Commit or abandon each, in any order and number.
 */
DIST_NET_API int32_t dist_net_local_claim_burst(dist_net_local_t* channel, size_t size,
                                                dist_net_claim_t* claims, uint32_t count);
/* Commits claims[i] with types[i], in this order. The message's size is claims[i].size, which the
 * program may reduce before. The receiver gets all messages at once. Returns the number of
 * committed claims, and clears them. The others stay claimed, and dist_net_last_error() has the
 * reason: an invalid claim, or, with more claimed than one burst, DIST_NET_WOULD_BLOCK. */
DIST_NET_API uint32_t dist_net_local_commit_burst(dist_net_local_t* channel,
                                                  dist_net_claim_t* claims, const uint32_t* types,
                                                  uint32_t count, uint32_t flags);
/* claim, copy, commit */
DIST_NET_API dist_net_error_t dist_net_local_send(dist_net_local_t* channel, uint32_t type,
                                                  const void* payload, size_t size, uint32_t flags);
DIST_NET_API int32_t dist_net_local_receive(dist_net_local_t* channel, dist_net_message_t* messages,
                                            uint32_t count);
/* Wakes a sender that waits for room, at the latest with the next receive or wait here. */
DIST_NET_API void dist_net_local_release(dist_net_local_t* channel,
                                         const dist_net_message_t* messages, uint32_t count);

/* ---- Signing -------------------------------------------------------------------------------- */

/* The node's control process signs data with the node's key, and checks signatures of other nodes.
 * So a program can prove to others that data came from its node, also later, and over other ways
 * than the cluster's links. It carries the signature in its own messages. A signature holds the
 * node's certificate; it is good as long as that is valid and not revoked, for everybody who
 * believes the same authority. It tells the node, and not the program or the time: put what has to
 * be told besides into the data.
 *
 * Both functions may be called from any thread. They BLOCK until control has answered, and no
 * longer than `timeout_ms`. The user has to be in /control/group of the node's configuration.
 * Errors of both:
 *   DIST_NET_UNAVAILABLE    no control process listens
 *   DIST_NET_DENIED         this user may not ask it
 *   DIST_NET_CONFIGURATION  the node has no certificate
 *   DIST_NET_WOULD_BLOCK    too many requests are waiting
 *   DIST_NET_TIMEOUT        no answer came in time
 *   DIST_NET_TOO_LARGE      `data_size` is over DIST_NET_SIGNED_BYTES_MAX */
#define DIST_NET_SIGNED_BYTES_MAX 65536u
#define DIST_NET_SIGNATURE_BYTES_MAX 16384u

/* `*signature_size` is the room at `signature`, and then the signature's size, usually less than
 * 1,000 bytes. If there is less room, the result is DIST_NET_TOO_LARGE and nothing is written;
 * DIST_NET_SIGNATURE_BYTES_MAX is always enough. */
DIST_NET_API dist_net_error_t dist_net_sign(dist_net_context_t* context, const void* data,
                                            size_t data_size, void* signature,
                                            size_t* signature_size, uint32_t timeout_ms);
/* Writes to `signer` which node signed the data. DIST_NET_BAD_SIGNATURE: none of this cluster did,
 * or its certificate is no longer good; dist_net_last_error() says which, and `signer` is 0. */
DIST_NET_API dist_net_error_t dist_net_verify(dist_net_context_t* context, const void* data,
                                              size_t data_size, const void* signature,
                                              size_t signature_size, raft_node_id_t* signer,
                                              uint32_t timeout_ms);

/* ---- Errors and figures --------------------------------------------------------------------- */

/* The constants' names: "DIST_NET_WOULD_BLOCK", "DIST_NET_DELIVERED", "DIST_NET_REASON_QUEUE". */
DIST_NET_API const char* dist_net_strerror(dist_net_error_t error);
DIST_NET_API const char* dist_net_outcome_name(dist_net_outcome_t outcome);
DIST_NET_API const char* dist_net_reason_name(dist_net_reason_t reason);
/* The text of this thread's last error. Valid until its next one. */
DIST_NET_API const char* dist_net_last_error(void);
DIST_NET_API dist_net_error_details_t dist_net_error_details(void);

typedef struct {
  uint64_t messages_sent, bytes_sent; /* accepted here; a broadcast counts each node */
  uint64_t would_block;               /* calls that found no room */
  uint64_t delivered, not_sent, no_receiver, unknown;
  uint64_t refused_late; /* of not_sent: accepted here, refused by the dataplane */
  uint64_t messages_received, bytes_received;
  uint64_t bells_rung; /* the dataplane was asleep */
  uint64_t sleeps;     /* this program was */
  /* As the dataplane counted: */
  uint64_t dataplane_waited;       /* messages that waited for a link or a receiver */
  uint64_t dataplane_receive_busy; /* deliveries put off: this program was not releasing */
  uint64_t dataplane_violations;   /* garbage found in our rings */
} dist_net_statistics_t;
DIST_NET_API dist_net_error_t dist_net_get_statistics(dist_net_context_t* context,
                                                      dist_net_statistics_t* statistics);

#ifdef __cplusplus
}
#endif

#endif
