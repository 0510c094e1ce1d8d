test('liar', executable('liar_test', 'liar_test.cc', dependencies: [liar_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
