/* Agents: programs with a name that call each other, share jobs and follow topics.
 * tools/manual/agents.md explains the words.
 *
 * An agent is one attachment to its node, and one thread of the library. That thread renews the
 * agent's lease. After a restart or an upgrade of the node it attaches again, and the agent serves
 * and follows what it did before. A node outside consensus forwards its requests to a member.
 *
 * Threads. Any thread may call any function, also several at once on one handle. A function that
 * closes a handle must not run beside or before another call on it. Close all handles of an agent
 * before the agent. dist_agent_interrupt() ends the calls that wait.
 *
 * Processes. In a child after fork() calls return DIST_AGENT_DISCONNECTED, and closing does
 * nothing.
 *
 * Names are UTF-8 of 1 to 255 bytes, with dots between parts that are not empty. They have no
 * space, control character, `*` or `>`. A pattern may have `*` for one part, and `>` for all
 * further ones.
 *
 * Times are in milliseconds. A negative timeout waits for ever. Sizes are in bytes. The data of a
 * call, job or event is at most dist_agent_data_bytes_max(). Errors are per thread, like errno. */
#ifndef RINGROAD_DIST_AGENT_H
#define RINGROAD_DIST_AGENT_H

#include "dist_net.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef enum {
  DIST_AGENT_OK = 0,
  DIST_AGENT_TIMEOUT = -1,          /* timed out; a write may have taken effect */
  DIST_AGENT_NO_RECEIVER = -2,      /* no agent has or serves that name */
  DIST_AGENT_FAILED = -3,           /* the other agent reports an error, or is gone */
  DIST_AGENT_NAME_TAKEN = -4,       /* another agent has that name */
  DIST_AGENT_FULL = -5,             /* a topic, queue, disk or cluster limit is full */
  DIST_AGENT_TOO_LARGE = -6,        /* more than dist_agent_data_bytes_max() */
  DIST_AGENT_INVALID_ARGUMENT = -7, /* a null pointer, a bad name, a number out of range */
  DIST_AGENT_NOT_FOUND = -8,        /* no such topic or queue */
  DIST_AGENT_LOST = -9,             /* the agent does not lead any more */
  DIST_AGENT_UNAVAILABLE = -10,     /* no node, or no leader, quorum or consensus there */
  DIST_AGENT_UNSUPPORTED = -11,     /* the cluster's consensus mode does not support it */
  DIST_AGENT_INTERRUPTED = -12,     /* by dist_agent_interrupt() */
  DIST_AGENT_DISCONNECTED = -13,    /* the agent belongs to the process that forked this one */
  DIST_AGENT_NO_MEMORY = -14,
  DIST_AGENT_DENIED = -15,  /* the node's /rights refuse this user */
  DIST_AGENT_NOT_LAST = -16 /* the last position differs from DIST_AGENT_IF_LAST */
} dist_agent_error_t;
/* The constant's name. */
DIST_NET_API const char* dist_agent_strerror(dist_agent_error_t error);
/* This thread's last error, as a sentence with names and a mend. Valid until its next one. */
DIST_NET_API const char* dist_agent_last_error(void);

typedef struct dist_agent dist_agent_t;
/* Where messages come from: a service, the inbox, topics, a call, results, or presence. */
typedef struct dist_agent_source dist_agent_source_t;
typedef struct dist_agent_term dist_agent_term_t;

typedef struct {
  const void* data;
  size_t size;
} dist_agent_bytes_t;

/* ---- The agent ------------------------------------------------------------------------------ */

/* A flag of `where`: the agent takes its lease and its name only when it first serves, follows or
 * leads. So it can list streams and agents while the registry is full. */
#define DIST_AGENT_LAZY 128u

/* `name` NULL: a random one. Of `where` it reads `config_file`, `socket`, `node_id` and the flag
 * DIST_NET_TOOL. If they name no node, it is that of dist_net_init(), else the only one here. The
 * cluster takes the agent for gone when it has not heard of it for `lease_ms` (0: 3,000; at least
 * 100). A name that another agent has is waited for, as long as `timeout_ms` lasts. So a program
 * that was killed can start again at once. Except by a tool, so is a node that is not running. */
DIST_NET_API dist_agent_error_t dist_agent_open(const char* name, const dist_net_options_t* where,
                                                uint32_t lease_ms, int64_t timeout_ms,
                                                dist_agent_t** agent);
/* Sends what waits, for two seconds at most. Gives up the name, and the jobs that are not done. */
DIST_NET_API void dist_agent_close(dist_agent_t* agent);
/* Calls that wait on the agent or its handles return DIST_AGENT_INTERRUPTED, now and from now on.
 * Jobs and calls can still be finished. */
DIST_NET_API void dist_agent_interrupt(dist_agent_t* agent);
DIST_NET_API const char* dist_agent_name(const dist_agent_t* agent);
/* 16 MiB. What does not fit into one message of the node travels in pieces. */
DIST_NET_API size_t dist_agent_data_bytes_max(const dist_agent_t* agent);
#define DIST_AGENT_HEADERS_BYTES_MAX 65535u

/* ---- Messages ------------------------------------------------------------------------------- */

typedef enum {
  DIST_AGENT_CALL = 1,    /* of a service: answer it with dist_agent_finish() or _fail() */
  DIST_AGENT_JOB = 2,     /* of a service or the inbox: likewise */
  DIST_AGENT_EVENT = 3,   /* of a topic */
  DIST_AGENT_PART = 4,    /* of a reply; more follows */
  DIST_AGENT_REPLY = 5,   /* the last of a call, or the result of a job */
  DIST_AGENT_FAILURE = 6, /* in place of a reply; `data` says why, as text */
  DIST_AGENT_CAME = 7,    /* of presence: `sender` is there */
  DIST_AGENT_WENT = 8,    /* ... or no longer */
  DIST_AGENT_RECEIPT = 9, /* of a post: `id` is its token; `data` says why, if `error` is set */
  DIST_AGENT_REVOKED = 10 /* the call or job with that `request` is revoked */
} dist_agent_kind_t;

typedef enum {
  DIST_AGENT_JOB_UNKNOWN = 0, /* there never was such a job, or the queue has forgotten its id */
  DIST_AGENT_JOB_WAITING = 1,
  DIST_AGENT_JOB_DELAYED = 2,  /* by its submitter, or before a retry */
  DIST_AGENT_JOB_RESERVED = 3, /* in a worker's window */
  DIST_AGENT_JOB_RUNNING = 4,
  DIST_AGENT_JOB_DEAD = 5,
  DIST_AGENT_JOB_DONE = 6,
  DIST_AGENT_JOB_CANCELLED = 7,
  DIST_AGENT_JOB_EXPIRED = 8 /* it has ended, but its result is no longer kept */
} dist_agent_job_state_t;

/* The library makes it. It lives until dist_agent_release(), also beyond its source. Later releases
 * may add members at the end. */
typedef struct {
  dist_agent_kind_t kind;
  const void* data; /* not aligned, and not terminated by a zero */
  size_t size;
  const char* name;    /* of the service, queue or topic */
  const char* sender;  /* the agent that called, submitted, published or replied */
  uint64_t position;   /* in its queue or kept topic, from 1 on; else 0 */
  uint64_t missed;     /* events of its topic that this follower did not get, just before it */
  uint64_t id;         /* of a job and its result: as dist_agent_submit() told it */
  uint64_t time_ns;    /* since 1970, on the sender's clock; of kept entries */
  uint32_t attempt;    /* of a job and its result, from 1 on. Above 1 it was perhaps done before */
  raft_node_id_t node; /* of presence: the agent's */
  dist_agent_error_t error;   /* of a receipt */
  dist_agent_bytes_t headers; /* of an event or a job, as it was posted */
  const char* last_error; /* of a job or dead letter: why its previous attempt failed; else "" */
  uint64_t history;       /* that `position` belongs to, for dist_agent_resume(); 0: not known */
  dist_agent_job_state_t state; /* of a result from dist_agent_watch_job(): the final one */
  uint64_t request; /* of a message that takes an answer: a number that is unique in its agent */
} dist_agent_message_t;

/* Waits for the source's next message. Several threads share a source's messages. A call or job
 * has started when this returns it; see dist_agent_take(). */
DIST_NET_API dist_agent_error_t dist_agent_next(dist_agent_source_t* source, int64_t timeout_ms,
                                                const dist_agent_message_t** message);
/* Takes up to `count` messages that are there, and waits only for the first. `*taken` says how
 * many.
 */
DIST_NET_API dist_agent_error_t dist_agent_next_many(dist_agent_source_t* source,
                                                     int64_t timeout_ms,
                                                     const dist_agent_message_t** messages,
                                                     size_t count, size_t* taken);
/* Events that a follower has skipped behind its latest one, since the cluster has lost them. The
 * next event counts them as `missed`; this tells of them while none comes. */
DIST_NET_API uint64_t dist_agent_skipped(dist_agent_source_t* follower);
/* For an event loop: `on_ready` is called when the source has a message after it had none, and when
 * it ends. It runs in any thread that uses the agent, and must not call this library. Then take
 * messages with a timeout of 0, until there are none. NULL ends the calls. */
DIST_NET_API void dist_agent_notify(dist_agent_source_t* source, void (*on_ready)(void* context),
                                    void* context);
/* Before the agent is closed. A call or job without an answer fails, as by dist_agent_fail(); one
 * that has not started is passed on. An event counts as read: a named follower's position moves
 * behind it, unless its source is closed. */
DIST_NET_API void dist_agent_release(const dist_agent_message_t* message);
/* As above, for messages of one agent. */
DIST_NET_API void dist_agent_release_many(const dist_agent_message_t* const* messages,
                                          size_t count);
/* A service is no longer served, and a topic no longer followed. */
DIST_NET_API void dist_agent_source_close(dist_agent_source_t* source);
/* Likewise, but the handle stays valid until it is closed. Other threads may wait on it meanwhile:
 * they get DIST_AGENT_INTERRUPTED. Messages that the program has can still be answered. */
DIST_NET_API void dist_agent_source_stop(dist_agent_source_t* source);

/* ---- Serving -------------------------------------------------------------------------------- */

/* Serves a name: its calls, and the jobs of the queue with that name. Each goes to one agent. The
 * agent holds at most `window` jobs without an answer (0: 1; at most 1,024). While it holds the
 * third or a later attempt of a job that has killed a worker, it takes no further jobs.
 * `name` NULL: the calls to the agent's own name. */
DIST_NET_API dist_agent_error_t dist_agent_serve(dist_agent_t* agent, const char* name,
                                                 uint32_t window, int64_t timeout_ms,
                                                 dist_agent_source_t** source);
/* As dist_agent_serve(), for the jobs that dist_agent_send() has put into the agent's inbox. */
DIST_NET_API dist_agent_error_t dist_agent_inbox(dist_agent_t* agent, uint32_t window,
                                                 dist_agent_source_t** source);

/* A request is a call, a job, or an event of a consumer group. It is taken, started, perhaps
 * revoked, and answered. Only its start uses an attempt.
 *
 * This is dist_agent_next_many() for a program that may not start at once what it takes, such as an
 * event loop or a gateway. Until its start a job does not time out, for an hour at most. If it is
 * released, failed or retried before, that counts as dist_agent_pass(). If the program dies, the
 * jobs that it took in its last 20 ms may count as started. */
DIST_NET_API dist_agent_error_t dist_agent_take(dist_agent_source_t* source, int64_t timeout_ms,
                                                const dist_agent_message_t** messages, size_t count,
                                                size_t* taken);
/* Call it just before the handler runs. It does not wait, and does nothing for other messages. A
 * job's timeout begins now, and again if it is started again. With a `run_ms` other than 0, the
 * library extends the request for that long, whatever its queue's timeout, and then revokes it.
 * DIST_AGENT_LOST: it is revoked, so release it. DIST_AGENT_INVALID_ARGUMENT: it is answered. */
DIST_NET_API dist_agent_error_t dist_agent_start(const dist_agent_message_t* message,
                                                 uint64_t run_ms);
/* Replies to a call, or acknowledges a job with its result. It does not wait for the cluster: a job
 * whose acknowledgement is lost comes again. A job is done when its result is stored. While that
 * finds no space, the job keeps its slot in the window, and does not time out. */
DIST_NET_API dist_agent_error_t dist_agent_finish(const dist_agent_message_t* message,
                                                  const void* data, size_t size);
/* A part of the reply to a call, before dist_agent_finish(). */
DIST_NET_API dist_agent_error_t dist_agent_reply_part(const dist_agent_message_t* message,
                                                      const void* data, size_t size);
/* The caller gets `why`. A job is given out again after a backoff, to another worker if there is
 * one. After its last attempt it goes to the dead
 * letters, and its submitter gets `why`. */
DIST_NET_API dist_agent_error_t dist_agent_fail(const dist_agent_message_t* message,
                                                const char* why);
/* As dist_agent_fail(), but the next attempt comes after `delay_ms`, at any worker. */
DIST_NET_API dist_agent_error_t dist_agent_retry(const dist_agent_message_t* message,
                                                 uint64_t delay_ms, const char* why);
/* As dist_agent_retry(), but it uses no attempt: for a rate limit, or a service that is down. */
DIST_NET_API dist_agent_error_t dist_agent_postpone(const dist_agent_message_t* message,
                                                    uint64_t delay_ms, const char* why);
/* As dist_agent_fail(), but this was the job's last attempt. */
DIST_NET_API dist_agent_error_t dist_agent_reject(const dist_agent_message_t* message,
                                                  const char* why);
/* Gives back a job or call that was not begun. It goes to another agent first, and a job uses no
 * attempt. */
DIST_NET_API dist_agent_error_t dist_agent_pass(const dist_agent_message_t* message);
/* True within a second after the job was cancelled or has timed out; an agent that is cut off
 * learns that later. The handler should then stop: from here on its answer is ignored. It does not
 * wait. A call is revoked when its timeout is over, its caller has closed it, or the caller's lease
 * has ended. Once this has returned true, a caller that still waits gets a failure as the reply. */
DIST_NET_API bool dist_agent_revoked(const dist_agent_message_t* message);
/* A number that changes when a message of this service becomes revoked. Also after a stop. */
DIST_NET_API uint64_t dist_agent_revocations(dist_agent_source_t* service);
/* A source with one DIST_AGENT_REVOKED for each request that is revoked from now on, while the
 * program has it. Its answer still counts, until dist_agent_revoked() has returned true. With
 * 100,000 unread messages, the source ends with DIST_AGENT_FULL. */
DIST_NET_API dist_agent_error_t dist_agent_watch_revocations(dist_agent_t* agent,
                                                             dist_agent_source_t** source);
/* The job is still in work: the queue's patience begins anew. It does not wait for the cluster.
 * Unless the queue was declared with a patience, the library does this for a job's first hour. */
DIST_NET_API dist_agent_error_t dist_agent_extend(const dist_agent_message_t* message);

/* ---- Calls ---------------------------------------------------------------------------------- */

/* Calls the agent with that name, or else one that serves it. A call that waits for a busy agent
 * moves to an idle one. It runs at most once: after an error but DIST_AGENT_NO_RECEIVER or _FULL,
 * it may have run. Closing `replies` revokes it. `replies` gives the parts, and then one
 * DIST_AGENT_REPLY or _FAILURE. After `timeout_ms` it gives DIST_AGENT_TIMEOUT instead, and
 * DIST_AGENT_NO_RECEIVER if the agent had gone or does not serve. */
DIST_NET_API dist_agent_error_t dist_agent_begin_call(dist_agent_t* agent, const char* name,
                                                      const void* data, size_t size,
                                                      int64_t timeout_ms,
                                                      dist_agent_source_t** replies);
/* As above, and waits for the whole reply, with its parts joined. DIST_AGENT_FAILED:
 * dist_agent_last_error() has the other agent's words. */
DIST_NET_API dist_agent_error_t dist_agent_call(dist_agent_t* agent, const char* name,
                                                const void* data, size_t size, int64_t timeout_ms,
                                                const dist_agent_message_t** reply);

/* ---- Streams: kept topics, queues and inboxes ----------------------------------------------- */

typedef enum {
  DIST_AGENT_TOPIC = 0,
  DIST_AGENT_QUEUE = 1,
  DIST_AGENT_INBOX = 2,       /* named as its agent */
  DIST_AGENT_DEAD_LETTERS = 3 /* named as their queue or inbox; read as a topic is */
} dist_agent_stream_t;

typedef enum {
  /* Topics keep unread events, queues and inboxes wait, and dead letters refuse. */
  DIST_AGENT_FULL_DEFAULT = 0,
  DIST_AGENT_DROP_OLDEST = 1, /* only for topics */
  DIST_AGENT_WAIT = 2,        /* for acknowledgements, or for all named followers */
  DIST_AGENT_REFUSE = 3,      /* as WAIT, but DIST_AGENT_FULL comes at once */
  /* Only for topics. Drops the oldest events that no named follower or group still needs, and else
   * waits. Unlike with WAIT, an age also drops unread events. */
  DIST_AGENT_KEEP_UNREAD = 4
} dist_agent_full_t;

#define DIST_AGENT_NO_SIZE (UINT64_C(1) << 60) /* as `bytes_max`: no limit */

#define DIST_AGENT_NO_AGE UINT64_MAX     /* as `age_max_ms`: takes an age away */
#define DIST_AGENT_ALL_COPIES UINT32_MAX /* as `copies`: all members again */

/* 0 leaves a setting as it is; a new stream gets the default. */
typedef struct {
  /* Default: none for topics, else 1 GiB. Each entry counts 32 more, and its sender's name. */
  uint64_t bytes_max;
  uint64_t age_max_ms; /* of topics; default: none */
  dist_agent_full_t when_full;
  uint32_t attempts_max; /* of a job; default 5, at most 1,000 */
  uint32_t patience_ms;  /* a job's timeout; default 30,000, but see dist_agent_extend() */
  uint32_t copies;       /* 1, 3 or 5 members keep it on their disks; default: all members */
} dist_agent_keep_t;

/* Makes a stream, or changes some settings. A topic keeps nothing until it is declared. Queues,
 * inboxes and dead letters are also made by their first entry, with the defaults. */
DIST_NET_API dist_agent_error_t dist_agent_declare(dist_agent_t* agent, dist_agent_stream_t kind,
                                                   const char* name, const dist_agent_keep_t* keep,
                                                   int64_t timeout_ms);
/* Removes a stream with all that it keeps. With `follower`, only that follower's position;
 * `name` may then be the pattern that it follows. */
DIST_NET_API dist_agent_error_t dist_agent_remove(dist_agent_t* agent, dist_agent_stream_t kind,
                                                  const char* name, const char* follower,
                                                  int64_t timeout_ms);

/* What a write of several entries came to. Also filled in after an error. */
typedef struct {
  uint64_t count; /* so many are done, from the first on */
  uint64_t first; /* publish: the first one's position, 0 if the topic keeps nothing.
                     submit: the first one's id; the others count on from it */
} dist_agent_written_t;

/* Publishes events, in order. In a kept topic they are on the disks of a majority when this
 * returns; many in one call share a round of consensus. A topic that keeps nothing sends them to
 * those who follow now. A follower that does not read misses them. In a tight loop of calls, live
 * events gather for 100 us, and in a long one for up to 1 ms. A NATS stream with the topic
 * among its subjects stores the events, too. After 3 s without a quorum, a live publish waits for
 * one, and fails at its timeout: the topic may have been declared. `written` may be NULL. */
DIST_NET_API dist_agent_error_t dist_agent_publish(dist_agent_t* agent, const char* topic,
                                                   const dist_agent_bytes_t* events, size_t count,
                                                   int64_t timeout_ms,
                                                   dist_agent_written_t* written);

typedef enum {
  DIST_AGENT_FROM_NOW = 0,
  DIST_AGENT_FROM_BEGINNING = 1,
  DIST_AGENT_FROM_POSITION = 2, /* `at` */
  DIST_AGENT_FROM_TIME = 3      /* `at`, in ns since 1970 */
} dist_agent_from_t;
typedef struct {
  dist_agent_stream_t kind; /* of a queue or an inbox it only shows jobs, also some done ones */
  dist_agent_from_t from;
  uint64_t at;
  const char* follower; /* NULL, or a name whose position is kept. That comes before `from` */
} dist_agent_follow_t;
/* Follows the topics that match, also those that come later. `how` NULL: topics, from now on.
 * A named follower also gets all events of the topics that were made while it was away.
 * DIST_AGENT_NOT_FOUND: the position lies beyond the next one of each topic, as after a restore. A
 * new named follower begins with the next event then. */
DIST_NET_API dist_agent_error_t dist_agent_follow(dist_agent_t* agent, const char* pattern,
                                                  const dist_agent_follow_t* how,
                                                  int64_t timeout_ms, dist_agent_source_t** source);
/* As dist_agent_follow(), for a position that the program stored with its event's `history`.
 * DIST_AGENT_NOT_FOUND: the cluster was restored from a backup since. History 0 is not checked. */
DIST_NET_API dist_agent_error_t dist_agent_resume(dist_agent_t* agent, const char* pattern,
                                                  const dist_agent_follow_t* how, uint64_t history,
                                                  int64_t timeout_ms, dist_agent_source_t** source);

/* Joins the consumer group `how->follower` of a kept topic. Each event goes to one member of each
 * group, at least once. A new group begins as `how` says. The source holds up to `window` events
 * (0 is 1; at most 1024), each with its `attempt`. dist_agent_finish() acknowledges one, and
 * dist_agent_reject() gives it up. After any other answer, or a release without one, it comes
 * again. The events of a member that dies come again after ten seconds.
 * DIST_AGENT_NOT_FOUND: the topic is not kept. The source ends so when the group is removed, or
 * the cluster is restored from a backup. */
DIST_NET_API dist_agent_error_t dist_agent_consume(dist_agent_t* agent, const char* topic,
                                                   const dist_agent_follow_t* how, uint32_t window,
                                                   int64_t timeout_ms,
                                                   dist_agent_source_t** source);

/* A source for the results of jobs. Each job that is submitted with it gives one DIST_AGENT_REPLY,
 * or one DIST_AGENT_FAILURE after its last attempt. Up to 1 GiB of results waits for an hour.
 * `missed` counts those that were dropped unread. If no result follows them, a DIST_AGENT_FAILURE
 * with the id 0 does. After an hour without the agent the source ends with DIST_AGENT_FULL. */
DIST_NET_API dist_agent_error_t dist_agent_results(dist_agent_t* agent, int64_t timeout_ms,
                                                   dist_agent_source_t** results);
/* As above, for results that outlast the program. They belong to the agent's name, which is no
 * random one, and wait for a week. Each comes again until it is released while the source is open.
 * A submit takes one more round of consensus. */
DIST_NET_API dist_agent_error_t dist_agent_kept_results(dist_agent_t* agent,
                                                        dist_agent_source_t** results);
/* Puts jobs into a queue, as dist_agent_publish() does with events. Nobody has to serve it yet.
 * `results` may be NULL. Ids are below 2^53. An agent counts on from a random one for each queue,
 * so they differ from those of other agents. */
DIST_NET_API dist_agent_error_t dist_agent_submit(dist_agent_t* agent, const char* queue,
                                                  const dist_agent_bytes_t* jobs, size_t count,
                                                  dist_agent_source_t* results, int64_t timeout_ms,
                                                  dist_agent_written_t* written);
/* Puts data into the inbox of the agent `to`, which may be away. */
DIST_NET_API dist_agent_error_t dist_agent_send(dist_agent_t* agent, const char* to,
                                                const void* data, size_t size, int64_t timeout_ms);

/* Zeros are the defaults. */
typedef struct {
  /* NULL, or an idempotency key of 1 to 255 bytes, for a write of one entry. While the stream
   * remembers it, a write with the same key stores nothing. That is no error: `written` then has
   * the count 0, and the first write's id or position. Only the first write gets a result in
   * `results`; dist_agent_watch_job() gives it to others. Cancelling a job frees its key. */
  const char* key;
  uint64_t key_window_ms; /* how long the key is remembered; default: 10 minutes */
  uint64_t delay_ms;      /* of jobs: no worker gets them earlier */
  uint64_t reserved[5];   /* zeros */
} dist_agent_write_t;
/* As dist_agent_submit(). `options` may be NULL. */
DIST_NET_API dist_agent_error_t dist_agent_submit_with(dist_agent_t* agent, const char* queue,
                                                       const dist_agent_bytes_t* jobs, size_t count,
                                                       dist_agent_source_t* results,
                                                       const dist_agent_write_t* options,
                                                       int64_t timeout_ms,
                                                       dist_agent_written_t* written);
/* As dist_agent_publish(). With a key, DIST_AGENT_NOT_FOUND says that the topic is not kept. */
DIST_NET_API dist_agent_error_t dist_agent_publish_with(
    dist_agent_t* agent, const char* topic, const dist_agent_bytes_t* events, size_t count,
    const dist_agent_write_t* options, int64_t timeout_ms, dist_agent_written_t* written);

/* Lives during the visit. Later releases may add members at the end. */
typedef struct {
  uint64_t id;
  dist_agent_job_state_t state;
  const char* state_name; /* "waiting", "delayed", "reserved", "running" or "dead" */
  uint32_t attempts;      /* that have started */
  uint64_t due_in_ms;     /* of a delayed one */
  uint64_t time_ns;       /* of its submit, since 1970 */
  size_t size;            /* of its data */
  const char* sender;
  const char* last_error; /* "" without any */
  uint64_t position;      /* in the queue, or among its dead letters */
} dist_agent_job_t;
/* Calls `visit` once, in the caller's thread. DIST_AGENT_NOT_FOUND: the job is finished or
 * cancelled (see dist_agent_result()), or there never was one. */
DIST_NET_API dist_agent_error_t
dist_agent_inspect(dist_agent_t* agent, const char* queue, uint64_t id, int64_t timeout_ms,
                   void (*visit)(void* context, const dist_agent_job_t* job), void* context);
/* Removes the job. Its submitter gets a DIST_AGENT_FAILURE, and a handler that has it sees
 * dist_agent_revoked(). DIST_AGENT_NOT_FOUND: it has ended, or there never was one. */
DIST_NET_API dist_agent_error_t dist_agent_cancel(dist_agent_t* agent, const char* queue,
                                                  uint64_t id, int64_t timeout_ms);
/* Moves the dead letters of that name back into their queue or inbox, with their ids and all
 * attempts. They give no results. Those that only tell of a lost job are dropped. `kind` is where
 * those go that do not record where they came from. The timeout is for each step of up to 256 jobs.
 * After an error, call it again. `*count` says how many were moved; it may be NULL. */
DIST_NET_API dist_agent_error_t dist_agent_resubmit(dist_agent_t* agent, dist_agent_stream_t kind,
                                                    const char* name, int64_t timeout_ms,
                                                    uint64_t* count);

/* One page of a queue's jobs, or with DIST_AGENT_DEAD_LETTERS of its dead letters, oldest first:
 * calls `visit` in the caller's thread for up to `limit` jobs whose position is above `after`. A
 * page with fewer is the last. It needs the `serve` right. DIST_AGENT_NOT_FOUND: there is no such
 * queue. */
DIST_NET_API dist_agent_error_t
dist_agent_list_jobs(dist_agent_t* agent, dist_agent_stream_t kind, const char* queue,
                     uint64_t after, uint32_t limit, int64_t timeout_ms,
                     void (*visit)(void* context, const dist_agent_job_t* job), void* context);

/* As dist_agent_resubmit(), for one dead letter. DIST_AGENT_NOT_FOUND: none has that id. */
DIST_NET_API dist_agent_error_t dist_agent_resubmit_one(dist_agent_t* agent, const char* queue,
                                                        uint64_t id, int64_t timeout_ms);
/* DIST_AGENT_NOT_FOUND: no dead letter has that id. */
DIST_NET_API dist_agent_error_t dist_agent_delete_dead_letter(dist_agent_t* agent,
                                                              const char* queue, uint64_t id,
                                                              int64_t timeout_ms);

/* A source for dist_agent_watch_job(). */
DIST_NET_API dist_agent_error_t dist_agent_job_watcher(dist_agent_t* agent,
                                                       dist_agent_source_t** watcher);
/* Does not wait. When the job has ended, which may be long ago, the watcher gives one message with
 * its `id`, `state`, `attempt`, the queue as `name`, and the worker as `sender`: a DIST_AGENT_REPLY
 * with the result, or a DIST_AGENT_FAILURE that says why. Any agent may watch any job of a queue
 * that it may call. An error, such as DIST_AGENT_DENIED, ends the watcher. */
DIST_NET_API dist_agent_error_t dist_agent_watch_job(dist_agent_source_t* watcher,
                                                     const char* queue, uint64_t id);
/* Waits for that message; release it. DIST_AGENT_TIMEOUT: the job has not ended. The cluster is
 * asked once even with a timeout of 0. DIST_AGENT_NOT_FOUND: its state is
 * DIST_AGENT_JOB_UNKNOWN or _EXPIRED, as dist_agent_last_error() says. */
DIST_NET_API dist_agent_error_t dist_agent_result(dist_agent_t* agent, const char* queue,
                                                  uint64_t id, int64_t timeout_ms,
                                                  const dist_agent_message_t** result);

#define DIST_AGENT_SET_PAUSED 1u
#define DIST_AGENT_SET_RATE 2u
#define DIST_AGENT_SET_BACKOFF 4u
#define DIST_AGENT_SET_BACKOFF_MAX 8u
#define DIST_AGENT_SET_RESULTS 16u
typedef struct {
  bool is_paused; /* it takes jobs, and gives none to workers; running ones go on */
  double rate;    /* attempts that start in a second, at all workers: 1e-6 to 1e6; 0: no limit */
  uint64_t backoff_ms;     /* after the first failure, at least 1; it doubles. Default: 1,000 */
  uint64_t backoff_max_ms; /* up to this, or `backoff_ms` if that is more. Default: 64,000 */
  uint64_t results_ms;     /* how long results are kept; 0: not at all. Default: an hour */
} dist_agent_queue_settings_t;
/* Changes the settings that `which` names, and makes the queue if there is none. */
DIST_NET_API dist_agent_error_t dist_agent_set_queue(dist_agent_t* agent, const char* queue,
                                                     const dist_agent_queue_settings_t* settings,
                                                     uint32_t which, int64_t timeout_ms);

/* Lives during the visit. Later releases may add members at the end. */
typedef struct {
  const char* name;
  dist_agent_keep_t keep;
  uint64_t first, last; /* positions that are kept; none if `first` is above `last` */
  uint64_t bytes;
  uint64_t waiting;       /* jobs that no agent has; of a topic: what `slowest` has not read */
  uint64_t in_work;       /* jobs that an agent has */
  uint64_t oldest_age_ms; /* of the oldest kept entry; it may be a little too high */
  uint32_t followers;     /* named ones */
  const char* slowest;    /* of them; "" without any */
  uint64_t delayed;       /* of the waiting jobs, those that are not due */
  dist_agent_queue_settings_t queue; /* of a queue */
  uint64_t deleted; /* of a queue or dead letters: positions from `first` to `last` that are gone */
} dist_agent_stream_info_t;
/* Calls `visit` for each stream of the kind, by name, in the caller's thread. */
DIST_NET_API dist_agent_error_t dist_agent_list_streams(
    dist_agent_t* agent, dist_agent_stream_t kind, int64_t timeout_ms,
    void (*visit)(void* context, const dist_agent_stream_info_t* stream), void* context);

/* As above, for one stream. DIST_AGENT_NOT_FOUND: there is none. */
DIST_NET_API dist_agent_error_t dist_agent_describe(
    dist_agent_t* agent, dist_agent_stream_t kind, const char* name, int64_t timeout_ms,
    void (*visit)(void* context, const dist_agent_stream_info_t* stream), void* context);

/* ---- Without waiting: for event loops and gateways ------------------------------------------ */

#define DIST_AGENT_LIVE 1u    /* to other agents that follow now, even if the topic is kept */
#define DIST_AGENT_IF_LAST 2u /* only if `last` is the stream's last position */
typedef struct {
  dist_agent_stream_t kind; /* DIST_AGENT_TOPIC, _QUEUE or _INBOX */
  uint32_t flags;
  const char* name;
  const char* to; /* NULL; or with DIST_AGENT_LIVE the one agent to send to, wanted there or not */
  dist_agent_bytes_t headers; /* by custom lines of "Name: value\r\n" */
  dist_agent_bytes_t data;
  uint64_t last;
  uint64_t token; /* comes back with the receipt */
} dist_agent_post_t;

/* A source of receipts, for dist_agent_post(). A post that is not kept after `patience_ms` fails.
 */
DIST_NET_API dist_agent_error_t dist_agent_receipts(dist_agent_t* agent, uint32_t patience_ms,
                                                    dist_agent_source_t** receipts);
/* Copies the posts, and never waits. Those into one stream keep their order. Each gives one
 * DIST_AGENT_RECEIPT with its position, or with an error; a topic must be declared. With
 * DIST_AGENT_NOT_LAST the position is the last one. A live post gives none, and `receipts` may be
 * NULL for it. `*taken` says how many were taken, from the first on. DIST_AGENT_FULL: the next one
 * finds no room now; try again after a millisecond.
 *
 * When a post fails because its patience is over, the later ones of these receipts into the same
 * stream fail with it, up to the first one that is posted after that receipt was taken. Only an
 * unbroken prefix of them can have been stored. */
DIST_NET_API dist_agent_error_t dist_agent_post(dist_agent_t* agent, const dist_agent_post_t* posts,
                                                size_t count, dist_agent_source_t* receipts,
                                                size_t* taken);
/* Waits until no post of these receipts can be stored any more, not even one that has failed. Then
 * `*token` is that of the last one that was stored, so a writer with one stream can continue behind
 * it. DIST_AGENT_NOT_FOUND: none was. DIST_AGENT_TIMEOUT: ask again. DIST_AGENT_UNAVAILABLE: the
 * cluster no longer knows, since it was restored or the agent was silent for a minute. */
DIST_NET_API dist_agent_error_t dist_agent_last_stored(dist_agent_source_t* receipts,
                                                       int64_t timeout_ms, uint64_t* token);

/* As dist_agent_submit_with(), dist_agent_send() or dist_agent_publish_with(), by `kind`, but it
 * copies the entries and does not wait. `receipt` gives one DIST_AGENT_RECEIPT: its `error`, with
 * the reason as `data`, and what dist_agent_written_t has: `first` as `id`, and `count` as
 * `position`. DIST_AGENT_NOT_FOUND, at once or as the receipt's: the agent does not know that the
 * topic is kept. Use dist_agent_publish_with() then, which finds out. */
DIST_NET_API dist_agent_error_t dist_agent_begin_write(
    dist_agent_t* agent, dist_agent_stream_t kind, const char* name,
    const dist_agent_bytes_t* entries, size_t count, dist_agent_source_t* results,
    const dist_agent_write_t* options, int64_t timeout_ms, dist_agent_source_t** receipt);

/* A source of all live events that reach the agent, each once. dist_agent_want() asks for them. */
DIST_NET_API dist_agent_error_t dist_agent_listen(dist_agent_t* agent,
                                                  dist_agent_source_t** listener);
/* Publishers learn within some milliseconds that the listener wants the live events that match, or
 * no longer does. It counts how often each pattern is wanted. With more than 512 patterns it
 * wants all events. */
DIST_NET_API dist_agent_error_t dist_agent_want(dist_agent_source_t* listener, const char* pattern,
                                                bool is_wanted);

#define DIST_AGENT_FOLLOWED 1u /* another agent follows the topic, or wants it */
#define DIST_AGENT_SERVED 2u   /* another agent has or serves the name */
/* As far as the agent knows now. It knows after its first dist_agent_listen(), which waits five
 * seconds at most for that. */
DIST_NET_API uint32_t dist_agent_audience(dist_agent_t* agent, const char* name);

/* ---- Who is there --------------------------------------------------------------------------- */

/* First DIST_AGENT_CAME for each agent that serves `service` (NULL: for each agent), then who comes
 * and goes. */
DIST_NET_API dist_agent_error_t dist_agent_presence(dist_agent_t* agent, const char* service,
                                                    int64_t timeout_ms,
                                                    dist_agent_source_t** source);
/* Calls `visit` for each agent with `service` "", and then for each service that it serves. */
DIST_NET_API dist_agent_error_t dist_agent_list_agents(
    dist_agent_t* agent, int64_t timeout_ms,
    void (*visit)(void* context, const char* name, raft_node_id_t node, const char* service),
    void* context);

/* ---- Leaders -------------------------------------------------------------------------------- */

/* Waits until the agent holds the name. It does so until it resigns or its lease ends. Waiters get
 * the name in the order in which they asked. */
DIST_NET_API dist_agent_error_t dist_agent_lead(dist_agent_t* agent, const char* name,
                                                int64_t timeout_ms, dist_agent_term_t** term);
/* The same in two steps, for a wait that can be cancelled. The first does not wait. Stopping or
 * closing `candidacy` leaves the queue, but does not end a term that the second has returned. */
DIST_NET_API dist_agent_error_t dist_agent_begin_lead(dist_agent_t* agent, const char* name,
                                                      int64_t timeout_ms,
                                                      dist_agent_source_t** candidacy);
DIST_NET_API dist_agent_error_t dist_agent_await_lead(dist_agent_source_t* candidacy,
                                                      dist_agent_term_t** term);
/* True from the moment when another agent could lead, and then for good. */
DIST_NET_API bool dist_agent_term_lost(dist_agent_term_t* term);
/* Higher than that of each earlier term of the name. */
DIST_NET_API uint64_t dist_agent_term_number(const dist_agent_term_t* term);
/* Puts a key of the registry (dist_registry.h) if the term lasts; else DIST_AGENT_LOST. The cluster
 * decides that, so a leader that was halted cannot overwrite what its successor wrote. */
DIST_NET_API dist_agent_error_t dist_agent_term_put(dist_agent_term_t* term, const void* key,
                                                    size_t key_size, const void* value,
                                                    size_t value_size, int64_t timeout_ms);
DIST_NET_API void dist_agent_resign(dist_agent_term_t* term);

#ifdef __cplusplus
}
#endif

#endif
