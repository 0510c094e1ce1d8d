host_tests = {
  'application': ['application_test.cc', 'lane_rings_test.cc'],
  'client': ['client_attach_test.cc', 'client_fork_test.cc', 'client_test.cc',
             'client_wait_test.cc', 'local_test.cc', 'options_test.cc'],
  'control': ['control_test.cc'],
  'hostile': ['hostile_test.cc'],
  'service': ['service_test.cc'],
  # With the sources under test: the library hides all but dist_net.h.
  'registry': ['base64_test.cc', 'registry_test.cc'] + files(
    '../../../consensus/machine/answer.cc', '../../../dataplane/client/base64.cc'),
  # With the sources under test, too.
  'local-hostile': ['local_hostile_test.cc'] + files('../../../dataplane/client/error.cc',
    '../../../dataplane/client/fork.cc', '../../../dataplane/client/local_channel.cc'),
}
foreach name, sources : host_tests
  test('host-' + name,
    executable('host-' + name + '-test', sources,
      dependencies: [delivery_dep, host_dep, client_dep, config_dep, gtest_dep, dpdk_dep]),
    suite: 'unit', protocol: 'gtest', timeout: 120)
endforeach
