#include "tools/distributed_network_demo/deploy_command.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* The program of the demo's own installation or build. PATH may lead to another release. */
static void find_deploy_program(char* path, size_t size) {
  char own[PATH_MAX] = "";
  if (readlink("/proc/self/exe", own, sizeof own - 1) > 0) *strrchr(own, '/') = '\0';
  snprintf(path, size, "%s/ringroad-deploy", own);
  if (access(path, X_OK) != 0) snprintf(path, size, "%s/../../bin/ringroad-deploy", own);
}

void print_command(const char* front, const DeployCommand* command) {
  printf("%-30s ringroad deploy %s %u", front, command->verb, command->node);
  const char* const quote = strpbrk(command->directory, " []") != nullptr ? "'" : "";
  if (command->directory[0] != '\0') {
    printf(" --directory %s%s%s", quote, command->directory, quote);
  }
  printf("\n");
  fflush(stdout);
}

void begin_command(DeployCommand* command) {
  char node[12];
  snprintf(node, sizeof node, "%u", command->node);
  char program[PATH_MAX + 32];
  find_deploy_program(program, sizeof program);
  const char* words[] = {program, command->verb, node, "--directory", command->directory, nullptr};
  if (command->directory[0] == '\0') words[3] = nullptr;
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
  /* The node that it starts must not inherit the demo's blocked signals. And in a group of its own,
   * ctrl-C does not end it between stopping the node and starting it. */
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETPGROUP);
  const int error =
      posix_spawn(&command->child, program, &files, &attributes, (char* const*)words, environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  command->state = error == 0 ? kRunning : kFailed;
  if (error != 0) printf("! %s cannot be run: %s\n", program, strerror(error));
}

bool poll_command(DeployCommand* command, bool waits) {
  if (command->state != kRunning) return false;
  int status = 0;
  const pid_t ended = waitpid(command->child, &status, waits ? 0 : WNOHANG);
  if (ended == 0) return false;
  command->state = ended > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0 ? kDone : kFailed;
  return true;
}
