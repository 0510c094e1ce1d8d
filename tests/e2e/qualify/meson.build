test('qualify', find_program('qualify_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, gen_exe, fabric_exe],
  suite: 'e2e', protocol: 'tap', timeout: 300)
test('gen-report-page', find_program('report_test.py'),
  args: ['--build', meson.project_build_root()], depends: gen_exe, suite: 'e2e', protocol: 'tap')
