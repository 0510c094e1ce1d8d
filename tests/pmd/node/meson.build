node_test_deps = [dataplane_dep, eal_main_dep]
test('node', executable('node_test', 'node_test.cc',
    dependencies: node_test_deps),
  suite: 'pmd', protocol: 'gtest', timeout: 120)
test('datagrams', executable('datagrams_test', 'datagrams_test.cc', dependencies: node_test_deps),
  suite: 'pmd', protocol: 'gtest', timeout: 120)
test('node_ports', executable('node_ports_test', 'ports_test.cc', dependencies: node_test_deps),
  suite: 'pmd', protocol: 'gtest', timeout: 120)
test('node_lanes', executable('node_lanes_test', 'lanes_test.cc', 'lcores_test.cc',
    override_options: hot_options, dependencies: node_test_deps + [drivers_dep, threads_dep]),
  suite: 'pmd', protocol: 'gtest', timeout: 300)
test('control',
  executable('control_test', 'control_test.cc', dependencies: node_test_deps + [host_dep]),
  suite: 'pmd', protocol: 'gtest', timeout: 120)
