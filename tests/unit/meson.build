memory_files_dep = declare_dependency(dependencies: consensus_log_dep,
  link_with: static_library('memory_files', 'log/memory_file_system.cc',
    override_options: hot_options, dependencies: consensus_log_dep))
# Optimized, because three programs spend much of their time in it.
replica_cluster_deps = [consensus_replica_dep, consensus_forward_dep, memory_files_dep,
  gtest_library_dep]
replica_cluster_dep = declare_dependency(dependencies: replica_cluster_deps,
  link_with: static_library('replica_cluster', 'replica/replica_cluster.cc',
    cpp_args: test_debug_level, override_options: hot_options, dependencies: replica_cluster_deps))
sample_snapshot_dep = declare_dependency(dependencies: control_dep,
  link_with: static_library('sample_snapshot', 'control_metrics/sample_snapshot.cc',
    override_options: cold_options, dependencies: control_dep))
host_test_deps = [delivery_dep, host_dep, client_dep, config_dep, dpdk_dep]

# Tests with the same headers share a program, which is compiled as one unit. Each test still runs
# in a process of its own. A test is a directory, and the files NAME_test.cc in it.
unit_programs = {
  'basics': {
    'dependencies': [loop_dep, kernels_dep, service_notifier_dep],
    'tests': {
      'base': ['base', ['base', 'histogram', 'service_table']],
      'system': ['system', ['advice', 'affinity', 'file', 'loop_clock', 'prompt_thread',
        'secret_memory', 'service_notifier', 'text', 'unix_socket']],
      'kernels': ['kernels', ['crc32c', 'kernels']],
      'net': ['net', ['address', 'group_messages', 'known_headers', 'neighbour_cache', 'checksum',
        'lane_port', 'packet_lane', 'stack_datagrams', 'stack_ipv6', 'stack_outbound', 'stack',
        'socket_packets']],
      'loop': ['dataplane', ['loop']],
    },
  },
  'links': {
    'dependencies': [aead_dep, delivery_dep, kernels_dep],
    'tests': {
      'aead': ['aead', ['aead']],
      'core': ['core', ['aead_seal', 'congestion', 'frame_codec', 'frame_seal', 'frame_sizes',
        'full_frames', 'lane', 'link_controls', 'link_credit', 'link_round_trip', 'link_silence',
        'link', 'message_queue',
        'parts', 'path_choice', 'path_size', 'queue_limit', 'released_frames', 'ring_shares',
        'run_record', 'sealed_link', 'source_ports', 'trace', 'window_size']],
      'balance_table': ['core', ['balance_table']],
      'bindings': ['dataplane', ['bindings']],
    },
  },
  # It replaces operator new.
  'config': {
    'dependencies': [config_dep, json_dep],
    'sources': ['../sim/operator_new.cc'],
    'tests': {
      'config': ['config', ['config_discovery', 'config', 'config_text', 'did_you_mean',
        'json_schema', 'shared_settings']],
    },
  },
  'drivers': {
    'dependencies': [memif_dep, cards_dep, hugepages_dep, core_dep, kernels_dep, aead_dep],
    'tests': {
      'memif_transfer_test': ['drivers', ['memif_transfer']],
      'memif_connect_test': ['drivers', ['memif_connect']],
      'memif_hostile_slave_test': ['drivers', ['memif_hostile_slave']],
      'memif_hostile_master_test': ['drivers', ['memif_hostile_master']],
      'memif_doorbell_test': ['drivers', ['memif_doorbell']],
      'card': ['drivers', ['card', 'card_checks', 'interrupt_trust']],
      'vhost_socket': ['drivers', ['vhost_socket']],
      'hugepages': ['hugepages', ['cpu_plan', 'disk_interrupts', 'heap_policy', 'memory',
        'topology']],
      'eal': ['hugepages', ['eal']],
      'reserve': ['hugepages', ['reserve']],
    },
  },
  'consensus': {
    'dependencies': [memory_files_dep, p256_dep, scenarios_dep, consensus_forward_dep, liar_dep],
    'sources': ['log/log_model.cc'],
    'tests': {
      'consensus': ['consensus', ['codec', 'conf_change', 'configuration', 'log', 'progress',
        'quorum', 'raft_membership', 'raft_reads', 'raft_rules', 'raft_slow_machine',
        'raft_snapshots', 'raft_terms', 'raft_timers', 'tracker', 'zones']],
      'byzantine': ['byzantine', ['founding', 'p256', 'simplex', 'skip', 'values']],
      'consensus_log': ['log', ['bit_flip', 'log_writer', 'lost_files', 'power_loss', 'recovery',
        'snapshot_store', 'writer_thread']],
      'scenarios': ['scenarios', ['comparison', 'datadriven']],
      'forward': ['forward', ['forward', 'message_splitter']],
      'liar': ['tools/liar', ['liar']],
    },
  },
  'machine': {
    'dependencies': [log_tool_dep, memory_files_dep,
                     declare_dependency(link_with: registry_client_lib)],
    'tests': {
      'machine': ['machine', ['listings', 'model', 'put_batch', 'readings', 'snapshot_map',
                              'snapshot_queue', 'watch']],
      'consensus-client': ['consensus_client', ['registry_client', 'registry_words',
        'job_timeout', 'page_reader', 'write_pipeline']],
      'stream_store': ['stream', ['store', 'deletion_checks']],
      'log_tool': ['tools/log', ['commands', 'founding_commands']],
    },
  },
  'replica': {
    'dependencies': [replica_cluster_dep],
    'suite': 'sim',
    'tests': {
      'replica': ['replica', ['replica_disk', 'replica_members', 'replica_programs',
        'replica_readings', 'replica_renewals', 'replica_repeats', 'replica_snapshots',
        'replica_time', 'replica_zones', 'replica', 'vitals', 'watches', 'byzantine',
        'byzantine_paths', 'message_parts']],
      'stream': ['stream', ['index', 'cluster', 'rights', 'durability', 'zones', 'comparison',
        'overload', 'ordered_log']],
    },
  },
  # These two compile sources of libringroad, which hides all but its C API.
  'host': {
    'dependencies': [host_test_deps],
    'sources': ['../../consensus/machine/answer.cc', '../../dataplane/client/base64.cc'],
    'tests': {
      'host-application': ['host', ['application', 'lane_rings']],
      'host-client': ['host', ['batch', 'client_attach', 'client_crash', 'client_fork', 'client',
        'client_wait', 'local', 'options', 'spin_lock']],
      'host-control': ['host', ['control']],
      'host-hostile': ['host', ['hostile']],
      'host-service': ['host', ['service']],
      'host-registry': ['host', ['base64', 'registry']],
    },
  },
  'local_channel': {
    'dependencies': [host_test_deps],
    'sources': ['../../dataplane/client/error.cc', '../../dataplane/client/fork.cc',
                '../../dataplane/client/local_channel.cc'],
    'tests': {
      'host-local-hostile': ['host', ['local_hostile']],
    },
  },
  'control_core': {
    'dependencies': [dns_answer_dep],
    'tests': {
      'control-pure': ['control', ['consensus_trouble', 'core', 'dns_answer',
        'card_watch', 'disagreement', 'verdict',
        'gossip', 'peer_book', 'phi_accrual', 'problems', 'trace_book', 'membership_policy',
        'reconciler']],
    },
  },
  'control_simulations': {
    'dependencies': [balanced_cluster_dep],
    'gtest': gtest_sim_dep,
    'tests': {
      'control-simulations': ['control', ['balance', 'partition', 'service_balance']],
    },
  },
  'control_cluster': {
    'dependencies': [sample_snapshot_dep, delivery_dep, dpdk_dep],
    'tests': {
      'control-cluster': ['control', ['balancing', 'datagrams', 'discovery', 'dns_peers',
        'duplicate_watch', 'services', 'membership_manager']],
      'control-metrics': ['control_metrics', ['http_parser', 'metrics_server', 'node_collector',
        'streams', 'texts']],
    },
  },
  'control_process': {
    'dependencies': [control_dep, cli_dep, delivery_dep, dpdk_dep],
    'tests': {
      'control-parts': ['control', ['audit', 'configuration', 'cores', 'log', 'registry_calls',
        'cluster_impact', 'remote', 'certificate_keeper', 'rpc']],
      'control-process': ['control', ['process', 'process_audit', 'process_capture',
        'process_config', 'process_problems', 'process_trace']],
    },
  },
  'control_tls': {
    'dependencies': [control_tls_dep, aead_dep],
    'tests': {
      'control-tls': ['control_tls', ['authority_folder', 'handshake_stream', 'judge',
        'key_agreement', 'renewal', 'revocation', 'signature', 'list_exchange']],
      'control-joining': ['control_tls', ['joining', 'issuers']],
      'control-fips': ['control_tls', ['fips']],
    },
  },
  'tools': {
    'dependencies': [gen_driver_dep, delivery_dep, dpdk_dep, fabric_dep, kernels_tool_dep,
                     gateway_core_dep],
    'tests': {
      'gen_report': ['tools/gen', ['options', 'pure', 'qualify', 'report']],
      'gen_role': ['tools/gen', ['role']],
      'gen_sink': ['tools/gen', ['traffic_sink', 'in_place']],
      'gen_driver': ['tools/gen', ['application_driver']],
      'fabric': ['tools/fabric', ['capture', 'commands', 'control_server', 'fabric', 'faults',
        'switch_table', 'words']],
      'kernels_tool': ['tools/kernels', ['commands']],
      'gateway': ['tools/gateway', ['broker', 'held_requests', 'peers']],
    },
  },
  'cli': {
    'dependencies': [cli_dep, control_dep],
    'tests': {
      'cli': ['tools/cli', ['card_binding', 'draw', 'trace_table', 'byzantine', 'pcapng',
        'rebinding', 'registry_backup', 'remote', 'tar', 'tree', 'words']],
      'doctor': ['tools/doctor', ['certificate', 'machine', 'node', 'surroundings']],
    },
  },
}
# These run as two halves, NAME and NAME-1.
halved_tests = ['control-pure', 'control-simulations', 'control-cluster', 'control-parts',
                'control-process']

unit_exes = {}
foreach program, parts : unit_programs
  all_sources = []
  sources_of = {}
  foreach name, row : parts['tests']
    sources = []
    foreach stem : row[1]
      sources += files(row[0] / stem + '_test.cc')
    endforeach
    all_sources += sources
    sources_of += {name: sources}
  endforeach
  exe = executable(program + '_test', all_sources, parts.get('sources', []),
    cpp_args: coroutine_args,
    dependencies: [parts['dependencies'], parts.get('gtest', gtest_dep), gmock_dep, threads_dep])
  unit_exes += {program: exe}
  foreach name, sources : sources_of
    foreach half : name in halved_tests ? ['0', '1'] : ['']
      shard = half == '' ? {} : {'GTEST_TOTAL_SHARDS': '2', 'GTEST_SHARD_INDEX': half}
      test(half == '1' ? name + '-1' : name, exe, args: sources,
        env: shard + {'RINGROAD_LOG': log_tool_exe.full_path()},
        depends: name == 'log_tool' ? log_tool_exe : [],
        # Like eal, it changes the machine's number of hugepages, and then restores it.
        is_parallel: name != 'reserve', priority: name == 'reserve' ? 1 : 0,
        suite: parts.get('suite', 'unit'), protocol: 'gtest', timeout: 300)
    endforeach
  endforeach
endforeach

test('control-tls-odd-machine', unit_exes['control_tls'],
  args: '--gtest_filter=Agreement.GivesBothEndsTheSameSecret',
  env: ['OPENSSL_CONF=' + meson.current_source_dir() / 'control_tls/odd_openssl.cnf'],
  suite: 'unit', protocol: 'gtest', timeout: 60)
test('kernels-symbols', find_program('kernels/wide_symbols.py'),
  args: [avx2_pclmul_lib, avx2_lib, avx512_lib], suite: 'unit')
test('kernels_program', find_program('tools/kernels/program_test.py'), args: [kernels_tool_exe],
  suite: 'unit', timeout: 60)
subdir('aead')
subdir('stream')
