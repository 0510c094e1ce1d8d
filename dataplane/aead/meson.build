# The only folder of the dataplane that knows of cryptographic libraries.
ipsec_mb_dep = cxx.find_library('IPSec_MB', has_headers: 'intel-ipsec-mb.h')
crypto_dep = dependency('libcrypto', version: '>=3.0', include_type: 'system')
# What needs OpenSSL alone.
p256_lib = static_library('ringroad_p256', 'fips.cc', 'p256.cc',
  dependencies: [base_dep, absl_status_dep, crypto_dep])
p256_dep = declare_dependency(link_with: p256_lib, dependencies: [base_dep, absl_status_dep])

aead_lib = static_library('ringroad_aead', 'choose.cc', 'ipsec_mb.cc', 'openssl.cc',
  dependencies: [base_dep, system_dep, ipsec_mb_dep, crypto_dep])
aead_dep = declare_dependency(link_with: [aead_lib, p256_lib], dependencies: [base_dep])
