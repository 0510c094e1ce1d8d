gateway_core_lib = static_library('ringroad_gateway_core',
  'core/broker.cc', 'core/held_requests.cc', 'core/message.cc', 'core/operation.cc',
  'core/peers.cc', 'core/subjects.cc',
  override_options: hot_options, dependencies: base_dep)
gateway_core_dep = declare_dependency(link_with: gateway_core_lib, dependencies: base_dep)

# JetStream uses the agents' core, which libringroad hides. So the gateway links its parts.
gateway_json_deps = [gateway_core_dep, system_dep, control_tls_dep, absl_time_dep, json_dep,
  threads_dep, declare_dependency(link_with: [agent_lib, client_lib, attachment_lib],
    dependencies: [consensus_machine_dep, core_dep])]
gateway_json_lib = static_library('ringroad_gateway_json',
  'jetstream/advisory.cc', 'jetstream/catalog.cc', 'jetstream/consumer_api.cc',
  'jetstream/engine.cc', 'jetstream/migration.cc', 'jetstream/records.cc', 'jetstream/routing.cc',
  'jetstream/settings.cc', 'jetstream/stream_api.cc', 'server/greeting.cc',
  # What each message passes through.
  link_with: static_library('ringroad_gateway_messages',
    'jetstream/consumer.cc', 'jetstream/jetstream.cc', 'jetstream/publishing.cc',
    'jetstream/stored_message.cc', 'jetstream/thread.cc', dependencies: gateway_json_deps),
  override_options: cold_options, dependencies: gateway_json_deps)
gateway_json_dep = declare_dependency(link_with: gateway_json_lib, dependencies: gateway_json_deps)

gateway_deps = [gateway_json_dep, config_dep, control_tls_dep]
gateway_exe = executable('ringroad-gateway', 'main.cc',
  link_with: static_library('ringroad_gateway',
    'cluster/router.cc', 'cluster/services.cc', 'server/connection.cc', 'server/door.cc',
    'server/server.cc', dependencies: gateway_deps),
  override_options: cold_options,
  dependencies: [gateway_deps, p256_dep, service_notifier_dep, cli11_dep],
  install: true, install_rpath: library_rpath)
