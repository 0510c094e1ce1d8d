port_test = executable('port_test', 'port_test.cc', 'kernel_port_test.cc',
  'lost_interface_test.cc',
  dependencies: [drivers_dep, gtest_dep])
test('port_test', port_test, suite: 'pmd', protocol: 'gtest', timeout: 180,
  is_parallel: false, priority: -1)
test('port_test_huge', port_test, args: ['--huge'], suite: 'pmd', protocol: 'gtest', timeout: 180,
  is_parallel: false, priority: -1)
vhost_test = executable('vhost_test', 'vhost_test.cc',
  dependencies: [drivers_dep, gtest_dep])
test('vhost_test', vhost_test, suite: 'pmd', protocol: 'gtest', timeout: 180, priority: 1)
# Links come and go alike on either memory, and mostly wait for DPDK's timer of a second.
test('vhost_test_huge', vhost_test, args: ['--huge', '--gtest_filter=*Carries*:*UnderLoad*'],
  suite: 'pmd', protocol: 'gtest', timeout: 180,
  is_parallel: false, priority: -1)
test('device_test', executable('device_test', 'device_test.cc', 'server_card_test.cc',
    'card_reader_test.cc',
    cpp_args: '-DALLOW_EXPERIMENTAL_API',  # rte_dev_event_callback_process
    dependencies: [drivers_dep, gtest_dep]),
  suite: 'pmd', protocol: 'gtest', timeout: 180)
test('bond_test', executable('bond_test', 'bond_test.cc',
    cpp_args: '-DALLOW_EXPERIMENTAL_API',  # rte_eth_fec_set
    dependencies: [drivers_dep, gtest_dep, cxx.find_library('rte_net_ring')]),
  suite: 'pmd', protocol: 'gtest', timeout: 180)
