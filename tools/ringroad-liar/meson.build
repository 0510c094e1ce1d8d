# The dataplane with a member that lies, for tests and the demo. It is never installed.
liar_deps = [consensus_byzantine_dep, consensus_core_dep, system_dep]
liar_lib = static_library('ringroad_liar', 'liar.cc', dependencies: liar_deps)
liar_dep = declare_dependency(link_with: liar_lib, dependencies: liar_deps)
# The dataplane's objects have the sources of heap_dep already.
liar_exe = executable('ringroad-liar', 'outbox_between.cc',
  objects: dataplane_exe.extract_all_objects(recursive: false),
  dependencies: [liar_dep, consensus_lcore_dep, service_notifier_dep, cli11_dep,
                 heap_dep.partial_dependency(link_args: true, links: true)])
