# What programs need of the system they run on. No DPDK.
system_lib = static_library('ringroad_system',
  'advice.cc', 'affinity.cc', 'file.cc', 'loop_clock.cc', 'open_file.cc', 'program.cc',
  'quantity.cc', 'seats.cc', 'secret_memory.cc', 'text.cc', 'typed_words.cc', 'unix_listener.cc',
  'unix_socket.cc',
  include_directories: root_inc, dependencies: [base_dep, absl_status_dep, absl_time_dep])
system_dep = declare_dependency(link_with: system_lib, dependencies: [base_dep, absl_status_dep])

# Apart, so that only services link libsystemd.
service_notifier_lib = static_library('ringroad_service_notifier', 'service_notifier.cc',
  dependencies: [base_dep, systemd_dep])
service_notifier_dep = declare_dependency(link_with: service_notifier_lib,
  dependencies: [base_dep, systemd_dep])

# The only unit that compiles CLI11. A command line is parsed once, so its speed does not matter.
cli11_dep = declare_dependency(dependencies: system_dep,
  link_with: static_library('ringroad_command_line', 'command_line.cc',
    override_options: cold_options,
    dependencies: [system_dep, dependency('CLI11', include_type: 'system')]))
