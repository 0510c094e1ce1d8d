test('kernels', executable('kernels_test', 'crc32c_test.cc', 'kernels_test.cc',
    override_options: hot_options,
    dependencies: [kernels_dep, gtest_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
test('kernels-symbols', find_program('wide_symbols.py'),
  args: [avx2_pclmul_lib, avx2_lib, avx512_lib, shared_gcm_libs], suite: 'unit')
