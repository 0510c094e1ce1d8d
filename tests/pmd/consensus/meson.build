test('embedded_cluster', executable('embedded_cluster_test', 'embedded_cluster_test.cc',
    dependencies: [consensus_lcore_dep, gen_consensus_dep, eal_main_dep]),
  suite: 'pmd', protocol: 'gtest', timeout: 300, is_parallel: false)
