# The interface's description is published as a file and built into the control process.
rpc_schema_text = custom_target('rpc_schema_text',
  input: 'rpc/ringroad.rpc.json', output: 'rpc_schema_text.cc',
  command: [find_program('python3'), files('../dataplane/config/embed_text.py'), '@INPUT@',
            '@OUTPUT@', 'kRpcSchemaText'])

# gcc takes the frames of asio's coroutines, allocated and freed by asio's own pair of operators,
# for mismatched ones as soon as it inlines one of the two.
coroutine_args = cxx.get_id() == 'gcc' ? ['-Wno-mismatched-new-delete'] : []

control_core_lib = static_library('ringroad_control_core',
  'core/balance_model.cc', 'core/balance_news.cc', 'core/balancer.cc',
  'core/pool_balancer.cc', 'core/service_balancer.cc',
  'core/beacon.cc', 'core/card_watch.cc', 'core/certificate_facts.cc', 'core/consensus_trouble.cc',
  'core/gossip.cc', 'core/gossip_message.cc',
  'core/handshake_stream.cc', 'core/leader_choice.cc', 'core/lifecycle/membership_policy.cc',
  'core/lifecycle/reconciler.cc', 'core/lifecycle/record.cc',
  'core/node_record.cc', 'core/node_table.cc', 'core/partition.cc', 'core/peer_book.cc',
  'core/phi_accrual.cc', 'core/problems.cc', 'core/rates.cc', 'core/trace_book.cc',
  'core/lifecycle/verdict.cc', 'core/unlisted_problems.cc',
  'core/disagreement.cc', 'core/link_problems.cc', 'core/problem_texts.cc',
  'core/stream_trouble.cc', 'core/clock_skew.cc', 'core/table_problems.cc',
  'core/trace_message.cc',
  # Apart, to be fully optimized: the tables of 64 nodes take a tenth of a second even so.
  link_with: static_library('ringroad_balance_tables', 'core/balance_tables.cc',
    override_options: hot_options, dependencies: base_dep),
  override_options: hot_options + cold_options,
  dependencies: [base_dep, net_dep, absl_status_dep])
control_core_dep = declare_dependency(link_with: control_core_lib,
  dependencies: [base_dep, net_dep, absl_status_dep])


# Certificates, and handshakes between control processes.
ssl_dep = dependency('libssl', version: '>=3.0', include_type: 'system')
control_tls_deps = [control_core_dep, core_dep, system_dep, ssl_dep, crypto_dep, absl_status_dep,
  absl_time_dep]
control_tls_lib = static_library('ringroad_control_tls',
  'tls/authority_folder.cc', 'tls/certificate.cc', 'tls/credentials.cc', 'tls/handshake.cc',
  'tls/issuing.cc', 'tls/joining.cc', 'tls/judge.cc', 'tls/key_agreement.cc',
  'tls/peer_certificates.cc', 'tls/remote_peer.cc', 'tls/renewal.cc', 'tls/sha256.cc',
  'tls/signature.cc', 'tls/signing_request.cc', 'tls/tls_context.cc',
  'tls/list_exchange.cc', 'tls/revocation_lists.cc', 'tls/issuers.cc', 'tls/removal_plan.cc',
  'tls/trust_file.cc', 'tls/trust_sources.cc',
  override_options: cold_options, dependencies: control_tls_deps)
control_tls_dep = declare_dependency(link_with: control_tls_lib, dependencies: control_tls_deps)

# A library of its own, so that only one unit compiles Boost. Beast 1.74 has an assertion that fails
# for a valid last chunk that arrives in pieces.
http_parser_dep = declare_dependency(link_with: static_library('ringroad_http_parser',
  'http/http_parser.cc', cpp_args: '-DBOOST_DISABLE_ASSERTS', override_options: cold_options,
  dependencies: base_dep))

# Shared with the CLI: the interface, the lines of the audit log, how to start a control process,
# and what consensus answers, which the CLI asks itself while control is away. Also HTTP.
control_shared_deps = [control_tls_dep, config_dep, host_dep, consensus_machine_dep, json_dep,
  asio_dep, spdlog_dep, http_parser_dep]
control_shared_lib = static_library('ringroad_control_shared',
  'audit/record.cc', 'audit/verify.cc', 'base/disk_thread.cc', 'base/log.cc', 'base/worker.cc',
  'methods/byzantine_answers.cc', 'methods/consensus_methods.cc', 'methods/registry_methods.cc',
  'metrics/tcp_user.cc', 'http/http_answer.cc', 'http/http_server.cc', 'http/http_visit.cc',
  'registry/consensus_answer.cc', 'registry/registry_calls.cc', 'registry/registry_link.cc',
  'rpc/connection.cc', 'rpc/interface.cc', 'rpc/message.cc', 'rpc/peer_check.cc', 'rpc/server.cc',
  'methods/replicated_methods.cc', 'streams/service_list.cc', 'streams/stream_table.cc',
  'methods/stream_methods.cc', 'state/restart_commands.cc', rpc_schema_text,
  cpp_args: coroutine_args, override_options: cold_options,
  link_with: [client_lib, needed_right_lib], dependencies: control_shared_deps)
control_shared_dep = declare_dependency(link_with: control_shared_lib,
  dependencies: control_shared_deps)

page_text = custom_target('page_text',
  input: 'page/page.html', output: 'page_text.cc',
  command: [find_program('python3'), files('page/embed_page.py'), '@INPUT@', '@OUTPUT@'])

cares_dep = dependency('libcares', include_type: 'system')
dns_answer_dep = declare_dependency(dependencies: control_core_dep,
  link_with: static_library('ringroad_dns_answer', 'discovery/dns_answer.cc',
    override_options: hot_options + cold_options, dependencies: [control_core_dep, cares_dep]))

# Everything but main().
control_deps = [control_shared_dep, report_dep, prometheus_dep, pcap_dep, service_notifier_dep]
control_lib = static_library('ringroad_control',
  'audit/audit_file.cc',
  'audit/audit_log.cc', 'audit/audited_handler.cc', 'audit/peers.cc', 'balance/balancing.cc',
  'balance/machine_load.cc', 'balance/result_socket.cc', 'base/published_file.cc',
  'capture/capture.cc', 'capture/packet_filter.cc', 'capture/trace.cc',
  'cluster/duplicate_watch.cc', 'cluster/gossip_driver.cc', 'cluster/membership_manager.cc',
  'cluster/partition_watch.cc', 'cluster/record_keeper.cc', 'cluster/record_keys.cc',
  'cluster/record_file.cc', 'methods/record_methods.cc', 'methods/removal_methods.cc',
  'config/changes.cc', 'config/config_file.cc', 'config/config_steps.cc', 'config/configuration.cc',
  'config/cluster_impact.cc', 'tls/fips_provider.cc',
  'config/version_store.cc', 'discovery/desired_peers.cc', 'discovery/discovery.cc',
  'discovery/dns_lookup.cc', 'discovery/dns_peers.cc', 'discovery/peer_file.cc',
  'methods/balance_methods.cc', 'methods/capture_methods.cc', 'methods/certificate_methods.cc',
  'methods/config_methods.cc', 'methods/link_methods.cc', 'methods/member_methods.cc',
  'methods/methods.cc', 'methods/network_methods.cc', 'methods/service_methods.cc',
  'methods/signature_methods.cc', 'methods/status_methods.cc', 'methods/trace_methods.cc',
  'metrics/application_families.cc', 'metrics/control_families.cc', 'metrics/family_list.cc',
  'metrics/link_families.cc', 'metrics/metrics_server.cc', 'metrics/node_collector.cc',
  'metrics/node_families.cc', 'metrics/service_families.cc', 'metrics/stream_families.cc',
  'page/page_answers.cc', 'process/control_main.cc',
  'process/control_process.cc', 'process/dataplane_channel.cc',
  'remote/listener.cc', 'remote/page_visit.cc', 'services/program_life.cc', 'services/receivers.cc',
  'services/service_file.cc', 'services/service_registry.cc', 'services/service_text.cc',
  'services/services.cc', 'state/answers.cc', 'state/cores.cc', 'state/counts_by_reason.cc',
  'state/settings.cc',
  'state/node_model.cc', 'state/node_model_ports.cc',
  'state/zones.cc', 'streams/stream_copy.cc', 'streams/stream_watch.cc',
  'tls/certificate_renewer.cc', 'tls/link_keys.cc', 'tls/tls_stream.cc', page_text,
  'tls/revocation_service.cc', 'tls/gateway_certificate.cc', 'tls/certificate_keeper.cc',
  cpp_args: [coroutine_args, '-DRINGROAD_VERSION="' + meson.project_version() + '"'],
  override_options: cold_options, link_with: agent_formats_lib,
  dependencies: [control_deps, kernels_dep, cares_dep, dns_answer_dep, p256_dep, cli11_dep])
control_dep = declare_dependency(link_with: control_lib, dependencies: control_deps)

control_exe = executable('ringroad-control', 'main.cc', dependencies: control_dep, install: true)
