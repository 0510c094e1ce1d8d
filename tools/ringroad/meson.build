# Everything but main is a library, so that tests drive it without a process.
cli_lib = static_library('ringroad_cli', mcp_sources,
  'rpc/attachment.cc', 'formats/capture_line.cc', 'formats/capture_sink.cc',
  'cards/card_binding.cc', 'terminal/complete.cc', 'rpc/consensus.cc', 'formats/evidence.cc',
  'exit_code.cc', 'formats/filter_text.cc', 'terminal/help.cc', 'terminal/input.cc',
  'cards/bond_binding.cc', 'cards/rebinding.cc',
  'cards/card_list.cc', 'cards/card_records.cc', 'terminal/interrupts.cc', 'formats/trace_table.cc',
  'rpc/local_transport.cc', 'terminal/manual.cc', 'terminal/output.cc', 'parse.cc',
  'formats/pcapng.cc', 'formats/registry_backup.cc', 'rpc/remote_transport.cc',
  'formats/round_trips.cc', 'rpc/rpc_connection.cc', 'run.cc', 'terminal/screen.cc', 'session.cc',
  'terminal/shell.cc', 'formats/slots.cc', 'formats/tar.cc', 'rpc/target.cc',
  'terminal/top_frame.cc', 'rpc/transport.cc', 'tree.cc', 'terminal/view.cc', 'agents/agent_run.cc',
  'agents/entries.cc', 'agents/streams.cc', 'commands/agent.cc', 'commands/job.cc',
  'commands/queue.cc', 'commands/topic.cc', 'agents/job_process.cc', 'commands/app.cc',
  'commands/audit.cc', 'commands/authority.cc', 'commands/backup.cc', 'commands/balance.cc',
  'commands/capture.cc', 'commands/certificate.cc', 'commands/cluster.cc', 'commands/completion.cc',
  'commands/config.cc', 'commands/doctor.cc', 'commands/drain.cc', 'commands/may_stop.cc',
  'commands/token.cc', 'commands/join.cc',
  'commands/link.cc', 'commands/message.cc', 'commands/node.cc', 'commands/people.cc',
  'commands/ping.cc', 'commands/port.cc', 'commands/raft.cc', 'commands/raft_log.cc',
  'commands/registry.cc', 'commands/service.cc', 'commands/support.cc', 'commands/top.cc',
  'commands/trace.cc', 'commands/tree_table.cc', 'commands/version.cc', 'doctor/certificate.cc',
  'doctor/address.cc',
  'doctor/clock.cc', 'doctor/cpu.cc', 'doctor/doctor.cc', 'doctor/kernels.cc', 'doctor/leaks.cc',
  'doctor/limits.cc', 'doctor/machine.cc', 'doctor/memory.cc', 'doctor/node.cc', 'doctor/port.cc',
  'doctor/sockets.cc', 'doctor/storage.cc', 'doctor/port_state.cc', 'commands/cluster_data.cc',
  'agents/job_results.cc', 'agents/queue_settings.cc', 'commands/help.cc', 'commands/program.cc',
  'terminal/other_program.cc', 'commands/replicated.cc',
  cpp_args: [coroutine_args, version_argument],
  override_options: cold_options, dependencies: cli_dependencies)
cli_dep = declare_dependency(link_with: [cli_lib, agent_lib, service_lib],
  dependencies: cli_dependencies)

ringroad_exe = executable('ringroad', 'main.cc', dependencies: cli_dep,
  override_options: cold_options, install: true)

# What is made from the tree of commands.
custom_target('ringroad_manual', output: 'man1', command: [ringroad_exe, 'man', '@OUTPUT@'],
  install: true, install_dir: get_option('mandir'))
custom_target('ringroad_completion', output: 'ringroad.bash', capture: true,
  command: [ringroad_exe, 'completion', 'bash'],
  install: true, install_dir: get_option('datadir') / 'bash-completion/completions')
