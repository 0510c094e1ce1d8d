gateway_core_lib = static_library('ringroad_gateway_core',
  'core/broker.cc', 'core/message.cc', 'core/operation.cc', 'core/peers.cc', 'core/subjects.cc',
  override_options: hot_options, dependencies: base_dep)
gateway_core_dep = declare_dependency(link_with: gateway_core_lib, dependencies: base_dep)

# All that reads or writes JSON.
gateway_json_deps = [gateway_core_dep, system_dep, client_dep, absl_time_dep, json_dep, threads_dep]
gateway_json_lib = static_library('ringroad_gateway_json',
  'jetstream/consumer.cc', 'jetstream/consumer_api.cc', 'jetstream/jetstream.cc',
  'jetstream/loading.cc', 'jetstream/publishing.cc', 'jetstream/settings.cc',
  'jetstream/stream_api.cc', 'server/greeting.cc',
  link_with: static_library('ringroad_gateway_stores',
    'jetstream/bucket_store.cc', 'jetstream/queue_store.cc', 'jetstream/records.cc',
    'jetstream/topic_store.cc', override_options: cold_options, dependencies: gateway_json_deps),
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
