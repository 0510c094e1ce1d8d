# Apart, so that a test can put one with planted mistakes in its place.
stream_index_sources = files('entries.cc', 'entry_index.cc', 'groups.cc', 'level2_queue.cc',
  'queue.cc', 'retention.cc', 'stream_tables.cc', 'streams.cc', 'streams_index.cc',
  'streams_jobs.cc')
stream_index_lib = static_library('ringroad_stream_index', stream_index_sources,
  cpp_args: request_arguments, override_options: hot_options,
  dependencies: [base_dep, absl_btree_dep])
consensus_machine_lib = static_library('ringroad_consensus_machine', 'answer.cc', 'history.cc',
  'index_queries.cc', 'key_mirror.cc', 'machine.cc', 'queries.cc', 'readings.cc', 'registry.cc',
  'request.cc', 'sessions.cc', 'snapshot.cc', 'snapshot_reader.cc',
  link_with: stream_index_lib,
  cpp_args: request_arguments, override_options: hot_options,
  dependencies: [base_dep, absl_btree_dep])
consensus_machine_dep = declare_dependency(link_with: consensus_machine_lib,
  dependencies: [base_dep, absl_btree_dep])
