# Also a part of the library for programs, which hides it.
registry_client_lib = static_library('ringroad_registry_client',
  'page_reader.cc', 'registry_client.cc', 'registry_words.cc', 'write_pipeline.cc',
  cpp_args: request_arguments,
  include_directories: root_inc, dependencies: base_dep, pic: true,
  gnu_symbol_visibility: 'hidden')
