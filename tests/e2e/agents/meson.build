team_exe = executable('team', 'team.cc', dependencies: [client_dep, threads_dep],
  override_options: cold_options)
posts_exe = executable('posts', 'posts.cc', dependencies: client_dep,
  override_options: cold_options)
stop_server_exe = executable('stop-server', 'stop_server.cc',
  dependencies: [client_dep, threads_dep], override_options: cold_options)
queues_exe = executable('queues', 'queues.cc',
  dependencies: [client_dep, threads_dep], override_options: cold_options)
driven_workers = [
  executable('driven-worker-c', 'driven_worker.c', dependencies: client_dep),
  executable('driven-worker-cpp', 'driven_worker.cc', dependencies: [client_dep, threads_dep],
    override_options: cold_options)]
shrink_results_exe = executable('shrink-results', 'shrink_results.cc',
  link_with: [client_lib, agent_formats_lib], override_options: cold_options,
  dependencies: [consensus_machine_dep, core_dep, host_dep, system_dep, threads_dep])
foreach name : ['team', 'commands', 'streams', 'jobs']
  test('agents-' + name, find_program(name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [control_exe, dataplane_exe, fabric_exe, log_tool_exe, ringroad_exe,
              posts_exe, queues_exe, shrink_results_exe, stop_server_exe, team_exe],
    suite: name == 'streams' ? also_sanitized : 'e2e', protocol: 'tap', timeout: 300)
endforeach
