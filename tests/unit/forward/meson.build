test('forward',
  executable('forward-test', 'forward_test.cc', dependencies: [consensus_forward_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 120)
