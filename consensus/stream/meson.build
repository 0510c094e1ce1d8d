consensus_stream_sources = files('backup_source.cc', 'comparison.cc', 'deletion_checks.cc',
  'fetch_server.cc', 'fetch_window.cc', 'keeper.cc', 'placement.cc', 'read_ahead.cc',
  'reader_cache.cc', 'remote_reads.cc',
  'store.cc',
  'store_compaction.cc', 'store_digest.cc',
  'stream_file.cc', 'survey.cc', 'walk.cc', 'log_copies.cc')
consensus_stream_deps = [consensus_log_dep, consensus_machine_dep]
consensus_stream_dep = declare_dependency(dependencies: consensus_stream_deps,
  link_with: static_library('ringroad_consensus_stream', consensus_stream_sources,
    override_options: hot_options, dependencies: consensus_stream_deps))
