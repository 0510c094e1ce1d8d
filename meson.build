project('ringroad', 'cpp', 'c',
  version: '0.6.0',
  meson_version: '>=1.0',
  license: 'Apache-2.0',
  default_options: ['warning_level=3',
                    'buildtype=debugoptimized', 'optimization=2', 'b_ndebug=false',
                    # Compiles a target's sources together. The templates of JSON, asio and CLI11
                    # cost each unit 5 to 12 s, which is more than most sources do.
                    'unity=on', 'unity_size=200'])

cxx = meson.get_compiler('cpp')
if not cxx.version().version_compare(cxx.get_id() == 'gcc' ? '>=16' : '>=22')
  error('Ringroad needs GCC 16 or clang 22, and this is', cxx.get_id(), cxx.version() + ';',
        'fix: put it first on PATH, or set CC and CXX, and use a new build directory')
endif
# As arguments, because Debian 12's meson does not know these values of cpp_std and c_std.
add_project_arguments('-std=c++23', language: 'cpp')
add_project_arguments('-std=c23', language: 'c')

# Baseline: every x86-64 since 2009. Wider kernels are compiled apart and picked at run time.
add_project_arguments('-march=x86-64-v2', language: ['c', 'cpp'])
add_project_arguments(cxx.get_supported_arguments(
  '-Wshadow', '-Wconversion', '-Wno-sign-conversion', '-Wimplicit-fallthrough', '-Wundef',
  '-Wno-missing-field-initializers',
  '-Wno-cpp'), language: 'cpp')  # Debian's Abseil includes <ciso646>, which has a #warning

# Lines and functions for backtraces and profiles. Variables cost a third of the compile time.
if get_option('debug')
  add_project_arguments('-g1', language: ['c', 'cpp'])
endif
# meson names sources that are compiled together by absolute paths, which would keep two checkouts
# from sharing a compiler cache. The script shortens most of them, and the option covers the rest.
if not meson.is_subproject()
  meson.add_postconf_script(find_program('python3'), files('tools/dev/relative_unity.py'))
endif
add_project_arguments('-fmacro-prefix-map=' + meson.global_build_root() + '/=',
  language: ['c', 'cpp'])
if cxx.get_id() == 'gcc'
  # Sources compiled together look to gcc like headers, which should not use unnamed namespaces.
  add_project_arguments('-Wno-subobject-linkage', language: 'cpp')
  # gcc collects its garbage from 128 MB on, which costs a unit a tenth of its time. In KB:
  add_project_arguments('--param=ggc-min-heapsize=1048576', language: 'cpp')
  # It finds these in inlined code of libstdc++, where they are false.
  add_project_arguments('-Wno-maybe-uninitialized', '-Wno-stringop-overflow',
    '-Wno-free-nonheap-object', language: 'cpp')
endif

# From 1.4 on, meson turns on libstdc++'s checks. They cost raft.step 18 %, so only sanitizer builds
# keep them. The tests can then use what the quickstart has compiled.
if meson.version().version_compare('>=1.4') and get_option('sanitize') == 'none'
  add_project_arguments('-U_GLIBCXX_ASSERTIONS', language: 'cpp')
endif

# conda-forge's libstdc++ is built for a glibc without these calls. Its timed waits would then
# follow the wall clock, and last an hour longer when the clock is set back by an hour.
add_project_arguments('-D_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1',
  '-D_GLIBCXX_USE_PTHREAD_MUTEX_CLOCKLOCK=1', language: 'cpp')

# The assertions of Abseil and asio are for debugging, and slow both the build and the B-trees.
# RR_CHECK ignores NDEBUG. JSON's assertions stay: without them, a missing key is a wild read.
if get_option('sanitize') == 'none' and not get_option('fuzz')
  add_project_arguments('-DNDEBUG', '-DJSON_ASSERT(x)=((x)?void():__builtin_abort())',
    language: 'cpp')
endif

if get_option('sanitize') == 'address'
  sanitize_args = ['-fsanitize=address,undefined', '-fno-sanitize-recover=all',
                   '-fno-omit-frame-pointer']
elif get_option('sanitize') == 'thread'
  sanitize_args = ['-fsanitize=thread', '-fno-omit-frame-pointer']
else
  sanitize_args = []
endif
if get_option('lto')
  sanitize_args += ['-flto=auto']
endif
if get_option('fuzz')
  # Every object carries coverage; only the fuzz targets link libFuzzer's main.
  sanitize_args += ['-fsanitize=fuzzer-no-link']
  # Line counts for tools/fuzz --coverage, which names the file for them.
  sanitize_args += ['-fprofile-instr-generate=/dev/null', '-fcoverage-mapping']
endif
# Where simulators and fuzzers spend their time: a sanitizer build that optimises nothing else,
# which halves its compile time, still optimises this.
hot_options = get_option('optimization') == '0' ? ['optimization=1'] : []
# The other way round: what answers people need not be fast, but shall compile fast.
cold_options = get_option('optimization') in ['2', '3'] ? ['optimization=1'] : []
add_project_arguments(sanitize_args, language: ['c', 'cpp'])
add_project_link_arguments(sanitize_args, language: ['c', 'cpp'])
# Packages and `deploy --hosts` put the compiler's libstdc++ there, since Debian's is too old.
add_project_link_arguments('-Wl,-rpath,$ORIGIN/../lib/ringroad', language: ['c', 'cpp'])

# For code that makes many of the registry's requests. gcc would clear each by `rep stos`, which
# takes longer to start than to decode one.
request_arguments = cxx.get_supported_arguments(
  '-mmemset-strategy=vector_loop:256:noalign,libcall:-1:noalign')

# For the libraries that each frame passes through. They are position-independent, and gcc would
# then inline none of their functions, in case the dynamic linker replaces one.
fast_path_arguments = ['-fno-semantic-interposition']
if cxx.get_id() == 'gcc'
  # Skylake and Cascade Lake decode a jump across such a boundary each time (Intel's JCC erratum).
  fast_path_arguments += '-Wa,-mbranches-within-32B-boundaries'
endif

root_inc = include_directories('.')

# System headers: they don't pass our warnings.
json_dep = dependency('nlohmann_json', include_type: 'system')
threads_dep = dependency('threads')

# Other projects get libringroad, which needs nothing of what a node needs.
if meson.is_subproject() or get_option('client_only')
  subdir('dataplane/base')
  subdir('consensus/client')
  subdir('consensus/agent')
  subdir('consensus/service')
  subdir('dataplane/client')
  subdir_done()
endif

dpdk_dep = dependency('libdpdk', include_type: 'system')
if get_option('sanitize') == 'thread'
  dpdk_dep = declare_dependency(dependencies: dpdk_dep,
    compile_args: '-include' + meson.current_source_dir() / 'tests/dpdk_for_tsan.h')
endif
isal_dep = dependency('libisal', include_type: 'system')
lz4_dep = dependency('liblz4', include_type: 'system')
# Static where it can be: Debian's shared library recommends its plug-ins, and those bring X11.
hwloc_dep = [cxx.find_library('hwloc', static: true, required: false),
             dependency('libudev', required: false)]
if not hwloc_dep[0].found() or not hwloc_dep[1].found()
  hwloc_dep = dependency('hwloc', include_type: 'system')
endif
numa_dep = dependency('numa', include_type: 'system')
absl_status_dep = [dependency('absl_status', include_type: 'system'),
                   dependency('absl_statusor', include_type: 'system'),
                   dependency('absl_strings', include_type: 'system'),
                   dependency('absl_str_format', include_type: 'system')]
absl_container_dep = [dependency('absl_flat_hash_map', include_type: 'system')]
absl_time_dep = dependency('absl_time', include_type: 'system')
absl_btree_dep = dependency('absl_btree', include_type: 'system')
# asio 1.22 knows of clang's coroutines only by their experimental name. clang-tidy reads the
# options of gcc's build, too.
asio_dep = declare_dependency(
  compile_args: ['-DASIO_STANDALONE', '-DASIO_NO_DEPRECATED', '-DASIO_HAS_CO_AWAIT=1'],
  dependencies: [threads_dep])
spdlog_dep = dependency('spdlog', include_type: 'system')
prometheus_dep = dependency('prometheus-cpp-core', include_type: 'system')
systemd_dep = dependency('libsystemd', include_type: 'system')
edit_dep = dependency('libedit', include_type: 'system')
pcap_dep = dependency('libpcap', include_type: 'system')

# Lower layers first; each folder may use only what stands above it here.
subdir('dataplane/base')
subdir('dataplane/system')
subdir('dataplane/kernels')
subdir('dataplane/core')
subdir('dataplane/flow')
subdir('dataplane/aead')
subdir('dataplane/net')
subdir('dataplane/config')
subdir('consensus/core')
subdir('consensus/byzantine')
subdir('consensus/log')
subdir('consensus/machine')
subdir('consensus/client')
subdir('consensus/agent')
subdir('consensus/service')
subdir('consensus/stream')
subdir('consensus/replica')
subdir('consensus/forward')
subdir('hugepages')
subdir('drivers')
subdir('dataplane/host')
subdir('dataplane/client')
subdir('dataplane/loop')
subdir('dataplane/node')
subdir('dataplane/lanes')
subdir('dataplane/process')
subdir('consensus/lcore')
subdir('dataplane/embedded')
subdir('dataplane')
subdir('control')
subdir('tools')
if get_option('tests') or get_option('fuzz')
  subdir('perf')
  subdir('tests')
endif
