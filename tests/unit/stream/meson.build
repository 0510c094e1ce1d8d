test('stream_subjects', executable('subjects_test', 'subjects_test.cc',
    override_options: hot_options, dependencies: [consensus_machine_dep, gtest_sim_dep]),
  suite: 'sim', protocol: 'gtest', timeout: 300)
# With an index of its own, in which mistakes can be planted.
planted_index_lib = static_library('planted_index', stream_index_sources,
  cpp_args: '-DRINGROAD_PLANTED_STREAM_BUGS', override_options: hot_options + cold_options,
  dependencies: [base_dep, absl_btree_dep])
test('stream_histories', executable('histories_test', 'histories_test.cc',
    link_whole: planted_index_lib, override_options: hot_options,
    cpp_args: '-DRINGROAD_PLANTED_STREAM_BUGS', dependencies: [consensus_machine_dep, gtest_dep]),
  suite: 'sim', protocol: 'gtest', timeout: 600)
