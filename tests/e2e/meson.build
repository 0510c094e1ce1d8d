# For libraries that are loaded before the runtime of a sanitizer.
preloaded = {'c_args': ['-D_GNU_SOURCE', '-fno-sanitize=all'], 'link_args': '-fno-sanitize=all'}

# CI runs these tests again under sanitizers, and builds only what they list in `depends`.
also_sanitized = ['e2e', 'sanitized']

# The tests that take longest begin first.
subdir('package')
subdir('services')  # consensus uses its program
subdir('consensus')
subdir('metrics')
subdir('session')
subdir('deploy')
subdir('sealed')
subdir('discovery')
subdir('field')
subdir('endurance')  # uses programs of consensus and field
subdir('demo')
subdir('cluster')
subdir('memif')
subdir('qualify')
subdir('vhost')
subdir('udp')
subdir('lcores')
subdir('agents')
subdir('mcp')
subdir('gateway')
subdir('python')  # uses a program of agents
subdir('users')
subdir('systemd')
subdir('client')
subdir('cli')
subdir('balance')
subdir('fabric')

foreach file : timing_files
  test(file.split('/')[1].replace('_test.py', ''), find_program(file),
    args: ['--build', meson.project_build_root(), '--timing'],
    suite: ['timing', 'e2e'], protocol: 'tap', timeout: 600, is_parallel: false)
endforeach
foreach file : import('fs').read('long_cases.txt').split('\n')
  if file.endswith('_test.py') and get_option('sanitize') == 'none'
    test(file.replace('/', '-').replace('_test.py', '-long'), find_program(file),
      args: ['--build', meson.project_build_root(), '--long'],
      suite: ['long', 'long-e2e'], protocol: 'tap', timeout: 1200,
      is_parallel: file not in timing_files)
  endif
endforeach
test('pod_scripts', find_program('container/pod_scripts_test.py'),
  args: ['--build', meson.project_build_root()],
  depends: [dataplane_exe, control_exe, ringroad_exe, fabric_exe, log_tool_exe, wall_clock],
  suite: 'e2e', protocol: 'tap', timeout: 300)
foreach name, file : {'image': 'container/image_test.py',
                      'manifests': 'container/manifests_test.py',
                      'first_hour': 'package/first_hour.py',
                      'bare_install': 'package/bare_install.py'}
  test(name, find_program(file), args: ['--build', meson.project_build_root()],
    suite: 'containers', protocol: 'tap', timeout: 1200, is_parallel: false)
endforeach
