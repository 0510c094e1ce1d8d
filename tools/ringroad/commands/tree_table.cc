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
       "whom to ask: a node's id, its control process's socket, or HOST:PORT of another "
       "machine; default $RINGROAD_NODE, else the one on this machine",
       "N|SOCKET", Source::kNode},
      {"--identity",
       "who asks another machine: a folder with ca.pem, NAME.pem and NAME.key; default "
       "$RINGROAD_IDENTITY",
       "DIR", Source::kFile},
      {"-o,--output",
       "table (fits 80 columns), wide (everything) or json (base units, stable keys)",
       "FORMAT",
       Source::kNothing,
       {"table", "wide", "json"}},
      {"-j,--json", "the same as --output json"},
      {"--watch",
       "again and again, each second unless said; into a pipe: a JSON object a line",
       "SECONDS",
       Source::kNothing,
       {},
       "1"},
      {"--timeout", "how long to wait for an answer (5; ping: 1; listen: --for)", "SECONDS"},
      {"--no-color", "no colour on a terminal either; NO_COLOR in the environment does the same"},
      {"-h,--help", "this text; of any command"},
      {"--version", "the same as: ringroad version"},
  };
}

}  // namespace

Tree ringroad_tree() {
  Tree tree;
  tree.nouns = {
      {"cluster", "All the nodes."},
      {"node", "The node that is asked, or one to be taken down."},
      {"port", "The node's ports, and network cards for them."},
      {"link", "The node's links to its peers."},
      {"app", "The programs attached to the node."},
      {"lb", "How programs' requests are spread over the nodes."},
      {"config", "The node's configuration, in its file and in force."},
      {"cert", "Certificates of nodes, in files."},
      {"audit", "What a node's control process did and was told, and which members lied."},
      {"registry", "The keys and values that the cluster agrees on."},
      {"service", "The services that programs offer."},
      {"topic", "Events for all who follow them."},
      {"queue", "Jobs that are kept until an agent acknowledges them."},
      {"agent", "The programs with a name, on all nodes."},
      {"consensus", "The node's part in consensus."},
      {"raft", "The same as consensus."},
      {"completion", "Completion for shells."}};
  tree.globals = global_options();
  for (const auto commands :
       {cluster_commands,     node_commands,       drain_commands,        port_commands,
        link_commands,        app_commands,        config_commands,       authority_commands,
        certificate_commands, join_commands,       audit_commands,        ping_commands,
        message_commands,     registry_commands,   raft_commands,         raft_log_commands,
        capture_commands,     trace_commands,      top_commands,          doctor_commands,
        version_commands,     completion_commands, balance_commands,      service_commands,
        topic_commands,       queue_commands,      job_commands,          agent_commands,
        mcp_commands,         backup_commands,     cluster_data_commands, support_commands}) {
    auto noun = commands();
    std::move(noun.begin(), noun.end(), std::back_inserter(tree.commands));
  }
  return tree;
}

}  // namespace ringroad::cli
