control_tests = {
  'core': [control_core_dep],
  'gossip': [control_core_dep],
  'earlier_releases': [control_core_dep],
  'balance': [control_core_dep, core_dep],
  'balancing': [control_dep],
  'problems': [control_core_dep],
  'consensus_trouble': [control_core_dep],
  'peer_book': [control_core_dep],
  'dns_answer': [dns_answer_dep],
  'partition': [control_core_dep],
  'phi_accrual': [control_core_dep],
  'membership_policy': [control_core_dep],
  'membership_manager': [control_dep],
  'rpc': [control_shared_dep],
  'log': [control_shared_dep],
  'audit': [control_dep],
  'configuration': [control_dep],
  'cores': [control_dep],
  'discovery': [control_dep, gmock_dep],
  'dns_peers': [control_dep, gmock_dep],
  'remote': [control_dep, gmock_dep],
  # The dataplane's half of the channel makes its rings with DPDK's library.
  'datagrams': [control_dep, dpdk_dep],
  'duplicate_watch': [control_dep, gmock_dep],
  'process': [control_dep, dpdk_dep],
  'process_problems': [control_dep, dpdk_dep],
  'process_config': [control_dep, dpdk_dep],
  'process_audit': [control_dep, dpdk_dep],
  'process_capture': [control_dep, dpdk_dep, cli_dep],
  'process_trace': [control_dep, dpdk_dep],
  'renewer': [control_dep],
  'registry_calls': [control_dep, delivery_dep, dpdk_dep],
  'services': [control_dep, delivery_dep, dpdk_dep],
  'trace_book': [control_core_dep],
}
# Linked together, since that takes long. Those with the same large headers are compiled together,
# too.
compiled_together = ['parts', 'process']
control_programs = {
  'pure': ['consensus_trouble', 'core', 'dns_answer', 'earlier_releases', 'gossip',
           'membership_policy', 'peer_book', 'phi_accrual', 'problems', 'trace_book'],
  'cluster': ['balancing', 'datagrams', 'discovery', 'dns_peers', 'duplicate_watch', 'services',
              'membership_manager'],
  'simulations': ['balance', 'partition'],
  'parts': ['audit', 'configuration', 'cores', 'log', 'registry_calls', 'remote', 'renewer', 'rpc'],
  'process': ['process', 'process_audit', 'process_capture', 'process_config', 'process_problems',
              'process_trace'],
}
foreach program, names : control_programs
  sources = []
  dependencies = [json_dep, asio_dep, spdlog_dep,
                  program == 'simulations' ? gtest_sim_dep : gtest_dep]
  foreach name : names
    sources += name + '_test.cc'
    dependencies += control_tests[name]
  endforeach
  test_program = executable('control-' + program + '-test', sources, cpp_args: coroutine_args,
    override_options: program in compiled_together ? [] : ['unity=off'],
    dependencies: dependencies)
  # GoogleTest gives half of the cases to each of two runs.
  shards = ['0', '1']
  foreach shard : shards
    test('control-' + program.replace('_', '-') + (shard == '0' ? '' : '-' + shard), test_program,
      env: {'GTEST_TOTAL_SHARDS': shards.length().to_string(), 'GTEST_SHARD_INDEX': shard},
      suite: 'unit', protocol: 'gtest', timeout: 120)
  endforeach
endforeach
