fabric_dependencies = [loop_dep, base_dep, system_dep, net_dep, memif_dep, config_dep, json_dep,
  absl_status_dep, answer_text_dep]
fabric_lib = static_library('ringroad_fabric',
  'capture.cc', 'fabric.cc', 'faults.cc', 'memif_port.cc', 'polled_fabric.cc', 'switch_table.cc',
  dependencies: fabric_dependencies)
fabric_commands_lib = static_library('ringroad_fabric_commands',
  'commands.cc', 'control_client.cc', 'control_server.cc', 'fault_words.cc', 'report.cc',
  'words.cc',
  override_options: cold_options, dependencies: fabric_dependencies)
fabric_dep = declare_dependency(link_with: [fabric_lib, fabric_commands_lib],
  dependencies: fabric_dependencies)

fabric_exe = executable('ringroad-fabric', 'main.cc',
  override_options: cold_options, dependencies: [fabric_dep, cli11_dep],
  install: true)
