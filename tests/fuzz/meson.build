# A target is one function, LLVMFuzzerTestOneInput. With -Dfuzz=true it is linked with libFuzzer and
# searches for a few seconds; otherwise replay.cc runs its seeds, and so many mutations of each.
# The targets of an area share its seeds, unless each has a folder of its name among them.
rpc_deps = [json_dep, asio_dep, spdlog_dep]
fuzz_targets = {
  'net': ['net/fuzz_net.cc', 20000, [net_dep]],
  'config': ['config/fuzz_config.cc', 2000, [config_dep]],
  'frame': ['frame/fuzz_frame.cc', 5000, [core_dep, kernels_dep]],
  'sealed_frame': ['frame/fuzz_sealed_frame.cc', 2000, [core_dep, kernels_dep, aead_dep]],
  'descriptors': ['host/fuzz_descriptors.cc', 2000, [host_dep, core_dep, dpdk_dep]],
  'host_requests': ['host/fuzz_requests.cc', 100, [host_dep, core_dep, dpdk_dep]],
  'memif': ['memif/fuzz_memif.cc', 2000, [memif_dep]],
  'control_commands': ['node/fuzz_control_commands.cc', 100, [runtime_dep]],
  'control_rpc': ['control/fuzz_rpc.cc', 2000, [control_shared_dep, rpc_deps]],
  'control_gossip': ['control/fuzz_gossip.cc', 2000, [control_core_dep]],
  'control_events': ['control/fuzz_events.cc', 2000, [control_dep, rpc_deps]],
  'control_handshake': ['control/fuzz_handshake.cc', 50, [control_tls_dep]],
  'signature': ['control/fuzz_signature.cc', 500, [control_tls_dep]],
  'beacon': ['control/fuzz_beacon.cc', 2000, [control_core_dep]],
  'dns_answer': ['control/fuzz_dns_answer.cc', 5000, [dns_answer_dep]],
  'control_names': ['control/fuzz_names.cc', 5000, [control_tls_dep]],
  'control_texts': ['control/fuzz_texts.cc', 2000, [control_dep, rpc_deps]],
  'control_others': ['control/fuzz_others.cc', 200, [control_dep, rpc_deps]],
  'service': ['control/fuzz_service.cc', 5000, [control_dep, rpc_deps]],
  'message_codec': ['raft/fuzz_message_codec.cc', 5000, [consensus_core_dep]],
  'step': ['raft/fuzz_step.cc', 5000, [consensus_core_dep]],
  'conf_change': ['raft/fuzz_conf_change.cc', 5000, [consensus_core_dep]],
  'forward': ['forward/fuzz_forward.cc', 5000, [consensus_forward_dep]],
  'splitter': ['forward/fuzz_splitter.cc', 2000, [consensus_forward_dep]],
  'simplex': ['byzantine/fuzz_simplex.cc', 500, [consensus_byzantine_dep]],
  'log_recovery': ['log/fuzz_log_recovery.cc', 3000, [memory_files_dep]],
  'log_manifest': ['log/fuzz_log_manifest.cc', 5000, [memory_files_dep]],
  'log_record': ['log/fuzz_log_record.cc', 5000, [consensus_log_dep]],
  'machine_requests': ['machine/fuzz_machine_requests.cc', 2000, [consensus_machine_dep]],
  'subscription': ['machine/fuzz_subscription.cc', 2000, [consensus_machine_dep]],
  'snapshot_reader': ['snapshot/fuzz_snapshot_reader.cc', 5000, [consensus_machine_dep]],
  'streams': ['stream/fuzz_streams.cc', 500,
    [consensus_replica_dep, memory_files_dep,
     declare_dependency(link_with: [agent_formats_lib, attachment_lib, service_core_lib])]],
  'tool_files': ['tools/fuzz_files.cc', 300, [cli_dep, log_tool_dep]],
  'mcp': ['tools/fuzz_mcp.cc', 2000, [cli_dep]],
  'tool_words': ['tools/fuzz_words.cc', 2000, [gen_dep, fabric_dep, cards_dep]],
  'gateway': ['gateway/fuzz_gateway.cc', 2000, [gateway_json_dep]],
  'scenario': ['scenarios/fuzz_scenario.cc', 5000, [scenarios_dep]],
}
fs = import('fs')

# For replays, the targets of these areas share a program.
replay_programs = {
  'dataplane': ['net', 'config', 'frame', 'host', 'memif', 'node'],
  'consensus': ['raft', 'forward', 'byzantine', 'log', 'machine', 'snapshot', 'stream',
                'scenarios'],
  'control': ['control', 'tools', 'gateway'],
}
replay_of = {}
foreach program, areas : get_option('fuzz') ? {} : replay_programs
  names = []
  sources = []
  dependencies = []
  foreach name, row : fuzz_targets
    if fs.parent(row[0]) in areas
      names += name
      sources += row[0]
      dependencies += row[2]
    endif
  endforeach
  joined = custom_target(input: sources, output: program + '_targets.cc', capture: true,
    command: [find_program('python3'), files('join_targets.py'), ','.join(names), '@INPUT@'])
  exe = executable('replay_' + program, joined, 'replay.cc',
    cpp_args: [coroutine_args, test_debug_level],
    override_options: hot_options + cold_options + ['unity=off'], dependencies: dependencies)
  foreach name : names
    replay_of += {name: exe}
  endforeach
endforeach

foreach name, row : fuzz_targets
  target = 'fuzz_' + name
  seeds = meson.current_source_dir() / fs.parent(row[0]) / 'seeds'
  if fs.is_dir(seeds / target)
    seeds = seeds / target
  endif
  if get_option('fuzz')
    corpus = meson.current_build_dir() / 'corpus' / name
    run_command('mkdir', '-p', corpus, check: true)
    exe = executable(target, row[0], cpp_args: coroutine_args, dependencies: row[2],
      override_options: hot_options, link_args: '-fsanitize=fuzzer')
    options = {'protocol': 'exitcode', 'timeout': 60,
               'args': ['-max_total_time=5', corpus, seeds]}
  else
    exe = replay_of[name]
    options = {'protocol': 'tap', 'timeout': 120, 'args': [name, seeds, row[1].to_string()]}
  endif
  test('fuzz-' + name.replace('_', '-'), exe, suite: 'fuzz', kwargs: options)
endforeach
