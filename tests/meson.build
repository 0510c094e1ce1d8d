gtest_main_dep = dependency('gtest', main: true, include_type: 'system')
# Nobody times the tests' own code, so it is compiled fast.
gtest_dep = declare_dependency(compile_args: ['-O0', '-g1'], dependencies: gtest_main_dep)
# But simulations spend their time in it.
gtest_sim_dep = declare_dependency(compile_args: ['-O1', '-g1'], dependencies: gtest_main_dep)
gmock_dep = dependency('gmock', include_type: 'system')

# Advice is worded as on a machine, also where the tests run in a container.
add_test_setup('machine', env: {'container': '', 'RINGROAD_SOURCES': meson.project_source_root()},
  is_default: true)

subdir('scenarios')
subdir('unit')
subdir('sim')
subdir('model')
subdir('pmd')
subdir('e2e')
subdir('compat')
subdir('fuzz')
subdir('tidy')
