control_tls_test = executable('control_tls_test', 'authority_folder_test.cc',
  'handshake_stream_test.cc', 'judge_test.cc', 'key_agreement_test.cc', 'renewal_test.cc',
  'revocation_test.cc', 'signature_test.cc',
  dependencies: [control_tls_dep, gtest_dep, gmock_dep])
test('control-tls', control_tls_test, suite: 'unit', protocol: 'gtest', timeout: 120)
test('control-tls-odd-machine', control_tls_test,
  args: '--gtest_filter=Agreement.GivesBothEndsTheSameSecret',
  env: ['OPENSSL_CONF=' + meson.current_source_dir() / 'odd_openssl.cnf'],
  suite: 'unit', protocol: 'gtest', timeout: 60)
test('control-joining', executable('control_joining_test', 'joining_test.cc',
    dependencies: [control_tls_dep, gtest_dep, gmock_dep]),
  suite: 'unit', protocol: 'gtest', timeout: 60)
# It binds the whole process to one provider of OpenSSL.
control_fips_test = executable('control_fips_test', 'fips_test.cc',
  dependencies: [control_tls_dep, aead_dep, gtest_dep])
test('control-fips', control_fips_test, suite: 'unit', protocol: 'gtest', timeout: 60)
