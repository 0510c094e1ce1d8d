/* Shared by all scenarios: the attachment, time, signals and words. One thread; everything a run
 * knows is in one struct on main's stack. */
#ifndef RINGROAD_DEMO_DEMO_H
#define RINGROAD_DEMO_DEMO_H

#include <stdbool.h>
#include <stdint.h>

#include "dataplane/client/dist_net.h"

/* The demo's message types. A program is handed messages only of the types it has bound; numbers
 * mean nothing to Ringroad. */
enum { kQuestion = 0xd401, kAnswer = 0xd402, kNews = 0xd403, kReceipt = 0xd404 };

enum { kNodesMax = 64 };

/* The payload of all four. A real program would say in which byte order; here both ends are the
 * same program on the same kind of machine. */
typedef struct {
  uint64_t number; /* from 0, of this sender */
} DemoMessage;

typedef struct {
  uint32_t node_id;  /* 1 to 64 */
  uint32_t scenario; /* 1 to 7 */
  uint32_t duration_s;
  char config[4096];    /* the node's configuration; empty: by the node's default socket */
  char directory[4096]; /* of its deployment; empty: the default one */
} Options;

typedef enum { kExitOk = 0, kExitFailed = 1, kExitUsage = 2, kExitUnreachable = 4 } ExitCode;

/* Says what is wrong, behind the program's name. Returns `code`. */
__attribute__((format(printf, 2, 3))) int fail(int code, const char* format, ...);

/* Returns -1 when the demo is to run, and otherwise the exit code, everything having been said. */
int read_options(int argc, char** argv, Options* options);

typedef struct {
  Options options;
  dist_net_node_info_t node;
  bool interrupted;
} Demo;

int64_t now_ns(void);
/* SIGINT and SIGTERM end the run early, with its summary. They are blocked, and looked for. */
void block_signals(void);
bool is_interrupted(Demo* demo);

/* The options of deploy for a cluster on which the scenario can run. */
const char* deploy_options(const Demo* demo);
/* Attaches the default context and explains it. An exit code, or -1. */
int attach(Demo* demo);
/* Binds a type for this program alone. An exit code, or -1. */
int bind_type(uint32_t type, const char* what);

/* "12,345", in one of the caller's buffers. */
typedef struct {
  char text[28];
} NumberText;
const char* grouped(uint64_t value, NumberText* buffer);

int run_point_to_point(Demo* demo, bool balances);
int run_broadcast(Demo* demo);
int run_consensus(Demo* demo);
int run_failover(Demo* demo);
int run_byzantine(Demo* demo);
int run_agents(Demo* demo);

#endif
