cluster_exe = executable('ringroad-cluster', 'main.cc',
  dependencies: [fabric_dep, consensus_lcore_dep, heap_dep, cli11_dep],
  override_options: cold_options, install: true)
