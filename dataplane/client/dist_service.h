/* Ringroad's C API for replicated services: your own state machine, of which several programs run
 * replicas. ringroad_service.hpp is its C++ form, and the manual's services.md is the guide.
 *
 * Clients submit commands. The cluster orders them, and stores them on the disks of a majority.
 * Each replica applies them in that order, and one replica sends the reply. Each command is applied
 * once, and each client's commands keep their order, whichever nodes and replicas fail.
 *
 * Determinism. All replicas must compute the same replies, events and snapshots from the same
 * entries. Their functions must not read a clock, draw random numbers, or depend on addresses.
 *
 * Threads. Each client or replica has its own attachment, and only one thread at a time may use it.
 * It makes progress only during calls. A thread of the library merely renews a client's lease, and
 * a replica's lease during save and load. In a child after fork(), calls return
 * DIST_NET_DISCONNECTED.
 *
 * Errors. The codes are those of dist_net.h, and dist_net_last_error() has the cause and the fix.
 * Clients and replicas wait by themselves for a restarting node or a new leader. An error from a
 * poll is final, so close the handle.
 *
 * Units. Sizes are in bytes. Timeouts are in microseconds. A negative one waits forever, and 0 does
 * not wait. */
#ifndef RINGROAD_DIST_SERVICE_H
#define RINGROAD_DIST_SERVICE_H

#include "dist_net.h"

#ifdef __cplusplus
extern "C" {
#endif

#define DIST_SERVICE_BYTES_MAX 63488u /* of a command, a reply or an event */
#define DIST_SERVICE_WINDOW_MAX 65536u

typedef struct dist_service_client dist_service_client_t;
typedef struct dist_service_replica dist_service_replica_t;

/* ---- Clients -------------------------------------------------------------------------------- */

/* Connects to a service, and BLOCKS until one of its replicas has answered. The caller frees
 * `*client` with dist_service_disconnect().
 *   node    As for dist_registry_open(). It may be NULL.
 *   name    NULL, or a name under which the service remembers this client's last command. A later
 *           client with that name replaces this one, and continues from that command. It gets
 *           the replies again that this one has not confirmed. Polling again and submitting, or
 *           closing, confirms the earlier replies.
 *   window  The maximum number of commands whose replies have not been polled. 0 selects 1,024.
 * Returns DIST_NET_NO_SUCH_SERVICE if no replica has ever run, and DIST_NET_TIMEOUT if none has
 * answered. */
DIST_NET_API dist_net_error_t dist_service_connect(const dist_net_options_t* node,
                                                   const char* service, const char* name,
                                                   uint32_t window, int64_t timeout_us,
                                                   dist_service_client_t** client);
/* Waits up to a second for the client's commands to be stored, and frees the client. The replicas'
 * on_client_end is then called. It is also called 3 s after the program or its node has died. Does
 * nothing with NULL. */
DIST_NET_API void dist_service_disconnect(dist_service_client_t* client);

/* Returns the number of the client's latest command, counted from 1. Right after a named client has
 * connected, that is the last command that the service has applied for this name. Submit the later
 * ones again. */
DIST_NET_API uint64_t dist_service_last_number(const dist_service_client_t* client);

/* Copies a command for sending, and never blocks. Writes its number to `number`, unless that is
 * NULL. A single command is sent at once. Commands that follow while it is in flight are collected
 * into a batch, which is sent during a later call.
 *   DIST_NET_WOULD_BLOCK  The window is full, or 16 MiB are waiting to be stored. Poll first.
 *   DIST_NET_TOO_LARGE    `size` exceeds DIST_SERVICE_BYTES_MAX. */
DIST_NET_API dist_net_error_t dist_service_submit(dist_service_client_t* client, const void* data,
                                                  size_t size, uint64_t* number);

typedef struct {
  uint64_t number; /* of its command */
  /* An error means that the service failed to reply or to publish an event, and the reply is then
   * empty. The command was applied either way. */
  dist_net_error_t error;
  const void* data; /* owned by the client; valid until its next poll; not aligned */
  size_t size;
} dist_service_reply_t;
/* Writes up to `count` replies, in the order of their commands. Returns their number, 0 after a
 * timeout, or a negative error:
 *   DIST_NET_REPLACED         A later client has taken this client's name.
 *   DIST_NET_NO_SUCH_SERVICE  The service was removed.
 *   DIST_NET_STATE_LOST       The cluster was restored. Or this client has no name, its lease has
 *                             expired, and 1,024 more unnamed clients have ended since. */
DIST_NET_API int32_t dist_service_poll_replies(dist_service_client_t* client,
                                               dist_service_reply_t* replies, uint32_t count,
                                               int64_t timeout_us);
/* Marks the last `count` replies of the latest poll as unprocessed. The next poll returns them
 * again, and so does the next run of a named client. */
DIST_NET_API void dist_service_put_back(dist_service_client_t* client, uint32_t count);

/* These serve an event loop, like dist_registry_event_fd(). dist_service_arm() returns how many
 * milliseconds you may sleep, or 0 if there already is work. Afterwards call dist_service_disarm(),
 * and poll for replies. */
DIST_NET_API int dist_service_event_fd(dist_service_client_t* client);
DIST_NET_API int dist_service_arm(dist_service_client_t* client);
DIST_NET_API void dist_service_disarm(dist_service_client_t* client);

/* ---- Replicas ------------------------------------------------------------------------------- */

/* An entry of the service's log: a command, an expired timer, or the end of a client. It is valid
 * only during the callback that receives it. */
typedef struct {
  uint64_t position;       /* among the entries of all three kinds, counted from 1 */
  int64_t time_ns;         /* when the cluster accepted it, since 1970; never decreases */
  uint64_t client;         /* the same for all runs of a named client; 0 for a timer */
  const char* client_name; /* "" if it has none */
  uint64_t number;         /* the command's number, an ended client's last one, or a timer's id */
  const void* data;        /* of a command; not aligned */
  size_t size;
} dist_service_entry_t;

/* If a callback returns false, the replica ends with DIST_NET_CALLBACK_FAILED. */
typedef bool (*dist_service_handler_t)(void* user, const dist_service_entry_t* entry,
                                       dist_service_replica_t* replica);

typedef struct {
  void* user;
  dist_service_handler_t apply;
  dist_service_handler_t on_timer;      /* may be NULL */
  dist_service_handler_t on_client_end; /* may be NULL; the client may come back later */
  /* Writes the whole state with dist_service_write(). Equal states must give equal bytes. */
  bool (*save)(void* user, dist_service_replica_t* replica);
  /* Replaces the whole state with what dist_service_read() returns. It may be called at any time,
   * even after an earlier call whose reads came up short. `version` is that of the replica that
   * saved the snapshot, and never exceeds this replica's. */
  bool (*load)(void* user, uint32_t version, dist_service_replica_t* replica);
  uint32_t version; /* of the format that save writes */
  const char* name; /* for the status; NULL: the process's name and id */
  /* A snapshot is taken after 64 MiB of log, or twice the last snapshot's size if that is more. If
   * this is not 0, one is also taken after this many entries, unless a replica is loading. */
  uint64_t snapshot_every;
} dist_service_machine_t;

/* Joins a service as one of its up to 16 replicas, and creates the service if it is new. BLOCKS
 * until the cluster has recorded that. It copies `*machine`, which must be in the service's initial
 * state. `machine->user` must outlive the replica. The caller frees `*replica` with
 * dist_service_close(). */
DIST_NET_API dist_net_error_t dist_service_open(const dist_net_options_t* node, const char* service,
                                                const dist_service_machine_t* machine,
                                                int64_t timeout_us,
                                                dist_service_replica_t** replica);
/* Frees the replica. Does nothing with NULL. Do not call it from one of the machine's callbacks. */
DIST_NET_API void dist_service_close(dist_service_replica_t* replica);

/* Waits for an entry, and runs the machine's callbacks in this thread for all entries that have
 * arrived. Call it at least once a second. A save or load may outlast the timeout. Returns the
 * number of batches that were applied, or a negative error:
 *   DIST_NET_DIVERGED         A majority of the replicas disagrees with this one.
 *   DIST_NET_BAD_SNAPSHOT     The snapshot has a later version, or load did not read all of it.
 *   DIST_NET_STATE_LOST       The cluster was restored, or has lost an entry of the log.
 *   DIST_NET_NO_SUCH_SERVICE  The service was removed.
 *   DIST_NET_DENIED           /rights forbids a topic that the service publishes on.
 *   DIST_NET_CALLBACK_FAILED  A callback returned false. */
DIST_NET_API int32_t dist_service_poll(dist_service_replica_t* replica, int64_t timeout_us);
/* Returns the position of the last entry that the replica has applied, or that its snapshot
 * covers. */
DIST_NET_API uint64_t dist_service_position(const dist_service_replica_t* replica);

/* Appends bytes to the reply to the current command, which is otherwise empty. Call it only from
 * apply. */
DIST_NET_API dist_net_error_t dist_service_reply(dist_service_replica_t* replica, const void* data,
                                                 size_t size);
/* Publishes an event, which appears once and in order on that durable topic. The topic is declared
 * if necessary. While a topic refuses an event, later events wait, and eventually commands do too.
 * Call this function and the next two only from apply, on_timer or on_client_end. */
DIST_NET_API dist_net_error_t dist_service_publish(dist_service_replica_t* replica,
                                                   const char* topic, size_t topic_size,
                                                   const void* data, size_t size);
/* Sets a timer, which calls on_timer once when the service's time reaches `time_ns`, counted since
 * 1970. It replaces any timer with the same id. Timers are saved in the snapshot. */
DIST_NET_API dist_net_error_t dist_service_schedule(dist_service_replica_t* replica, uint64_t id,
                                                    int64_t time_ns);
/* Removes the timer with that id. */
DIST_NET_API dist_net_error_t dist_service_cancel(dist_service_replica_t* replica, uint64_t id);

/* Appends bytes to the snapshot. Call it only from save. It may BLOCK while earlier bytes are being
 * stored. */
DIST_NET_API dist_net_error_t dist_service_write(dist_service_replica_t* replica, const void* data,
                                                 size_t size);
/* Reads from the snapshot. Call it only from load. It BLOCKS, and normally returns `size`. It
 * returns less at the end of the snapshot, or if the snapshot is unavailable for now. In both
 * cases, return from load. In the second case, load is called again later. */
DIST_NET_API size_t dist_service_read(dist_service_replica_t* replica, void* data, size_t size);

#ifdef __cplusplus
}
#endif

#endif
