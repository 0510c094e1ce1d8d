fleet = executable('fleet', 'fleet.c', c_args: ['-D_GNU_SOURCE'], dependencies: client_dep)
