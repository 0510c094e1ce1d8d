# The loop that polls nodes, consensus and fabric; no DPDK.
loop_deps = [base_dep, system_dep, net_dep, absl_status_dep]
loop_lib = static_library('ringroad_loop', 'loop.cc',
  cpp_args: fast_path_arguments,
  override_options: hot_options, dependencies: loop_deps)
loop_dep = declare_dependency(link_with: loop_lib, dependencies: loop_deps)
