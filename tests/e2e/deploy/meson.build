steady = executable('steady', 'steady.c', c_args: ['-D_GNU_SOURCE'], dependencies: client_dep)
test('rolling', find_program('rolling_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, fabric_exe, control_exe, log_tool_exe, ringroad_exe, steady],
  suite: 'e2e', protocol: 'tap', timeout: 600)
test('changed_keys', find_program('keys_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, fabric_exe, control_exe, log_tool_exe, ringroad_exe],
  suite: 'e2e', protocol: 'tap', timeout: 600)
test('large', find_program('large_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, fabric_exe, control_exe, log_tool_exe, ringroad_exe, gen_exe],
  suite: 'e2e', protocol: 'tap', timeout: 600)
test('hosts', find_program('hosts_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, fabric_exe, control_exe, log_tool_exe, ringroad_exe],
  suite: 'e2e', protocol: 'tap', timeout: 1200)
test('units', find_program('units_test.py'),
  args: ['--build', meson.project_build_root()], depends: log_tool_exe,
  suite: 'e2e', protocol: 'tap', timeout: 240)
test('quickstart', find_program('quickstart_test.py'),
  args: ['--build', meson.project_build_root()],
  suite: 'e2e', protocol: 'tap', timeout: 240)
test('record', find_program('record_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, fabric_exe, control_exe, log_tool_exe, ringroad_exe, liar_exe,
            record_forger],
  suite: 'e2e', protocol: 'tap', timeout: 600)
