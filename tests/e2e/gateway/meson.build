foreach name : ['clients', 'cluster', 'differential', 'engine', 'identity', 'migration',
                'services', 'storing', 'streams', 'wire']
  test('gateway-' + name, find_program(name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, dataplane_exe, fabric_exe, gateway_exe, log_tool_exe, ringroad_exe],
    suite: name in ['streams', 'wire'] ? also_sanitized : 'e2e', protocol: 'tap', timeout: 400)
endforeach
test('gateway-differential-long', find_program('differential_test.py'),
  args: ['--build', meson.project_build_root()], env: {'RINGROAD_SEEDS': '1000'},
  depends: [dataplane_exe, fabric_exe, gateway_exe, log_tool_exe, ringroad_exe],
  suite: ['long', 'long-gateway'], protocol: 'tap', timeout: 1500)
# For budget_test.py, which is among the timing files.
executable('fill-table', 'fill_table.cc', link_with: client_lib, override_options: cold_options,
  dependencies: [consensus_machine_dep, core_dep, host_dep, system_dep, threads_dep])
