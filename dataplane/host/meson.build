# rte_ring's inline half: to post and to poll needs no library.
ring_headers_dep = dpdk_dep.partial_dependency(compile_args: true, includes: true)
# Apart from the dataplane's half of the channels.
attachment_lib = static_library('ringroad_attachment',
  'control_attachment.cc', 'permits.cc', 'shared_segment.cc', 'socket.cc', 'socket_path.cc',
  pic: true, dependencies: [base_dep, system_dep, absl_status_dep, threads_dep, ring_headers_dep])
receive_ring_lib = static_library('ringroad_receive_ring', 'receive_ring.cc',
  cpp_args: fast_path_arguments,
  dependencies: base_dep)
host_lib = static_library('ringroad_host',
  'application.cc', 'application_batches.cc', 'application_bursts.cc',
  'application_backlogs.cc', 'application_peers.cc',
  'application_notes.cc', 'application_view.cc', 'host_places.cc', 'host_requests.cc',
  'host_server.cc',
  cpp_args: fast_path_arguments,
  link_with: [agent_formats_lib, attachment_lib, receive_ring_lib],
  dependencies: [base_dep, system_dep, absl_status_dep, threads_dep, ring_headers_dep])
# Apart, so that only a program that uses it links DPDK.
control_channel_lib = static_library('ringroad_control_channel', 'control_channel.cc',
  dependencies: [base_dep, system_dep, absl_status_dep, threads_dep, ring_headers_dep])
host_dep = declare_dependency(link_with: [host_lib, control_channel_lib, attachment_lib],
  include_directories: root_inc,
  dependencies: [base_dep, system_dep, absl_status_dep, threads_dep])
