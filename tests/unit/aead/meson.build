aead_vectors = executable('aead-vectors', 'aead_vectors.cc', cpp_args: unoptimized,
  dependencies: [aead_dep, json_dep])
test('aead-vectors', aead_vectors,
  args: files('vectors.json'), suite: 'unit', protocol: 'exitcode', timeout: 60)
