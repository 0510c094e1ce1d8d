dataplane_exe = executable('ringroad-dataplane', 'main.cc',
  dependencies: [consensus_lcore_dep, heap_dep, service_notifier_dep, cli11_dep],
  override_options: cold_options, install: true)
