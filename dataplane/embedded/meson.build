# A node inside a program. Unlike libringroad, it links DPDK.
embedded_node_dep = declare_dependency(dependencies: [consensus_lcore_dep, client_dep],
  link_with: static_library('ringroad_embedded_node', 'embedded_node.cc',
    dependencies: consensus_lcore_dep))

embedded = shared_library('ringroad-embedded', 'dist_embedded.cc',
  dependencies: embedded_node_dep, override_options: shared_library_options,
  link_args: ['-Wl,--version-script=' + meson.current_source_dir() / 'exports.map',
              # Ahead of the static hwloc, whose code cannot go into a shared library.
              '-Wl,--no-as-needed,-l:libhwloc.so.15,--as-needed', runtime_arguments],
  link_depends: 'exports.map', version: meson.project_version(), soversion: '0', install: true)
foreach header : embedded_headers
  install_headers('../client' / header, subdir: 'ringroad')
endforeach

import('pkgconfig').generate(name: 'ringroad-embedded', requires: 'ringroad',
  libraries: ['-L${libdir}', '-lringroad-embedded'],
  description: 'A Ringroad node inside a program')
