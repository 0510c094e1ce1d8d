gen_tests = {
  'report': ['options_test.cc', 'pure_test.cc', 'qualify_test.cc', 'report_test.cc'],
  'role': ['role_test.cc'],  # also run under TSan
  'sink': ['traffic_sink_test.cc'],
}
foreach name, sources : gen_tests
  test('gen_' + name,
    executable('gen_' + name + '_test', sources,
      dependencies: [gen_dep, gtest_dep, gmock_dep]),
    suite: 'unit', protocol: 'gtest', timeout: 60)
endforeach
test('gen_driver',
  executable('gen_driver_test', 'application_driver_test.cc',
    dependencies: [gen_driver_dep, delivery_dep, host_dep, gtest_dep, dpdk_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 120)
