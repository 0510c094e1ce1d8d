foreach name : ['protocol', 'tools', 'clients']
  test('mcp-' + name, find_program(name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [client, control_exe, dataplane_exe, fabric_exe, log_tool_exe, ringroad_exe],
    suite: name == 'tools' ? also_sanitized : 'e2e', protocol: 'tap', timeout: 400)
endforeach
