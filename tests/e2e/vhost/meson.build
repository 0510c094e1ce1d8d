test('vhost', find_program('vhost_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, control_exe, gen_exe, ringroad_exe],
  suite: 'e2e', protocol: 'tap', timeout: 180)
# Alone, since its programs poll.
test('benchmark', find_program('benchmark_test.py'),
  args: ['--build', meson.project_build_root()], depends: user_programs,
  suite: ['long', 'long-e2e'], protocol: 'tap', timeout: 300, is_parallel: false)
