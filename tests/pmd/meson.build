# As in ../unit, tests with the same headers share a program.
foreach program, parts : {
  'node': {
    'dependencies': [consensus_lcore_dep, gen_consensus_dep],
    'sources': ['eal_main.cc'],
    'tests': {
      'node': files('node/node_test.cc'),
      'datagrams': files('node/datagrams_test.cc'),
      'node_ports': files('node/ports_test.cc'),
      'node_lanes': files('node/lanes_test.cc', 'node/lcores_test.cc'),
      'control': files('node/control_test.cc'),
      'embedded_cluster': files('consensus/embedded_cluster_test.cc'),
    },
  },
  'kernel': {
    'dependencies': [drivers_dep],
    'tests': {
      'udp_backlog': files('drivers/udp_backlog_test.cc'),
      'udp_sender': files('drivers/udp_sender_test.cc'),
      'ping': files('ping/ping_test.cc'),
    },
  },
}
  all_sources = parts.get('sources', [])
  foreach name, sources : parts['tests']
    all_sources += sources
  endforeach
  exe = executable(program + '_test', all_sources, dependencies: [parts['dependencies'], gtest_dep])
  foreach name, sources : parts['tests']
    test(name, exe, args: sources, suite: 'pmd', protocol: 'gtest', timeout: 300,
      is_parallel: name != 'embedded_cluster', priority: name == 'embedded_cluster' ? -1 : 0)
  endforeach
endforeach
subdir('drivers')
