test('stream', executable('stream_test', 'index_test.cc', 'cluster_test.cc',
    '../replica/replica_cluster.cc',
    dependencies: [consensus_replica_dep, memory_files_dep, gtest_dep, gmock_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 120)
