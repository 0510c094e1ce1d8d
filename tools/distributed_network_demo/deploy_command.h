/* Runs a command of `ringroad deploy` on the demo's deployment, while the demo goes on. */
#ifndef RINGROAD_DEMO_DEPLOY_COMMAND_H
#define RINGROAD_DEMO_DEPLOY_COMMAND_H

#include <sys/types.h>

#include "tools/distributed_network_demo/demo.h"

typedef enum { kNotBegun, kRunning, kDone, kFailed } CommandState;

typedef struct {
  const char* verb;
  uint32_t node;
  const char* directory; /* empty: the default deployment */
  CommandState state;
  pid_t child;
} DeployCommand;

/* Prints it on a line behind `front`, as a person would type it. */
void print_command(const char* front, const DeployCommand* command);
/* Only its errors are shown. */
void begin_command(DeployCommand* command);
/* True once, when it has ended. */
bool poll_command(DeployCommand* command, bool waits);

#endif
