test('replica', executable('replica_test', 'replica_cluster.cc', 'replica_disk_test.cc',
    'replica_members_test.cc', 'replica_programs_test.cc',
    'replica_readings_test.cc', 'replica_snapshots_test.cc',
    'replica_test.cc', 'vitals_test.cc', 'watches_test.cc', 'byzantine_test.cc',
    override_options: hot_options,
    dependencies: [consensus_replica_dep, memory_files_dep, gtest_dep, gmock_dep]),
  suite: 'sim', protocol: 'gtest', timeout: 120)
