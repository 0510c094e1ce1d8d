message_load = executable('message-load', 'message_load.cc',
  dependencies: [base_dep, absl_status_dep, client_dep, threads_dep])
test('endurance', find_program('endurance_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [control_exe, dataplane_exe, fabric_exe, ringroad_exe, log_tool_exe, registry_history,
            gateway_exe, message_load, bad_disk, wall_clock],
  suite: 'e2e', protocol: 'tap', timeout: 600)
