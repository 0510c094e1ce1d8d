if get_option('sanitize') == 'none' and not get_option('fuzz')
  test('package', find_program('package_test.py'),
    args: ['--build', meson.project_build_root()],
    suite: 'e2e', protocol: 'tap', timeout: 600)
  # A newer glibc gives newer versions even to old functions.
  if run_command('../../../tools/packaging/tarball/builds_here', check: false).returncode() == 0
    test('package-symbols', find_program('symbols_test.py'),
      args: ['--build', meson.project_build_root()],
      depends: [client, embedded, control_exe, dataplane_exe, fabric_exe, gateway_exe, log_tool_exe,
                ringroad_exe],
      suite: 'e2e', protocol: 'tap')
  endif
endif
