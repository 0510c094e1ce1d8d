flow_lib = static_library('ringroad_flow', 'receive_ledger.cc', 'receive_schedule.cc',
  'send_ledger.cc', 'send_notes.cc',
  cpp_args: fast_path_arguments,
  override_options: hot_options, dependencies: [base_dep])
flow_dep = declare_dependency(link_with: flow_lib, dependencies: [base_dep])
