test('byzantine', executable('byzantine_test', 'founding_test.cc', 'p256_test.cc',
    'simplex_test.cc', 'skip_test.cc', 'values_test.cc',
    dependencies: [consensus_byzantine_dep, p256_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
