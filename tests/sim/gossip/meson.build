gossip_world_lib = static_library('gossip_world', 'world.cc',
  override_options: hot_options,
  dependencies: [control_core_dep])
test('gossip_world', executable('gossip_world_test', 'world_test.cc', cpp_args: slow_build,
    link_with: gossip_world_lib, dependencies: [control_core_dep, gtest_sim_dep]),
  suite: 'sim', protocol: 'gtest', timeout: 600)
gossip_sim = executable('gossip_sim', 'gossip_sim.cc', link_with: gossip_world_lib,
  override_options: hot_options, dependencies: [control_core_dep, cli11_dep])
