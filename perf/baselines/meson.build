# The baselines of our figures. Each prints one JSON object. See ../README.md.
perf_programs += executable('frame_baseline', 'frame_baseline.cc',
  dependencies: [base_dep, micro_dep, isal_dep, ipsec_mb_dep])
perf_programs += executable('bounce', 'bounce.cc', dependencies: [base_dep, cli11_dep, threads_dep])
perf_programs += executable('rte_ring_pair', 'rte_ring_pair.cc', cpp_args: aligned_loops,
  dependencies: [base_dep, cli11_dep, dpdk_dep])
perf_programs += executable('memif_bare', 'memif_bare.cc',
  dependencies: [base_dep, cli11_dep, isal_dep, memif_dep])
perf_programs += executable('entry_copies', 'entry_copies.cc', dependencies: [base_dep, micro_dep])
perf_programs += executable('write_flush', 'write_flush.cc', dependencies: [base_dep, cli11_dep])
perf_programs += executable('tls_pair', 'tls_pair.cc',
  dependencies: [base_dep, ssl_dep, crypto_dep, micro_dep])
perf_programs += executable('crc_and_load', 'crc_and_load.cc',
  dependencies: [base_dep, micro_dep, dpdk_dep])
