ringroad_net = static_library('ringroad_net',
  'address.cc',
  'drop_reason.cc',
  'group_messages.cc',
  'neighbour_cache.cc',
  'socket_packets.cc',
  'stack.cc',
  'stack_groups.cc',
  'stack_ipv6.cc',
  'stack_outbound.cc',
  cpp_args: fast_path_arguments,
  override_options: hot_options,
  dependencies: base_dep)
net_dep = declare_dependency(link_with: ringroad_net, dependencies: base_dep)
