# One unit, so that each B-tree is compiled once. Tests compile it again with planted bugs.
consensus_machine_sources = files('answer.cc', 'cluster_record.cc', 'downtime.cc', 'entries.cc',
  'entry_index.cc', 'groups.cc', 'history.cc', 'index_queries.cc', 'key_mirror.cc',
  'key_versions.cc', 'routes.cc', 'stream_changes.cc', 'streams_followers.cc',
  'level2_queue.cc', 'machine.cc', 'memory.cc', 'ordered_log.cc', 'queries.cc', 'queue.cc',
  'readings.cc', 'registry.cc', 'request.cc', 'retention.cc', 'sessions.cc', 'shares.cc',
  'snapshot.cc', 'snapshot_reader.cc', 'stream_tables.cc', 'streams.cc', 'streams_clock.cc',
  'streams_index.cc', 'streams_jobs.cc', 'streams_results.cc', 'streams_tasks.cc',
  'service_votes.cc', 'streams_services.cc',
  'subject_walk.cc')
consensus_machine_lib = static_library('ringroad_consensus_machine', consensus_machine_sources,
  cpp_args: request_arguments, override_options: hot_options,
  dependencies: [base_dep, absl_btree_dep])
consensus_machine_dep = declare_dependency(link_with: consensus_machine_lib,
  dependencies: [base_dep, absl_btree_dep])
