# A loop that reads payloads takes a third longer if the linker puts it across two cache lines.
aligned_loops = ['-falign-loops=32']
micro_dep = [cli11_dep, dependency('benchmark', include_type: 'system')]
perf_programs = []
perf_programs += executable('frame_build', 'frame_build.cc',
  dependencies: [core_dep, kernels_dep, aead_dep, micro_dep])
perf_programs += executable('null_tx', 'null_tx.cc', dependencies: [runtime_dep, micro_dep])
perf_programs += executable('api_loop', 'api_loop.cc', dependencies: [client_dep, cli11_dep])
perf_programs += executable('api_calls', 'api_calls.cc', dependencies: [client_dep, cli11_dep])
perf_programs += executable('agent_load', 'agent_load.cc',
  dependencies: [client_dep, threads_dep, cli11_dep])
perf_programs += executable('slow_receivers', 'slow_receivers.cc',
  dependencies: [client_dep, base_dep, cli11_dep])
perf_programs += executable('quiet_watches', 'quiet_watches.cc',
  dependencies: [client_dep, consensus_machine_dep, cli11_dep])
perf_programs += executable('local_pair', 'local_pair.cc', cpp_args: aligned_loops,
  dependencies: [client_dep, cli11_dep])
perf_programs += executable('log_append', 'log_append.cc',
  dependencies: [consensus_log_dep, cli11_dep])
perf_programs += executable('embedded_leader', 'embedded_leader.cc',
  dependencies: [consensus_lcore_dep, gen_consensus_dep, heap_dep, cli11_dep])
perf_programs += executable('raft_step', 'raft_step.cc', '../tests/sim/operator_new.cc',
  dependencies: [consensus_core_dep, micro_dep])
perf_programs += executable('balance_choice', 'balance_choice.cc',
  dependencies: [client_dep, control_core_dep, system_dep, threads_dep, micro_dep])
subdir('baselines')
subdir('programs')
perf_programs += executable('handshake', 'handshake.cc', dependencies: [control_tls_dep, micro_dep])
alias_target('perf-programs', perf_programs)
