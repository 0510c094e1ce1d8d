#!/bin/sh
# What `deploy --hosts` runs on a host: ssh HOST sh -s -- COMMAND DIRECTORY NODE [ARGUMENT...]
#
#   where                     the address that ssh has reached, a folder that the login may use,
#                             and whether the node has, or gets, the packaged user, files and units
#   look FOLDER               the files that are there, with their SHA-256, which processes run,
#                             whether they were started before the files changed, and the origin of
#                             the consensus log in FOLDER
#   claim [system]            makes DIRECTORY the node's, and fails when it is another's. With
#                             system, its node.json and tls are links into /etc/ringroad
#   place                     puts the files of DIRECTORY/new where they belong
#   format FOLDER MEMBERS CLUSTER ROLE   makes the consensus log, if there is none
#   format-byzantine FOLDER FOUNDING TLS ROLE   likewise. ROLE is first or joining
#   why                       the end of the log of each process that does not run
#   record MEMBERS            notes the cluster's first members
#   joined                    notes that the node has become a member
#   install                   the user and the units in DIRECTORY/system, and the owner of the
#                             node's files. Prints the paths whose owner it may not change. Also
#                             for init and join, as is the next one
#   check-links               fails if the node's user has put a link where root reads or writes
#   migrate OLD NEW           stops a node that runs as root, and gives it and its log that layout
#   linger                    fails unless the user's systemd runs, and outlasts the login. Also for
#                             init and join
#   manager                   what a node without units lacks: a supervisor, or lingering
#   stop, start               the processes: units of the system's or the user's systemd where that
#                             works, and otherwise under a supervisor, if there is a python3
set -eu
command=$1 directory=$2 node=$3
shift 3
log_tool=programs/tools/ringroad-log/ringroad-log
config=/etc/ringroad/node-$node.json tls=/etc/ringroad/tls/node-$node units=/etc/systemd/system
audit=node-$node-audit.log
user_units=${HOME:-}/.config/systemd/user

has_systemd() { [ -d /run/systemd/system ] && [ "$(id -u)" = 0 ]; }
if has_systemd; then umask 022; fi  # the node's user has to pass through its directories
is_system() { [ -L "$directory/node.json" ]; }
# They run as root, until migrate() replaces them.
has_old_units() { grep -qsF "append:$directory/logs/" "$units/ringroad-node-$node-"*.service; }
is_user_under_systemd() { [ -d /run/systemd/system ] && [ "$(id -u)" != 0 ]; }
scope=--system
if is_user_under_systemd; then scope=--user; fi
# su and cron do not say where the user's systemd is.
manage() { XDG_RUNTIME_DIR=${XDG_RUNTIME_DIR:-/run/user/$(id -u)} systemctl "$scope" "$@"; }
has_user_systemd() { is_user_under_systemd && manage show-environment >/dev/null 2>&1; }
lingers() { [ -e "/var/lib/systemd/linger/$(id -un 2>/dev/null)" ]; }
is_own_unit() { grep -qsxF "# Of the node in $directory" "$1"; }
has_user_units() { is_own_unit "$user_units/ringroad-dataplane@$node.service" && has_user_systemd; }
has_units() { has_user_units || { has_systemd && { is_system || has_old_units; }; }; }
has_journal() { is_system || has_user_units; }
unit_of() {
  if has_journal; then echo "ringroad-$1@$node"; else echo "ringroad-node-$node-$1"; fi
}
log_of() {
  if has_journal; then
    echo "journalctl $scope -u $(unit_of "$1")"
  else
    echo "$directory/logs/node-$node-$1.log"
  fi
}

# Turns lingering on, since the user's systemd would otherwise end with the last login.
linger() {
  is_user_under_systemd && { lingers || loginctl --no-ask-password enable-linger 2>/dev/null; } &&
    has_user_systemd
}

# Another node of this user may have the same number.
has_place_for_user_units() {
  for file in "$user_units"/ringroad-*@"$node".service; do
    if [ -e "$file" ] && ! is_own_unit "$file"; then return 1; fi
  done
  [ -w "${HOME:-}" ]
}

install_user_units() {
  mkdir -p "$user_units"
  for file in user/*.service; do
    sed "s/@machine@/$(cat /etc/machine-id 2>/dev/null)/" "$file" > "$user_units/${file#user/}"
  done
  manage daemon-reload
}

# The id of a unit's process, or of a recorded one if that very process still runs.
running() {
  if has_units; then
    id=$(manage show --property MainPID --value "$(unit_of "$1")")
    if [ "${id:-0}" != 0 ]; then
      echo "$id"
      return 0
    fi
  fi
  recorded "$1"
}

recorded() {
  [ -f "run/$1.process" ] || return 0
  read -r id start < "run/$1.process"
  # State, threads and start time in one read, since the process may end at any moment.
  case $(cut -d' ' -f3,20,22 "/proc/$id/stat" 2>/dev/null || true) in
    [ZX]" "[01]" $start") ;;
    *" $start") echo "$id" ;;
  esac
}

# Copies the files below system/$1 to their places below /. Prints the names of those that changed.
copy_files() {
  [ -d "$directory/system/$1" ] || return 0
  (cd "$directory/system/$1" && find . -type f) | while read -r file; do
    if [ "$(cat "$directory/system/$1/$file")" != "$(cat "/$file" 2>/dev/null)" ]; then
      install -D -m 644 "$directory/system/$1/$file" "/$file"
      echo "$file"
    fi
  done
}

has_no_iommu() {
  for path in /sys/bus/pci/drivers/uio_pci_generic/0* /sys/bus/pci/drivers/igb_uio/0* \
    /dev/vfio/noiommu-*; do
    if [ -e "$path" ]; then return 0; fi
  done
  return 1
}

# Root would follow them, to files that the node's user may not read or write.
check_links() {
  link=$(find /etc/ringroad/tls "$tls" /etc/ringroad/tls/ca "$config" \
    "/var/lib/ringroad/node-$node" -maxdepth 1 -type l ! -user 0 -print -quit 2>/dev/null || true)
  if [ -n "$link" ]; then
    echo "$link is a link that root has not made; see who did, and remove it" >&2
    exit 1
  fi
}

is_in_own_directory() { # REAL_PATH
  case $1 in
    "$(realpath /etc/ringroad)"/* | "$(realpath /var/lib/ringroad)"/*) return 0 ;;
  esac
  return 1
}

# The node's user can write the configuration that names PATH, and replace parts of PATH with links
# at any moment. So this enters the parent directory first, and then asks where it is.
hand_over() ( # PATH
  [ -e "$1" ] || return 0
  cd -P "${1%/*}/"
  if is_in_own_directory "$(pwd -P)/${1##*/}/" ||
    grep -qsxF -e "$1" "$directory/system/data"; then
    PATH=/usr/bin:/bin find "./${1##*/}" -ignore_readdir_race ! -type l ! -user ringroad \
      -execdir chown -h ringroad:ringroad {} +
  elif [ "$(stat -L -c %U "$1")" != ringroad ]; then
    echo "foreign $1"
  fi
)

install_node() {
  check_links
  changed=$(copy_files own) also=own
  if has_no_iommu; then changed=$changed$(copy_files no-iommu) also=no-iommu; fi
  for file in "$units"/ringroad-*@"$node".service.d/deploy*.conf; do
    if [ -e "$file" ] && [ ! -e "$directory/system/own$file" ] &&
      [ ! -e "$directory/system/$also$file" ]; then
      rm "$file"
      changed=yes
    fi
  done
  # Without a package, nothing has made the user.
  if ! id ringroad >/dev/null 2>&1 || ! systemctl cat ringroad.target >/dev/null 2>&1; then
    changed=yes$(copy_files shared)
    systemd-sysusers /etc/sysusers.d/ringroad.conf
    systemd-tmpfiles --create /etc/tmpfiles.d/ringroad.conf
    { udevadm control --reload && udevadm trigger --subsystem-match=vfio; } || true
  fi
  for path in "$config"*; do hand_over "$path"; done
  while IFS= read -r path; do hand_over "$path"; done < "$directory/system/paths"
  for path in /etc/ringroad /etc/ringroad/tls /var/lib/ringroad; do
    [ -L "$path" ] || chown -h ringroad:ringroad "$path"
  done
  [ -z "$changed" ] || systemctl daemon-reload
  # A package upgrade restarts the nodes through it.
  systemctl --quiet is-active ringroad.target || systemctl --quiet enable --now ringroad.target
}

# Programs find the sockets in the node's folder too.
link_system() {
  mkdir -p /etc/ringroad/tls /var/lib/ringroad run
  chmod 750 /etc/ringroad /var/lib/ringroad
  [ -d "$tls" ] || mkdir -m 700 "$tls"
  ln -sfn "$tls" tls
  for end in .sock -control.sock -balance.sock -balance -services; do
    ln -sfn "/run/ringroad/node-$node$end" "run/node-$node$end"
  done
  ln -sfn "$config" node.json
}

check_free() { # PATH
  if [ -e "$1" ]; then
    echo "$1 belongs to a node that was set up another way; move it away" >&2
    exit 1
  fi
}

# For a node of release 0.4.0. migration.py does the same for a node of init or join.
# Copies first, and removes the old files last, so it can be run again after an interruption.
migrate() { # OLD NEW
  check_links
  if [ ! -e migrating ]; then
    check_free "$config"
    [ "$1" = "$2" ] || check_free "$2"
    [ ! -d tls ] || check_free "$tls"
  fi
  stop_all
  touch migrating
  if ! is_system; then
    mkdir -p /etc/ringroad/tls /var/lib/ringroad
    if [ "$1" != "$2" ] && [ -d "$1" ]; then
      rm -rf "$2"
      cp -al "$1" "$2" 2>/dev/null || { rm -rf "$2" && cp -a "$1" "$2"; }
    fi
    if [ -d tls ] && [ ! -L tls ]; then
      rm -rf "$tls"
      cp -a tls "$tls"
      mv tls tls.old
    fi
    if [ -e "logs/$audit" ]; then cp -a "logs/$audit" /var/lib/ringroad; fi
    install -m 640 migrated.json "$config"
    sync
    for name in control dataplane; do
      systemctl --quiet disable "ringroad-node-$node-$name" 2>/dev/null || true
      rm -f "$units/ringroad-node-$node-$name.service"
    done
    systemctl daemon-reload
    link_system
  fi
  [ "$1" = "$2" ] || rm -rf "$1"
  rm -rf tls.old migrated.json migrating
}

has_python() { python3 -c 'import sys; sys.exit(sys.version_info < (3, 9))' 2>/dev/null; }

start_process() { # NAME PROGRAM
  [ -z "$(running "$1")" ] || return 0
  stop_supervisor "$1"
  if has_units; then
    if ! manage --quiet enable --now "$(unit_of "$1")"; then
      echo "the $1 does not start; its log: $(log_of "$1")" >&2
      exit 1
    fi
    return 0
  fi
  log=$directory/logs/node-$node-$1.log
  if has_python; then
    # The pipe closes once the program has been started and recorded.
    # shellcheck disable=SC2094  # the supervisor truncates the log, and reads none of it meanwhile
    {
      RINGROAD_RECORD=$directory/run/$1.process setsid python3 -ISB programs/supervisor.py "$log" \
        "$directory/programs/$2" --config "$directory/node.json" 2>> "$log" < /dev/null &
      record "$1-supervisor"
    } | cat
  else
    setsid "$directory/programs/$2" --config "$directory/node.json" >> "$log" 2>&1 < /dev/null &
    record "$1"
  fi
}

record() { echo "$! $(cut -d' ' -f22 "/proc/$!/stat")" > "run/$1.process"; }

stop_supervisor() { # NAME
  id=$(recorded "$1-supervisor")
  if [ -n "$id" ]; then { kill -TERM "$id" && kill -CONT "$id"; } 2>/dev/null || true; fi
  while [ -n "$(recorded "$1-supervisor")" ]; do sleep 0.05; done
  rm -f "run/$1-supervisor.process"
}

# A dataplane hands leadership over and lets its messages end, which takes at most two seconds.
stop_process() { # NAME
  stop_supervisor "$1"
  if has_units && manage cat "$(unit_of "$1")" >/dev/null 2>&1; then
    manage stop "$(unit_of "$1")"
  fi
  id=$(running "$1")
  [ -n "$id" ] || return 0
  kill -TERM "$id" || [ -z "$(running "$1")" ]
  tries=0
  while [ -n "$(running "$1")" ] && [ "$tries" -lt 150 ]; do
    sleep 0.1
    tries=$((tries + 1))
  done
  if [ -n "$(running "$1")" ]; then kill -KILL "$id" || [ -z "$(running "$1")" ]; fi
  rm -f "run/$1.process"
}

stop_all() {
  for name in gateway control dataplane; do stop_process "$name"; done
}

case $command in
  where)
    echo "address $(echo "${SSH_CONNECTION:-}" | cut -d' ' -f3)"
    if [ ! -e "$directory" ] && [ ! -w "$(dirname "$directory")" ]; then
      echo "directory $HOME/ringroad"
    fi
    if is_system || { has_systemd && [ ! -e "$directory/node.json" ]; }; then
      echo system
    elif has_systemd; then
      echo old
    fi
    ;;
  look)
    if [ -e "$1/identity" ]; then echo log; fi
    cd "$directory" 2>/dev/null || exit 0
    if [ -L node ]; then echo "node $(readlink node)"; fi
    if [ -e "$1/founding" ]; then
      sed 's/^/founding /' "$1/founding"
    elif [ -e "$1/identity" ] && [ ! -s first-members ]; then
      "$log_tool" inspect --json "$1" | sed 's/^/inspect /'
    fi
    if [ -s first-members ]; then echo "first $(cat first-members)"; fi
    for mark in joining logs; do
      if [ -e "$mark" ]; then echo "$mark"; fi
    done
    if [ -s voter ]; then cat voter; fi
    for place in programs system user tls node.json; do
      if [ -e "$place" ]; then find -H "$place" -type f -exec sha256sum {} +; fi
    done | sed 's/^/file /'
    for name in dataplane control; do
      if [ -n "$(running "$name")" ]; then echo "runs $name"; fi
    done
    if [ -e outdated ]; then echo outdated; fi
    # A restart hands the node to the user's systemd.
    if [ -n "$(recorded dataplane)" ] && lingers && has_user_systemd &&
      has_place_for_user_units; then
      echo outdated
    fi
    ;;
  claim)
    mkdir -p "$directory"
    cd "$directory"
    ln -s "$node" node 2>/dev/null || true  # of two at once, one makes it
    other=$(readlink node)
    if [ "$other" != "$node" ]; then
      echo "$directory belongs to node $other; name another one in the file" >&2
      exit 1
    fi
    if [ "${1:-}" = system ]; then check_links; fi
    if [ "${1:-}" = system ] && ! is_system; then
      check_free "$config"
      link_system
    fi
    ;;
  place)
    cd "$directory/new"
    touch "$directory/outdated"
    find . -type f | while read -r file; do
      mkdir -p "$directory/$(dirname "$file")"
      target=$directory/$file
      if [ "$file" = ./node.json ] && is_system; then target=$config; fi
      mv -fT "$file" "$target"
    done
    rm -r "$directory/new"
    if [ -d "$directory/programs/lib" ]; then ln -sfn ../lib "$directory/programs/tools/lib"; fi
    ;;
  format | format-byzantine)
    cd "$directory"
    if [ -e "$1/identity" ]; then exit 0; fi
    if is_system; then check_links; fi
    if [ "$4" = joining ]; then touch joining; fi
    if [ "$command" = format ]; then
      echo "$2" > first-members
      exec "$log_tool" format --node "$node" --members "$2" --cluster "$3" "$1"
    fi
    printf '%s\n' "$2" > founding
    "$log_tool" found "$node=$3/node.pem" | grep '^voter ' > voter
    "$log_tool" format --mode byzantine --node "$node" --founding founding --key "$3/node.key" "$1"
    ;;
  why)
    cd "$directory"
    for name in dataplane control; do
      if [ -z "$(running "$name")" ]; then
        echo "its $name has ended:"
        if has_journal; then
          journalctl "$scope" -u "$(unit_of "$name")" -n 5 -o cat
        else
          tail -n 5 "logs/node-$node-$name.log"
        fi
      fi
    done
    ;;
  record) echo "$1" > "$directory/first-members" ;;
  joined) rm -f "$directory/joining" ;;
  install) install_node ;;
  check-links) check_links ;;
  linger) linger ;;
  manager)
    if has_units; then exit 0; fi
    if ! has_python; then echo unsupervised; fi
    if is_user_under_systemd; then echo "login $(id -un)"; fi
    ;;
  migrate)
    cd "$directory"
    migrate "$@"
    ;;
  stop)
    cd "$directory"
    stop_all
    ;;
  start)
    cd "$directory"
    mkdir -p run logs
    rm -f outdated
    export RINGROAD_RUNTIME_DIR="$directory/run"
    if [ -z "$(running dataplane)" ] && has_place_for_user_units && linger; then
      stop_all
      install_user_units
    fi
    start_process dataplane dataplane/ringroad-dataplane
    start_process control control/ringroad-control
    gateway=tools/ringroad-gateway/ringroad-gateway
    if [ ! -e "programs/$gateway" ]; then exit 0; fi
    if has_journal; then  # it is ready only with a quorum
      manage --quiet enable --now --no-block "$(unit_of gateway)"
    elif ! has_units; then
      start_process gateway "$gateway"
    fi
    ;;
esac
