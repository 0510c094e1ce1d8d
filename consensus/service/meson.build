# Also a part of the library for programs, which hides it.
service_core_lib = static_library('ringroad_service_core',
  'batch_queue.cc', 'client.cc', 'membership.cc', 'port.cc', 'publisher.cc', 'replica.cc',
  'snapshots.cc', 'state.cc',
  link_with: [agent_formats_lib, registry_client_lib], cpp_args: request_arguments,
  include_directories: root_inc, dependencies: base_dep, pic: true, gnu_symbol_visibility: 'hidden')
