client_node = executable('client-node', 'node.cc', dependencies: [delivery_dep, host_dep, dpdk_dep])
# A sanitized library needs its runtime in the program too, which a user's compiler flags lack.
if get_option('sanitize') == 'none' and not get_option('fuzz')
  test('client-programs', find_program('compile'),
    args: [meson.project_build_root() / 'lib/pkgconfig', meson.current_source_dir(),
           meson.project_build_root() / 'dataplane/client', client_node.full_path(),
           meson.get_compiler('c').cmd_array()[-1], cxx.cmd_array()[-1]],
    depends: [client, client_node], suite: 'e2e', protocol: 'tap', timeout: 180)
  test('client-examples', find_program('examples_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, embedded, dataplane_exe, control_exe, log_tool_exe, ringroad_exe],
    suite: 'e2e', protocol: 'tap', timeout: 300)
endif
embedded_program = executable('embedded', 'embedded.cc', link_with: embedded,
  dependencies: [base_dep, client_dep, threads_dep])
foreach name : ['embedded', 'writes']
  test('client-' + name, find_program(name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [embedded_program, dataplane_exe, fabric_exe, log_tool_exe, ringroad_exe, gen_exe],
    suite: 'e2e', protocol: 'tap', timeout: 600)
endforeach
test('client-wrap', find_program('wrap_test.py'),
  args: ['--build', meson.project_build_root()],
  suite: 'e2e', protocol: 'tap', timeout: 900)
