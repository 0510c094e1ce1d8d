frame_forger = executable('frame_forger', 'frame_forger.cc',
  dependencies: [core_dep, kernels_dep, net_dep, drivers_dep, memif_dep, cli11_dep])
aged_certificate = executable('aged_certificate', 'aged_certificate.cc',
  dependencies: [control_tls_dep, cli11_dep])
foreach name : ['fips', 'passage', 'renewal', 'strangers']
  test('sealed-' + name, find_program(name + '_test.py'),
    args: ['--build', meson.project_build_root()],
    depends: [dataplane_exe, control_exe, ringroad_exe, fabric_exe, gen_exe, frame_forger,
              aged_certificate] + (name == 'fips' ? [unit_exes['control_tls']] : []),
    suite: name == 'strangers' ? also_sanitized : 'e2e', protocol: 'tap', timeout: 300)
endforeach
