# Links what a user's program would: libringroad, and nothing else of the project.
demo_exe = executable('distributed_network_demo',
  'agents.c', 'agreement.c', 'broadcast.c', 'byzantine.c', 'consensus.c', 'demo.c',
  'deploy_command.c', 'failover.c', 'main.c', 'options.c', 'pace.c', 'point_to_point.c',
  'round_trips.c',
  c_args: ['-D_GNU_SOURCE'], dependencies: [client_dep],
  override_options: ['unity=off'], install: true, install_rpath: library_rpath)
