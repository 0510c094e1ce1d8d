/* A worker for conformance_test.py, which describes its input and output. Usage: QUEUE */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dataplane/client/dist_agent.h"

enum { kWindow = 4, kTimeoutMs = 60000 };

static void check(dist_agent_error_t error) {
  if (error == DIST_AGENT_OK) return;
  (void)fprintf(stderr, "%s\n", dist_agent_last_error());
  abort();
}

static void say(const char* text, size_t size) {
  printf("%.*s\n", (int)size, text);
  (void)fflush(stdout);
}

static void await_revocation(dist_agent_source_t* revocations, const dist_agent_message_t* job) {
  for (bool is_told = false; !is_told;) {
    const dist_agent_message_t* notice = nullptr;
    check(dist_agent_next(revocations, kTimeoutMs, &notice));
    is_told = notice->request == job->request && dist_agent_revoked(job);
    dist_agent_release(notice);
  }
  say("revoked", strlen("revoked"));
}

/* False: the input has ended. */
static bool run(dist_agent_source_t* revocations, const dist_agent_message_t* job) {
  char verb[16] = "await", text[64] = "";
  say(job->data, job->size);
  while (strcmp(verb, "await") == 0) {
    if (scanf("%15s %63s", verb, text) != 2) return false;
    if (strcmp(verb, "await") == 0) await_revocation(revocations, job);
  }
  check(strcmp(verb, "finish") == 0 ? dist_agent_finish(job, text, strlen(text))
        : strcmp(verb, "fail") == 0 ? dist_agent_fail(job, text)
                                    : dist_agent_reject(job, text));
  return true;
}

int main(int count, char** arguments) {
  dist_agent_t* me = nullptr;
  dist_agent_source_t *jobs = nullptr, *revocations = nullptr;
  if (count != 2) return 2;
  check(dist_agent_open(nullptr, nullptr, 0, kTimeoutMs, &me));
  check(dist_agent_watch_revocations(me, &revocations));
  check(dist_agent_serve(me, arguments[1], kWindow, kTimeoutMs, &jobs));
  for (;;) {
    const dist_agent_message_t* job = nullptr;
    size_t taken = 0;
    check(dist_agent_take(jobs, kTimeoutMs, &job, 1, &taken));
    if (dist_agent_start(job, 0) == DIST_AGENT_OK && !run(revocations, job)) return 0;
    dist_agent_release(job);
  }
}
