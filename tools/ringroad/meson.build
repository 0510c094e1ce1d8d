# Everything but main is a library, so that tests drive it without a process.
cli_dependencies = [base_dep, net_dep, cards_dep, config_dep, json_dep, answer_text_dep,
  threads_dep, edit_dep, hugepages_dep, kernels_dep, control_shared_dep, pcap_dep,
  consensus_byzantine_dep, p256_dep, backup_file_dep]
version_argument = '-DRINGROAD_VERSION="' + meson.project_version() + '"'
cli_lib = static_library('ringroad_cli',
  'attachment.cc', 'capture_line.cc', 'capture_sink.cc', 'card_binding.cc', 'complete.cc',
  'consensus.cc', 'evidence.cc', 'exit_code.cc', 'filter_text.cc', 'help.cc', 'input.cc',
  'card_list.cc', 'card_records.cc', 'interrupts.cc',
  'trace_table.cc', 'local_transport.cc', 'manual.cc', 'output.cc', 'parse.cc', 'pcapng.cc',
  'registry_backup.cc', 'remote_transport.cc', 'round_trips.cc', 'rpc_connection.cc', 'run.cc',
  'screen.cc', 'session.cc', 'shell.cc', 'slots.cc', 'tar.cc', 'target.cc', 'top_frame.cc',
  'transport.cc', 'tree.cc', 'view.cc', 'agent_run.cc', 'entries.cc', 'streams.cc',
  'commands/agent.cc', 'commands/job.cc', 'commands/queue.cc', 'commands/topic.cc',
  'job_process.cc',
  'commands/app.cc', 'commands/audit.cc', 'commands/authority.cc', 'commands/backup.cc',
  'commands/balance.cc', 'commands/capture.cc', 'commands/certificate.cc', 'commands/cluster.cc',
  'commands/completion.cc', 'commands/config.cc', 'commands/doctor.cc', 'commands/drain.cc',
  'commands/join.cc', 'commands/link.cc', 'commands/message.cc', 'commands/node.cc',
  'commands/people.cc', 'commands/ping.cc', 'commands/port.cc', 'commands/raft.cc',
  'commands/raft_log.cc', 'commands/registry.cc', 'commands/service.cc', 'commands/support.cc',
  'commands/top.cc', 'commands/trace.cc', 'commands/tree_table.cc', 'commands/version.cc',
  'doctor/certificate.cc', 'doctor/clock.cc', 'doctor/cpu.cc', 'doctor/doctor.cc',
  'doctor/kernels.cc', 'doctor/leaks.cc', 'doctor/limits.cc', 'doctor/machine.cc',
  'doctor/memory.cc', 'doctor/node.cc', 'doctor/port.cc', 'doctor/sockets.cc', 'doctor/storage.cc',
  'doctor/port_state.cc', 'commands/cluster_data.cc',
  cpp_args: version_argument,
  override_options: large_options, dependencies: cli_dependencies)
# Apart, since only this needs asio.
mcp_lib = static_library('ringroad_mcp',
  'mcp/admission.cc', 'mcp/command.cc', 'mcp/http.cc', 'mcp/job_tools.cc',
  'mcp/jobs.cc', 'mcp/mailbox.cc',
  'mcp/member.cc', 'mcp/notes.cc', 'mcp/protocol.cc', 'mcp/quoter.cc', 'mcp/resources.cc',
  'mcp/server.cc', 'mcp/standard_streams.cc', 'mcp/tool.cc', 'mcp/tools.cc', 'mcp/topics.cc',
  cpp_args: [coroutine_args, version_argument], override_options: cold_options,
  dependencies: cli_dependencies)
cli_dep = declare_dependency(link_with: [cli_lib, mcp_lib, agent_lib],
  dependencies: cli_dependencies)

ringroad_exe = executable('ringroad', 'main.cc', dependencies: cli_dep,
  override_options: cold_options, install: true)

# What is made from the tree of commands.
custom_target('ringroad_manual', output: 'man1', command: [ringroad_exe, 'man', '@OUTPUT@'],
  install: true, install_dir: get_option('mandir'))
custom_target('ringroad_completion', output: 'ringroad.bash', capture: true,
  command: [ringroad_exe, 'completion', 'bash'],
  install: true, install_dir: get_option('datadir') / 'bash-completion/completions')
