/* Ringroad's registry, for programs: keys and values that the cluster agrees on, leases, watches,
 * and an ordered log. Every write is decided by consensus and survives the loss of any minority of
 * the nodes; reads are linearizable unless another consistency is asked for.
 *
 * A dist_registry_t is an attachment of its own to the node's dataplane, beside those of
 * dist_net.h. Its functions may be called from any thread, one at a time (a lock sees to that).
 * They BLOCK, unless their name ends in _async: until there is an answer, or `timeout_ms` is over.
 * None makes progress in the background, but for dist_registry_lease_hold().
 *
 * Once. Writes belong to a session, which the library opens with the first one and renews with
 * each. A write is done at most once whatever becomes of leaders and connections meanwhile; within
 * its timeout it is repeated until it is answered. Only four results leave open whether it was
 * done or will be: DIST_REGISTRY_TIMED_OUT, _STOPPED, _DISCONNECTED and _SESSION_UNKNOWN.
 *
 * Keys, values and payloads that are returned by pointer belong to the handle, and are valid until
 * its next call. Sizes are in bytes, times in milliseconds. */
#ifndef RINGROAD_DIST_REGISTRY_H
#define RINGROAD_DIST_REGISTRY_H

#include "dist_net.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct dist_registry dist_registry_t;

typedef enum {
  DIST_REGISTRY_OK = 0,
  /* Answers of the cluster's state. */
  DIST_REGISTRY_NOT_FOUND = 1,       /* no such key */
  DIST_REGISTRY_COMPARE_FAILED = 2,  /* the key does not match the condition */
  DIST_REGISTRY_COMPACTED = 3,       /* the revision was compacted, or lost in a restore */
  DIST_REGISTRY_LEASE_UNKNOWN = 4,   /* expired, revoked or never granted */
  DIST_REGISTRY_SESSION_UNKNOWN = 5, /* expired while a write was repeated: it may have been done */
  DIST_REGISTRY_TOO_LARGE = 8,       /* the key (over 1,024 bytes) or the request is too large */
  DIST_REGISTRY_NO_ROOM = 9,         /* a limit of the state is reached */
  DIST_REGISTRY_BAD_REQUEST = 10,    /* a field is invalid, or two contradict each other */
  DIST_REGISTRY_UNSUPPORTED = 11,    /* not all nodes understand it yet */
  DIST_REGISTRY_DENIED = 14,         /* the node's /rights refuse this user, or a reserved key */
  /* Why there is no answer. But for TIMED_OUT, STOPPED and DISCONNECTED, nothing was done. */
  DIST_REGISTRY_NO_LEADER = -1,    /* no leader was elected in time */
  DIST_REGISTRY_NO_QUORUM = -2,    /* this node does not reach a quorum of the voters */
  DIST_REGISTRY_LOG_FULL = -3,     /* too many writes wait for their commit or answer */
  DIST_REGISTRY_TIMED_OUT = -4,    /* no answer in time; a write may still be applied */
  DIST_REGISTRY_NOT_MEMBER = -5,   /* this node is not a member of the cluster */
  DIST_REGISTRY_STOPPED = -6,      /* consensus has stopped here; see dist_consensus_status() */
  DIST_REGISTRY_DISCONNECTED = -7, /* the dataplane is gone */
  DIST_REGISTRY_INVALID_ARGUMENT = -8,
  DIST_REGISTRY_NO_CONSENSUS = -9, /* this node was not configured to take part */
  DIST_REGISTRY_NO_MEMORY = -10,
  DIST_REGISTRY_BUSY = -11,          /* this node has too many requests in flight */
  DIST_REGISTRY_TRANSFERRING = -12,  /* leadership is being handed over: try again */
  DIST_REGISTRY_DRAINING = -13,      /* this node is drained and takes no new work: ask another */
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
  DIST_REGISTRY_LINEARIZABLE = 0, /* as of some moment between asking and answer */
  DIST_REGISTRY_LEASE = 1,        /* likewise, and sooner, while no node's clock runs more than 1 %
                                     fast or slow, and none stands still (a suspended machine) */
  DIST_REGISTRY_STALE = 2         /* what this node knows, be it cut off or behind */
} dist_registry_consistency_t;

/* dist_registry_close() ends the handle's session. The node does so for a program that is killed.
 *
 * Like dist_net_open(), but reads only `config_file`, `socket` and `node_id` of the options. NULL:
 * the node that dist_net_init() named, else the machine's only node. */
DIST_NET_API dist_net_error_t dist_registry_open(const dist_net_options_t* options,
                                                 dist_registry_t** registry);
DIST_NET_API void dist_registry_close(dist_registry_t* registry);
DIST_NET_API const char* dist_registry_strerror(dist_registry_error_t error);
/* The registry's revision as of the latest answer, "no such key" included; 0 before the first one.
 * A watch from the next revision on misses nothing that this answer does not have. */
DIST_NET_API uint64_t dist_registry_revision(dist_registry_t* registry);
/* More about the latest call or polled write that ended with DIST_REGISTRY_NO_ROOM: which limit it
 * met, how much of it is used, and by whom. With DIST_REGISTRY_DENIED: that the key is reserved, as
 * those under ringroad/cluster/ are. Else "". */
DIST_NET_API const char* dist_registry_reason(dist_registry_t* registry);

typedef struct {
  uint64_t revision; /* the registry's, after it */
  uint64_t version;  /* put, compare and swap: of the key, counted from its creation */
  uint32_t deleted;  /* keys */
  bool more;         /* of a range: not all of it; call again */
} dist_registry_result_t;

typedef struct {
  const void* key;
  size_t key_size;
  const void* value;
  size_t value_size;
  uint64_t created, modified; /* revisions */
  uint64_t version;
  uint64_t lease; /* 0: none */
} dist_registry_item_t;

/* `lease` 0: none. `result` may be NULL. */
DIST_NET_API dist_registry_error_t dist_registry_put(dist_registry_t* registry, const void* key,
                                                     size_t key_size, const void* value,
                                                     size_t value_size, uint64_t lease,
                                                     uint32_t timeout_ms,
                                                     dist_registry_result_t* result);
DIST_NET_API dist_registry_error_t dist_registry_get(dist_registry_t* registry, const void* key,
                                                     size_t key_size,
                                                     dist_registry_consistency_t consistency,
                                                     uint32_t timeout_ms,
                                                     dist_registry_item_t* item);
DIST_NET_API dist_registry_error_t dist_registry_delete(dist_registry_t* registry, const void* key,
                                                        size_t key_size, uint32_t timeout_ms,
                                                        dist_registry_result_t* result);
/* All of [key, end); an empty end: to the end of everything. */
DIST_NET_API dist_registry_error_t dist_registry_delete_range(dist_registry_t* registry,
                                                              const void* key, size_t key_size,
                                                              const void* end, size_t end_size,
                                                              uint32_t timeout_ms,
                                                              dist_registry_result_t* result);

typedef enum {
  DIST_REGISTRY_IF_REVISION = 1, /* the key's last change was at `revision` */
  DIST_REGISTRY_IF_VALUE = 2,    /* its value is `expected` */
  DIST_REGISTRY_IF_ABSENT = 4    /* it is not there */
} dist_registry_condition_t;
typedef struct dist_registry_compare {
  dist_registry_condition_t condition;
  uint64_t revision;
  const void* expected;
  size_t expected_size;
} dist_registry_compare_t;
/* `value` NULL: deletes the key instead. */
DIST_NET_API dist_registry_error_t dist_registry_compare_and_swap(
    dist_registry_t* registry, const void* key, size_t key_size,
    const dist_registry_compare_t* compare, const void* value, size_t value_size, uint64_t lease,
    uint32_t timeout_ms, dist_registry_result_t* result);

/* Up to `*count` items of [key, end), in order; `*count` becomes how many. `*more`: there are more,
 * from behind the last one's key on. A call on this handle that begins there, with the same `end`,
 * continues the listing: it shows the keys as they were at the first page's revision.
 * DIST_REGISTRY_COMPACTED: the node no longer has that revision. It has restarted, the listing has
 * rested for over two minutes, or the changes meanwhile are larger than all keys. Begin again. */
DIST_NET_API dist_registry_error_t
dist_registry_range(dist_registry_t* registry, const void* key, size_t key_size, const void* end,
                    size_t end_size, dist_registry_consistency_t consistency, uint32_t timeout_ms,
                    dist_registry_item_t* items, uint32_t* count, bool* more);

/* Keys put with a lease go when it does. It lives `ttl_ms` from each keep_alive on, at least. */
DIST_NET_API dist_registry_error_t dist_registry_lease_grant(dist_registry_t* registry,
                                                             uint64_t ttl_ms, uint32_t timeout_ms,
                                                             uint64_t* lease);
/* As dist_registry_lease_grant(), and the lease is renewed until it is revoked or the handle
 * closed. A thread of the library does that, also while the node is drained, and after it has
 * restarted. The lease ends when the program does. It may end before, if for three quarters of
 * `ttl_ms` the program is halted, or its node is down or is cut off from the majority.
 * dist_registry_lease_keep_alive() tells that. */
DIST_NET_API dist_registry_error_t dist_registry_lease_hold(dist_registry_t* registry,
                                                            uint64_t ttl_ms, uint32_t timeout_ms,
                                                            uint64_t* lease);
DIST_NET_API dist_registry_error_t dist_registry_lease_keep_alive(dist_registry_t* registry,
                                                                  uint64_t lease,
                                                                  uint32_t timeout_ms);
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
  /* `modified` is the event's revision. Of a deletion: what the key was, unless `version` is 0. The
   * node keeps the latest 8 MB of such values. */
  dist_registry_item_t item;
} dist_registry_event_t;
/* "DIST_REGISTRY_PUT" and so on. */
DIST_NET_API const char* dist_registry_event_name(dist_registry_event_type_t type);
/* The state of a watch. Pass `next_revision` and `next_skip` to the call that continues it. */
typedef struct {
  uint64_t next_revision;
  uint32_t next_skip;
  uint32_t count;     /* events */
  uint64_t compacted; /* DIST_REGISTRY_COMPACTED: see below */
} dist_registry_watch_t;
/* Waits for events of [key, end) (end NULL: of the key) from `watch->next_revision` on, 0 meaning
 * from now on; DIST_REGISTRY_OK with no events when the time is over. A watch from now on has begun
 * once a call has set `next_revision`, which may take 100 ms longer than `timeout_ms`. Events
 * before that are not reported. If the path is too long for `timeout_ms`, a later call with the
 * same arguments gets the answer. Calls of 100 ms or more that follow each other at once count as
 * one long wait: they share a request, and report a lost leader within 5 s.
 *
 * A call waits for a node that restarts or has no leader, as long as its time lasts. After any
 * error the next call goes on from `watch`: each event comes once and in order.
 * One error ends a watch, DIST_REGISTRY_COMPACTED: the events up to `compacted` are not
 * kept, or `next_revision` lies ahead of the registry, which was restored and is at `compacted`.
 * Then read the keys again, and watch from the revision after dist_registry_revision(). */
DIST_NET_API dist_registry_error_t dist_registry_watch(dist_registry_t* registry, const void* key,
                                                       size_t key_size, const void* end,
                                                       size_t end_size, uint32_t timeout_ms,
                                                       dist_registry_event_t* events,
                                                       uint32_t events_max,
                                                       dist_registry_watch_t* watch);

/* ---- The ordered log ------------------------------------------------------------------------ */

/* One log for all programs of the cluster. Under Raft it is on the members' disks, and keeps the
 * latest 2 GiB, with 8 bytes counted for each entry. `ringroad topic declare ringroad.log
 * --size N` changes that. The Byzantine mode keeps 64 MiB in memory, and counts 64 bytes more. So a
 * program that appends much drops older entries of others. What must stay belongs into keys.
 *
 * Appends a payload to the cluster's log of applications; `position`, from 1 on, may be NULL. */
DIST_NET_API dist_registry_error_t dist_registry_append(dist_registry_t* registry, const void* data,
                                                        size_t size, uint32_t timeout_ms,
                                                        uint64_t* position);
typedef struct {
  uint64_t position;
  const void* data;
  size_t size;
} dist_registry_entry_t;
/* Up to `*count` entries from `position` on, waited for; `*count` 0 when there were none in time.
 * They are committed, and come from this node's own copy, which may lack the very latest ones.
 * DIST_REGISTRY_COMPACTED: `*compacted` (may be NULL) is the last position that is gone. */
DIST_NET_API dist_registry_error_t dist_registry_read_log(dist_registry_t* registry,
                                                          uint64_t position, uint32_t timeout_ms,
                                                          dist_registry_entry_t* entries,
                                                          uint32_t* count, uint64_t* compacted);

/* ---- Pipelined writes ----------------------------------------------------------------------- */

/* These start a write and return at once, so that many writes share a round trip and a flush. They
 * copy their bytes. After DIST_REGISTRY_OK, dist_registry_poll_writes() reports the write exactly
 * once. After any error nothing was started. DIST_REGISTRY_BUSY: the handle's window is full, which
 * by default is DIST_REGISTRY_WRITES_MAX writes that are not reported yet. The first write of a
 * handle waits up to 2 s for its session.
 *
 * A lone write leaves at once. Writes that are started while others are in flight gather in a
 * batch. They are sent, retried and time out only during calls on their handle, so poll well within
 * `timeout_ms`. Closing the handle leaves open whether they take effect.
 *
 * The writes of a handle take effect in the order in which they were started, also when the leader
 * changes. A blocking write waits for the pipelined ones before it. A write that the cluster
 * refuses, with an error above 0, does not affect the others. After an error below 0 or
 * DIST_REGISTRY_SESSION_UNKNOWN, all later writes fail in the same way, up to the first one that is
 * started after that error was polled. Only an unbroken prefix of them can have been stored. */
#define DIST_REGISTRY_WRITES_MAX 1024u

/* Sets the window: the most writes that are not reported yet, and the most bytes of those that have
 * not ended. A write counts with its key, its value and up to 14 bytes; a lone one always fits. By
 * default the bytes have no limit. */
DIST_NET_API dist_registry_error_t dist_registry_set_window(dist_registry_t* registry,
                                                            uint32_t writes_max, size_t bytes_max);

/* As dist_registry_put(). */
DIST_NET_API dist_registry_error_t dist_registry_put_async(dist_registry_t* registry,
                                                           const void* key, size_t key_size,
                                                           const void* value, size_t value_size,
                                                           uint64_t lease, uint32_t timeout_ms,
                                                           uint64_t token);
/* As dist_net_propose() and dist_registry_append(). */
DIST_NET_API dist_registry_error_t dist_registry_propose_async(dist_registry_t* registry,
                                                               const void* data, size_t size,
                                                               uint32_t timeout_ms, uint64_t token);

typedef struct {
  uint64_t token;
  dist_registry_error_t error; /* what the blocking function would have returned */
  uint64_t revision;           /* the registry's, after it */
  uint64_t version;            /* of a put's key; else 0, as when the first answer was lost */
  uint64_t position;           /* of a proposal in the ordered log; else 0 */
} dist_registry_write_t;
/* Reports up to `*count` writes that have ended; `*count` becomes how many. Waits up to `wait_ms`
 * for the first one, unless none is in flight. */
DIST_NET_API dist_registry_error_t dist_registry_poll_writes(dist_registry_t* registry,
                                                             uint32_t wait_ms,
                                                             dist_registry_write_t* writes,
                                                             uint32_t* count);
/* Waits until no pipelined write can take effect any more, not even one that has timed out. Then
 * `*token` is that of the last one that was stored, so a writer can continue behind it.
 * DIST_REGISTRY_NOT_FOUND: none was. DIST_REGISTRY_TIMED_OUT: ask again.
 * DIST_REGISTRY_SESSION_UNKNOWN: the cluster no longer knows, since it was restored or the handle
 * was silent for a minute. */
DIST_NET_API dist_registry_error_t dist_registry_last_stored(dist_registry_t* registry,
                                                             uint32_t timeout_ms, uint64_t* token);

/* ---- An event loop -------------------------------------------------------------------------- */

/* A descriptor to poll for reading (never read it), or -1. With that of dist_net_event_fd(), one
 * thread can wait for entries, reports of writes and messages together. */
DIST_NET_API int dist_registry_event_fd(dist_registry_t* registry);
/* Call it before sleeping. The descriptor then wakes you for a report, or for the log's entry at
 * `position` (0: none). Returns how many milliseconds you may sleep; 0 if there is work already.
 * Afterwards call dist_registry_disarm() in either case. Then dist_registry_poll_writes(), and
 * dist_registry_read_log() at that position, return without blocking if their timeout is 0. */
DIST_NET_API int dist_registry_arm(dist_registry_t* registry, uint64_t position);
DIST_NET_API void dist_registry_disarm(dist_registry_t* registry);

/* ---- The cluster ---------------------------------------------------------------------------- */

typedef enum {
  DIST_CONSENSUS_FOLLOWER = 0,
  DIST_CONSENSUS_CANDIDATE = 1,
  DIST_CONSENSUS_LEADER = 2,
  DIST_CONSENSUS_PRE_CANDIDATE = 3
} dist_consensus_role_t;
/* "DIST_CONSENSUS_LEADER" and so on. */
DIST_NET_API const char* dist_consensus_role_name(dist_consensus_role_t role);
typedef struct {
  raft_node_id_t node, leader; /* leader 0: none is known here */
  dist_consensus_role_t role;
  uint64_t term, commit, applied, first, last, durable, snapshot;
  uint64_t voters, learners; /* bit n - 1: node n */
  bool is_joint, wants_room, zone_rule_degraded;
  uint64_t elections_won, entries_applied, reads, snapshots_made, snapshots_installed;
  uint64_t requests_waiting, answered, no_leader, no_quorum, log_full, timed_out;
  uint64_t revision, log_position, keys, leases, sessions;
  uint64_t match[64]; /* of a leader: up to where node n + 1 has the log */
  bool is_active[64]; /* of a leader: it has heard from node n + 1 recently */
  char stopped[512];  /* why it takes no part any more; "" while it does */
  bool is_drained;    /* it takes no new work, and leads no longer than it must */
} dist_consensus_status_t;
DIST_NET_API dist_registry_error_t dist_consensus_status(dist_registry_t* registry,
                                                         uint32_t timeout_ms,
                                                         dist_consensus_status_t* status);
/* What the Byzantine mode adds to the status. There, `leader` leads the present slot only. */
typedef struct {
  uint64_t epoch;                /* how often the members have changed */
  uint64_t slot, finalized_slot; /* within the epoch */
  uint64_t voters;               /* bit n - 1: node n */
  uint64_t accused;              /* members that are proven liars: ringroad audit evidence */
  uint32_t liars_max;            /* so many voters may lie */
} dist_consensus_byzantine_t;
/* DIST_REGISTRY_OTHER_MODE in a cluster of Raft. */
DIST_NET_API dist_registry_error_t dist_consensus_byzantine(dist_registry_t* registry,
                                                            uint32_t timeout_ms,
                                                            dist_consensus_byzantine_t* status);
typedef enum {
  DIST_CONSENSUS_ADD = 0,         /* makes a voter of it */
  DIST_CONSENSUS_ADD_LEARNER = 1, /* it follows and does not vote */
  DIST_CONSENSUS_REMOVE = 2,
  DIST_CONSENSUS_TRANSFER = 3, /* makes it the leader */
  DIST_CONSENSUS_DRAIN = 4,    /* see below; of this node only: `node` is its own id */
  DIST_CONSENSUS_UNDRAIN = 5
} dist_consensus_change_t;
/* A change of members waits for others that are under way. DIST_REGISTRY_OK: the members are so
 * now. TRANSFER: this is under way; dist_consensus_status() shows when it is done.
 *
 * A node that is drained refuses new work of its programs: to put keys, to grant leases and to
 * append to the log. These calls wait for the drain to end, and return DIST_REGISTRY_DRAINING when
 * their timeout is over. The node hands leadership over, to the most suitable voter that answers;
 * should it be elected again, again. It goes on to answer reads and watches, to keep leases, to
 * delete keys, to vote, and to carry messages between programs. It stays so until it is told to
 * stop, or its dataplane ends. */
DIST_NET_API dist_registry_error_t dist_consensus_change(dist_registry_t* registry,
                                                         dist_consensus_change_t change,
                                                         raft_node_id_t node, uint32_t timeout_ms);

typedef enum {
  DIST_CONSENSUS_ENTRY_EMPTY = 0,   /* a new leader's first */
  DIST_CONSENSUS_ENTRY_REQUEST = 1, /* of a program, or of the leader's clock */
  DIST_CONSENSUS_ENTRY_MEMBERS = 2  /* a change of the members */
} dist_consensus_entry_kind_t;
/* "DIST_CONSENSUS_ENTRY_REQUEST" and so on. */
DIST_NET_API const char* dist_consensus_entry_kind_name(dist_consensus_entry_kind_t kind);
typedef struct {
  uint64_t index, term;
  uint32_t size; /* bytes of its payload */
  dist_consensus_entry_kind_t kind;
  raft_node_id_t node; /* where it was asked; 0: not known */
  char what[104];      /* in words: "put color, 4 bytes"; keys in it are as they were given */
} dist_consensus_entry_t;
typedef struct {
  uint64_t first, last; /* entries that this node holds; what is older is in its snapshot */
  uint64_t commit, applied, durable;
} dist_consensus_log_t;
/* Entries of this node's replicated log from index `from` on (0: the first one held), at most
 * `*count`; `*count` becomes how many there are here, 0 when `from` is behind the last.
 * DIST_REGISTRY_COMPACTED: `from` is before the first. `log` is filled in then, too. */
DIST_NET_API dist_registry_error_t dist_consensus_log(dist_registry_t* registry, uint64_t from,
                                                      uint32_t timeout_ms,
                                                      dist_consensus_entry_t* entries,
                                                      uint32_t* count, dist_consensus_log_t* log);

#ifdef __cplusplus
}
#endif

#endif
