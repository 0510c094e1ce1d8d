test('cluster', find_program('cluster_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, gen_exe, fabric_exe],
  suite: 'e2e', protocol: 'tap', timeout: 300)
test('nodes_in_hugepages', find_program('hugepages_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, gen_exe, fabric_exe],
  # It begins first, so that no other test has to end before.
  suite: 'e2e', protocol: 'tap', timeout: 120, is_parallel: false, priority: 2)
test('two_ports', find_program('ports_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, gen_exe, fabric_exe],
  suite: 'e2e', protocol: 'tap', timeout: 120)
test('ipv6', find_program('ipv6_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, gen_exe, fabric_exe],
  suite: 'e2e', protocol: 'tap', timeout: 200)
test('one_process', find_program('one_process_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [cluster_exe, control_exe, dataplane_exe, gen_exe, fabric_exe, ringroad_exe,
            log_tool_exe],
  suite: 'e2e', protocol: 'tap', timeout: 300)
