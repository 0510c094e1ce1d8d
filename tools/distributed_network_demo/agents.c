/* Scenario 7: three agents share the jobs of a queue, and one of them is killed with jobs in hand.
 * The demo submits numbers, and its three child processes square them. No line here repeats a job:
 * the cluster gives it out again when its worker's lease has ended.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dataplane/client/dist_agent.h"
#include "tools/distributed_network_demo/demo.h"
#include "tools/distributed_network_demo/pace.h"

enum { kWorkers = 3, kDoomed = 1, kWindow = 4, kOpenMax = 32, kJobUs = 5000 };
enum { kLeaseMs = 1000, kPatienceMs = 30000, kLookMs = 10 };
static const char* const kNames[kWorkers] = {"ann", "ben", "cy"};

typedef struct {
  char text[32];
} Name;

typedef struct {
  Demo* demo;
  dist_agent_t* agent;
  dist_agent_source_t* results;
  pid_t workers[kWorkers]; /* 0: it has ended */
  /* The jobs without a result. A free place has the number 0. */
  struct {
    uint64_t id, number;
  } open[kOpenMax];
  uint64_t submitted, ended, wrong, repeated;
  uint64_t done[kWorkers], shown[kWorkers];
  int64_t heard_ns; /* of the latest result */
  int code;
} Team;

/* Names are those of the whole cluster, and each node may run a demo. */
static Name name_of(const Demo* demo, const char* last_part) {
  Name name;
  snprintf(name.text, sizeof name.text, "demo.%u.%s", demo->node.node_id, last_part);
  return name;
}

static dist_agent_error_t open_agent(const Demo* demo, const char* last_part, uint32_t lease_ms,
                                     dist_agent_t** agent) {
  const dist_net_options_t where = {
      .config_file = demo->options.config[0] != '\0' ? demo->options.config : nullptr,
      .node_id = demo->options.node_id};
  const Name name = name_of(demo, last_part);
  return dist_agent_open(name.text, &where, lease_ms, kPatienceMs, agent);
}

/* ---- a worker ---- */

/* The doomed one is killed after a third of the time, at a moment when it has a job. */
static int work(const Demo* demo, int worker) {
  const Name queue = name_of(demo, "jobs");
  const int64_t doom_ns = now_ns() + (int64_t)demo->options.duration_s * 1000000000 / 3;
  dist_agent_t* agent = nullptr;
  dist_agent_source_t* jobs = nullptr;
  dist_agent_error_t error = open_agent(demo, kNames[worker], kLeaseMs, &agent);
  if (error == DIST_AGENT_OK) error = dist_agent_serve(agent, queue.text, kWindow, -1, &jobs);
  for (uint64_t done = 0; error == DIST_AGENT_OK; ++done) {
    const dist_agent_message_t* job = nullptr;
    error = dist_agent_next(jobs, -1, &job);
    if (error != DIST_AGENT_OK) break;
    if (worker == kDoomed && done > kWindow && now_ns() >= doom_ns) raise(SIGKILL);
    uint64_t number = 0;
    if (job->size == sizeof number) memcpy(&number, job->data, sizeof number);
    usleep(kJobUs);
    number *= number;
    error = dist_agent_finish(job, &number, sizeof number);
    dist_agent_release(job);
  }
  return fail(kExitFailed, "%s: %s", kNames[worker], dist_agent_last_error());
}

/* They are forked before the library has a thread, and begin when the pipe that it returns is
 * closed. -1: not all were started. */
static int start_workers(Team* team) {
  const pid_t parent = getpid();
  int gate[2];
  if (pipe(gate) != 0) return -1;
  fflush(stdout);
  for (int worker = 0; worker < kWorkers; ++worker) {
    const pid_t child = fork();
    if (child < 0) return -1;
    team->workers[worker] = child;
    if (child > 0) continue;
    char nothing;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    close(gate[1]);
    const bool may_begin = read(gate[0], &nothing, 1) == 0 && getppid() == parent;
    _exit(may_begin ? work(team->demo, worker) : kExitFailed);
  }
  close(gate[0]);
  return gate[1];
}

static void end_workers(Team* team) {
  for (int worker = 0; worker < kWorkers; ++worker) {
    if (team->workers[worker] == 0) continue;
    kill(team->workers[worker], SIGKILL);
    waitpid(team->workers[worker], nullptr, 0);
  }
}

/* ---- the dispatcher ---- */

static bool succeeds(Team* team, const char* call, dist_agent_error_t error) {
  if (error == DIST_AGENT_OK) return true;
  team->code = fail(kExitFailed,
                    "%s: %s\n"
                    "  fix: ringroad deploy %s    whose nodes keep queues",
                    call, dist_agent_last_error(), deploy_options(team->demo));
  return false;
}

static bool join_cluster(Team* team) {
  const Name queue = name_of(team->demo, "jobs");
  if (!succeeds(team, "dist_agent_open", open_agent(team->demo, "boss", 0, &team->agent)) ||
      !succeeds(team, "dist_agent_results",
                dist_agent_results(team->agent, kPatienceMs, &team->results))) {
    return false;
  }
  printf(
      "dist_agent_open                this program is the agent %s, in the whole cluster\n"
      "dist_agent_submit              puts numbers into the queue %s, which is on the\n"
      "                               disks of a majority; %d are open at a time\n"
      "dist_agent_serve               ann, ben and cy, three processes, take %d at a time each\n"
      "dist_agent_finish              acknowledges a job, and sends its square back\n"
      "\n   s       ann       ben        cy\n",
      dist_agent_name(team->agent), queue.text, kOpenMax, kWindow);
  return true;
}

/* Fills the free places, in one round of consensus. */
static void submit_jobs(Team* team) {
  dist_agent_bytes_t jobs[kOpenMax];
  size_t places[kOpenMax], count = 0;
  for (size_t at = 0; at < kOpenMax; ++at) {
    if (team->open[at].number != 0) continue;
    team->open[at].number = team->submitted + count + 1;
    jobs[count] = (dist_agent_bytes_t){&team->open[at].number, sizeof team->open[at].number};
    places[count++] = at;
  }
  if (count == 0) return;
  const Name queue = name_of(team->demo, "jobs");
  dist_agent_written_t written;
  succeeds(team, "dist_agent_submit",
           dist_agent_submit(team->agent, queue.text, jobs, count, team->results, kPatienceMs,
                             &written));
  team->submitted += written.count;
  for (size_t i = 0; i < count; ++i) team->open[places[i]].id = written.first + i;
}

static void take_result(Team* team, const dist_agent_message_t* result) {
  size_t at = 0;
  while (at < kOpenMax && (team->open[at].number == 0 || team->open[at].id != result->id)) ++at;
  if (at == kOpenMax) {
    ++team->wrong;
    return;
  }
  const uint64_t number = team->open[at].number, square = number * number;
  team->open[at].number = 0;
  ++team->ended;
  team->heard_ns = now_ns();
  team->wrong += result->kind != DIST_AGENT_REPLY || result->size != sizeof square ||
                 memcmp(result->data, &square, sizeof square) != 0;
  for (int worker = 0; worker < kWorkers; ++worker) {
    const Name name = name_of(team->demo, kNames[worker]);
    if (strcmp(result->sender, name.text) != 0) continue;
    ++team->done[worker];
    if (result->attempt == 1) continue;
    ++team->repeated;
    printf("! job %llu came again: %s did it in attempt %u\n", (unsigned long long)number,
           kNames[worker], result->attempt);
  }
}

static void take_results(Team* team) {
  const dist_agent_message_t* result = nullptr;
  dist_agent_error_t error = dist_agent_next(team->results, kLookMs, &result);
  for (; error == DIST_AGENT_OK; error = dist_agent_next(team->results, 0, &result)) {
    take_result(team, result);
    dist_agent_release(result);
  }
  if (error != DIST_AGENT_TIMEOUT) {
    succeeds(team, "dist_agent_next", error);
  } else if (now_ns() - team->heard_ns > (int64_t)kPatienceMs * 1000000) {
    team->code = fail(kExitFailed,
                      "no result for %d seconds\n"
                      "  fix: ringroad cluster status    says what is wrong",
                      kPatienceMs / 1000);
  }
}

static void look_for_death(Team* team) {
  const pid_t doomed = team->workers[kDoomed];
  int status = 0;
  if (doomed == 0 || waitpid(doomed, &status, WNOHANG) != doomed) return;
  team->workers[kDoomed] = 0;
  if (!WIFSIGNALED(status)) team->code = kExitFailed; /* it has said why */
  if (team->code != -1) return;
  printf("! %s is killed with jobs in hand. They go to the others when his lease of %d ms ends\n",
         kNames[kDoomed], kLeaseMs);
}

static void print_second(Team* team, uint32_t second) {
  printf("%4u", second);
  for (int worker = 0; worker < kWorkers; ++worker) {
    NumberText done;
    printf("%10s", grouped(team->done[worker] - team->shown[worker], &done));
    team->shown[worker] = team->done[worker];
  }
  printf("\n");
}

/* Until the time is over, the worker is dead, and each job has its result. */
static void dispatch(Team* team) {
  Pace pace = begin_pace(now_ns(), team->demo->options.duration_s, 1);
  team->heard_ns = now_ns();
  while (team->code == -1) {
    const bool goes_on = now_ns() < pace.end_ns || team->workers[kDoomed] != 0;
    if (goes_on && !is_interrupted(team->demo)) {
      submit_jobs(team);
    } else if (team->ended == team->submitted) {
      return;
    }
    look_for_death(team);
    if (team->code == -1) take_results(team);
    const uint32_t second = take_second(&pace, now_ns());
    if (second != 0) print_second(team, second);
    fflush(stdout);
  }
}

static void print_summary(const Team* team) {
  NumberText first, second;
  printf("\njobs        %s submitted, %s done, %llu wrong\n", grouped(team->submitted, &first),
         grouped(team->ended, &second), (unsigned long long)team->wrong);
  for (int worker = 0; worker < kWorkers; ++worker) {
    printf("%-12s%s%s\n", kNames[worker], grouped(team->done[worker], &first),
           team->workers[worker] == 0 ? ", and then killed" : "");
  }
  printf("repeats     %s given out again, and marked by their attempt\n",
         grouped(team->repeated, &first));
}

int run_agents(Demo* demo) {
  Team team = {.demo = demo, .code = -1};
  const int gate = start_workers(&team);
  if (gate < 0) {
    team.code = fail(kExitFailed, "the workers cannot be started\n  fix: raise ulimit -u or -n");
  } else if (join_cluster(&team)) {
    close(gate);
    dispatch(&team);
    print_summary(&team);
  }
  end_workers(&team);
  if (team.results != nullptr) {
    const Name queue = name_of(demo, "jobs");
    (void)dist_agent_remove(team.agent, DIST_AGENT_QUEUE, queue.text, nullptr, kLeaseMs);
    dist_agent_source_close(team.results);
  }
  if (team.agent != nullptr) dist_agent_close(team.agent);
  if (team.code != -1) return team.code;
  return team.ended > 0 && team.wrong == 0 ? kExitOk : kExitFailed;
}
