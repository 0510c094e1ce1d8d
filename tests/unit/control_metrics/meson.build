sample_snapshot_lib = static_library('sample_snapshot', 'sample_snapshot.cc',
  dependencies: control_dep)
sample_snapshot_dep = declare_dependency(link_with: sample_snapshot_lib,
  dependencies: control_dep)
test('control-metrics', executable('control-metrics-test',
  'http_parser_test.cc',
  'metrics_server_test.cc',
  'node_collector_test.cc',
  'streams_test.cc',
  'texts_test.cc',
  dependencies: [sample_snapshot_dep, asio_dep, gtest_dep, gmock_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
