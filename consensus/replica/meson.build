consensus_replica_sources = files('byzantine_folder.cc', 'programs.cc',
  'replica.cc', 'replica_members.cc',
  'replica_programs.cc', 'replica_ready.cc', 'replica_requests.cc', 'replica_snapshots.cc',
  'request_table.cc', 'room.cc', 'vitals.cc', 'watches.cc')
consensus_replica_deps = [consensus_byzantine_dep, consensus_core_dep, consensus_log_dep,
  consensus_machine_dep]
consensus_replica_lib = static_library('ringroad_consensus_replica', consensus_replica_sources,
  override_options: hot_options, dependencies: consensus_replica_deps)
consensus_replica_dep = declare_dependency(link_with: consensus_replica_lib,
  dependencies: consensus_replica_deps)
