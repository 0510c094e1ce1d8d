test('machine', executable('machine_test', 'model_test.cc', 'readings_test.cc',
    'snapshot_queue_test.cc', 'watch_test.cc',
    override_options: hot_options,
    dependencies: [consensus_machine_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
