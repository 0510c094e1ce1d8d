test('system', executable('system_test',
    'advice_test.cc', 'file_test.cc', 'loop_clock_test.cc', 'prompt_thread_test.cc',
    'secret_memory_test.cc', 'service_notifier_test.cc', 'text_test.cc', 'unix_socket_test.cc',
    dependencies: [system_dep, service_notifier_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest')
