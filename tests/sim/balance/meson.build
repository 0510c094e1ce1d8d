balance_sim = executable('balance_sim', 'balance_sim.cc', 'plot.cc', 'scenarios.cc',
  'world.cc', override_options: hot_options, dependencies: [control_core_dep, core_dep, cli11_dep])
if 'balance_sim' in sim_arguments
  test('balance_sim', balance_sim, suite: 'sim', protocol: 'tap', timeout: 300,
    args: sim_arguments['balance_sim'])
endif
