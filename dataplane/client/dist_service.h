/* Replicated services: a state machine of your own, of which several programs run replicas.
 * ringroad_service.hpp is the C++ form of this header, and the manual's services.md explains it.
 *
 * Clients submit commands. The cluster puts them into one order, and stores them on a majority's
 * disks. Each replica applies them in that order, and one of them sends the reply. A command is
 * applied once, and a client's commands keep their order, whichever nodes and replicas fail.
 *
 * Determinism. All replicas must compute the same replies, events and snapshots from the same
 * entries. So their functions must not read a clock, draw random numbers, or depend on addresses.
 *
 * Threads. A client or replica is an attachment of its own, and belongs to one thread at a time.
 * Neither makes progress between calls. A thread of the library only keeps a client's lease, and
 * a replica's during save and load.
 * In a child after fork(), calls return DIST_NET_DISCONNECTED.
 *
 * Errors are those of dist_net.h, and dist_net_last_error() has the cause and the fix. Both sides
 * wait for a node that restarts, and for a new leader. An error of a poll is final: close the
 * handle.
 *
 * Timeouts are in microseconds. A negative one waits for ever, and 0 does not wait. */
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

/* Connects to a service, and BLOCKS until one of its replicas has answered.
 *   node    as for dist_registry_open(); may be NULL
 *   name    NULL, or a name under which the service remembers this client's last command. A later
 *           client with that name continues there, and replaces this one. It gets the replies
 *           again that this one has not confirmed, by a further poll and submit or by closing.
 *   window  the most commands whose replies were not polled yet; 0: 1,024
 * DIST_NET_NO_SUCH_SERVICE: no replica of it has ever run. DIST_NET_TIMEOUT: none has answered. */
DIST_NET_API dist_net_error_t dist_service_connect(const dist_net_options_t* node,
                                                   const char* service, const char* name,
                                                   uint32_t window, int64_t timeout_us,
                                                   dist_service_client_t** client);
/* Waits up to a second until the commands are stored, and frees the client. The replicas then see
 * its end. They also see it 3 s after the program or its node has died. Does nothing with NULL. */
DIST_NET_API void dist_service_disconnect(dist_service_client_t* client);

/* The number of the latest command. They count from 1. Right after a named client has connected,
 * it is the last one that the service has applied for that name: submit those behind it again. */
DIST_NET_API uint64_t dist_service_last_number(const dist_service_client_t* client);

/* Copies a command, and never blocks. `number` may be NULL. A lone command leaves at once. Others
 * gather while earlier ones are in flight, and leave in a later call.
 * DIST_NET_WOULD_BLOCK: the window is full, or 16 MiB wait to be stored; poll for replies. */
DIST_NET_API dist_net_error_t dist_service_submit(dist_service_client_t* client, const void* data,
                                                  size_t size, uint64_t* number);

typedef struct {
  uint64_t number; /* of its command */
  /* The command was applied in any case. An error says that the service could not reply or publish
   * as it wanted to, and the reply is then empty. */
  dist_net_error_t error;
  const void* data; /* valid until the next poll; not aligned */
  size_t size;
} dist_service_reply_t;
/* Writes up to `count` replies, in the order of their commands. Returns their number, 0 if none
 * came in time, or an error:
 *   DIST_NET_REPLACED         a later client has its name
 *   DIST_NET_NO_SUCH_SERVICE  the service was removed
 *   DIST_NET_STATE_LOST       the cluster was restored. Or this client has no name, its lease has
 *                             ended, and so have those of 1,024 later such clients */
DIST_NET_API int32_t dist_service_poll_replies(dist_service_client_t* client,
                                               dist_service_reply_t* replies, uint32_t count,
                                               int64_t timeout_us);
/* Returns the last `count` replies of the latest poll unprocessed. The next poll gives them again,
 * and so does a named client's next run. */
DIST_NET_API void dist_service_put_back(dist_service_client_t* client, uint32_t count);

/* For an event loop, as dist_registry_event_fd(). dist_service_arm() returns how many milliseconds
 * you may sleep; 0 if there is work already. Then call dist_service_disarm(), and poll. */
DIST_NET_API int dist_service_event_fd(dist_service_client_t* client);
DIST_NET_API int dist_service_arm(dist_service_client_t* client);
DIST_NET_API void dist_service_disarm(dist_service_client_t* client);

/* ---- Replicas ------------------------------------------------------------------------------- */

/* A command, a timer that fires, or a client's end. It is valid during the call. */
typedef struct {
  uint64_t position;       /* counts all three, from 1 */
  int64_t time_ns;         /* since 1970, when the cluster took it; it never goes back */
  uint64_t client;         /* the same for all runs of a named client; 0 for a timer */
  const char* client_name; /* "" if it has none */
  uint64_t number;         /* of the client's command, or of its last one; or the timer's id */
  const void* data;        /* of a command; not aligned */
  size_t size;
} dist_service_entry_t;

/* A function that returns false ends the replica with DIST_NET_CALLBACK_FAILED. */
typedef bool (*dist_service_handler_t)(void* user, const dist_service_entry_t* entry,
                                       dist_service_replica_t* replica);

typedef struct {
  void* user;
  dist_service_handler_t apply;
  dist_service_handler_t on_timer;      /* may be NULL */
  dist_service_handler_t on_client_end; /* may be NULL. A client whose node was away may return */
  /* Writes the whole state with dist_service_write(): the same bytes for the same state. */
  bool (*save)(void* user, dist_service_replica_t* replica);
  /* Replaces the whole state by what dist_service_read() gives. It may be called at any time, also
   * after a call whose reads fell short. `version` is the saver's, and never above this one's. */
  bool (*load)(void* user, uint32_t version, dist_service_replica_t* replica);
  uint32_t version; /* of the bytes that save writes */
  const char* name; /* for the status; NULL: the process's name and id */
  /* A snapshot is due after 64 MiB of log, or twice the last snapshot's size if that is more.
   * Unless this is 0, it is also due after so many positions, while no replica is loading. */
  uint64_t snapshot_every;
} dist_service_machine_t;

/* Joins a service as one of up to 16 replicas, and creates it if it is new. BLOCKS until the
 * cluster has recorded that. It copies `machine`, whose state must be the service's first one. */
DIST_NET_API dist_net_error_t dist_service_open(const dist_net_options_t* node, const char* service,
                                                const dist_service_machine_t* machine,
                                                int64_t timeout_us,
                                                dist_service_replica_t** replica);
/* Does nothing with NULL. Not from one of the machine's functions. */
DIST_NET_API void dist_service_close(dist_service_replica_t* replica);

/* Calls the machine's functions for the entries that have come, and waits for the first one. Call
 * it at least once a second. A save or load may outlast the timeout. Returns the number of batches
 * that it has applied, or an error:
 *   DIST_NET_DIVERGED         a majority of the replicas contradicts this one
 *   DIST_NET_BAD_SNAPSHOT     the snapshot is of a later version, or load has not read all of it
 *   DIST_NET_STATE_LOST       the cluster was restored, or has lost an entry of the log
 *   DIST_NET_NO_SUCH_SERVICE  the service was removed
 *   DIST_NET_DENIED           /rights refuses a topic that it publishes on */
DIST_NET_API int32_t dist_service_poll(dist_service_replica_t* replica, int64_t timeout_us);
/* Of the last entry that it has applied or loaded. */
DIST_NET_API uint64_t dist_service_position(const dist_service_replica_t* replica);

/* For apply. Adds bytes to the command's reply, which is empty otherwise. */
DIST_NET_API dist_net_error_t dist_service_reply(dist_service_replica_t* replica, const void* data,
                                                 size_t size);
/* For apply, on_timer and on_client_end, as the next two are. The event appears once and in order
 * on that durable topic, which is declared if need be. While a topic refuses an event, later ones
 * wait, and in the end so do commands. */
DIST_NET_API dist_net_error_t dist_service_publish(dist_service_replica_t* replica,
                                                   const char* topic, size_t topic_size,
                                                   const void* data, size_t size);
/* Calls on_timer once when the service's time has reached `time_ns`. It replaces the timer that
 * has that id. Timers are part of the snapshot. */
DIST_NET_API dist_net_error_t dist_service_schedule(dist_service_replica_t* replica, uint64_t id,
                                                    int64_t time_ns);
DIST_NET_API dist_net_error_t dist_service_cancel(dist_service_replica_t* replica, uint64_t id);

/* For save. May BLOCK while earlier bytes are being stored. */
DIST_NET_API dist_net_error_t dist_service_write(dist_service_replica_t* replica, const void* data,
                                                 size_t size);
/* For load. BLOCKS, and returns `size`. It returns less at the snapshot's end, or if the snapshot
 * cannot be read now. Return from load then: in the second case it is called again later. */
DIST_NET_API size_t dist_service_read(dist_service_replica_t* replica, void* data, size_t size);

#ifdef __cplusplus
}
#endif

#endif
