test('systemd', find_program('systemd_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, control_exe, ringroad_exe, demo_exe, gateway_exe],
  suite: 'e2e', protocol: 'tap', timeout: 300)
