# Separate, because control checks its clients' rights too.
needed_right_lib = static_library('ringroad_needed_right', 'needed_right.cc', 'owners.cc',
  link_with: agent_formats_lib, override_options: hot_options, dependencies: consensus_machine_dep)

# Without the Byzantine mode: the simulator compiles these again, with planted bugs.
consensus_replica_sources = files('programs.cc', 'replica.cc', 'replica_jobs.cc',
  'replica_programs.cc', 'replica_repeats.cc', 'replica_requests.cc', 'replica_streams.cc',
  'request_table.cc', 'room.cc', 'vitals.cc', 'raft_levels.cc', 'raft_members.cc', 'raft_ready.cc',
  'raft_replica.cc', 'raft_snapshots.cc', 'replica_backup.cc', 'watches.cc', 'history_stamp.cc',
  'peer_reports.cc', 'raft_history.cc', 'raft_memory.cc', 'raft_start.cc',
  'largest_holders.cc', 'replica_admission.cc', 'replica_burials.cc', 'raft_time.cc',
  'raft_renewals.cc', 'raft_zones.cc', 'previous_level.cc', 'waiting_workers.cc')
byzantine_replica_sources = files('byzantine_folder.cc', 'byzantine_ready.cc',
  'byzantine_replica.cc', 'byzantine_snapshots.cc')
consensus_replica_deps = [consensus_byzantine_dep, consensus_core_dep, consensus_stream_dep]
consensus_replica_lib = static_library('ringroad_consensus_replica', consensus_replica_sources,
  byzantine_replica_sources, link_with: needed_right_lib,
  override_options: hot_options, dependencies: consensus_replica_deps)
consensus_replica_dep = declare_dependency(link_with: consensus_replica_lib,
  dependencies: consensus_replica_deps)
