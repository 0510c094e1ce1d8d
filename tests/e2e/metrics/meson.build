metrics_node = executable('metrics-node', 'metrics_node.cc', cpp_args: unoptimized,
  dependencies: sample_snapshot_dep)
test('metrics', find_program('metrics_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: metrics_node,
  suite: 'e2e', protocol: 'tap', timeout: 300)
test('monitoring', find_program('monitoring_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: metrics_node,
  suite: 'e2e', protocol: 'tap', timeout: 300)
test('page', find_program('page_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [metrics_node, control_exe, dataplane_exe, fabric_exe, log_tool_exe, ringroad_exe],
  suite: 'e2e', protocol: 'tap', timeout: 300)
garbage_program = executable('garbage-program', 'garbage_program.cc', dependencies: client_dep)
test('watch', find_program('watch_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [control_exe, dataplane_exe, fabric_exe, gen_exe, log_tool_exe, ringroad_exe, bad_disk,
            garbage_program, liar_exe],
  suite: 'e2e', protocol: 'tap', timeout: 600)
