/* An echo service by Ringroad's installed header. Its reply acknowledges a command. */
#include <dist_service.h>

#include "perf/programs/commands.h"

static dist_service_client_t* client;
static dist_service_replica_t* replica;

static int32_t must(int32_t result) {
  if (result < 0) die("ringroad", dist_net_last_error());
  return result;
}

void open_writer(const struct Options* options) {
  must(dist_service_connect(&(dist_net_options_t){.config_file = options->address}, "echo", nullptr,
                            options->window, kTimeoutMs * 1000L, &client));
}

bool submit_command(const void* command, size_t size) {
  const dist_net_error_t error = dist_service_submit(client, command, size, nullptr);
  return error != DIST_NET_WOULD_BLOCK && must(error) == 0;
}

size_t poll_acknowledgements(uint32_t wait_us) {
  static dist_service_reply_t replies[kPerCallMax];
  const int32_t count = must(dist_service_poll_replies(client, replies, kPerCallMax, wait_us));
  for (int32_t i = 0; i < count; ++i)
    check_echo(replies[i].data, replies[i].size, replies[i].number - 1);
  return (size_t)count;
}

static bool echo(void*, const dist_service_entry_t* entry, dist_service_replica_t* self) {
  on_command(entry->data, entry->size);
  return dist_service_reply(self, entry->data, entry->size) == DIST_NET_SUCCESS;
}

static bool save(void*, dist_service_replica_t*) { return true; }

/* Each replica has to check every command. */
static bool load(void*, uint32_t, dist_service_replica_t*) { return false; }

void open_reader(const struct Options* options) {
  must(dist_service_open(&(dist_net_options_t){.config_file = options->address}, "echo",
                         &(dist_service_machine_t){.apply = echo, .save = save, .load = load},
                         kTimeoutMs * 1000L, &replica));
}

void read_commands(void) { must(dist_service_poll(replica, kWaitMs * 1000L)); }
