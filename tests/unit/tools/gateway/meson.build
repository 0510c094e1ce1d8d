test('gateway', executable('gateway_test', 'broker_test.cc', 'peers_test.cc',
    override_options: cold_options, dependencies: [gateway_core_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
