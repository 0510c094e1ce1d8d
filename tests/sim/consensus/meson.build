consensus_world_sources = files('clients.cc', 'direct_network.cc', 'disk.cc', 'disk_files.cc',
  'durable_log.cc', 'explain.cc', 'invariants.cc', 'lease_edges.cc', 'link_network.cc',
  'liveness.cc', 'meetings.cc', 'membership.cc', 'node.cc', 'node_passes.cc', 'node_requests.cc',
  'node_writer.cc', 'operations.cc', 'runner.cc', 'scenario.cc', 'situations.cc', 'tally.cc',
  'troubles.cc', 'world.cc')
consensus_world_deps = [consensus_replica_dep, core_dep, kernels_dep, history_dep]
consensus_world_lib = static_library('consensus_world', consensus_world_sources,
  dependencies: consensus_world_deps, override_options: hot_options)
consensus_paths = executable('consensus_paths', 'paths_test.cc', link_with: consensus_world_lib,
  dependencies: [consensus_world_deps, gtest_sim_dep])
test('consensus_world_test', executable('consensus_world_test', 'world_test.cc',
    link_with: consensus_world_lib, dependencies: [consensus_world_deps, gtest_sim_dep]),
  suite: 'sim', protocol: 'gtest', timeout: 300)
test('consensus_paths', consensus_paths, suite: 'sim', protocol: 'gtest', timeout: 300)
if not is_sanitized
  test('consensus_paths_long', consensus_paths, env: {'RINGROAD_SEEDS': '300'},
    suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 1500)
endif
consensus_programs = {}
foreach name : ['consensus_sim', 'large_clusters', 'partition_sweep']
  consensus_programs += {name: executable(name, name + '.cc', link_with: consensus_world_lib,
    override_options: hot_options, dependencies: [consensus_world_deps, cli11_dep])}
endforeach

# The same sources with planted bugs (consensus/core/planted.h): a second compilation, so many files
# at once, and only where its test runs.
planted_options = {
  'cpp_args': ['-DRINGROAD_PLANTED_BUGS'],
  'override_options': ['unity=on'],
  'build_by_default': not is_sanitized,
}
planted_deps = [base_dep, absl_status_dep, core_dep, kernels_dep, history_dep, cli11_dep,
  consensus_machine_dep, lz4_dep, isal_dep, threads_dep]
planted_lib = static_library('planted_consensus', consensus_core_sources, consensus_log_sources,
  consensus_stream_sources, consensus_replica_sources, consensus_world_sources,
  link_with: needed_right_lib, dependencies: planted_deps, kwargs: planted_options)
planted_bugs = executable('planted_bugs', 'planted_bugs.cc', link_with: planted_lib,
  dependencies: planted_deps, kwargs: planted_options)
