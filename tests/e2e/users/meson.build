# Habits of users, each in a file. A sanitized library needs its runtime in Python, too.
if get_option('sanitize') == 'none' and not get_option('fuzz')
  foreach name : ['upgrades', 'containers', 'cron', 'forks', 'halted_programs',
                  'logout', 'many_programs', 'short_scripts', 'windows_files', 'bad_input',
                  'inheritance']
    test('users-' + name, find_program(name + '_test.py'),
      args: ['--build', meson.project_build_root()],
      depends: [client, fabric_exe, dataplane_exe, control_exe, log_tool_exe, ringroad_exe, gen_exe,
                steady, gateway_exe],
      suite: 'e2e', protocol: 'tap', timeout: 300)
  endforeach
endif
