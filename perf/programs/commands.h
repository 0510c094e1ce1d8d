/* What commands.c needs of a replicated log. Each program links one implementation. Errors exit. */
#ifndef RINGROAD_PERF_COMMANDS_H
#define RINGROAD_PERF_COMMANDS_H

#include "perf/programs/load.h"

enum { kPerCallMax = 4096, kWaitMs = 100, kTimeoutMs = 30000 };

void open_writer(const struct Options* options);
/* Copies one command. False: there is no room for it now. */
bool submit_command(const void* command, size_t size);
/* Waits up to that time for acknowledgements. Returns how many have come. */
size_t poll_acknowledgements(uint32_t wait_us);
/* Exits unless it begins like the command with that number, as EchoClient.java checks. */
void check_echo(const void* echo, size_t size, uint64_t number);

/* The reader begins with the log's first command. */
void open_reader(const struct Options* options);
/* Waits a while for commands, and passes each to on_command(). */
void read_commands(void);
void on_command(const void* command, size_t size);

#endif
