odd_kernel = shared_library('odd_kernel', 'odd_kernel.c', kwargs: preloaded)
test('udp', find_program('udp_test.py'), args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, control_exe, ringroad_exe, gen_exe, odd_kernel],
  suite: 'e2e', protocol: 'tap', timeout: 600)
