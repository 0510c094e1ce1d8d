link_sim = executable('link_sim', 'link_sim.cc', 'link_world.cc', 'scenario.cc',
  '../operator_new.cc',
  override_options: hot_options,
  dependencies: [core_dep, kernels_dep, aead_dep, absl_container_dep, cli11_dep])
link_tests = {}
link_sources = []
foreach name : ['bottleneck', 'bulk_queue', 'busy_hosts', 'goodput', 'path_rate', 'path_size',
                'paths', 'shared_ring']
  link_tests += {'link_' + name: files(name + '_test.cc')}
  link_sources += name + '_test.cc'
endforeach
link_test = executable('link_test', link_sources, cpp_args: slow_build,
  dependencies: [core_dep, kernels_dep, gtest_sim_dep])
foreach name, source : link_tests
  test(name, link_test, args: source, suite: 'sim', protocol: 'gtest', timeout: 300)
endforeach
test('link_paths_long', link_test, args: link_tests['link_paths'], env: {'RINGROAD_SEEDS': '600'},
  suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 1500)
sealed_sim = executable('sealed_sim', 'sealed_sim.cc', override_options: hot_options,
  dependencies: [core_dep, kernels_dep, aead_dep, absl_container_dep, cli11_dep])
flow_tests = {'flow_random': files('flow_random_test.cc'),
  'flow_shares': files('flow_shares_test.cc')}
flow_test = executable('flow_test', 'flow_random_test.cc', 'flow_shares_test.cc',
  cpp_args: slow_build, override_options: hot_options, link_with: receive_ring_lib,
  dependencies: [core_dep, delivery_dep, kernels_dep, absl_status_dep, gtest_sim_dep])
foreach name, source : flow_tests
  test(name, flow_test, args: source, suite: 'sim', protocol: 'gtest', timeout: 300)
endforeach
test('flow_random_long', flow_test, args: flow_tests['flow_random'],
  env: {'RINGROAD_SEEDS': '5000'}, suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 3000)
