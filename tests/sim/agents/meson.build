agents_sim = executable('agents_sim', 'calls_test.cc', 'chaos_test.cc', 'ends_test.cc',
  'followers_test.cc', 'groups_test.cc', 'idle_test.cc', 'jobs_test.cc', 'leaders_test.cc',
  'live_test.cc', 'paths_test.cc', 'posts_test.cc', 'queues_test.cc', 'restarts_test.cc',
  'results_test.cc', 'retention_test.cc', 'routes_test.cc', 'space_test.cc',
  'waiting_workers_test.cc', 'team.cc', 'world.cc',
  link_with: agent_core_lib, override_options: hot_options,
  dependencies: [replica_cluster_dep, gtest_dep])
test('agents_sim', agents_sim, suite: 'sim', protocol: 'gtest', timeout: 600)
if not is_sanitized
  test('agents_sim_long', agents_sim, args: '--gtest_filter=Chaos.*:Paths.Random*:WaitingWorkers.*',
    env: {'RINGROAD_SEEDS': '500'}, suite: ['long', 'long-sim'], protocol: 'gtest', timeout: 1500)
endif
