test('cli',
  executable('cli_test', 'card_binding_test.cc', 'draw_test.cc', 'trace_table_test.cc',
    'byzantine_test.cc', 'output_test.cc',
    'pcapng_test.cc', 'registry_backup_test.cc', 'remote_test.cc', 'tar_test.cc', 'tree_test.cc',
    'words_test.cc', cpp_args: coroutine_args,
    dependencies: [cli_dep, control_dep, json_dep, gtest_dep, gmock_dep, asio_dep, spdlog_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 90)
