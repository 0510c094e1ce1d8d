# Sources with wide instructions are compiled apart. They have no symbol that another object could
# share, which tests/unit/kernels checks.
pclmul_args = ['-mavx2', '-mbmi2', '-mpclmul', '-mprfchw']
avx2_pclmul_lib = static_library('ringroad_kernels_avx2_pclmul', 'avx2.cc',
  cpp_args: pclmul_args + '-mno-vpclmulqdq', override_options: hot_options,
  dependencies: [base_dep])
wide_args = pclmul_args + '-mvpclmulqdq'
avx2_lib = static_library('ringroad_kernels_avx2', 'avx2.cc', cpp_args: wide_args,
  override_options: hot_options, dependencies: [base_dep])
avx512_args = wide_args + ['-mavx512f', '-mavx512bw', '-mavx512vl']
avx512_lib = static_library('ringroad_kernels_avx512', 'avx512.cc', cpp_args: avx512_args,
  override_options: hot_options, dependencies: [base_dep])
kernels_lib = static_library('ringroad_kernels',
  'check.cc', 'choose.cc', 'crc32c.cc', 'portable.cc',
  override_options: hot_options,
  objects: [avx2_pclmul_lib.extract_all_objects(recursive: false),
            avx2_lib.extract_all_objects(recursive: false),
            avx512_lib.extract_all_objects(recursive: false)],
  dependencies: [base_dep, isal_dep, absl_status_dep])
kernels_dep = declare_dependency(link_with: kernels_lib, dependencies: [base_dep])
