scenarios_lib = static_library('scenarios', 'arguments.cc', 'comparison.cc',
  'confchange_commands.cc', 'datadriven.cc', 'describe.cc', 'environment.cc', 'fault_commands.cc',
  'held.cc', 'machine.cc', 'network.cc', 'node_options.cc', 'observed.cc', 'quorum_commands.cc',
  'raft_commands.cc', 'scenario.cc', 'storage.cc', override_options: cold_options,
  dependencies: [consensus_core_dep])
scenarios_dep = declare_dependency(link_with: scenarios_lib, include_directories: '.',
  dependencies: [consensus_core_dep])
scenario_runner = executable('scenario_runner', 'scenario_runner.cc', cpp_args: unoptimized,
  dependencies: scenarios_dep)

foreach folder : ['raft', 'quorum', 'confchange']
  test('scenarios_' + folder, scenario_runner, suite: 'scenarios', protocol: 'tap', timeout: 120,
    args: ['--tap', meson.current_source_dir() / folder])
endforeach
test('scenario_runner', find_program('python3'), suite: 'scenarios', protocol: 'tap', timeout: 120,
  args: [files('runner_test.py'), scenario_runner])
