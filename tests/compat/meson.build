# This build with the stored data of all releases, and the programs and names of the latest one.
test('compat-headers', find_program('headers_test.py'),
  args: [' '.join(meson.get_compiler('c').cmd_array()), ' '.join(cxx.cmd_array())],
  suite: 'e2e', protocol: 'tap')
replay_exe = executable('replay', 'replay.cc', dependencies: consensus_lcore_dep,
  override_options: cold_options)
test('compat-replay', find_program('replay_test.py'), args: ['--build', meson.project_build_root()],
  depends: replay_exe, suite: 'e2e', protocol: 'tap')
# Python cannot load a sanitized library.
if get_option('sanitize') == 'none' and not get_option('fuzz')
  test('compat-releases', find_program('compat_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, cluster_exe, control_exe, dataplane_exe, demo_exe, fabric_exe, gen_exe,
              gateway_exe, kernels_tool_exe, log_tool_exe, ringroad_exe, vhost_fabric_exe],
    suite: 'e2e', protocol: 'tap', timeout: 600, priority: 1)
  test('compat-data', find_program('data_test.py'), args: ['--build', meson.project_build_root()],
    depends: [client, dataplane_exe, fabric_exe, gateway_exe, log_tool_exe, ringroad_exe],
    suite: 'e2e', protocol: 'tap', timeout: 600, priority: 1)
endif
