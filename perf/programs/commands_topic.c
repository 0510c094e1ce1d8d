/* A kept topic by Ringroad's installed header: one agent, and default settings. */
#include <dist_agent.h>

#include "perf/programs/commands.h"

static const char kTopic[] = "perf.commands";

static dist_agent_t* agent;
static dist_agent_source_t* source; /* of a writer's receipts, or of a reader's events */

static void must(dist_agent_error_t error) {
  if (error != DIST_AGENT_OK) die("ringroad", dist_agent_last_error());
}

static void open_topic(const struct Options* options) {
  const dist_net_options_t where = {.config_file = options->address};
  must(dist_agent_open(nullptr, &where, 0, kTimeoutMs, &agent));
  must(dist_agent_declare(agent, DIST_AGENT_TOPIC, kTopic, &(dist_agent_keep_t){}, kTimeoutMs));
}

/* Visits the source's next messages. Returns how many. */
static size_t take(void (*visit)(const dist_agent_message_t* message)) {
  static const dist_agent_message_t* messages[kPerCallMax];
  size_t count = 0;
  const dist_agent_error_t error =
      dist_agent_next_many(source, kWaitMs, messages, kPerCallMax, &count);
  if (error == DIST_AGENT_TIMEOUT) return 0;
  must(error);
  for (size_t i = 0; i < count; ++i) visit(messages[i]);
  dist_agent_release_many(messages, count);
  return count;
}

void open_writer(const struct Options* options) {
  open_topic(options);
  must(dist_agent_receipts(agent, kTimeoutMs, &source));
}

bool submit_command(const void* command, size_t size) {
  const dist_agent_post_t post = {
      .kind = DIST_AGENT_TOPIC, .name = kTopic, .data = {command, size}};
  size_t taken = 0;
  const dist_agent_error_t error = dist_agent_post(agent, &post, 1, source, &taken);
  if (error != DIST_AGENT_FULL) must(error);
  return taken == 1;
}

static void check_receipt(const dist_agent_message_t* receipt) {
  if (receipt->error != DIST_AGENT_OK) die("a post", dist_agent_strerror(receipt->error));
}

/* No paced row uses topics, so the wait stays take()'s. */
size_t poll_acknowledgements(uint32_t /*wait_us*/) { return take(check_receipt); }

void open_reader(const struct Options* options) {
  open_topic(options);
  const dist_agent_follow_t how = {.kind = DIST_AGENT_TOPIC, .from = DIST_AGENT_FROM_BEGINNING};
  must(dist_agent_follow(agent, kTopic, &how, kTimeoutMs, &source));
}

static void check_event(const dist_agent_message_t* event) { on_command(event->data, event->size); }

void read_commands(void) { take(check_event); }
