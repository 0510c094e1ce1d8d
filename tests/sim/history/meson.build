history_lib = static_library('history',
  'account.cc', 'history.cc', 'key_search.cc', 'linearizability.cc', 'minimise.cc', 'settle.cc',
  override_options: hot_options,
  dependencies: [base_dep, absl_status_dep, absl_container_dep])
history_dep = declare_dependency(link_with: history_lib, dependencies: [base_dep])
history_test = executable('history_test', 'history_test.cc', 'random_history_test.cc',
  dependencies: [history_dep, gtest_sim_dep])
foreach name : ['history_test', 'random_history_test']
  test(name, history_test, args: files(name + '.cc'), suite: 'sim', protocol: 'gtest', timeout: 300)
endforeach
