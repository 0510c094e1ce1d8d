# A sanitized library needs its runtime in Python, too.
if get_option('sanitize') == 'none' and not get_option('fuzz')
  test('python-client', find_program('client_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, fabric_exe, dataplane_exe, control_exe, log_tool_exe],
    suite: 'e2e', protocol: 'tap', timeout: 300)
  test('python-agents', find_program('agents_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, fabric_exe, dataplane_exe, log_tool_exe, shrink_results_exe],
    suite: 'e2e', protocol: 'tap', timeout: 600)
  foreach name : ['team', 'streams', 'jobs', 'models', 'rights', 'control_rights', 'restarts',
                  'handover', 'defaults']
    test('python-' + name, find_program(name + '_test.py'),
      args: ['--build', meson.project_build_root()],
      depends: [client, control_exe, fabric_exe, dataplane_exe, log_tool_exe, ringroad_exe],
      suite: 'e2e', protocol: 'tap', timeout: 600)
  endforeach
  test('agents-conformance', find_program('../agents/conformance_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, dataplane_exe, driven_workers, fabric_exe, gateway_exe, log_tool_exe,
              ringroad_exe],
    suite: 'e2e', protocol: 'tap', timeout: 600)
  test('forwarding', find_program('forwarding_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, control_exe, fabric_exe, dataplane_exe, gateway_exe, log_tool_exe,
              ringroad_exe],
    suite: 'e2e', protocol: 'tap', timeout: 600)
  foreach name : ['durability', 'restore']
    test(name, find_program('../consensus/' + name + '_test.py'),
      args: ['--build', meson.project_build_root()],
      depends: [client, control_exe, fabric_exe, dataplane_exe, log_tool_exe, ringroad_exe],
      suite: 'e2e', protocol: 'tap', timeout: 600)
  endforeach
endif
