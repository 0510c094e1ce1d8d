/* Ringroad's C API for the registry: replicated keys and values, leases, watches, and an ordered
 * log. Every write goes through consensus, and survives the loss of any minority of the voters.
 * Reads are linearizable unless you ask for another consistency.
 *
 * Handles. A dist_registry_t has its own attachment to the node's dataplane, separate from the
 * contexts of dist_net.h. Any thread may call its functions, and a lock serializes the calls.
 * Unless its name ends in _async, a function BLOCKS until it has an answer or `timeout_ms` has
 * elapsed. Nothing makes progress in the background, except the renewals of
 * dist_registry_lease_hold().
 *
 * Retries. Writes belong to a session, which the library opens with the first write and renews with
 * each one. Within its timeout, the library retries a write until it gets an answer. The write
 * takes effect at most once, even if leaders change or connections break. Only four results leave
 * open whether it has taken effect or still will: DIST_REGISTRY_TIMED_OUT, _STOPPED, _DISCONNECTED
 * and _SESSION_UNKNOWN.
 *
 * Ownership. Keys, values and payloads that are returned by pointer belong to the handle, and are
 * valid until the next call on it. They are not NUL-terminated.
 *
 * Units. Sizes are in bytes, and times in milliseconds. */
#ifndef RINGROAD_DIST_REGISTRY_H
#define RINGROAD_DIST_REGISTRY_H

#include "dist_net.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct dist_registry dist_registry_t;

typedef enum {
  DIST_REGISTRY_OK = 0,
  /* The cluster has answered, and refuses the request. */
  DIST_REGISTRY_NOT_FOUND = 1,       /* no such key */
  DIST_REGISTRY_COMPARE_FAILED = 2,  /* the key does not match the condition */
  DIST_REGISTRY_COMPACTED = 3,       /* the revision was compacted, or lost in a restore */
  DIST_REGISTRY_LEASE_UNKNOWN = 4,   /* the lease has ended, or was never granted */
  DIST_REGISTRY_SESSION_UNKNOWN = 5, /* the session expired; the write may be applied */
  DIST_REGISTRY_TOO_LARGE = 8,       /* the key (over 1,024 bytes) or the request is too large */
  DIST_REGISTRY_NO_ROOM = 9,         /* a limit of the replicated state is reached */
  DIST_REGISTRY_BAD_REQUEST = 10,    /* a field is invalid, or two contradict each other */
  DIST_REGISTRY_UNSUPPORTED = 11,    /* not all members support the request yet */
  DIST_REGISTRY_DENIED = 14,         /* /rights denies access, or the key is reserved */
  /* There is no answer. Except after TIMED_OUT, STOPPED and DISCONNECTED, nothing was written. */
  DIST_REGISTRY_NO_LEADER = -1,    /* no leader was elected in time */
  DIST_REGISTRY_NO_QUORUM = -2,    /* this node does not reach a quorum of the voters */
  DIST_REGISTRY_LOG_FULL = -3,     /* too many writes wait for their commit or answer */
  DIST_REGISTRY_TIMED_OUT = -4,    /* no answer in time; a write may still be applied */
  DIST_REGISTRY_NOT_MEMBER = -5,   /* this node is not a member of the cluster */
  DIST_REGISTRY_STOPPED = -6,      /* consensus has stopped here; see dist_consensus_status() */
  DIST_REGISTRY_DISCONNECTED = -7, /* the dataplane is gone */
  DIST_REGISTRY_INVALID_ARGUMENT = -8,
  DIST_REGISTRY_NO_CONSENSUS = -9, /* consensus is not configured on this node */
  DIST_REGISTRY_NO_MEMORY = -10,
  DIST_REGISTRY_BUSY = -11,          /* this node has too many requests in flight */
  DIST_REGISTRY_TRANSFERRING = -12,  /* leadership is being handed over: try again */
  DIST_REGISTRY_DRAINING = -13,      /* this node is drained, and accepts no new work */
  DIST_REGISTRY_NOT_VOTER = -14,     /* the named node has no vote, so it cannot lead */
  DIST_REGISTRY_OTHER_VERSION = -15, /* the library and the node are of different releases */
  DIST_REGISTRY_OTHER_CHANGE = -16,  /* another membership change is in progress */
  DIST_REGISTRY_LOSES_QUORUM = -17,  /* the reachable voters would no longer be a majority */
  DIST_REGISTRY_NEEDS_OTHERS = -18,  /* Byzantine mode: more voters have to ask for this change */
  DIST_REGISTRY_OTHER_MODE = -19,    /* the cluster's consensus mode does not support it */
  DIST_REGISTRY_UNKNOWN_KEY = -20,   /* Byzantine mode: that node has not announced its key */
  DIST_REGISTRY_LOSES_STREAM = -21   /* the node to remove may have the only copy of a stream */
} dist_registry_error_t;

typedef enum {
  DIST_REGISTRY_LINEARIZABLE = 0, /* the state at some moment during the call */
  DIST_REGISTRY_LEASE = 1, /* the same, but faster. No node's clock may drift by more than 1 %, and
                              no machine may be suspended */
  DIST_REGISTRY_STALE = 2  /* this node's state, even if it is cut off or behind */
} dist_registry_consistency_t;

/* Opens a handle, which the caller frees with dist_registry_close(). Only `config_file`, `socket`
 * and `node_id` of the options are read. With NULL options, it uses the node that was given to
 * dist_net_init(), or else the only node on this machine. Errors are those of dist_net_open(). */
DIST_NET_API dist_net_error_t dist_registry_open(const dist_net_options_t* options,
                                                 dist_registry_t** registry);
/* Ends the handle's session, and frees the handle. If a program is killed, its node ends the
 * session. */
DIST_NET_API void dist_registry_close(dist_registry_t* registry);
DIST_NET_API const char* dist_registry_strerror(dist_registry_error_t error);
/* Returns the registry's revision as of the latest answer, including "no such key", or 0 before the
 * first answer. A watch from the next revision reports every change that came after that answer. */
DIST_NET_API uint64_t dist_registry_revision(dist_registry_t* registry);
/* Explains the latest call or polled write that failed. After DIST_REGISTRY_NO_ROOM, the text names
 * the limit, how much of it is used, and by whom. After DIST_REGISTRY_DENIED, it says if the key is
 * reserved, as those under ringroad/cluster/ are. Otherwise it is empty. */
DIST_NET_API const char* dist_registry_reason(dist_registry_t* registry);

typedef struct {
  uint64_t revision; /* the registry's, after it */
  uint64_t version;  /* after a put or swap: the key's writes since its creation */
  uint32_t deleted;  /* the number of deleted keys */
  bool more;         /* part of the range remains, so call again */
} dist_registry_result_t;

typedef struct {
  const void* key;
  size_t key_size;
  const void* value;
  size_t value_size;
  uint64_t created, modified; /* revisions */
  uint64_t version;
  uint64_t lease; /* 0 if the key has no lease */
} dist_registry_item_t;

/* Writes a key. Pass 0 as `lease` for a key without one. `result` may be NULL. */
DIST_NET_API dist_registry_error_t dist_registry_put(dist_registry_t* registry, const void* key,
                                                     size_t key_size, const void* value,
                                                     size_t value_size, uint64_t lease,
                                                     uint32_t timeout_ms,
                                                     dist_registry_result_t* result);
/* Reads a key into `item`. Returns DIST_REGISTRY_NOT_FOUND if it does not exist. */
DIST_NET_API dist_registry_error_t dist_registry_get(dist_registry_t* registry, const void* key,
                                                     size_t key_size,
                                                     dist_registry_consistency_t consistency,
                                                     uint32_t timeout_ms,
                                                     dist_registry_item_t* item);
/* Deletes a key. Returns DIST_REGISTRY_NOT_FOUND if it does not exist. `result` may be NULL. */
DIST_NET_API dist_registry_error_t dist_registry_delete(dist_registry_t* registry, const void* key,
                                                        size_t key_size, uint32_t timeout_ms,
                                                        dist_registry_result_t* result);
/* Deletes the keys in [key, end). An empty `end` means no upper bound. If `result->more` is set,
 * some keys remain, so call it again. */
DIST_NET_API dist_registry_error_t dist_registry_delete_range(dist_registry_t* registry,
                                                              const void* key, size_t key_size,
                                                              const void* end, size_t end_size,
                                                              uint32_t timeout_ms,
                                                              dist_registry_result_t* result);

typedef enum {
  DIST_REGISTRY_IF_REVISION = 1, /* the key's last change was at `revision` */
  DIST_REGISTRY_IF_VALUE = 2,    /* its value is `expected` */
  DIST_REGISTRY_IF_ABSENT = 4    /* the key does not exist */
} dist_registry_condition_t;
typedef struct dist_registry_compare {
  dist_registry_condition_t condition;
  uint64_t revision;
  const void* expected;
  size_t expected_size;
} dist_registry_compare_t;
/* Writes a key only if `compare` holds, and otherwise returns DIST_REGISTRY_COMPARE_FAILED. If
 * `value` is NULL, it deletes the key instead. */
DIST_NET_API dist_registry_error_t dist_registry_compare_and_swap(
    dist_registry_t* registry, const void* key, size_t key_size,
    const dist_registry_compare_t* compare, const void* value, size_t value_size, uint64_t lease,
    uint32_t timeout_ms, dist_registry_result_t* result);

/* Lists the keys in [key, end), in order. On entry, `*count` is the capacity of `items`, and on
 * return it is the number of items. If `*more` is set, continue with a call on the same handle that
 * starts just after the last key and has the same `end`. All pages then show the keys at the first
 * page's revision.
 *
 * DIST_REGISTRY_COMPACTED means that the node no longer has that revision, so start over. That
 * happens if the node has restarted, the listing has paused for over two minutes, or the changes
 * since the first page are larger than all keys. */
DIST_NET_API dist_registry_error_t
dist_registry_range(dist_registry_t* registry, const void* key, size_t key_size, const void* end,
                    size_t end_size, dist_registry_consistency_t consistency, uint32_t timeout_ms,
                    dist_registry_item_t* items, uint32_t* count, bool* more);

/* Creates a lease. The keys that are written with it are deleted when it ends. It lasts for at
 * least `ttl_ms` after each dist_registry_lease_keep_alive(). */
DIST_NET_API dist_registry_error_t dist_registry_lease_grant(dist_registry_t* registry,
                                                             uint64_t ttl_ms, uint32_t timeout_ms,
                                                             uint64_t* lease);
/* Like dist_registry_lease_grant(), but a thread of the library renews the lease until it is
 * revoked or the handle is closed. Renewals continue while the node is drained, and after it has
 * restarted. The lease expires after the program has exited.
 *
 * It may expire earlier if, for three quarters of `ttl_ms`, the program is suspended, or its node
 * is down or cut off from the majority. Call dist_registry_lease_keep_alive() to find out. */
DIST_NET_API dist_registry_error_t dist_registry_lease_hold(dist_registry_t* registry,
                                                            uint64_t ttl_ms, uint32_t timeout_ms,
                                                            uint64_t* lease);
/* Renews a lease. Returns DIST_REGISTRY_LEASE_UNKNOWN if it has ended. */
DIST_NET_API dist_registry_error_t dist_registry_lease_keep_alive(dist_registry_t* registry,
                                                                  uint64_t lease,
                                                                  uint32_t timeout_ms);
/* Ends a lease, and deletes its keys. `result` may be NULL. */
DIST_NET_API dist_registry_error_t dist_registry_lease_revoke(dist_registry_t* registry,
                                                              uint64_t lease, uint32_t timeout_ms,
                                                              dist_registry_result_t* result);

typedef enum {
  DIST_REGISTRY_PUT = 0,
  DIST_REGISTRY_DELETED = 1,
  DIST_REGISTRY_EXPIRED = 2 /* deleted because its lease ended */
} dist_registry_event_type_t;
typedef struct dist_registry_event {
  dist_registry_event_type_t type;
  /* `modified` is the event's revision. For a deletion, the item is the key as it was before,
   * unless `version` is 0. The node retains the latest 8 MB of such values. */
  dist_registry_item_t item;
} dist_registry_event_t;
/* Returns the constant's name, such as "DIST_REGISTRY_PUT". */
DIST_NET_API const char* dist_registry_event_name(dist_registry_event_type_t type);
/* The position of a watch. Pass it unchanged to the call that continues the watch. */
typedef struct {
  uint64_t next_revision;
  uint32_t next_skip;
  uint32_t count;     /* output: the number of events */
  uint64_t compacted; /* output: see dist_registry_watch() */
} dist_registry_watch_t;
/* Waits for changes to the keys in [key, end), or to the single key if `end` is NULL. It reports
 * them from `watch->next_revision` on. At its timeout, it returns DIST_REGISTRY_OK with no events.
 *
 * A `next_revision` of 0 means from now on. Such a watch begins once a call has set
 * `next_revision`, which may take 100 ms longer than `timeout_ms`. Earlier changes are not
 * reported.
 *
 * If the round trip is longer than `timeout_ms`, a later call with the same arguments gets the
 * answer. Back-to-back calls of 100 ms or more count as one long wait. They share one request, and
 * report the loss of the leader within 5 s.
 *
 * Within its timeout, a call waits for a node that is restarting or has no leader. After an error,
 * the next call continues from `watch`, so each event arrives once and in order.
 *
 * Only DIST_REGISTRY_COMPACTED ends a watch. Either the events up to `watch->compacted` are no
 * longer retained, or the registry was restored and its revision, `watch->compacted`, is below
 * `next_revision`. Read the keys again, and watch from the revision after
 * dist_registry_revision(). */
DIST_NET_API dist_registry_error_t dist_registry_watch(dist_registry_t* registry, const void* key,
                                                       size_t key_size, const void* end,
                                                       size_t end_size, uint32_t timeout_ms,
                                                       dist_registry_event_t* events,
                                                       uint32_t events_max,
                                                       dist_registry_watch_t* watch);

/* ---- The ordered log ------------------------------------------------------------------------ */

/* All programs of the cluster share one ordered log. Under Raft, it retains the latest 2 GiB on the
 * members' disks, and counts 8 bytes of overhead for each entry. The command `ringroad topic
 * declare ringroad.log --size N` changes that limit. The Byzantine mode retains 64 MiB in memory,
 * and counts 64 bytes of overhead. One program's appends can therefore push out another's entries,
 * so store permanent data in keys.
 *
 * This function appends an entry, and writes its position, counted from 1, to `position` unless
 * that is NULL. */
DIST_NET_API dist_registry_error_t dist_registry_append(dist_registry_t* registry, const void* data,
                                                        size_t size, uint32_t timeout_ms,
                                                        uint64_t* position);
typedef struct {
  uint64_t position;
  const void* data;
  size_t size;
} dist_registry_entry_t;
/* Reads entries from `position` on, and waits for the first one. On entry, `*count` is the capacity
 * of `entries`. On return it is the number of entries, or 0 after a timeout. The entries are
 * committed, and come from this node's own copy, which may lack the very latest ones.
 *
 * After DIST_REGISTRY_COMPACTED, `*compacted` is the last position that was dropped. `compacted`
 * may be NULL. */
DIST_NET_API dist_registry_error_t dist_registry_read_log(dist_registry_t* registry,
                                                          uint64_t position, uint32_t timeout_ms,
                                                          dist_registry_entry_t* entries,
                                                          uint32_t* count, uint64_t* compacted);

/* ---- Pipelined writes ----------------------------------------------------------------------- */

/* The _async functions copy their data, start a write, and return at once, so that many writes
 * share a round trip and a disk flush. Only a handle's first write waits, for up to 2 s, to open
 * its session. If they return DIST_REGISTRY_OK, dist_registry_poll_writes() reports the write
 * exactly once. After an error, nothing was started. DIST_REGISTRY_BUSY means that the handle's
 * window is full. By default, the window is DIST_REGISTRY_WRITES_MAX unreported writes.
 *
 * A single write is sent at once. Writes that start while others are in flight are collected into a
 * batch. Writes are sent, retried and timed out only during calls on their handle, so poll well
 * within `timeout_ms`. If you close the handle, the writes in flight may or may not take effect.
 *
 * A handle's writes take effect in the order in which they were started, even if the leader
 * changes. A blocking write waits for the pipelined writes before it. If the cluster refuses a
 * write, with a positive error code, the others are not affected. After a negative error code or
 * DIST_REGISTRY_SESSION_UNKNOWN, all later writes fail in the same way, until the program has
 * polled that error and starts a new write. Some of the failed writes may have been stored, but
 * only from the first one on, without a gap. */
#define DIST_REGISTRY_WRITES_MAX 1024u

/* Sets the window. `writes_max` limits the writes that are not yet reported. `bytes_max` limits the
 * size of those that have not finished, and is unlimited by default. A write counts with its key,
 * its value and up to 14 more bytes. A single write always fits. */
DIST_NET_API dist_registry_error_t dist_registry_set_window(dist_registry_t* registry,
                                                            uint32_t writes_max, size_t bytes_max);

/* Starts a dist_registry_put(). `token` is any value, and is returned in the write's report. */
DIST_NET_API dist_registry_error_t dist_registry_put_async(dist_registry_t* registry,
                                                           const void* key, size_t key_size,
                                                           const void* value, size_t value_size,
                                                           uint64_t lease, uint32_t timeout_ms,
                                                           uint64_t token);
/* Starts an append to the ordered log, like dist_net_propose() and dist_registry_append(). */
DIST_NET_API dist_registry_error_t dist_registry_propose_async(dist_registry_t* registry,
                                                               const void* data, size_t size,
                                                               uint32_t timeout_ms, uint64_t token);

typedef struct {
  uint64_t token;
  dist_registry_error_t error; /* what the blocking function would have returned */
  uint64_t revision;           /* the registry's, after it */
  uint64_t version;            /* the key's, for a put; 0 if the first answer was lost */
  uint64_t position;           /* in the ordered log, for a proposal; otherwise 0 */
} dist_registry_write_t;
/* Reports finished writes. On entry, `*count` is the capacity of `writes`, and on return it is the
 * number of reports. Waits up to `wait_ms` for the first one, unless no write is in flight. */
DIST_NET_API dist_registry_error_t dist_registry_poll_writes(dist_registry_t* registry,
                                                             uint32_t wait_ms,
                                                             dist_registry_write_t* writes,
                                                             uint32_t* count);
/* Finds out where to continue after a failure. Waits until no pipelined write can take effect any
 * more, not even one that has timed out. Then sets `*token` to that of the last stored write.
 *   DIST_REGISTRY_NOT_FOUND        No write was stored.
 *   DIST_REGISTRY_TIMED_OUT        Call it again.
 *   DIST_REGISTRY_SESSION_UNKNOWN  The cluster no longer knows, because it was restored or the
 *                                  handle was idle for a minute. */
DIST_NET_API dist_registry_error_t dist_registry_last_stored(dist_registry_t* registry,
                                                             uint32_t timeout_ms, uint64_t* token);

/* ---- An event loop -------------------------------------------------------------------------- */

/* Returns a descriptor for an event loop, or -1. Poll it for reading, but never read or close it.
 * Together with dist_net_event_fd(), it lets one thread wait for log entries, finished writes and
 * messages. */
DIST_NET_API int dist_registry_event_fd(dist_registry_t* registry);
/* Call this before you sleep. The descriptor then wakes you when a write has finished, or when the
 * log has an entry at `position`. Pass 0 to wait only for writes. Returns how many milliseconds you
 * may sleep, or 0 if there already is work.
 *
 * In both cases, call dist_registry_disarm() afterwards. With a timeout of 0,
 * dist_registry_poll_writes() and dist_registry_read_log() at that position then do not block. */
DIST_NET_API int dist_registry_arm(dist_registry_t* registry, uint64_t position);
DIST_NET_API void dist_registry_disarm(dist_registry_t* registry);

/* ---- The cluster ---------------------------------------------------------------------------- */

typedef enum {
  DIST_CONSENSUS_FOLLOWER = 0,
  DIST_CONSENSUS_CANDIDATE = 1,
  DIST_CONSENSUS_LEADER = 2,
  DIST_CONSENSUS_PRE_CANDIDATE = 3
} dist_consensus_role_t;
/* Returns the constant's name, such as "DIST_CONSENSUS_LEADER". */
DIST_NET_API const char* dist_consensus_role_name(dist_consensus_role_t role);
typedef struct {
  raft_node_id_t node, leader; /* `leader` is 0 if this node knows none */
  dist_consensus_role_t role;
  uint64_t term, commit, applied, first, last, durable, snapshot;
  uint64_t voters, learners; /* bit n - 1: node n */
  bool is_joint, wants_room, zone_rule_degraded;
  uint64_t elections_won, entries_applied, reads, snapshots_made, snapshots_installed;
  uint64_t requests_waiting, answered, no_leader, no_quorum, log_full, timed_out;
  uint64_t revision, log_position, keys, leases, sessions;
  uint64_t match[64]; /* on a leader: the last index that node n + 1 has */
  bool is_active[64]; /* on a leader: whether it has heard from node n + 1 recently */
  char stopped[512];  /* why consensus has stopped on this node; "" while it runs */
  bool is_drained;    /* see dist_consensus_change() */
} dist_consensus_status_t;
/* Reports the state of consensus as this node sees it. */
DIST_NET_API dist_registry_error_t dist_consensus_status(dist_registry_t* registry,
                                                         uint32_t timeout_ms,
                                                         dist_consensus_status_t* status);
/* The additional status of the Byzantine mode. In that mode, `leader` above is only the leader of
 * the current slot. */
typedef struct {
  uint64_t epoch;                /* how often the members have changed */
  uint64_t slot, finalized_slot; /* within the epoch */
  uint64_t voters;               /* bit n - 1: node n */
  uint64_t accused;              /* members that are proven liars: ringroad audit evidence */
  uint32_t liars_max;            /* the number of liars that the cluster tolerates */
} dist_consensus_byzantine_t;
/* Returns DIST_REGISTRY_OTHER_MODE in a Raft cluster. */
DIST_NET_API dist_registry_error_t dist_consensus_byzantine(dist_registry_t* registry,
                                                            uint32_t timeout_ms,
                                                            dist_consensus_byzantine_t* status);
typedef enum {
  DIST_CONSENSUS_ADD = 0,         /* makes the node a voter */
  DIST_CONSENSUS_ADD_LEARNER = 1, /* adds it as a member that does not vote */
  DIST_CONSENSUS_REMOVE = 2,
  DIST_CONSENSUS_TRANSFER = 3, /* makes it the leader */
  DIST_CONSENSUS_DRAIN = 4,    /* see below; `node` must be this node's own id */
  DIST_CONSENSUS_UNDRAIN = 5
} dist_consensus_change_t;
/* Changes the membership, the leader, or whether this node is drained. A membership change first
 * waits for any other that is in progress, and has taken effect when DIST_REGISTRY_OK is returned.
 * A transfer of leadership has then only begun, and dist_consensus_status() shows when it is done.
 *
 * A drained node does not let its programs put keys, grant leases or append to the log. Those calls
 * wait for the drain to end, and return DIST_REGISTRY_DRAINING at their timeout. Whenever the node
 * is the leader, it hands leadership to the most suitable voter that responds. It still serves
 * reads and watches, renews leases, deletes keys, votes and carries messages. The drain lasts until
 * DIST_CONSENSUS_UNDRAIN, or until the dataplane exits. */
DIST_NET_API dist_registry_error_t dist_consensus_change(dist_registry_t* registry,
                                                         dist_consensus_change_t change,
                                                         raft_node_id_t node, uint32_t timeout_ms);

typedef enum {
  DIST_CONSENSUS_ENTRY_EMPTY = 0,   /* a new leader's first entry */
  DIST_CONSENSUS_ENTRY_REQUEST = 1, /* from a program, or from the leader's clock */
  DIST_CONSENSUS_ENTRY_MEMBERS = 2  /* a change of the members */
} dist_consensus_entry_kind_t;
/* Returns the constant's name, such as "DIST_CONSENSUS_ENTRY_REQUEST". */
DIST_NET_API const char* dist_consensus_entry_kind_name(dist_consensus_entry_kind_t kind);
typedef struct {
  uint64_t index, term;
  uint32_t size; /* bytes of its payload */
  dist_consensus_entry_kind_t kind;
  raft_node_id_t node; /* where the request was made; 0 if unknown */
  char what[104];      /* such as "put color, 4 bytes"; keys are not escaped */
} dist_consensus_entry_t;
typedef struct {
  uint64_t first, last; /* the entries that this node holds; older ones are in its snapshot */
  uint64_t commit, applied, durable;
} dist_consensus_log_t;
/* Describes the entries of this node's consensus log from index `from` on. 0 means the first one
 * that it holds. On entry, `*count` is the capacity of `entries`. On return it is the number of
 * entries, which is 0 if `from` is after the last one. If `from` is before the first one, the
 * result is DIST_REGISTRY_COMPACTED, and `log` is still filled in. */
DIST_NET_API dist_registry_error_t dist_consensus_log(dist_registry_t* registry, uint64_t from,
                                                      uint32_t timeout_ms,
                                                      dist_consensus_entry_t* entries,
                                                      uint32_t* count, dist_consensus_log_t* log);

#ifdef __cplusplus
}
#endif

#endif
