balance_sim = executable('balance_sim', 'balance_sim.cc', 'plot.cc', 'scenarios.cc',
  'world.cc', override_options: hot_options, dependencies: [control_core_dep, core_dep, cli11_dep])
