# Programs as users write them, over Ringroad and over its peers. See ../README.md.
load_args = ['-D_GNU_SOURCE', '-idirafter' + meson.project_source_root() / 'dataplane/client']
embedded_dep = declare_dependency(compile_args: '-DEMBEDDED', link_with: [embedded, client])
user_programs = []
# Only where Aeron is installed.
cc = meson.get_compiler('c')
aeron_deps = [cc.find_library('aeron', required: false, has_headers: 'aeron/aeronc.h'),
              cc.find_library('aeron_driver', required: false, has_headers: 'aeronmd/aeronmd.h')]
has_aeron = aeron_deps[0].found() and aeron_deps[1].found()
optional_peers = has_aeron ? {'over_aeron': ['roles.c', 'over_aeron.c', aeron_deps]} : {}
foreach name, parts : optional_peers + {
  'over_ringroad': ['roles.c', 'over_ringroad.c', client_dep],
  'over_embedded': ['roles.c', 'over_ringroad.c', embedded_dep],
  'shapes': ['shapes.c', [], [client_dep, dependency('threads')]],
  'over_zeromq': ['roles.c', 'over_zeromq.c', dependency('libzmq')],
  'over_nats': ['roles.c', 'over_nats.c', cxx.find_library('nats')],
  'over_tcp': ['roles.c', ['over_stream.c', 'over_tcp.c'], []],
  'over_tls': ['roles.c', ['over_stream.c', 'over_tls.c'], [ssl_dep, crypto_dep]],
  'put_ringroad': ['puts.c', 'put_ringroad.c', client_dep],
  'paced_puts': ['paced_puts.c', 'put_ringroad.c', client_dep],
  'commands_ordered': ['commands.c', 'commands_ordered.c', client_dep],
  'commands_topic': ['commands.c', 'commands_topic.c', client_dep],
  'commands_service': ['commands.c', 'commands_service.c', client_dep],
  'put_etcd': ['puts.c', 'put_etcd.c', dependency('libnghttp2')],
}
  user_programs += executable(name, 'load.c', parts[0], parts[1], c_args: load_args,
    include_directories: root_inc, dependencies: parts[2])
endforeach
user_programs += executable('jetstream_load', 'jetstream_load.c', c_args: load_args,
  dependencies: cxx.find_library('nats'))
perf_programs += user_programs
alias_target('user-programs', user_programs)
