# Also parts of the library for programs, which hides them.
agent_formats_lib = static_library('ringroad_agent_formats', 'courier.cc', 'formats.cc',
  'note_rights.cc', cpp_args: request_arguments,
  include_directories: root_inc, dependencies: base_dep, pic: true, gnu_symbol_visibility: 'hidden')
agent_core_lib = static_library('ringroad_agent_core',
  'agent.cc', 'appender.cc', 'burial.cc', 'calls.cc', 'directory.cc', 'fetch.cc', 'follower.cc',
  'group_member.cc', 'group_reader.cc', 'hearing.cc',
  'job_control.cc', 'job_reports.cc', 'job_watcher.cc',
  'line.cc', 'live.cc', 'ordered_log.cc', 'reading.cc', 'reliable_sender.cc',
  'route_lease.cc', 'source.cc', 'terms.cc', 'topic_routes.cc',
  'request_source.cc', 'results.cc',
  'worker.cc', 'worker_calls.cc', 'worker_claims.cc', 'worker_timeouts.cc',
  'writing.cc',
  link_with: [agent_formats_lib, registry_client_lib], cpp_args: request_arguments,
  include_directories: root_inc, dependencies: base_dep, pic: true, gnu_symbol_visibility: 'hidden')
