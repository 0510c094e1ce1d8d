test('hugepages', executable('hugepages_test',
    'cpu_plan_test.cc', 'disk_interrupts_test.cc', 'memory_test.cc', 'topology_test.cc',
    dependencies: [hugepages_dep, core_dep, kernels_dep, aead_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 30)

test('eal', executable('eal_test', 'eal_test.cc', dependencies: [hugepages_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)

test('reserve', executable('reserve_test', 'reserve_test.cc',
    dependencies: [hugepages_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
