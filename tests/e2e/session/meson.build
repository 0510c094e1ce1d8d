foreach name : ['session', 'keys', 'upkeep', 'remote', 'stopped', 'host']
  test(name, find_program(name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [dataplane_exe, control_exe, log_tool_exe, ringroad_exe, fabric_exe, gen_exe],
    suite: 'e2e', protocol: 'tap', timeout: 600)
endforeach
test('readme', find_program('readme_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, control_exe, log_tool_exe, ringroad_exe, fabric_exe, gen_exe, demo_exe],
  suite: 'e2e', protocol: 'tap', timeout: 300)
