#!/bin/sh
# What init and join ask of systemd: on_host.sh COMMAND DIRECTORY NODE
#
#   install       the user and the units in DIRECTORY/system, and the owner of the node's files.
#                 Prints the paths whose owner it may not change
#   linger        fails unless the user's systemd runs, and outlasts the login
set -eu
command=$1 directory=$2 node=$3
config=/etc/ringroad/node-$node.json tls=/etc/ringroad/tls/node-$node units=/etc/systemd/system
umask 022  # the node's user has to pass through its directories

# Turns lingering on, since the user's systemd would otherwise end with the last login.
linger() {
  [ -d /run/systemd/system ] && [ "$(id -u)" != 0 ] || return 1
  [ -e "/var/lib/systemd/linger/$(id -un 2>/dev/null)" ] || loginctl --no-ask-password enable-linger
  systemctl --user show-environment >/dev/null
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

case $command in
  install) install_node ;;
  linger) linger ;;
esac
