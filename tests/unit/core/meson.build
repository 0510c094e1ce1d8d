test('core', executable('core_test', 'aead_seal_test.cc', 'congestion_test.cc',
    'frame_codec_test.cc', 'frame_seal_test.cc', 'frame_sizes_test.cc', 'lane_test.cc',
    'link_controls_test.cc', 'link_silence_test.cc',
    'link_test.cc', 'message_queue_test.cc', 'parts_test.cc', 'path_choice_test.cc',
    'path_size_test.cc', 'queue_limit_test.cc', 'released_frames_test.cc', 'run_record_test.cc',
    'sealed_link_test.cc', 'trace_test.cc', 'window_size_test.cc',
    dependencies: [core_dep, kernels_dep, aead_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
# Without the EAL, for ThreadSanitizer.
test('balance_table', executable('balance_table_test', 'balance_table_test.cc',
    dependencies: [core_dep, gtest_dep, threads_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
