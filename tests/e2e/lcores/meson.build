test('lcores', find_program('lcores_test.py'), args: ['--build', meson.project_build_root()],
  depends: [client, dataplane_exe, control_exe, fabric_exe, log_tool_exe, ringroad_exe, gen_exe],
  suite: 'e2e', protocol: 'tap', timeout: 900)
