# The counters of a node, as metrics and in words. For programs that have no node, too.
report_lib = static_library('ringroad_report', 'drops.cc', 'node_metrics.cc', 'node_report.cc',
  override_options: cold_options, dependencies: [base_dep, core_dep, net_dep, absl_status_dep])
report_dep = declare_dependency(link_with: report_lib,
  dependencies: [base_dep, core_dep, net_dep, absl_status_dep])

# The endpoints of a node. Pure.
delivery_lib = static_library('ringroad_delivery', 'bindings.cc', 'delivery.cc', 'router.cc',
  cpp_args: fast_path_arguments,
  override_options: hot_options, dependencies: [base_dep, core_dep, flow_dep])
delivery_dep = declare_dependency(link_with: delivery_lib,
  dependencies: [base_dep, core_dep, flow_dep])

# The node; nothing of the machine.
node_deps = [loop_dep, delivery_dep, aead_dep, kernels_dep, host_dep, net_dep, dpdk_dep,
  absl_status_dep]
node_sources = files('node.cc', 'node_loop.cc', 'node_paths.cc', 'node_trace.cc', 'node_wire.cc')
node_lib = static_library('ringroad_node', node_sources,
  cpp_args: fast_path_arguments,
  override_options: hot_options, dependencies: node_deps)
