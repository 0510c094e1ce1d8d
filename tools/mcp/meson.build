# The server behind `ringroad mcp`, which is compiled with the CLI.
mcp_sources = files(
  'admission.cc', 'command.cc', 'http.cc', 'job_tools.cc', 'jobs.cc', 'mailbox.cc', 'member.cc',
  'notes.cc', 'protocol.cc', 'quoter.cc', 'resources.cc', 'server.cc', 'standard_streams.cc',
  'tool.cc', 'tools.cc', 'topics.cc')
