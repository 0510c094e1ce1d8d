link_sim = executable('link_sim', 'link_sim.cc', 'link_world.cc', '../operator_new.cc',
  override_options: hot_options,
  dependencies: [core_dep, kernels_dep, aead_dep, absl_container_dep, cli11_dep])
foreach name : ['bottleneck', 'goodput', 'path_rate', 'path_size', 'slow_receivers']
  test('link_' + name, executable('link_' + name + '_test', name + '_test.cc',
      cpp_args: slow_build, dependencies: [core_dep, kernels_dep, gtest_sim_dep]),
    suite: 'sim', protocol: 'gtest', timeout: 300)
endforeach
sealed_sim = executable('sealed_sim', 'sealed_sim.cc', override_options: hot_options,
  dependencies: [core_dep, kernels_dep, aead_dep, absl_container_dep, cli11_dep])
