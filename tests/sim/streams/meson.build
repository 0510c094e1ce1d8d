streams_sim_sources = files('ledger.cc', 'streams_sim.cc', 'world.cc')
streams_sim_deps = [replica_cluster_dep, gtest_dep]
test('streams_sim', executable('streams_sim', streams_sim_sources, override_options: hot_options,
    dependencies: streams_sim_deps),
  suite: 'sim', protocol: 'gtest', timeout: 300)
test('streams_paths', executable('streams_paths', 'paths_test.cc', override_options: hot_options,
    dependencies: streams_sim_deps),
  suite: 'sim', protocol: 'gtest', timeout: 300)

if not is_sanitized
  # With a state machine and a store of its own, in which bugs can be planted.
  planted_streams_sim = executable('planted_streams_sim', streams_sim_sources,
    link_whole: [planted_machine_lib, static_library('planted_streams', consensus_stream_sources,
      cpp_args: '-DRINGROAD_PLANTED_STREAM_BUGS', dependencies: consensus_stream_deps)],
    link_args: planted_link_args,
    cpp_args: '-DRINGROAD_PLANTED_STREAM_BUGS', dependencies: streams_sim_deps)
  test('streams_sim_long', planted_streams_sim, env: {'RINGROAD_SEEDS': '2000'},
    suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 1500)
endif
