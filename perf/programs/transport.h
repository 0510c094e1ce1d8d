/* What roles.c needs of a messaging system. Each program links one implementation. Errors exit. */
#ifndef RINGROAD_PERF_TRANSPORT_H
#define RINGROAD_PERF_TRANSPORT_H

#include "perf/programs/load.h"

/* A batch has at most this many bytes, and messages. */
enum { kBatchBytes = 64 * 1024, kBatchMax = 1024 };

/* The end that listens starts first, and prints "ready". The options outlive all calls. */
void open_transport(const struct Options* options, bool listens);
/* Writes and sends the messages with the numbers from `first` on. Waits while there is no room. */
void send_batch(uint64_t first, uint32_t count);
/* Waits for messages and checks them; the next one has the number `first`. Returns how many. */
uint32_t receive_batch(uint64_t first, uint32_t count_max);

#endif
