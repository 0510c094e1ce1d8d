# The steps of .ci/run. The step NAME is the function step_NAME, which runs under `set -e`.
# shellcheck shell=bash disable=SC2034  # .ci/run uses the variables
. tools/dev/compile_cache.sh

gate_steps=(format scripts python tests quickstart vm clang clang-tidy)
full_steps=(long-{sim,e2e,gateway} benchmarks clang-full thread fuzz debian-{unit,nodes} containers
  tarball upgrade vm-power vm-{12,13}-{setups,cards,bond,hosts,joining,managers,year})
step_seconds_max=3600  # on 2 CPUs with empty caches; split a step that gets near it

# ---- the gate ----

step_format() {
  git ls-files -z -- '*.h' '*.hpp' '*.cc' '*.c' | xargs -0 clang-format-22 --dry-run -Werror
}

# scripts_of SUFFIX INTERPRETER: the files with that suffix, and those with a line that starts it.
scripts_of() {
  { git ls-files -z -- "*.$1"; git grep -lzE "^#!.*\b$2\b"; } | sort -zu
}

step_scripts() {
  scripts_of sh '(ba)?sh' | xargs -0 shellcheck -x
}

# Functions without annotations are older; mypy leaves them out.
step_python() {
  scripts_of py python3 | xargs -0 flake8 --config .ci/flake8
  scripts_of py python3 | grep -zv '^tests/' |
    MYPYPATH=tools/python:tools:perf xargs -0 mypy --ignore-missing-imports \
      --explicit-package-bases --scripts-are-modules
}

# A warning fails the step. -Werror would keep the build from sharing the compiler's cache with a
# plain tools/test. The cache repeats the warnings of what it has stored.
without_warnings() {
  "$@" 2>&1 |
    awk '{ print } /: warning: .*\[-W/ { count++ }
         END { if (count) print "failed: " count " warnings of the compiler"; exit count > 0 }'
}

run_tests() {
  without_warnings tools/test --no-setup --build-only "$@"
  tools/test --no-setup "$@"
}

step_tests() {
  run_tests
}

step_quickstart() {
  tools/quickstart --no-setup --seconds 1
  tools/deploy_distributed.sh destroy
}

step_vm() {
  tests/vm/run --quick
}

# meson uses ccache by itself only where it chooses the compiler. Gold links in a third of the time.
with_clang() {
  local gcc  # clang would take the libstdc++ of Debian's GCC
  gcc=--gcc-install-dir=$(dirname "$(realpath "$(c++ -print-libgcc-file-name)")")
  CC="ccache clang-22 $gcc" CXX="ccache clang++-22 $gcc" CC_LD=gold CXX_LD=gold "$@"
}

# With AddressSanitizer and UndefinedBehaviorSanitizer.
run_sanitized() {
  RINGROAD_SANITIZER_RUNTIME=$(clang-22 -print-file-name=libclang_rt.asan-x86_64.so) \
    with_clang run_tests -Dwerror=true --sanitize address -Doptimization=0 "$@"
}

step_clang() {
  run_sanitized --build-dir build-clang -Dfuzz=false unit sanitized
}

# Some steps need the ordinary build, also when they run alone.
build() {
  run_tests --build-only "$@"
}

step_clang_tidy() {
  build
  tools/dev/clang_tidy.py build
}

# ---- what --full adds ----

step_long_sim() { run_tests long-sim; }
step_long_e2e() { run_tests long-e2e; }
step_long_gateway() { run_tests long-gateway; }

# The gate builds only the benchmarks that a test runs.
step_benchmarks() {
  build tidy
  without_warnings ninja -C build perf-programs
}

simulation_digests() {
  for mode in direct links; do
    "$1"/tests/sim/consensus/consensus_sim --mode $mode --seeds 3 | grep -o 'digest .*'
  done
}

step_clang_full() {
  run_sanitized --build-dir build-clang -Dfuzz=false scenarios sim pmd \
    e2e:{udp,client-embedded}
  build consensus_sim_links
  echo "a seed has to give the same run with gcc and with clang"
  simulation_digests build >build-ci/digests
  simulation_digests build-clang | diff build-ci/digests -
}

step_thread() {
  with_clang run_tests --sanitize thread -Doptimization=0 memif_{transfer,connect,doorbell}_test \
    host-{application,client,control} gen_role loop balance_table node_lanes \
    e2e:{agents-team,gateway-wire,mcp-tools,client-embedded,lcores}
}

step_fuzz() {
  run_sanitized --build-dir build-fuzz -Dfuzz=true --build-only fuzz
  tools/fuzz --build-dir build-fuzz --seconds 30
}

# Runs a command on the other release of Debian, in a root that is kept.
on_other_debian() {
  local release=13
  if grep -qx 'VERSION_ID="13"' /etc/os-release; then release=12; fi
  tools/dev/in_debian $release "$@"
}

test_on_other_debian() {
  on_other_debian dpkg --configure --pending  # an earlier run may have been cut off
  on_other_debian tools/test -Dwerror=true "$@"
}

step_debian_unit() {
  test_on_other_debian unit replica stream
}

# What OpenSSL 3.5 adds, and the quickstart. Then a cluster moves from one release to the other.
step_debian_nodes() {
  test_on_other_debian sealed-fips
  on_other_debian bash -ec '. .ci/steps.sh; step_quickstart'
  build e2e
  tests/compat/across_debian --build build
}

step_containers() {
  local kubernetes=${XDG_CACHE_HOME:-~/.cache}/ringroad/kubernetes
  PATH+=:$kubernetes/bin
  command -v kube-apiserver ||
    micromamba create -y -p "$kubernetes" -c conda-forge kubernetes-server kubernetes-client
  run_tests containers
}

# tools/package builds what it needs: here on Debian 12, and otherwise in a root of that release.
step_tarball() {
  [[ -f build/build.ninja ]] || meson setup build
  tests/e2e/package/tarball.py --build build
}

step_upgrade() {
  build e2e
  tests/compat/run --build-old
  tests/e2e/deploy/hosts_test.py --build build test_so_does_a_byzantine_one \
    test_a_cluster_of_the_last_release_becomes_one_of_init_and_join
}

step_vm_power() {
  tests/vm/run --power
}

run_vm() {
  tests/vm/run --debian "$@"
}

# The first step of a release also builds its packages and image, so it has the shortest scenarios.
step_vm_12_setups() { run_vm 12 diagnosis no_iommu numa; }
step_vm_12_cards() { run_vm 12 cards two_ports; }
step_vm_12_bond() { run_vm 12 bond; }
step_vm_12_hosts() { run_vm 12 two_hosts cloud isolation; }
step_vm_12_joining() { run_vm 12 joining; }
step_vm_12_managers() { run_vm 12 managers; }  # also builds the packages of release 0.5.0
step_vm_12_year() { run_vm 12 year; }
step_vm_13_setups() { run_vm 13 diagnosis no_iommu numa; }
step_vm_13_cards() { run_vm 13 cards two_ports; }
step_vm_13_bond() { run_vm 13 bond; }
step_vm_13_hosts() { run_vm 13 two_hosts cloud isolation; }
step_vm_13_joining() { run_vm 13 joining; }
step_vm_13_managers() { run_vm 13 managers; }
step_vm_13_year() { run_vm 13 year; }
