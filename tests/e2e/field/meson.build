wall_clock = shared_library('wall_clock', 'wall_clock.c', kwargs: preloaded)
test('field', find_program('field_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, fabric_exe, control_exe, log_tool_exe, ringroad_exe, steady, wall_clock,
            aged_certificate],
  suite: 'e2e', protocol: 'tap', timeout: 600)
foreach name : ['deploy', 'join', 'chores']
  test(name, find_program('../deploy' / name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [dataplane_exe, control_exe, log_tool_exe, ringroad_exe, gateway_exe, wall_clock,
              gen_exe, fabric_exe, vhost_fabric_exe],
    suite: 'e2e', protocol: 'tap', timeout: 900)
endforeach
