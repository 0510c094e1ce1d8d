// ringroad-log: makes the folder where a node keeps its log, and looks into it. Only `format`
// and `restore` write to a folder.
#include <csignal>
#include <iostream>

#include "consensus/log/posix_file_system.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/program.h"
#include "tools/ringroad-log/backup_commands.h"
#include "tools/ringroad-log/commands.h"
#include "tools/ringroad-log/founding_commands.h"

namespace {

using namespace ringroad::log_tool;

constexpr char kAbout[] = R"(Creates and inspects the directory that holds a node's log.

The directory contains the node's identity, log segments and snapshots. Each record has
checksums and notes how much of the log was already durable. Unreadable data after that
point is a torn tail, left by a crash and never acknowledged. Unreadable data before it
is damage, which the node repairs from its peers. On a running node, the last records
may appear torn.)";

constexpr char kEnd[] = R"(Examples:
  ringroad log format --node 1 --members 1,2,3 /var/lib/ringroad/node-1   for a new cluster
  ringroad log found --help                              the same for the Byzantine mode
  ringroad log format --node 4 --join DIR                for a node of an existing cluster
  ringroad log inspect /var/lib/ringroad/node-1          a summary of the contents
  ringroad log inspect --records --json DIR              every record, for scripts
  ringroad log verify DIR && echo intact                 check every byte for damage
  ringroad log export --from 100 --to 200 DIR | jq .     entries, one JSON object per line
  ringroad log restore --node 1 --members 1,2,3 FILE DIR   a new cluster, from a backup

Exit codes:
  0 intact   1 failed   2 wrong usage   3 no such directory, or no log in it   5 damaged)";

constexpr char kFoundEnd[] = R"(Create the founding file once, and copy it to each node:
  ringroad cert create --cluster ringroad --nodes 1-4 tls
  ringroad log found 1=tls/node-1/node.pem 2=tls/node-2/node.pem \
    3=tls/node-3/node.pem 4=tls/node-4/node.pem > founding
Then, on each node:
  ringroad log format --mode byzantine --node 1 --founding founding \
    --key tls/node-1/node.key /var/lib/ringroad/node-1
and in its configuration: "consensus": {"mode": "byzantine", "directory": ...})";

using Command = int (*)(ringroad::raft::durable::FileSystem&, const Options&, std::ostream&,
                        std::ostream&);

ringroad::args::App* add(ringroad::args::App& app, const char* name, const char* about,
                         Options& options) {
  ringroad::args::App* command = app.add_subcommand(name, about);
  command->add_option("DIRECTORY", options.folder, "one node's log directory")->required();
  return command;
}

ringroad::args::App* add_found(ringroad::args::App& app, FoundOptions& options) {
  ringroad::args::App* command = app.add_subcommand(
      "found", "prints a Byzantine cluster's founding file: its initial voters and their keys");
  command->footer(kFoundEnd);
  command->add_option("VOTER", options.voters, "NODE=FILE: its certificate or public key, in PEM")
      ->required();
  command->add_option("--cluster", options.cluster, "the value of /cluster/name")
      ->capture_default_str();
  command->add_option("--id", options.id, "32 hexadecimal digits (default: random)");
  command
      ->add_option("--checkpoint-kb", options.checkpoint_kb,
                   "minimum KiB written between two snapshots (default: 16384)")
      ->check(ringroad::args::range(4u, 131'072u));
  return command;
}

void add_node_options(ringroad::args::App* command, FormatOptions& options) {
  const auto node_ids = ringroad::args::range(1u, 64u);
  command
      ->add_option("DIRECTORY", options.folder, "the log directory; created if it does not exist")
      ->required();
  command->add_option("--node", options.node, "the node's id: 1 to 64")
      ->required()
      ->check(node_ids);
  command
      ->add_option("--members", options.members,
                   "raft: the initial members, such as 1,2,3; must be the same on all nodes")
      ->delimiter(',')
      ->check(node_ids);
  command->add_option(
      "--cluster", options.cluster,
      "the value of /cluster/name (default: ringroad, or the name in the founding file)");
}

ringroad::args::App* add_restore(ringroad::args::App& app, Options& options, FormatOptions& node) {
  ringroad::args::App* command = app.add_subcommand(
      "restore", "like format, but the new cluster starts with the data of a backup");
  command->footer("Checks the whole file first. Restore the same file for each of --members.");
  command->add_option("FILE", options.file, "from ringroad cluster backup, or ringroad log backup")
      ->required();
  add_node_options(command, node);
  command->add_flag("--json", options.is_json, "print one JSON object");
  return command;
}

ringroad::args::App* add_backup(ringroad::args::App& app, Options& options) {
  ringroad::args::App* command =
      add(app, "backup", "saves all keys and streams of a stopped node to a file", options);
  command->footer(
      "For a cluster that has permanently lost its majority; else use ringroad cluster backup.\n"
      "Exit code 5 means that the file is usable, but lacks the reported entries.");
  command->add_option("FILE", options.file, "the output file; replaced once the backup is complete")
      ->required();
  command->add_flag("--json", options.is_json, "print one JSON object");
  return command;
}

ringroad::args::App* add_format(ringroad::args::App& app, FormatOptions& options) {
  ringroad::args::App* command = app.add_subcommand(
      "format", "creates the log of a new node; fails if the directory already has one");
  add_node_options(command, options);
  command->add_flag("--join", options.joins,
                    "raft: instead of --members, for a node that joins an existing cluster");
  command->add_option("--mode", options.mode, "the value of /consensus/mode")
      ->capture_default_str()
      ->check(ringroad::args::one_of({"raft", "byzantine"}));
  command->add_option("--founding", options.founding,
                      "byzantine: the file that ringroad log found printed");
  command->add_option("--key", options.key,
                      "byzantine: the node's private key, node.key; copied into the directory");
  return command;
}

int run(Command command, const Options& options) {
  using ringroad::raft::durable::PosixFileSystem;
  // A backup takes the writer's lock, so that no node changes the folder meanwhile.
  const auto files = command == back_up ? PosixFileSystem::open_for_writing(options.folder)
                                        : PosixFileSystem::open_folder(options.folder);
  if (!files.ok()) return fail(files.status(), std::cerr);
  const int code = command(**files, options, std::cout, std::cerr);
  std::cout.flush();
  return code;
}

int run_command_line(int argc, char** argv) {
  Options options;
  ringroad::args::App app{kAbout, "ringroad log"};
  app.footer(kEnd);
  app.require_subcommand(1);
  ringroad::args::App* inspect_command = add(
      app, "inspect", "shows the identity, hard state, entries, segments and snapshot", options);
  inspect_command->add_flag("--json", options.is_json, "print one JSON object");
  inspect_command->add_flag("--records", options.with_records, "also list each record");
  ringroad::args::App* verify_command =
      add(app, "verify", "reads every byte; reports the file, offset and entries of any damage",
          options);
  verify_command->add_flag("--json", options.is_json, "print one JSON object");
  ringroad::args::App* export_command =
      add(app, "export", "prints entries and damaged ranges as JSON lines, payloads in base64",
          options);
  export_command->add_option("--from", options.from, "the first index");
  export_command->add_option("--to", options.to, "the last index");
  FormatOptions format_options;
  const ringroad::args::App* format_command = add_format(app, format_options);
  const ringroad::args::App* backup_command = add_backup(app, options);
  const ringroad::args::App* restore_command = add_restore(app, options, format_options);
  FoundOptions found_options;
  const ringroad::args::App* found_command = add_found(app, found_options);
  if (const auto code = ringroad::parse_command_line(app, argc, argv)) return *code;
  if (format_command->parsed()) return format(format_options, std::cout, std::cerr);
  if (found_command->parsed()) return found(found_options, std::cout, std::cerr);
  if (restore_command->parsed()) return restore(options, format_options, std::cout, std::cerr);
  if (backup_command->parsed()) return run(back_up, options);
  if (inspect_command->parsed()) return run(inspect, options);
  if (verify_command->parsed()) return run(verify, options);
  return run(export_entries, options);
}

}  // namespace

int main(int argc, char** argv) { return ringroad::run_main(argc, argv, run_command_line); }
