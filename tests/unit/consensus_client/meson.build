test('consensus-client',
  executable('consensus-client-test', 'registry_client_test.cc', 'registry_words_test.cc',
    'job_timeout_test.cc',
    link_with: registry_client_lib, dependencies: [consensus_machine_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 120)
