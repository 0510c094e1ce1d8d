# memif: our own implementation of the memif protocol, without DPDK.
memif_lib = static_library('memif',
  'memif/interface.cc', 'memif/listener.cc', 'memif/region.cc', 'memif/rings.cc',
  'memif/queue.cc', 'memif/session.cc', 'memif/socket.cc',
  cpp_args: fast_path_arguments,
  dependencies: [base_dep, system_dep, absl_status_dep, threads_dep])
memif_dep = declare_dependency(link_with: memif_lib,
  dependencies: [base_dep, system_dep, absl_status_dep, threads_dep])

# Network cards as the kernel shows them, and the sockets of virtual ones, without DPDK.
cards_lib = static_library('cards', 'card.cc', 'card_checks.cc', 'kernel_interface.cc',
  'capture_file.cc', 'host_traffic.cc', 'interface_counters.cc', 'kernel_bond.cc',
  'vhost_socket.cc',
  override_options: cold_options, dependencies: [system_dep, absl_status_dep])
cards_dep = declare_dependency(link_with: cards_lib, dependencies: [system_dep, absl_status_dep])

# The kernel's UDP sockets and their routes, without DPDK, and the port over them.
udp_sockets_dep = declare_dependency(link_with: static_library('udp_sockets',
  'udp/routes.cc', 'udp/socket.cc', dependencies: [base_dep, net_dep, cards_dep]))
udp_lib = static_library('udp_port',
  'udp/backlog.cc', 'udp/port.cc', 'udp/queue.cc', 'udp/receiver.cc', 'udp/sender.cc',
  'udp/carrier_watch.cc',
  cpp_args: fast_path_arguments,
  dependencies: [base_dep, net_dep, cards_dep, udp_sockets_dep, dpdk_dep, threads_dep])

# Ports: memif, sockets and DPDK's ethdevs behind one interface.
# pkg-config names no bus and no driver.
linked_pmds_dep = [cxx.find_library('rte_bus_vdev'), cxx.find_library('rte_net_bond')]
drivers_lib = static_library('drivers',
  'device_events.cc', 'device_mender.cc', 'device_plan.cc', 'ethdev.cc', 'ethdev_port.cc',
  'ethdev_port_watch.cc', 'bond.cc', 'link_settings.cc', 'rss.cc',
  'ethdev_queue.cc', 'factory.cc', 'memif_port.cc', 'nic_port.cc', 'segment.cc',
  'card_reader.cc', 'ethdev_port_interface.cc', 'xdp_port.cc',
  link_with: [udp_lib, hugepages_lib],
  # rte_dev_event_callback_register() and rte_eth_fec_set() are experimental.
  cpp_args: fast_path_arguments + '-DALLOW_EXPERIMENTAL_API',
  dependencies: [base_dep, net_dep, cards_dep, memif_dep, dpdk_dep, linked_pmds_dep,
    absl_status_dep])
drivers_dep = declare_dependency(link_with: drivers_lib,
  dependencies: [base_dep, net_dep, cards_dep, memif_dep, dpdk_dep, linked_pmds_dep,
    absl_status_dep])
