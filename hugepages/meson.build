hugepages_lib = static_library('hugepages',
  'control_group.cc',
  'cpu_plan.cc',
  'disk_interrupts.cc',
  'eal.cc',
  'heap_guard.cc',
  'memory.cc',
  'memory_budget.cc',
  'memory_plan.cc',
  'mempool.cc',
  'topology.cc',
  override_options: cold_options,
  dependencies: [base_dep, system_dep, dpdk_dep, hwloc_dep, numa_dep, absl_status_dep],
)
hugepages_dep = declare_dependency(
  link_with: hugepages_lib,
  include_directories: root_inc,
  dependencies: [base_dep, system_dep, dpdk_dep, hwloc_dep, numa_dep, absl_status_dep],
)

# For programs whose state is large. Sanitizers bring an allocator of their own.
heap_dep = get_option('sanitize') == 'none' ? declare_dependency(
  sources: files('heap.cc'), dependencies: dependency('jemalloc')) : declare_dependency()
