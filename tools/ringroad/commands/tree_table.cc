// The whole tree: nouns, what every command takes, and the commands in the order help shows them.
// Each command is described in its noun's file.
#include <iterator>

#include "tools/ringroad/commands/agents.h"
#include "tools/ringroad/commands/commands.h"

namespace ringroad::cli {
namespace {

std::vector<Option> global_options() {
  return {
      {"--node",
       "the target node: its id, its control socket, or HOST:PORT of another machine (default: "
       "$RINGROAD_NODE, else the local node)",
       "N|SOCKET", Source::kNode},
      {"--identity",
       "credentials for a remote node: a directory with ca.pem, NAME.pem and NAME.key (default: "
       "$RINGROAD_IDENTITY)",
       "DIR", Source::kFile},
      {"-o,--output",
       "table (fits 80 columns), wide (everything) or json (base units, stable keys)",
       "FORMAT",
       Source::kNothing,
       {"table", "wide", "json"}},
      {"-j,--json", "the same as --output json"},
      {"--watch",
       "refresh at this interval (default: 1); into a pipe, print one JSON object per line",
       "SECONDS",
       Source::kNothing,
       {},
       "1"},
      {"--timeout", "how long to wait for a response (default: 5; ping: 1; listen: --for)",
       "SECONDS"},
      {"--no-color", "disable colour; setting NO_COLOR does the same"},
      {"-h,--help", "show help for any command"},
      {"--version", "the same as: ringroad version"},
  };
}

std::vector<Group> groups() {
  return {
      {"start",
       "Set up a cluster, on several machines or on this one.",
       {"init", "join", "invite", "leave", "deploy"}},
      {"cluster",
       "Watch the cluster; change its members and settings; back it up.",
       {"cluster", "node", "top", "config", "lb", "consensus", "raft"}},
      {"data",
       "Read and write keys, events and messages.",
       {"registry", "topic", "send", "listen"}},
      {"agents",
       "Work with jobs, and with the programs that use the cluster.",
       {"queue", "agent", "service", "app", "mcp"}},
      {"network",
       "Inspect and measure links, ports and network cards.",
       {"link", "port", "ping", "gen", "capture", "trace"}},
      {"secure",
       "Manage certificates and tokens, and read the audit log.",
       {"cert", "token", "audit"}},
      {"diagnose",
       "Find and report problems.",
       {"doctor", "support", "log", "version", "completion", "help"}},
  };
}

}  // namespace

Tree ringroad_tree() {
  Tree tree;
  tree.groups = groups();
  tree.nouns = {{"cluster", "Cluster status, membership and backups."},
                {"node", "Status and draining of a single node."},
                {"port", "The node's ports, and network cards for them."},
                {"link", "The node's links to its peers."},
                {"app", "The programs attached to the node."},
                {"lb", "How programs' requests are spread over the nodes."},
                {"config", "The node's configuration file and active configuration."},
                {"cert", "Certificate files and the certificate authority."},
                {"token", "The tokens that admit new machines."},
                {"audit", "A node's audit log, and evidence against Byzantine members."},
                {"registry", "The cluster's replicated key-value store."},
                {"service", "Registered services, and replicated ones."},
                {"topic", "Topics, which deliver events to all their followers."},
                {"queue", "Jobs that are kept until an agent acknowledges them."},
                {"agent", "Named programs on all nodes."},
                {"consensus", "The node's consensus state and log."},
                {"raft", "An alias of consensus."},
                {"completion", "Shell completion."}};
  tree.globals = global_options();
  for (const auto commands :
       {program_commands,    cluster_commands, node_commands,         drain_commands,
        may_stop_commands,   token_commands,   port_commands,         link_commands,
        app_commands,        config_commands,  authority_commands,    certificate_commands,
        join_commands,       audit_commands,   ping_commands,         message_commands,
        registry_commands,   raft_commands,    raft_log_commands,     capture_commands,
        trace_commands,      top_commands,     doctor_commands,       version_commands,
        completion_commands, balance_commands, service_commands,      replicated_commands,
        topic_commands,      queue_commands,   job_commands,          agent_commands,
        mcp_commands,        backup_commands,  cluster_data_commands, support_commands,
        help_commands}) {
    auto noun = commands();
    std::move(noun.begin(), noun.end(), std::back_inserter(tree.commands));
  }
  return tree;
}

}  // namespace ringroad::cli
