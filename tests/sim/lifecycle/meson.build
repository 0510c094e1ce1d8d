lifecycle_sim = executable('lifecycle_sim', 'lifecycle_sim.cc', 'machine.cc', 'world.cc',
  override_options: cold_options, dependencies: [replica_cluster_dep, control_core_dep, gtest_dep])
test('lifecycle_sim', lifecycle_sim, suite: 'sim', protocol: 'gtest', timeout: 300)
if not is_sanitized
  test('lifecycle_sim_long', lifecycle_sim, env: {'RINGROAD_SEEDS': '5000'},
    suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 1500)
endif
