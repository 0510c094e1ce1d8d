backup_file_dep = declare_dependency(dependencies: [system_dep, p256_dep],
  link_with: static_library('ringroad_backup_file', 'backup_file.cc',
    override_options: cold_options, dependencies: [system_dep, p256_dep]))
log_tool_deps = [consensus_replica_dep, backup_file_dep, p256_dep, answer_text_dep]
log_tool_lib = static_library('ringroad_log_tool',
  'backup_commands.cc', 'commands.cc', 'folder_state.cc', 'founding_commands.cc', 'report.cc',
  override_options: cold_options, dependencies: log_tool_deps)
log_tool_dep = declare_dependency(link_with: log_tool_lib, dependencies: log_tool_deps)
log_tool_exe = executable('ringroad-log', 'main.cc', dependencies: [log_tool_dep, cli11_dep],
  override_options: cold_options, install: true)
