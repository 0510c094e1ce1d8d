/* What puts.c needs of a replicated store. Each program links one implementation. Errors exit. */
#ifndef RINGROAD_PERF_PUTS_H
#define RINGROAD_PERF_PUTS_H

#include "perf/programs/load.h"

enum { kSlotsMax = 1024, kKeyBytes = 9 };

void open_store(const struct Options* options);
/* Copies key and value. A slot has one put in flight. */
void start_put(uint32_t slot, const char* key, const void* value, size_t size);
/* Waits until puts have succeeded, and writes their slots. Returns how many. */
uint32_t finish_puts(uint32_t slots[kSlotsMax]);
/* The same with a timeout. Only Ringroad's has it, and there any number can be a slot. */
uint32_t poll_puts(uint32_t timeout_ms, uint32_t slots[kSlotsMax]);

#endif
