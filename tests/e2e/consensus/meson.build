proposals = executable('proposals', 'proposals.c', dependencies: [client_dep, threads_dep])
foreach name : ['consensus', 'operator', 'backup', 'pairs', 'sync', 'long_paths']
  test(name, find_program(name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [control_exe, dataplane_exe, fabric_exe, gen_exe, ringroad_exe, log_tool_exe,
              proposals],
    suite: name == 'consensus' ? also_sanitized : 'e2e', protocol: 'tap', timeout: 600)
endforeach
bad_disk = shared_library('bad_disk', 'bad_disk.c', kwargs: preloaded)
test('trouble', find_program('trouble_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [control_exe, dataplane_exe, fabric_exe, ringroad_exe, log_tool_exe, bad_disk],
  suite: 'e2e', protocol: 'tap', timeout: 600)
test('consensus_generator', find_program('generator_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [control_exe, dataplane_exe, fabric_exe, gen_exe, ringroad_exe, log_tool_exe],
  suite: 'e2e', protocol: 'tap', timeout: 600)

registry_history = executable('registry-history',
  'recorded_history.cc', 'registry_client.cc', 'registry_history.cc', 'registry_load.cc',
  dependencies: [history_dep, client_dep, threads_dep])
record_forger = executable('record-forger', 'record_forger.cc', cpp_args: coroutine_args,
  override_options: cold_options, dependencies: control_shared_dep)
test('faults', find_program('faults_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [control_exe, dataplane_exe, fabric_exe, ringroad_exe, log_tool_exe,
            registry_history],
  suite: 'e2e', protocol: 'tap', timeout: 600)
# A sanitized library needs its runtime in the program too, which a user's compiler flags lack.
if get_option('sanitize') == 'none' and not get_option('fuzz')
  test('replicated', find_program('replicated_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, control_exe, dataplane_exe, fabric_exe, ringroad_exe, log_tool_exe],
    suite: 'e2e', protocol: 'tap', timeout: 600)
endif
test('byzantine_cluster', find_program('byzantine_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [control_exe, dataplane_exe, fabric_exe, ringroad_exe, log_tool_exe, liar_exe, demo_exe,
            registry_history, service],
  suite: 'e2e', protocol: 'tap', timeout: 600)
