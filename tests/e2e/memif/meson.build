memif_peer = executable('memif_peer', 'memif_peer.cc', dependencies: [memif_dep, cli11_dep])
foreach name : ['interop_test', 'kill_test']
  test('memif_' + name,
    executable('memif_' + name, name + '.cc', dependencies: [base_dep, gtest_dep, absl_status_dep],
      cpp_args: '-DMEMIF_PEER="@0@"'.format(memif_peer.full_path())),
    suite: name == 'kill_test' ? ['timing', 'e2e'] : 'e2e',
    depends: memif_peer, protocol: 'gtest', timeout: 300)
endforeach
