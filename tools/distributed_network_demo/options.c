/* Reads the command line. Every refusal names the option, the value and what it takes instead. */
#include "tools/distributed_network_demo/demo.h"

#include <getopt.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kSecondsMax = 3600, kScenarios = 7 };

static void print_help(FILE* out) {
  fputs(
      "usage: distributed_network_demo --node-id N --scenario S --duration SECONDS [options]\n"
      "\n"
      "Attaches to a running node like any other program, exchanges messages through the C API\n"
      "(dataplane/client/dist_net.h, dist_registry.h, load_balancer.h, dist_agent.h), and\n"
      "explains each step.\n"
      "\n"
      "  --node-id N         the node on this machine to attach to, 1 to 64\n"
      "  --scenario S        1  point to point: numbered messages to the next node, and answers\n"
      "                      2  broadcast: messages to every other node, and who received them\n"
      "                      3  consensus: writes, reads and watches replicated keys\n"
      "                      4  load balancing: like 1, to the nodes that the balancer chooses\n"
      "                      5  failover: writes while you stop the leader, and measures how\n"
      "                         long no write is acknowledged\n"
      "                      6  a liar: writes and reads while another node is made to lie; needs\n"
      "                         deploy --byzantine --cluster-size 4\n"
      "                      7  agents: three share the jobs of a queue, and one is killed\n"
      "  --duration SECONDS  1 to 3600\n"
      "  --config FILE       the node's configuration, which names its socket\n"
      "  --directory DIR     a deployment's directory: short for --config DIR/node-N.json\n"
      "\n"
      "Run scenarios 1, 2 and 4 on several nodes at once. Messages to a node without a running\n"
      "demo are not read, and the demo reports that.\n"
      "\n"
      "Example\n"
      "  ringroad deploy --cluster-size 3\n"
      "  distributed_network_demo --node-id 2 --scenario 1 --duration 10 &\n"
      "  distributed_network_demo --node-id 1 --scenario 1 --duration 10\n"
      "\n"
      "Exit codes: 0 something was delivered or agreed on, 1 nothing was, 2 wrong usage, 4 no "
      "node\n"
      "to attach to.\n",
      out);
}

static int refuse(const char* option, const char* value, const char* why) {
  return fail(kExitUsage,
              "%s: \"%s\" %s\n"
              "  fix: distributed_network_demo --help lists what it takes",
              option, value, why);
}

/* A whole number from 1 to `most`, or 0. */
static uint32_t read_number(const char* text, uint32_t most) {
  char* end = nullptr;
  if (text[0] < '0' || text[0] > '9' || strlen(text) > 6) return 0;
  const unsigned long value = strtoul(text, &end, 10);
  return *end == '\0' && value <= most ? (uint32_t)value : 0;
}

static int set_config(Options* options, const char* config, const char* directory) {
  int length = 0;
  if (config != nullptr && directory != nullptr) {
    return refuse("--directory", directory, "beside --config: give one of them");
  }
  if (config != nullptr) {
    length = snprintf(options->config, sizeof options->config, "%s", config);
  } else if (directory != nullptr) {
    length = snprintf(options->config, sizeof options->config, "%s/node-%u.json", directory,
                      options->node_id);
  }
  if (length < 0 || (size_t)length >= sizeof options->config) {
    return refuse(config != nullptr ? "--config" : "--directory", "...", "is too long for a path");
  }
  if (length > 0) { /* a deployment has its nodes' configurations in its directory */
    char path[sizeof options->config];
    memcpy(path, options->config, sizeof path);
    snprintf(options->directory, sizeof options->directory, "%s", dirname(path));
  }
  return -1;
}

static int check_complete(const Options* options) {
  const char* missing = options->node_id == 0      ? "--node-id N"
                        : options->scenario == 0   ? "--scenario S (1 to 7)"
                        : options->duration_s == 0 ? "--duration SECONDS"
                                                   : nullptr;
  if (missing == nullptr) return -1;
  return fail(kExitUsage,
              "it needs %s\n"
              "  fix: distributed_network_demo --node-id 1 --scenario 1 --duration 10",
              missing);
}

int read_options(int argc, char** argv, Options* options) {
  static const struct option kOptions[] = {{"node-id", required_argument, nullptr, 'n'},
                                           {"scenario", required_argument, nullptr, 's'},
                                           {"duration", required_argument, nullptr, 'd'},
                                           {"config", required_argument, nullptr, 'c'},
                                           {"directory", required_argument, nullptr, 'D'},
                                           {"help", no_argument, nullptr, 'h'},
                                           {nullptr, 0, nullptr, 0}};
  const char *config = nullptr, *directory = nullptr;
  int letter = 0;
  memset(options, 0, sizeof *options);
  while ((letter = getopt_long(argc, argv, "h", kOptions, nullptr)) != -1) {
    switch (letter) {
      case 'n':
        options->node_id = read_number(optarg, kNodesMax);
        if (options->node_id == 0) return refuse("--node-id", optarg, "is not a node (1 to 64)");
        break;
      case 's':
        options->scenario = read_number(optarg, kScenarios);
        if (options->scenario == 0)
          return refuse("--scenario", optarg, "is not a scenario (1 to 7)");
        break;
      case 'd':
        options->duration_s = read_number(optarg, kSecondsMax);
        if (options->duration_s == 0) {
          return refuse("--duration", optarg, "is not a number of seconds (1 to 3600)");
        }
        break;
      case 'c':
        config = optarg;
        break;
      case 'D':
        directory = optarg;
        break;
      case 'h':
        print_help(stdout);
        return kExitOk;
      default: /* getopt has said what is wrong */
        fputs("  fix: distributed_network_demo --help lists what it takes\n", stderr);
        return kExitUsage;
    }
  }
  if (optind < argc) return refuse("command line", argv[optind], "is not an option");
  const int code = check_complete(options);
  if (code != -1) return code;
  return set_config(options, config, directory);
}
