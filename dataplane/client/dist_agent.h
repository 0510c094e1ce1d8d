/* Ringroad's C API for agents: named programs that call each other, share jobs and follow topics.
 * tools/manual/agents.md explains the concepts. A "kept" topic is a durable one.
 *
 * An agent consists of one attachment to its node and one thread of the library, which renews the
 * agent's lease. When the node restarts, that thread attaches again, and the agent resumes serving
 * and following. A node outside consensus forwards the agent's requests to a member.
 *
 * Ownership. The caller owns each handle that it gets. Close a source with
 * dist_agent_source_close(), release a message with dist_agent_release(), and end a term with
 * dist_agent_resign(). Do all of that before you close the agent.
 *
 * Threads. Any thread may call any function, and several threads may use one handle at once. A
 * function that closes a handle must be the last call on it, and must not run concurrently with
 * another. dist_agent_interrupt() makes waiting calls return.
 *
 * Processes. In a child after fork(), calls return DIST_AGENT_DISCONNECTED, and closing does
 * nothing.
 *
 * Names. A name is 1 to 255 bytes of UTF-8, in non-empty parts that are separated by dots. It
 * contains no space, control character, `*` or `>`. In a pattern, `*` matches one part, and `>`
 * matches all remaining parts.
 *
 * Units. Times are in milliseconds, and a negative timeout waits forever. Sizes are in bytes. The
 * data of a call, job or event has at most dist_agent_data_bytes_max() bytes.
 *
 * Errors. dist_agent_last_error() describes a failure. Like errno, it is kept for each thread. */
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
  DIST_AGENT_TOO_LARGE = -6,        /* over 16 MiB, or over the stream's size limit */
  DIST_AGENT_INVALID_ARGUMENT = -7, /* a null pointer, a bad name, a number out of range */
  DIST_AGENT_NOT_FOUND = -8,        /* no such topic or queue */
  DIST_AGENT_LOST = -9,             /* the term has ended, or the request is revoked */
  DIST_AGENT_UNAVAILABLE = -10,     /* no node runs, or it lacks consensus, leader or quorum */
  DIST_AGENT_UNSUPPORTED = -11,     /* the cluster's consensus mode does not support it */
  DIST_AGENT_INTERRUPTED = -12,     /* dist_agent_interrupt() has ended the wait */
  DIST_AGENT_DISCONNECTED = -13,    /* the agent belongs to the process that forked this one */
  DIST_AGENT_NO_MEMORY = -14,
  DIST_AGENT_DENIED = -15,  /* the node's /rights deny access */
  DIST_AGENT_NOT_LAST = -16 /* the last position differs from DIST_AGENT_IF_LAST */
} dist_agent_error_t;
/* Returns the constant's name as a static string. */
DIST_NET_API const char* dist_agent_strerror(dist_agent_error_t error);
/* Describes this thread's last error, with the names involved and a suggested fix. The text is
 * valid until the thread's next error. */
DIST_NET_API const char* dist_agent_last_error(void);

typedef struct dist_agent dist_agent_t;
/* A source yields the messages of a service, the inbox, topics, a call, job results, or
 * presence. */
typedef struct dist_agent_source dist_agent_source_t;
typedef struct dist_agent_term dist_agent_term_t;

typedef struct {
  const void* data;
  size_t size;
} dist_agent_bytes_t;

/* ---- The agent ------------------------------------------------------------------------------ */

/* A flag for `where`. The agent gets its lease and its name only when it first serves, follows or
 * leads. It can therefore list streams and agents even while the registry is full. */
#define DIST_AGENT_LAZY 128u

/* Opens an agent, which the caller frees with dist_agent_close().
 *   name        NULL selects a random name.
 *   where       `config_file`, `socket`, `node_id`, DIST_NET_TOOL and DIST_AGENT_LAZY are read. If
 *               they name no node, it is that of dist_net_init(), or else the machine's only one.
 *   lease_ms    The cluster considers the agent gone after this long without a renewal. At least
 *               100; 0 selects 3,000.
 *   timeout_ms  How long to wait for a name that another agent holds, so that a killed program
 *               can restart at once. Except for a tool, it also waits for the node to start. */
DIST_NET_API dist_agent_error_t dist_agent_open(const char* name, const dist_net_options_t* where,
                                                uint32_t lease_ms, int64_t timeout_ms,
                                                dist_agent_t** agent);
/* Sends pending data for at most two seconds, and frees the agent. It gives up the agent's name and
 * its unfinished jobs. */
DIST_NET_API void dist_agent_close(dist_agent_t* agent);
/* Makes all current and future waits on the agent and its handles return DIST_AGENT_INTERRUPTED.
 * The program can still answer the jobs and calls that it holds. */
DIST_NET_API void dist_agent_interrupt(dist_agent_t* agent);
DIST_NET_API const char* dist_agent_name(const dist_agent_t* agent);
/* Returns 16 MiB. Data that exceeds the node's message size is sent in pieces. */
DIST_NET_API size_t dist_agent_data_bytes_max(const dist_agent_t* agent);
#define DIST_AGENT_HEADERS_BYTES_MAX 65535u

/* ---- Messages ------------------------------------------------------------------------------- */

typedef enum {
  DIST_AGENT_CALL = 1,    /* answer it with dist_agent_finish() or dist_agent_fail() */
  DIST_AGENT_JOB = 2,     /* from a queue or the inbox; answer it like a call */
  DIST_AGENT_EVENT = 3,   /* from a topic */
  DIST_AGENT_PART = 4,    /* a part of a reply; more follows */
  DIST_AGENT_REPLY = 5,   /* the last part of a reply, or a job's result */
  DIST_AGENT_FAILURE = 6, /* in place of a reply; `data` says why, as text */
  DIST_AGENT_CAME = 7,    /* presence: the agent `sender` is online */
  DIST_AGENT_WENT = 8,    /* presence: the agent `sender` has gone */
  DIST_AGENT_RECEIPT = 9, /* for the post with the token `id`; `data` explains an `error` */
  DIST_AGENT_REVOKED = 10 /* the call or job with that `request` is revoked */
} dist_agent_kind_t;

typedef enum {
  DIST_AGENT_JOB_UNKNOWN = 0, /* the job never existed, or the queue has forgotten its id */
  DIST_AGENT_JOB_WAITING = 1,
  DIST_AGENT_JOB_DELAYED = 2,  /* by its submitter, or before a retry */
  DIST_AGENT_JOB_RESERVED = 3, /* in a worker's window */
  DIST_AGENT_JOB_RUNNING = 4,
  DIST_AGENT_JOB_DEAD = 5,
  DIST_AGENT_JOB_DONE = 6,
  DIST_AGENT_JOB_CANCELLED = 7,
  DIST_AGENT_JOB_EXPIRED = 8 /* it has ended, but its result is no longer kept */
} dist_agent_job_state_t;

/* A received message. The library allocates it, and it stays valid until dist_agent_release(), even
 * after its source is closed. Later releases may add members at the end. */
typedef struct {
  dist_agent_kind_t kind;
  const void* data; /* neither aligned nor NUL-terminated */
  size_t size;
  const char* name;           /* of the service, queue or topic */
  const char* sender;         /* the agent that called, submitted, published or replied */
  uint64_t position;          /* in its queue or durable topic, counted from 1; otherwise 0 */
  uint64_t missed;            /* the topic's events that this follower missed just before it */
  uint64_t id;                /* of a job or its result, as from dist_agent_submit() */
  uint64_t time_ns;           /* of a stored entry: since 1970, by the sender's clock */
  uint32_t attempt;           /* of a job or its result, from 1; above 1, it may have run before */
  raft_node_id_t node;        /* for presence: the agent's node */
  dist_agent_error_t error;   /* of a receipt */
  dist_agent_bytes_t headers; /* of an event or a job, as it was posted */
  const char* last_error; /* of a job or dead letter: why its previous attempt failed; else "" */
  uint64_t history;       /* pass it to dist_agent_resume() with `position`; 0 if unknown */
  dist_agent_job_state_t state; /* of a result from dist_agent_watch_job(): the final one */
  uint64_t request;             /* identifies a call or job within this agent */
} dist_agent_message_t;

/* Waits for the source's next message, which the caller must release. If several threads call it,
 * each message goes to one of them. A call or job counts as started when this function returns it.
 * To start it later, use dist_agent_take(). */
DIST_NET_API dist_agent_error_t dist_agent_next(dist_agent_source_t* source, int64_t timeout_ms,
                                                const dist_agent_message_t** message);
/* Like dist_agent_next(), but returns up to `count` messages, and waits only for the first. Sets
 * `*taken` to their number. */
DIST_NET_API dist_agent_error_t dist_agent_next_many(dist_agent_source_t* source,
                                                     int64_t timeout_ms,
                                                     const dist_agent_message_t** messages,
                                                     size_t count, size_t* taken);
/* Returns how many events the follower has skipped since its latest one, because the cluster has
 * lost them. The next event reports them as `missed`. This function reports them before that event
 * arrives. */
DIST_NET_API uint64_t dist_agent_skipped(dist_agent_source_t* follower);
/* Registers a callback for an event loop. `on_ready` is called when an empty source gets a message,
 * and when the source ends. It runs in any thread that uses the agent, and must not call this
 * library. After it has run, take messages with a timeout of 0 until there are none. Pass NULL to
 * remove the callback. */
DIST_NET_API void dist_agent_notify(dist_agent_source_t* source, void (*on_ready)(void* context),
                                    void* context);
/* Frees a message. Call it before you close the agent. An unanswered call or job fails as with
 * dist_agent_fail(), or is passed on if it has not started. An event counts as read, so a named
 * follower's position moves past it, unless its source is closed. */
DIST_NET_API void dist_agent_release(const dist_agent_message_t* message);
/* Like dist_agent_release(), for several messages of the same agent. */
DIST_NET_API void dist_agent_release_many(const dist_agent_message_t* const* messages,
                                          size_t count);
/* Frees a source. The agent stops serving its service, or following its topics. */
DIST_NET_API void dist_agent_source_close(dist_agent_source_t* source);
/* Stops a source, but leaves the handle valid until you close it. Threads that wait on it get
 * DIST_AGENT_INTERRUPTED. The program can still answer the messages that it holds. */
DIST_NET_API void dist_agent_source_stop(dist_agent_source_t* source);

/* ---- Serving -------------------------------------------------------------------------------- */

/* Serves the calls to a name, and the jobs of the queue with that name. Each goes to one of the
 * serving agents. If `name` is NULL, it serves the calls to the agent's own name.
 *
 * The agent holds at most `window` unanswered jobs. The maximum is 1,024, and 0 selects 1. While it
 * holds the third or a later attempt of a job that has crashed a worker, it takes no further
 * jobs. */
DIST_NET_API dist_agent_error_t dist_agent_serve(dist_agent_t* agent, const char* name,
                                                 uint32_t window, int64_t timeout_ms,
                                                 dist_agent_source_t** source);
/* Like dist_agent_serve(), for the messages that dist_agent_send() has put into the agent's
 * inbox. */
DIST_NET_API dist_agent_error_t dist_agent_inbox(dist_agent_t* agent, uint32_t window,
                                                 dist_agent_source_t** source);

/* A request is a call, a job, or an event of a consumer group. The program takes it, starts it and
 * answers it, and it may be revoked meanwhile. Only starting it uses an attempt.
 *
 * This function is like dist_agent_next_many(), but does not start the requests. It is meant for an
 * event loop or a gateway, which calls dist_agent_start() later. A job does not time out before it
 * starts, for up to an hour. Releasing, failing or retrying it before then acts like
 * dist_agent_pass(). If the program dies, the jobs that it took in its last 20 ms may count as
 * started. */
DIST_NET_API dist_agent_error_t dist_agent_take(dist_agent_source_t* source, int64_t timeout_ms,
                                                const dist_agent_message_t** messages, size_t count,
                                                size_t* taken);
/* Starts a request from dist_agent_take(). Call it just before the handler runs. It does not block,
 * and ignores other kinds of message. A job's timeout begins now, and restarts with each further
 * call. If `run_ms` is not 0, the library extends the request for that long, whatever the queue's
 * timeout is, and then revokes it.
 *   DIST_AGENT_LOST              The request is revoked, so release it.
 *   DIST_AGENT_INVALID_ARGUMENT  The request is already answered. */
DIST_NET_API dist_agent_error_t dist_agent_start(const dist_agent_message_t* message,
                                                 uint64_t run_ms);
/* Replies to a call, or acknowledges a job with its result. It does not wait for the cluster, so a
 * job whose acknowledgement is lost is delivered again. A job is done when its result is stored.
 * While there is no space for the result, the job keeps its slot in the window, and does not time
 * out. */
DIST_NET_API dist_agent_error_t dist_agent_finish(const dist_agent_message_t* message,
                                                  const void* data, size_t size);
/* Sends a part of the reply to a call. dist_agent_finish() sends the last part. */
DIST_NET_API dist_agent_error_t dist_agent_reply_part(const dist_agent_message_t* message,
                                                      const void* data, size_t size);
/* Fails a request. The caller of a call gets `why`. A job is delivered again after a backoff, to
 * another worker if there is one. After its last attempt, it becomes a dead letter, and its
 * submitter gets `why`. */
DIST_NET_API dist_agent_error_t dist_agent_fail(const dist_agent_message_t* message,
                                                const char* why);
/* Like dist_agent_fail(), but the next attempt starts after `delay_ms`, on any worker. */
DIST_NET_API dist_agent_error_t dist_agent_retry(const dist_agent_message_t* message,
                                                 uint64_t delay_ms, const char* why);
/* Like dist_agent_retry(), but uses no attempt. Use it for a rate limit or an outage. */
DIST_NET_API dist_agent_error_t dist_agent_postpone(const dist_agent_message_t* message,
                                                    uint64_t delay_ms, const char* why);
/* Like dist_agent_fail(), but the job gets no further attempt. */
DIST_NET_API dist_agent_error_t dist_agent_reject(const dist_agent_message_t* message,
                                                  const char* why);
/* Returns a job or call that the program has not begun to work on. It is offered to other agents
 * first, and a job uses no attempt. */
DIST_NET_API dist_agent_error_t dist_agent_pass(const dist_agent_message_t* message);
/* Returns whether the request is revoked, in which case its handler should stop. Does not block.
 * Once it has returned true, the handler's answer is ignored, and a caller that still waits gets a
 * failure.
 *
 * A job is revoked within a second after it is cancelled or times out, but an agent that is cut off
 * learns of that later. A call is revoked when it times out, when its caller closes it, or when the
 * caller's lease ends. */
DIST_NET_API bool dist_agent_revoked(const dist_agent_message_t* message);
/* Returns a number that changes whenever a request of this service is revoked, even after
 * dist_agent_source_stop(). */
DIST_NET_API uint64_t dist_agent_revocations(dist_agent_source_t* service);
/* Opens a source that yields a DIST_AGENT_REVOKED whenever a request that the program holds is
 * revoked. The request's answer still counts until dist_agent_revoked() has returned true. At
 * 100,000 unread messages, the source ends with DIST_AGENT_FULL. */
DIST_NET_API dist_agent_error_t dist_agent_watch_revocations(dist_agent_t* agent,
                                                             dist_agent_source_t** source);
/* Restarts a running job's timeout, without waiting for the cluster. Unless the queue was declared
 * with `patience_ms`, the library does this by itself during a job's first hour. */
DIST_NET_API dist_agent_error_t dist_agent_extend(const dist_agent_message_t* message);

/* ---- Calls ---------------------------------------------------------------------------------- */

/* Starts a call to the agent with that name, or else to one that serves the name. A call that waits
 * for a busy agent moves to an idle one. A call runs at most once. After any error other than
 * DIST_AGENT_NO_RECEIVER or DIST_AGENT_FULL, it may have run.
 *
 * `replies` yields the parts of the reply, and then one DIST_AGENT_REPLY or DIST_AGENT_FAILURE. It
 * returns DIST_AGENT_TIMEOUT after `timeout_ms`, and DIST_AGENT_NO_RECEIVER if the agent has gone
 * or does not serve. Closing `replies` revokes the call. */
DIST_NET_API dist_agent_error_t dist_agent_begin_call(dist_agent_t* agent, const char* name,
                                                      const void* data, size_t size,
                                                      int64_t timeout_ms,
                                                      dist_agent_source_t** replies);
/* Makes a call, and waits for the whole reply, with its parts joined. The caller releases `*reply`.
 * After DIST_AGENT_FAILED, dist_agent_last_error() has the other agent's error message. */
DIST_NET_API dist_agent_error_t dist_agent_call(dist_agent_t* agent, const char* name,
                                                const void* data, size_t size, int64_t timeout_ms,
                                                const dist_agent_message_t** reply);

/* ---- Streams: durable topics, queues and inboxes -------------------------------------------- */

typedef enum {
  DIST_AGENT_TOPIC = 0,
  DIST_AGENT_QUEUE = 1,
  DIST_AGENT_INBOX = 2,       /* has the name of its agent */
  DIST_AGENT_DEAD_LETTERS = 3 /* have the name of their queue or inbox; read like a topic */
} dist_agent_stream_t;

typedef enum {
  /* KEEP_UNREAD for topics, WAIT for queues and inboxes, and REFUSE for dead letters. */
  DIST_AGENT_FULL_DEFAULT = 0,
  DIST_AGENT_DROP_OLDEST = 1, /* only for topics */
  DIST_AGENT_WAIT = 2,   /* the writer waits until jobs are done or all named followers have read */
  DIST_AGENT_REFUSE = 3, /* like WAIT, but returns DIST_AGENT_FULL at once */
  /* Only for topics. Drops the oldest events that no named follower or group still needs, and
   * otherwise waits. Unlike with WAIT, an age limit also drops unread events. */
  DIST_AGENT_KEEP_UNREAD = 4
} dist_agent_full_t;

#define DIST_AGENT_NO_SIZE (UINT64_C(1) << 60) /* as `bytes_max`: no limit */

#define DIST_AGENT_NO_AGE UINT64_MAX     /* as `age_max_ms`: no limit */
#define DIST_AGENT_ALL_COPIES UINT32_MAX /* as `copies`: all members */

/* A stream's settings. 0 leaves a setting unchanged, or selects its default for a new stream. */
typedef struct {
  /* By default, topics have no limit, and other streams 1 GiB. Each entry counts with 32 more bytes
   * and its sender's name. */
  uint64_t bytes_max;
  uint64_t age_max_ms; /* of topics; default: none */
  dist_agent_full_t when_full;
  uint32_t attempts_max; /* of a job; default 5, at most 1,000 */
  uint32_t patience_ms;  /* a job's timeout; default 30,000, but see dist_agent_extend() */
  uint32_t copies;       /* 1, 3 or 5 members store it; default: all members */
} dist_agent_keep_t;

/* Creates a stream, or changes its settings. A topic stores nothing until it is declared. Queues,
 * inboxes and dead letters are also created by their first entry, with default settings. */
DIST_NET_API dist_agent_error_t dist_agent_declare(dist_agent_t* agent, dist_agent_stream_t kind,
                                                   const char* name, const dist_agent_keep_t* keep,
                                                   int64_t timeout_ms);
/* Removes a stream and all its entries. If `follower` is not NULL, it removes only that follower's
 * position, and `name` may be the pattern that it follows. */
DIST_NET_API dist_agent_error_t dist_agent_remove(dist_agent_t* agent, dist_agent_stream_t kind,
                                                  const char* name, const char* follower,
                                                  int64_t timeout_ms);

/* The result of a write of several entries. It is also filled in after an error. */
typedef struct {
  uint64_t count; /* this many entries were written, from the first one on */
  uint64_t first; /* publish: the first event's position, or 0 for a live topic. submit: the first
                     job's id; the others have consecutive ids */
} dist_agent_written_t;

/* Publishes events in order. `written` may be NULL.
 *
 * For a durable topic, the events are on the disks of a majority when it returns. The events of one
 * call share a consensus round. A NATS stream that has the topic among its subjects also stores
 * them.
 *
 * A live topic sends them to its current followers, and a follower that does not read misses them.
 * In a tight loop of calls, live events are batched for 100 us, or for up to 1 ms if the loop goes
 * on. After 3 s without a quorum, a live publish waits for one and fails at its timeout, because
 * the topic may have been declared meanwhile. */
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
  dist_agent_stream_t kind; /* for a queue or inbox, it only shows jobs, even some done ones */
  dist_agent_from_t from;
  uint64_t at;
  const char* follower; /* NULL, or a name whose stored position overrides `from` */
} dist_agent_follow_t;
/* Follows the topics that match the pattern, including those that are created later. If `how` is
 * NULL, it follows from now on. A named follower also gets all events of the topics that were
 * declared while it was away.
 *
 * Returns DIST_AGENT_NOT_FOUND if the position is beyond the end of every matching topic, as it can
 * be after a restore. A new named follower then begins with the next event. */
DIST_NET_API dist_agent_error_t dist_agent_follow(dist_agent_t* agent, const char* pattern,
                                                  const dist_agent_follow_t* how,
                                                  int64_t timeout_ms, dist_agent_source_t** source);
/* Like dist_agent_follow(), for a position that the program has stored together with its event's
 * `history`. Returns DIST_AGENT_NOT_FOUND if the cluster has since been restored from a backup. A
 * `history` of 0 is not checked. */
DIST_NET_API dist_agent_error_t dist_agent_resume(dist_agent_t* agent, const char* pattern,
                                                  const dist_agent_follow_t* how, uint64_t history,
                                                  int64_t timeout_ms, dist_agent_source_t** source);

/* Joins the consumer group `how->follower` of a durable topic. Each event goes to one member of
 * each group, at least once. A new group starts where `how` says. The source holds up to `window`
 * events, each with its `attempt`. The maximum is 1,024, and 0 selects 1.
 *
 * dist_agent_finish() acknowledges an event, and dist_agent_reject() skips it. After any other
 * answer, or a release without an answer, the event is delivered again. The events of a member that
 * dies are delivered again after ten seconds.
 *
 * Returns DIST_AGENT_NOT_FOUND if the topic is not durable. The source ends with the same error
 * when the group is removed, or the cluster is restored from a backup. */
DIST_NET_API dist_agent_error_t dist_agent_consume(dist_agent_t* agent, const char* topic,
                                                   const dist_agent_follow_t* how, uint32_t window,
                                                   int64_t timeout_ms,
                                                   dist_agent_source_t** source);

/* Opens a source for the results of jobs. Each job that is submitted with it yields one
 * DIST_AGENT_REPLY, or one DIST_AGENT_FAILURE after its last attempt.
 *
 * Up to 1 GiB of unread results are stored for an hour. The next result counts the dropped ones in
 * `missed`. If no result follows, a DIST_AGENT_FAILURE with the id 0 does so. If the agent is away
 * for an hour, the source ends with DIST_AGENT_FULL. */
DIST_NET_API dist_agent_error_t dist_agent_results(dist_agent_t* agent, int64_t timeout_ms,
                                                   dist_agent_source_t** results);
/* Like dist_agent_results(), but the results survive the program. They belong to the agent's name,
 * which must not be a random one, and are stored for a week. Each is delivered again until the
 * program releases it while the source is open. A submit then takes one more consensus round. */
DIST_NET_API dist_agent_error_t dist_agent_kept_results(dist_agent_t* agent,
                                                        dist_agent_source_t** results);
/* Stores jobs in a queue, as dist_agent_publish() stores events. The queue need not have a worker
 * yet. `results` may be NULL. Job ids are below 2^53. For each queue, an agent counts up from a
 * random id, so that its ids differ from those of other agents. */
DIST_NET_API dist_agent_error_t dist_agent_submit(dist_agent_t* agent, const char* queue,
                                                  const dist_agent_bytes_t* jobs, size_t count,
                                                  dist_agent_source_t* results, int64_t timeout_ms,
                                                  dist_agent_written_t* written);
/* Stores data in the inbox of the agent `to`, which need not be running. */
DIST_NET_API dist_agent_error_t dist_agent_send(dist_agent_t* agent, const char* to,
                                                const void* data, size_t size, int64_t timeout_ms);

/* Options for a write. Zero selects the default of each. */
typedef struct {
  /* NULL, or an idempotency key of 1 to 255 bytes for a write of one entry. While the stream
   * remembers the key, another write with it succeeds but stores nothing. `written` then has the
   * count 0, and the first write's id or position. Only the first write gets a result in `results`,
   * and others can use dist_agent_watch_job(). Cancelling a job frees its key. */
  const char* key;
  uint64_t key_window_ms; /* how long the key is remembered; default: 10 minutes */
  uint64_t delay_ms;      /* for jobs: no worker gets them before this has elapsed */
  uint64_t reserved[5];   /* must be zero */
} dist_agent_write_t;
/* Like dist_agent_submit(), with options. `options` may be NULL. */
DIST_NET_API dist_agent_error_t dist_agent_submit_with(dist_agent_t* agent, const char* queue,
                                                       const dist_agent_bytes_t* jobs, size_t count,
                                                       dist_agent_source_t* results,
                                                       const dist_agent_write_t* options,
                                                       int64_t timeout_ms,
                                                       dist_agent_written_t* written);
/* Like dist_agent_publish(), with options. With a key, it returns DIST_AGENT_NOT_FOUND if the topic
 * is not durable. */
DIST_NET_API dist_agent_error_t dist_agent_publish_with(
    dist_agent_t* agent, const char* topic, const dist_agent_bytes_t* events, size_t count,
    const dist_agent_write_t* options, int64_t timeout_ms, dist_agent_written_t* written);

/* Lives during the visit. Later releases may add members at the end. */
typedef struct {
  uint64_t id;
  dist_agent_job_state_t state;
  const char* state_name; /* "waiting", "delayed", "reserved", "running" or "dead" */
  uint32_t attempts;      /* the attempts that have started */
  uint64_t due_in_ms;     /* for a delayed job */
  uint64_t time_ns;       /* when it was submitted, since 1970 */
  size_t size;            /* of its data */
  const char* sender;
  const char* last_error; /* "" without any */
  uint64_t position;      /* in the queue, or among its dead letters */
} dist_agent_job_t;
/* Looks up a job, and calls `visit` once in the caller's thread. Returns DIST_AGENT_NOT_FOUND if
 * the job is done or cancelled, or never existed. dist_agent_result() tells those cases apart. */
DIST_NET_API dist_agent_error_t
dist_agent_inspect(dist_agent_t* agent, const char* queue, uint64_t id, int64_t timeout_ms,
                   void (*visit)(void* context, const dist_agent_job_t* job), void* context);
/* Cancels a job. Its submitter gets a DIST_AGENT_FAILURE, and dist_agent_revoked() becomes true for
 * a handler that holds it. Returns DIST_AGENT_NOT_FOUND if the job has ended or never existed. */
DIST_NET_API dist_agent_error_t dist_agent_cancel(dist_agent_t* agent, const char* queue,
                                                  uint64_t id, int64_t timeout_ms);
/* Moves the dead letters of that name back into their queue or inbox. They keep their ids, start
 * with all their attempts again, and yield no result for their original submitter. A dead letter
 * that only reports a lost job has no data to resubmit, and is dropped. Dead letters that do not
 * record their origin go to the stream of the kind `kind`.
 *
 * The timeout applies to each step of up to 256 jobs. After an error, call it again. Unless `count`
 * is NULL, it is set to the number of jobs that were moved. */
DIST_NET_API dist_agent_error_t dist_agent_resubmit(dist_agent_t* agent, dist_agent_stream_t kind,
                                                    const char* name, int64_t timeout_ms,
                                                    uint64_t* count);

/* Lists one page of a queue's jobs, oldest first, or of its dead letters if `kind` is
 * DIST_AGENT_DEAD_LETTERS. Calls `visit` in the caller's thread for up to `limit` jobs whose
 * position is above `after`. A page with fewer jobs is the last. It requires the `serve` right.
 * Returns DIST_AGENT_NOT_FOUND if there is no such queue. */
DIST_NET_API dist_agent_error_t
dist_agent_list_jobs(dist_agent_t* agent, dist_agent_stream_t kind, const char* queue,
                     uint64_t after, uint32_t limit, int64_t timeout_ms,
                     void (*visit)(void* context, const dist_agent_job_t* job), void* context);

/* Like dist_agent_resubmit(), for one dead letter. Returns DIST_AGENT_NOT_FOUND if none has that
 * id. */
DIST_NET_API dist_agent_error_t dist_agent_resubmit_one(dist_agent_t* agent, const char* queue,
                                                        uint64_t id, int64_t timeout_ms);
/* Deletes one dead letter. Returns DIST_AGENT_NOT_FOUND if none has that id. */
DIST_NET_API dist_agent_error_t dist_agent_delete_dead_letter(dist_agent_t* agent,
                                                              const char* queue, uint64_t id,
                                                              int64_t timeout_ms);

/* Opens a source for dist_agent_watch_job(). */
DIST_NET_API dist_agent_error_t dist_agent_job_watcher(dist_agent_t* agent,
                                                       dist_agent_source_t** watcher);
/* Asks for a job's result, without blocking. Once the job has ended, which may have been long ago,
 * the watcher yields one message. It is a DIST_AGENT_REPLY with the result, or a DIST_AGENT_FAILURE
 * with the reason. It has the job's `id`, `state` and `attempt`, the queue as `name`, and the
 * worker as `sender`.
 *
 * An agent may watch any job of a queue that it may call. An error, such as DIST_AGENT_DENIED, ends
 * the watcher. */
DIST_NET_API dist_agent_error_t dist_agent_watch_job(dist_agent_source_t* watcher,
                                                     const char* queue, uint64_t id);
/* Waits for the message that dist_agent_watch_job() describes. The caller releases `*result`. Even
 * with a timeout of 0, the cluster is asked once.
 *   DIST_AGENT_TIMEOUT    The job has not ended.
 *   DIST_AGENT_NOT_FOUND  Its state is DIST_AGENT_JOB_UNKNOWN or DIST_AGENT_JOB_EXPIRED.
 *                         dist_agent_last_error() says which. */
DIST_NET_API dist_agent_error_t dist_agent_result(dist_agent_t* agent, const char* queue,
                                                  uint64_t id, int64_t timeout_ms,
                                                  const dist_agent_message_t** result);

#define DIST_AGENT_SET_PAUSED 1u
#define DIST_AGENT_SET_RATE 2u
#define DIST_AGENT_SET_BACKOFF 4u
#define DIST_AGENT_SET_BACKOFF_MAX 8u
#define DIST_AGENT_SET_RESULTS 16u
typedef struct {
  bool is_paused;          /* it accepts jobs, but hands out none; running ones continue */
  double rate;             /* attempts per second on all workers, 1e-6 to 1e6; 0: no limit */
  uint64_t backoff_ms;     /* after the first failure, at least 1; it doubles. Default: 1,000 */
  uint64_t backoff_max_ms; /* up to this, or `backoff_ms` if that is more. Default: 64,000 */
  uint64_t results_ms;     /* how long results are kept; 0: not at all. Default: an hour */
} dist_agent_queue_settings_t;
/* Changes the settings whose DIST_AGENT_SET_ flags are in `which`. Creates the queue if
 * necessary. */
DIST_NET_API dist_agent_error_t dist_agent_set_queue(dist_agent_t* agent, const char* queue,
                                                     const dist_agent_queue_settings_t* settings,
                                                     uint32_t which, int64_t timeout_ms);

/* Lives during the visit. Later releases may add members at the end. */
typedef struct {
  const char* name;
  dist_agent_keep_t keep;
  uint64_t first, last; /* the stored positions; empty if `first` is above `last` */
  uint64_t bytes;
  uint64_t waiting;       /* jobs that no worker holds; for a topic, what `slowest` has not read */
  uint64_t in_work;       /* jobs that a worker holds */
  uint64_t oldest_age_ms; /* of the oldest stored entry; it may be a little too high */
  uint32_t followers;     /* the number of named followers */
  const char* slowest;    /* the slowest named follower, or "" */
  uint64_t delayed;       /* the waiting jobs that are not yet due */
  dist_agent_queue_settings_t queue; /* of a queue */
  uint64_t deleted; /* of a queue or dead letters: positions from `first` to `last` that are gone */
} dist_agent_stream_info_t;
/* Calls `visit` in the caller's thread for each stream of that kind, ordered by name. */
DIST_NET_API dist_agent_error_t dist_agent_list_streams(
    dist_agent_t* agent, dist_agent_stream_t kind, int64_t timeout_ms,
    void (*visit)(void* context, const dist_agent_stream_info_t* stream), void* context);

/* Like dist_agent_list_streams(), for one stream. Returns DIST_AGENT_NOT_FOUND if it does not
 * exist. */
DIST_NET_API dist_agent_error_t dist_agent_describe(
    dist_agent_t* agent, dist_agent_stream_t kind, const char* name, int64_t timeout_ms,
    void (*visit)(void* context, const dist_agent_stream_info_t* stream), void* context);

/* ---- Without waiting: for event loops and gateways ------------------------------------------ */

#define DIST_AGENT_LIVE 1u    /* only to current followers, even if the topic is durable */
#define DIST_AGENT_IF_LAST 2u /* only if `last` is the stream's last position */
typedef struct {
  dist_agent_stream_t kind; /* DIST_AGENT_TOPIC, _QUEUE or _INBOX */
  uint32_t flags;
  const char* name;
  const char* to; /* NULL, or with DIST_AGENT_LIVE the only recipient, even a non-follower */
  dist_agent_bytes_t headers; /* by convention, lines of "Name: value\r\n" */
  dist_agent_bytes_t data;
  uint64_t last;
  uint64_t token; /* any value; it is returned with the receipt */
} dist_agent_post_t;

/* Opens a source of receipts for dist_agent_post(). A post fails if it is not stored within
 * `patience_ms`. */
DIST_NET_API dist_agent_error_t dist_agent_receipts(dist_agent_t* agent, uint32_t patience_ms,
                                                    dist_agent_source_t** receipts);
/* Starts writes without blocking. It copies the posts, and sets `*taken` to the number that it has
 * accepted, from the first one on. DIST_AGENT_FULL means that there is no space for the next one,
 * so try again after a millisecond. Posts to the same stream keep their order.
 *
 * Each post yields one DIST_AGENT_RECEIPT, with its position or an error. A topic must have been
 * declared. With DIST_AGENT_NOT_LAST, the receipt's position is the stream's last one. A live post
 * yields no receipt, and `receipts` may be NULL for it.
 *
 * If a post times out, the later posts with the same `receipts` and stream fail with it, until the
 * program has taken that receipt and posts again. Some of the failed posts may have been stored,
 * but only from the first one on, without a gap. */
DIST_NET_API dist_agent_error_t dist_agent_post(dist_agent_t* agent, const dist_agent_post_t* posts,
                                                size_t count, dist_agent_source_t* receipts,
                                                size_t* taken);
/* Finds out where a writer with one stream can continue after a failure. Waits until no post of
 * these receipts can be stored any more, not even one that has failed. Then sets `*token` to that
 * of the last stored post.
 *   DIST_AGENT_NOT_FOUND    No post was stored.
 *   DIST_AGENT_TIMEOUT      Call it again.
 *   DIST_AGENT_UNAVAILABLE  The cluster no longer knows, because it was restored or the agent was
 *                           idle for a minute. */
DIST_NET_API dist_agent_error_t dist_agent_last_stored(dist_agent_source_t* receipts,
                                                       int64_t timeout_ms, uint64_t* token);

/* Starts a dist_agent_submit_with(), dist_agent_send() or dist_agent_publish_with(), depending on
 * `kind`. It copies the entries, and does not block. `receipt` yields one DIST_AGENT_RECEIPT. That
 * has the `error`, and its reason as `data`. Its `id` and `position` hold the `first` and `count`
 * of dist_agent_written_t.
 *
 * DIST_AGENT_NOT_FOUND, returned at once or in the receipt, means that the agent does not know the
 * topic to be durable. Call dist_agent_publish_with() then, which asks the cluster. */
DIST_NET_API dist_agent_error_t dist_agent_begin_write(
    dist_agent_t* agent, dist_agent_stream_t kind, const char* name,
    const dist_agent_bytes_t* entries, size_t count, dist_agent_source_t* results,
    const dist_agent_write_t* options, int64_t timeout_ms, dist_agent_source_t** receipt);

/* Opens a source that yields each live event that reaches the agent, once. Subscribe to events with
 * dist_agent_want(). */
DIST_NET_API dist_agent_error_t dist_agent_listen(dist_agent_t* agent,
                                                  dist_agent_source_t** listener);
/* Subscribes the listener to the live events that match the pattern, or unsubscribes it. Publishers
 * learn of that within a few milliseconds. Subscriptions to the same pattern are counted. With more
 * than 512 patterns, the listener gets all events. */
DIST_NET_API dist_agent_error_t dist_agent_want(dist_agent_source_t* listener, const char* pattern,
                                                bool is_wanted);

#define DIST_AGENT_FOLLOWED 1u /* another agent follows the topic, or wants it */
#define DIST_AGENT_SERVED 2u   /* another agent has or serves the name */
/* Returns the flags above that apply to a name, as far as the agent currently knows. It has that
 * knowledge after its first dist_agent_listen(), which waits up to five seconds for it. */
DIST_NET_API uint32_t dist_agent_audience(dist_agent_t* agent, const char* name);

/* ---- Presence ------------------------------------------------------------------------------- */

/* Opens a source that first yields a DIST_AGENT_CAME for each agent that serves `service`, and then
 * reports agents as they come and go. If `service` is NULL, it reports all agents. */
DIST_NET_API dist_agent_error_t dist_agent_presence(dist_agent_t* agent, const char* service,
                                                    int64_t timeout_ms,
                                                    dist_agent_source_t** source);
/* Calls `visit` once for each agent with an empty `service`, and then once for each service that
 * the agent serves. */
DIST_NET_API dist_agent_error_t dist_agent_list_agents(
    dist_agent_t* agent, int64_t timeout_ms,
    void (*visit)(void* context, const char* name, raft_node_id_t node, const char* service),
    void* context);

/* ---- Leaders -------------------------------------------------------------------------------- */

/* Waits until the agent is the leader for a name. Its term lasts until it resigns or its lease
 * ends. Waiting agents get the name in the order in which they asked. */
DIST_NET_API dist_agent_error_t dist_agent_lead(dist_agent_t* agent, const char* name,
                                                int64_t timeout_ms, dist_agent_term_t** term);
/* These split dist_agent_lead() into two steps, so that the wait can be cancelled. The first does
 * not block. Stopping or closing `candidacy` takes the agent out of the queue, but does not end a
 * term that the second has already returned. */
DIST_NET_API dist_agent_error_t dist_agent_begin_lead(dist_agent_t* agent, const char* name,
                                                      int64_t timeout_ms,
                                                      dist_agent_source_t** candidacy);
DIST_NET_API dist_agent_error_t dist_agent_await_lead(dist_agent_source_t* candidacy,
                                                      dist_agent_term_t** term);
/* Returns true as soon as another agent could be the leader. It never becomes false again. */
DIST_NET_API bool dist_agent_term_lost(dist_agent_term_t* term);
/* Returns a fencing token, which is higher than that of every earlier term of the name. */
DIST_NET_API uint64_t dist_agent_term_number(const dist_agent_term_t* term);
/* Writes a registry key (dist_registry.h) only if the term still lasts, and otherwise returns
 * DIST_AGENT_LOST. The cluster makes that check, so a leader that was suspended cannot overwrite
 * what its successor has written. */
DIST_NET_API dist_agent_error_t dist_agent_term_put(dist_agent_term_t* term, const void* key,
                                                    size_t key_size, const void* value,
                                                    size_t value_size, int64_t timeout_ms);
/* Ends the term, and frees its handle. */
DIST_NET_API void dist_agent_resign(dist_agent_term_t* term);

#ifdef __cplusplus
}
#endif

#endif
