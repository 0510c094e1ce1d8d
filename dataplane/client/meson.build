# What reads and writes JSON.
client_json_lib = static_library('ringroad_client_json',
  'config_file.cc', 'control_call.cc', 'service_discovery.cc', 'signature.cc',
  override_options: cold_options, dependencies: [base_dep, json_dep], pic: true,
  gnu_symbol_visibility: 'hidden')
# The library for programs, without what it shares with the dataplane. Control links this one, since
# the library itself hides registry_transport.h.
client_lib = static_library('ringroad_client',
  'attaching.cc', 'attachment.cc', 'balance_source.cc', 'base64.cc', 'context.cc',
  'context_waits.cc',
  'dist_net.cc', 'dist_registry.cc', 'embedding.cc', 'error.cc', 'fork.cc', 'lease_keeper.cc',
  'load_balancer.cc', 'local_channel.cc', 'log_reader.cc', 'names.cc', 'proposer.cc',
  'registry.cc', 'registry_transport.cc', 'transmit_admission.cc', 'transmit_half.cc',
  'transmit_outcomes.cc',
  link_with: [client_json_lib, registry_client_lib], cpp_args: fast_path_arguments,
  include_directories: root_inc, dependencies: [base_dep, threads_dep], pic: true,
  gnu_symbol_visibility: 'hidden')

agent_lib = static_library('ringroad_agent',
  'agent/threaded_line.cc', 'dist_agent.cc', 'dist_agent_jobs.cc', 'dist_agent_streams.cc',
  link_with: agent_core_lib, cpp_args: request_arguments, include_directories: root_inc,
  dependencies: [base_dep, threads_dep], pic: true, gnu_symbol_visibility: 'hidden')

service_lib = static_library('ringroad_service', 'dist_service.cc', 'service_port.cc',
  link_with: service_core_lib, cpp_args: request_arguments, include_directories: root_inc,
  dependencies: [base_dep, threads_dep], pic: true, gnu_symbol_visibility: 'hidden')

# Sanitizers and coverage are found in the program that loads a library.
is_instrumented = get_option('sanitize') != 'none' or get_option('fuzz')
shared_library_options = is_instrumented ? ['b_lundef=false'] : []
# The program that loads one of our libraries, such as Python, may have loaded an older libstdc++.
runtime_arguments = is_instrumented ? [] : ['-static-libstdc++']

# Hidden visibility, the functions of the installed headers and nothing else. What it shares with
# the dataplane is compiled in, so that it needs no Abseil.
client = shared_library('ringroad', '../core/balance_choice.cc', '../core/service_choice.cc',
  '../host/socket.cc', '../host/socket_path.cc', '../system/open_file.cc',
  '../system/unix_socket.cc',
  '../../consensus/machine/answer.cc', '../../consensus/machine/request.cc',
  link_whole: [agent_lib, client_lib, client_json_lib, service_lib],
  include_directories: root_inc, dependencies: [base_dep, threads_dep],
  override_options: shared_library_options,
  gnu_symbol_visibility: 'hidden',
  link_args: ['-Wl,--version-script=' + meson.current_source_dir() / 'exports.map',
              runtime_arguments],
  link_depends: 'exports.map', version: meson.project_version(), soversion: '0', install: true)
client_dep = declare_dependency(link_with: client, include_directories: root_inc)
public_headers = ['dist_net.h', 'dist_registry.h', 'dist_service.h', 'load_balancer.h',
  'service_discovery.h', 'dist_agent.h', 'ringroad.hpp', 'ringroad_data.hpp', 'ringroad_jobs.hpp',
  'ringroad_keys.hpp', 'ringroad_messages.hpp', 'ringroad_posts.hpp', 'ringroad_result.hpp',
  'ringroad_service.hpp', 'ringroad_writes.hpp']
embedded_headers = ['dist_embedded.h', 'ringroad_embedded.hpp']
install_headers(public_headers, subdir: 'ringroad')
run_command('link_headers', meson.project_build_root(), meson.project_version(), public_headers,
  embedded_headers, check: true)
subdir('cmake')

import('pkgconfig').generate(client, name: 'ringroad', filebase: 'ringroad',
  subdirs: ['ringroad', '.'],
  description: 'Messages between the programs of a Ringroad cluster')

# For projects that have this one as a subproject.
meson.override_dependency('ringroad', declare_dependency(link_with: client,
  compile_args: ['-I' + meson.project_build_root() / 'include/ringroad',
                 '-I' + meson.project_build_root() / 'include']))
