/* Ringroad's registry by its installed header: one handle, one thread. */
#include "perf/programs/puts.h"
#include "perf/programs/registry.h"

static dist_registry_t* registry;

void open_store(const struct Options* options) { registry = open_registry(options); }

void start_put(uint32_t slot, const char* key, const void* value, size_t size) {
  must(dist_registry_put_async(registry, key, kKeyBytes, value, size, 0, 30000, slot));
}

uint32_t finish_puts(uint32_t slots[kSlotsMax]) { return poll_puts(60000, slots); }

uint32_t poll_puts(uint32_t timeout_ms, uint32_t slots[kSlotsMax]) {
  static dist_registry_write_t writes[kSlotsMax];
  uint32_t count = kSlotsMax;
  must(dist_registry_poll_writes(registry, timeout_ms, writes, &count));
  for (uint32_t i = 0; i < count; ++i) {
    must(writes[i].error);
    slots[i] = (uint32_t)writes[i].token;
  }
  return count;
}
