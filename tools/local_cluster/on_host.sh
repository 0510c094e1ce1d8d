#!/bin/sh
# What `deploy --hosts` runs on a host: ssh HOST sh -s -- COMMAND DIRECTORY NODE [ARGUMENT...]
#
#   look                      the files that are there, with their SHA-256, which processes run,
#                             and whether they were started before the files changed
#   claim                     makes DIRECTORY the node's, and fails when it is another's
#   place                     puts the files of DIRECTORY/new where they belong
#   format FOLDER MEMBERS CLUSTER   makes the consensus log, if there is none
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
  [ "$(cut -d' ' -f22 "/proc/$id/stat" 2>/dev/null)" = "$start" ] || return 0
  echo "$id"
}

# Started again after a failure, and with the machine. tools/systemd says more about these settings.
write_unit() { # NAME PROGRAM
  cat > "/etc/systemd/system/$(unit_of "$1")" << UNIT
[Unit]
Description=Ringroad node $node: $1
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=900
StartLimitBurst=600

[Service]
Type=notify
Environment=RINGROAD_RUNTIME_DIR=$directory/run
ExecStart=$directory/programs/$2 --config $directory/node.json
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
}

start_process() { # NAME PROGRAM
  [ -z "$(running "$1")" ] || return 0
  if has_systemd; then
    write_unit "$1" "$2"
    systemctl daemon-reload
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
  kill -TERM "$id"
  tries=0
  while [ -n "$(running "$1")" ] && [ "$tries" -lt 150 ]; do
    sleep 0.1
    tries=$((tries + 1))
  done
  if [ -n "$(running "$1")" ]; then kill -KILL "$id"; fi
  rm -f "run/$1.process"
}

case $command in
  look)
    cd "$directory" 2>/dev/null || exit 0
    for place in programs tls node.json; do
      if [ -e "$place" ]; then find "$place" -type f -exec sha256sum {} +; fi
    done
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
  format)
    cd "$directory"
    if [ -n "$(ls -A "$1" 2>/dev/null)" ]; then exit 0; fi
    "$log_tool" format --node "$node" --members "$2" --cluster "$3" "$1"
    ;;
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
