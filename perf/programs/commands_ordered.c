/* Ringroad's ordered log by its installed header: one handle, one thread. */
#include "perf/programs/commands.h"
#include "perf/programs/registry.h"

enum { kWindowBytes = 64 << 20 };

static dist_registry_t* registry;

void open_writer(const struct Options* options) {
  registry = open_registry(options);
  if (options->window > DIST_REGISTRY_WRITES_MAX) {
    must(dist_registry_set_window(registry, options->window, kWindowBytes));
  }
}

bool submit_command(const void* command, size_t size) {
  must(dist_registry_propose_async(registry, command, size, kTimeoutMs, 0));
  return true;
}

size_t poll_acknowledgements(uint32_t wait_us) {
  static dist_registry_write_t writes[kPerCallMax];
  uint32_t count = kPerCallMax;
  must(dist_registry_poll_writes(registry, wait_us / 1000, writes, &count));
  for (uint32_t i = 0; i < count; ++i) must(writes[i].error);
  return count;
}

void open_reader(const struct Options* options) { registry = open_registry(options); }

void read_commands(void) {
  static dist_registry_entry_t entries[kPerCallMax];
  static uint64_t position = 1;
  uint32_t count = kPerCallMax;
  must(dist_registry_read_log(registry, position, kTimeoutMs, entries, &count, nullptr));
  for (uint32_t i = 0; i < count; ++i) on_command(entries[i].data, entries[i].size);
  position += count;
}
