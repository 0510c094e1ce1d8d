services_sim = executable('services_sim', 'chaos_test.cc', 'service_test.cc', 'world.cc',
  link_with: service_core_lib, override_options: hot_options,
  dependencies: [replica_cluster_dep, gtest_dep])
test('services_sim', services_sim, suite: 'sim', protocol: 'gtest', timeout: 600)
if not is_sanitized
  test('services_sim_long', services_sim, args: '--gtest_filter=ServiceChaos.*',
    env: {'RINGROAD_SEEDS': '300'}, suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 1500)
endif
