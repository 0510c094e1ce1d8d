balanced_cluster_dep = declare_dependency(dependencies: [control_core_dep, core_dep],
  link_with: static_library('balanced_cluster', 'cluster.cc', override_options: hot_options,
    dependencies: [control_core_dep, core_dep]))
balance_sim = executable('balance_sim', 'balance_sim.cc', 'plot.cc', 'scenarios.cc', 'services.cc',
  'world.cc', override_options: hot_options, dependencies: [balanced_cluster_dep, cli11_dep])
