# The consensus lcore and its end on an io lcore: they drive a node as a program's main does.
consensus_lcore_deps = [consensus_replica_dep, dataplane_dep, config_dep, drivers_dep, host_dep,
  hugepages_dep, dpdk_dep, p256_dep]
consensus_lcore_lib = static_library('ringroad_consensus_lcore',
  'consensus_answers.cc', 'consensus_endpoint.cc', 'consensus_lcore.cc', 'consensus_programs.cc',
  'consensus_start.cc', 'lcore_buffer.cc', 'outbox_between.cc', 'signatures.cc',
  override_options: hot_options, dependencies: consensus_lcore_deps)
consensus_lcore_dep = declare_dependency(link_with: consensus_lcore_lib,
  dependencies: consensus_lcore_deps)

# Hosts of consensus: of a program's nodes, and of a whole cluster.
consensus_threads_deps = [runtime_dep, consensus_lcore_dep]
consensus_threads_lib = static_library('ringroad_consensus_threads',
  'consensus_threads.cc', 'embedded_cluster.cc',
  dependencies: consensus_threads_deps)
consensus_threads_dep = declare_dependency(link_with: consensus_threads_lib,
  dependencies: consensus_threads_deps)
