# The nodes of several io lcores, as one.
lanes_lib = static_library('ringroad_lanes', 'lane.cc', 'lane_monitor.cc', 'lane_nodes.cc',
  'lane_relay.cc', 'lanes.cc', 'split_port.cc', 'spread_program.cc',
  cpp_args: fast_path_arguments,
  override_options: hot_options, link_with: [node_lib, receive_ring_lib], dependencies: node_deps)
