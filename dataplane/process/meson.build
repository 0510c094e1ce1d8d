# A node, its end of the channel to the control process, and the slow thread's changes of it.
node_changes_lib = static_library('ringroad_node_changes',
  'control_commands.cc', 'control_endpoint.cc', 'node_changes.cc',
  override_options: hot_options, link_with: lanes_lib, dependencies: node_deps)
dataplane_dep = declare_dependency(link_with: [node_changes_lib, lanes_lib, node_lib],
  dependencies: [node_deps, report_dep])

# A node with everything around it.
runtime_lib = static_library('ringroad_runtime', 'runtime.cc', 'runtime_plan.cc',
  dependencies: [dataplane_dep, config_dep, drivers_dep, host_dep, hugepages_dep, threads_dep])
runtime_dep = declare_dependency(link_with: runtime_lib,
  dependencies: [dataplane_dep, config_dep, drivers_dep, host_dep, hugepages_dep, threads_dep])
