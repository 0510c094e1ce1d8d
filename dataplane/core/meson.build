core_sources = files(
  'aead_seal.cc', 'balance_choice.cc', 'congestion.cc', 'consensus_metrics.cc', 'frame_codec.cc',
  'frame_seal.cc', 'link.cc', 'link_acks.cc', 'link_frames.cc', 'link_metrics.cc', 'link_path.cc',
  'link_receiver.cc', 'link_receiver_slots.cc', 'link_sender.cc', 'link_sender_fit.cc',
  'link_sender_frames.cc', 'link_session.cc', 'link_trace.cc', 'received_packets.cc',
  'service_choice.cc')
core_lib = static_library('ringroad_core', core_sources,
  cpp_args: fast_path_arguments,
  override_options: hot_options, dependencies: [base_dep])
core_dep = declare_dependency(link_with: core_lib, dependencies: [base_dep])
