#!/usr/bin/env bash
# A cluster on this machine: a fabric (an Ethernet switch over shared memory) and, for each node, a
# dataplane and a control process. It needs no NIC, hugepages or root. `--help` lists the commands.
#
# The program is deploy_distributed.py, on the package local_cluster.
set -euo pipefail
command -v python3 >/dev/null || {
  printf '%s: python3 is missing\n  fix: tools/setup\n' "${0##*/}" >&2
  exit 1
}
exec python3 -ESB "$(dirname "${BASH_SOURCE[0]}")/deploy_distributed.py" "$@"
