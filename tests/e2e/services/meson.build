service = executable('service', 'service.c', c_args: ['-D_GNU_SOURCE'], dependencies: client_dep)
test('services', find_program('services_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [control_exe, dataplane_exe, fabric_exe, log_tool_exe, ringroad_exe, service],
  suite: 'e2e', protocol: 'tap', timeout: 300)
test('balanced-services', find_program('balanced_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [control_exe, dataplane_exe, fabric_exe, log_tool_exe, ringroad_exe, service],
  suite: 'e2e', protocol: 'tap', timeout: 300)
