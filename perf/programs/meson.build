# Programs as users write them, over Ringroad and over its peers. See ../README.md.
load_args = ['-D_GNU_SOURCE', '-idirafter' + meson.project_source_root() / 'dataplane/client']
embedded_dep = declare_dependency(compile_args: '-DEMBEDDED', link_with: [embedded, client])
user_programs = []
foreach name, parts : {
  'over_ringroad': ['roles.c', 'over_ringroad.c', client_dep],
  'over_embedded': ['roles.c', 'over_ringroad.c', embedded_dep],
  'over_zeromq': ['roles.c', 'over_zeromq.c', dependency('libzmq')],
  'over_nats': ['roles.c', 'over_nats.c', cxx.find_library('nats')],
  'over_tcp': ['roles.c', 'over_tcp.c', []],
  'put_ringroad': ['puts.c', 'put_ringroad.c', client_dep],
  'put_etcd': ['puts.c', 'put_etcd.c', dependency('libnghttp2')],
}
  user_programs += executable(name, 'load.c', parts[0], parts[1], c_args: load_args,
    include_directories: root_inc, dependencies: parts[2])
endforeach
user_programs += executable('jetstream_load', 'jetstream_load.c', c_args: load_args,
  dependencies: cxx.find_library('nats'))
perf_programs += user_programs
alias_target('user-programs', user_programs)
