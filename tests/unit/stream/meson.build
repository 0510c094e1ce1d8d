test('stream_subjects', executable('subjects_test', 'subjects_test.cc', 'previous_level_test.cc',
    'erasure_test.cc', 'bounds_test.cc',
    override_options: hot_options, dependencies: [replica_cluster_dep, gtest_sim_dep]),
  suite: 'sim', protocol: 'gtest', timeout: 300)
test('stream_histories', executable('histories_test', 'histories_test.cc',
    override_options: hot_options, dependencies: [consensus_machine_dep, gtest_dep]),
  suite: 'sim', protocol: 'gtest', timeout: 600)

# A second state machine, in which bugs can be planted.
planted_machine_lib = static_library('planted_machine', consensus_machine_sources,
  cpp_args: '-DRINGROAD_PLANTED_STREAM_BUGS', override_options: hot_options + cold_options,
  dependencies: [base_dep, absl_btree_dep])
# The linker may still take the ordinary one, for a template that only that one instantiates.
planted_link_args = ['-Wl,--allow-multiple-definition']
test('stream_histories_planted', executable('planted_histories_test', 'histories_test.cc',
    link_whole: planted_machine_lib, link_args: planted_link_args, override_options: hot_options,
    cpp_args: '-DRINGROAD_PLANTED_STREAM_BUGS', dependencies: [consensus_machine_dep, gtest_dep]),
  suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 600)
