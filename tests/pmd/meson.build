# These tests start the EAL in a main() of their own. Like the unit tests, they are compiled fast.
gtest_no_main_dep = declare_dependency(compile_args: '-O0',
  dependencies: dependency('gtest', main: false, include_type: 'system'))
eal_main_dep = declare_dependency(sources: files('eal_main.cc'), dependencies: gtest_no_main_dep)
subdir('node')
subdir('consensus')
subdir('drivers')
subdir('ping')
