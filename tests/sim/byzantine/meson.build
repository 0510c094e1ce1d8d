twins_world_sources = files('invariants.cc', 'liar.cc', 'saboteur.cc', 'scenario.cc', 'summary.cc',
  'world.cc')
twins_world_lib = static_library('twins_world', twins_world_sources, override_options: hot_options,
  dependencies: consensus_byzantine_dep)
twins = executable('twins', 'twins.cc', link_with: twins_world_lib,
  dependencies: [consensus_byzantine_dep, cli11_dep, threads_dep])
byzantine_liars = executable('byzantine_liars', 'liars.cc', link_with: twins_world_lib,
  dependencies: [consensus_byzantine_dep, cli11_dep])

# The same sources with planted bugs (consensus/byzantine/planted.h), only where its test runs.
byzantine_planted_bugs = executable('byzantine_planted_bugs', 'planted_bugs.cc',
  twins_world_sources, consensus_byzantine_sources, cpp_args: ['-DRINGROAD_PLANTED_BUGS'],
  override_options: ['unity=on'], dependencies: [base_dep, absl_status_dep],
  build_by_default: not is_sanitized)
