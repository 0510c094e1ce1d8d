test('consensus', executable('consensus_test', 'codec_test.cc', 'conf_change_test.cc',
    'configuration_test.cc', 'log_test.cc', 'progress_test.cc', 'quorum_test.cc',
    'raft_membership_test.cc', 'raft_reads_test.cc', 'raft_rules_test.cc',
    'raft_slow_machine_test.cc', 'raft_snapshots_test.cc', 'raft_terms_test.cc',
    'tracker_test.cc', 'zones_test.cc',
    override_options: hot_options,
    dependencies: [consensus_core_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
