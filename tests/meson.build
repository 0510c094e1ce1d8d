# The linker takes this main() only for a program that has none.
gtest_library_dep = dependency('gtest', include_type: 'system')
gtest_main_dep = declare_dependency(dependencies: gtest_library_dep,
  link_args: cxx.get_supported_link_arguments('-fuse-ld=gold'),  # in less than half the time
  link_with: static_library('gtest_main', 'gtest_main.cc', cpp_args: '-O0',
    dependencies: [base_dep, gtest_library_dep]))
# Nobody times the tests' own code, so it is compiled fast.
# Only sanitizers need its line numbers.
test_debug_level = get_option('sanitize') == 'none' ? '-g0' : '-g1'
unoptimized = ['-O0', test_debug_level]
gtest_dep = declare_dependency(compile_args: unoptimized, dependencies: gtest_main_dep)
# But simulations spend their time in it.
gtest_sim_dep = declare_dependency(compile_args: ['-O1', test_debug_level],
  dependencies: gtest_main_dep)
gmock_dep = dependency('gmock', include_type: 'system')

# The files of e2e/ that have tests marked with @harness.timing.
timing_files = ['balance/balance_test.py', 'consensus/faults_test.py',
  'consensus/generator_test.py', 'demo/demo_test.py', 'deploy/rolling_test.py',
  'discovery/gossip_test.py', 'field/field_test.py', 'gateway/budget_test.py',
  'metrics/metrics_test.py', 'qualify/qualify_test.py', 'session/session_test.py']

# Advice is worded as on a machine, also where the tests run in a container.
add_test_setup('machine', is_default: true, exclude_suites: ['long', 'containers'],
  env: {'container': '', 'RINGROAD_SOURCES': meson.project_source_root(),
        'RINGROAD_LONG_CASES': meson.current_source_dir() / 'e2e/long_cases.txt',
        'RINGROAD_TIMING_FILES': ' '.join(timing_files)})

subdir('scenarios')
subdir('sim/balance')  # unit tests use its cluster
subdir('unit')
subdir('sim')
subdir('model')
subdir('pmd')
subdir('e2e')
subdir('compat')
subdir('fuzz')
subdir('tidy')
