#!/bin/sh
# What `deploy --hosts` runs on a host: ssh HOST sh -s -- COMMAND DIRECTORY NODE [ARGUMENT...]
#
#   where                     the address that ssh has reached, and a folder that the login may use
#   look FOLDER               the files that are there, with their SHA-256, which processes run,
#                             whether they were started before the files changed, and the origin of
#                             the consensus log in FOLDER
#   claim                     makes DIRECTORY the node's, and fails when it is another's
#   place                     puts the files of DIRECTORY/new where they belong
#   format FOLDER MEMBERS CLUSTER ROLE   makes the consensus log, if there is none
#   format-byzantine FOLDER FOUNDING TLS ROLE   likewise. ROLE is first or joining
#   why                       the end of the log of each process that does not run
#   record MEMBERS            notes the cluster's first members
#   joined                    notes that the node has become a voter
#   unit NAME COMMAND SOCKETS BEFORE   only writes a unit, for init and join
#   stop, start               both processes: units of systemd where that runs
set -eu
command=$1 directory=$2 node=$3
shift 3
log_tool=programs/tools/ringroad-log/ringroad-log

has_systemd() { [ -d /run/systemd/system ] && [ "$(id -u)" = 0 ]; }
unit_of() { echo "ringroad-node-$node-$1.service"; }

# The id of a unit's process, or of a recorded one if that very process still runs.
running() {
  if has_systemd; then
    id=$(systemctl show --property MainPID --value "$(unit_of "$1")")
    if [ "${id:-0}" != 0 ]; then
      echo "$id"
      return 0
    fi
  fi
  [ -f "run/$1.process" ] || return 0
  read -r id start < "run/$1.process"
  # State, threads and start time in one read, since the process may end at any moment.
  case $(cut -d' ' -f3,20,22 "/proc/$id/stat" 2>/dev/null || true) in
    [ZX]" "[01]" $start") ;;
    *" $start") echo "$id" ;;
  esac
}

# Started again after a failure, and with the machine. See tools/packaging/systemd.
write_unit() { # NAME COMMAND SOCKETS [BEFORE]
  cat > "/etc/systemd/system/$(unit_of "$1")" << UNIT
[Unit]
Description=Ringroad node $node: $1
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=900
StartLimitBurst=600

[Service]
Type=notify
Environment="RINGROAD_RUNTIME_DIR=$3"
ExecStartPre=mkdir -p "$3"
${4:+ExecStartPre=-$4}
ExecStart=$2
StandardOutput=append:$directory/logs/node-$node-$1.log
StandardError=inherit
Restart=on-failure
RestartSec=500ms
RestartPreventExitStatus=2
TimeoutStopSec=15
WatchdogSec=10
LimitMEMLOCK=infinity
LimitNOFILE=65536
LimitRTPRIO=20

[Install]
WantedBy=multi-user.target
UNIT
  systemctl daemon-reload
}

start_process() { # NAME PROGRAM
  [ -z "$(running "$1")" ] || return 0
  if has_systemd; then
    write_unit "$1" "$directory/programs/$2 --config $directory/node.json" "$directory/run"
    if ! systemctl --quiet enable --now "$(unit_of "$1")"; then
      echo "the $1 does not start; its log: $directory/logs/node-$node-$1.log" >&2
      exit 1
    fi
    return 0
  fi
  setsid "$directory/programs/$2" --config "$directory/node.json" \
    >> "logs/node-$node-$1.log" 2>&1 < /dev/null &
  echo "$! $(cut -d' ' -f22 "/proc/$!/stat")" > "run/$1.process"
}

# A dataplane hands leadership over and lets its messages end, which takes at most two seconds.
stop_process() { # NAME
  if has_systemd && [ -e "/etc/systemd/system/$(unit_of "$1")" ]; then
    systemctl stop "$(unit_of "$1")"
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

case $command in
  where)
    echo "address $(echo "${SSH_CONNECTION:-}" | cut -d' ' -f3)"
    if [ ! -e "$directory" ] && [ ! -w "$(dirname "$directory")" ]; then
      echo "directory $HOME/ringroad"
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
    for place in programs tls node.json; do
      if [ -e "$place" ]; then find "$place" -type f -exec sha256sum {} +; fi
    done | sed 's/^/file /'
    for name in dataplane control; do
      if [ -n "$(running "$name")" ]; then echo "runs $name"; fi
    done
    if [ -e outdated ]; then echo outdated; fi
    ;;
  claim)
    mkdir -p "$directory"
    cd "$directory"
    ln -s "$node" node 2>/dev/null || true  # of two at once, one makes it
    other=$(readlink node)
    if [ "$other" != "$node" ]; then
      echo "$directory is the folder of node $other; name another one in the file" >&2
      exit 1
    fi
    ;;
  place)
    cd "$directory/new"
    touch "$directory/outdated"
    find . -type f | while read -r file; do
      mkdir -p "$directory/$(dirname "$file")"
      mv -f "$file" "$directory/$file"
    done
    rm -r "$directory/new"
    ;;
  format | format-byzantine)
    cd "$directory"
    if [ -e "$1/identity" ]; then exit 0; fi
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
        tail -n 5 "logs/node-$node-$name.log"
      fi
    done
    ;;
  record) echo "$1" > "$directory/first-members" ;;
  joined) rm -f "$directory/joining" ;;
  unit) write_unit "$@" ;;
  stop)
    cd "$directory"
    stop_process control
    stop_process dataplane
    ;;
  start)
    cd "$directory"
    mkdir -p run logs
    rm -f outdated
    export RINGROAD_RUNTIME_DIR="$directory/run"
    start_process dataplane dataplane/ringroad-dataplane
    start_process control control/ringroad-control
    ;;
esac
