# The server behind `ringroad mcp`, which the CLI links.
mcp_lib = static_library('ringroad_mcp',
  'admission.cc', 'command.cc', 'http.cc', 'job_tools.cc', 'jobs.cc', 'mailbox.cc', 'member.cc',
  'notes.cc', 'protocol.cc', 'quoter.cc', 'resources.cc', 'server.cc', 'standard_streams.cc',
  'tool.cc', 'tools.cc', 'topics.cc',
  cpp_args: [coroutine_args, version_argument], override_options: cold_options,
  dependencies: cli_dependencies)
