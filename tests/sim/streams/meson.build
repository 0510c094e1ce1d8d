# With an index and a store of its own, in which faults can be planted.
streams_sim = executable('streams_sim', 'ledger.cc', 'streams_sim.cc', 'world.cc',
  '../../unit/replica/replica_cluster.cc',
  link_whole: [planted_index_lib, static_library('planted_streams', consensus_stream_sources,
    cpp_args: '-DRINGROAD_PLANTED_STREAM_BUGS', override_options: hot_options,
    dependencies: consensus_stream_deps)],
  cpp_args: '-DRINGROAD_PLANTED_STREAM_BUGS', override_options: hot_options,
  dependencies: [consensus_replica_dep, memory_files_dep, gtest_dep])
test('streams_sim', streams_sim, suite: 'sim', protocol: 'gtest', timeout: 300)
if not is_sanitized
  test('streams_sim_long', streams_sim, env: {'RINGROAD_SEEDS': '2000'},
    suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 1500)
endif
