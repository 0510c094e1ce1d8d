team_exe = executable('team', 'team.cc', dependencies: [client_dep, threads_dep],
  override_options: cold_options)
foreach name : ['team', 'commands']
  test('agents-' + name, find_program(name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [control_exe, dataplane_exe, fabric_exe, log_tool_exe, ringroad_exe, team_exe],
    suite: 'e2e', protocol: 'tap', timeout: 300)
endforeach
