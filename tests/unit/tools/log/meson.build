test('log_tool', executable('log_tool_test', 'commands_test.cc', 'founding_commands_test.cc',
    dependencies: [log_tool_dep, memory_files_dep, gtest_dep, gmock_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60,
  env: {'RINGROAD_LOG': log_tool_exe.full_path()}, depends: log_tool_exe)
