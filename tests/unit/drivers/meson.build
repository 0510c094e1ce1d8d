# memif without DPDK: two interfaces, or one and a scripted peer, in one process.
foreach name : ['memif_transfer_test', 'memif_connect_test', 'memif_hostile_slave_test',
                'memif_hostile_master_test', 'memif_doorbell_test']
  test(name,
    executable(name, name + '.cc',
      dependencies: [memif_dep, kernels_dep, gtest_dep, absl_status_dep]),
    suite: 'unit', protocol: 'gtest', timeout: 120)
endforeach

test('card', executable('card_test', 'card_test.cc', 'card_checks_test.cc',
    'interrupt_trust_test.cc',
    dependencies: [cards_dep, gtest_dep, gmock_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
test('vhost_socket',
  executable('vhost_socket_test', 'vhost_socket_test.cc', dependencies: [cards_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
