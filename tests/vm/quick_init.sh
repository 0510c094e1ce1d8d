#!/bin/busybox sh
# The only program of the quick guest: two nodes on two cards behind VFIO. quick.py judges the
# lines that begin with RESULT, and ends the guest at its deadline.
# shellcheck shell=dash
set -e
/bin/busybox --install -s /bin
export PATH=/bin
mkdir -p /proc /sys /dev /run /tmp /var/tmp
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
trap 'tail -n 40 /tmp/*.log; poweroff -f' EXIT

await() {  # until the guest's deadline, or the end of a node
  until "$@" >/tmp/await.log 2>&1; do
    [ ! -e /tmp/ended ]
    if dmesg | grep 'DMAR: .DMA '; then exit; fi
    sleep 0.5
  done
}
start() {
  local name="$1"
  shift
  { "$@" >"/tmp/$name.log" 2>&1 || touch /tmp/ended; } &
}
result() {
  local name="$1"
  shift
  "$@" >"/tmp/$name.log"
  echo "RESULT $name $(tr -d '\n' <"/tmp/$name.log")"
}

for module in /modules/*; do insmod "$module"; done
echo 128 >/proc/sys/vm/nr_hugepages
ringroad cert create --nodes 1-2 /etc/ringroad/tls
for node in 1 2; do
  echo vfio-pci >/sys/bus/pci/devices/0000:0$node:00.0/driver_override
  echo 0000:0$node:00.0 >/sys/bus/pci/drivers_probe
  start dataplane-$node ringroad-dataplane --config /node-$node.json
  await grep '^ready' /tmp/dataplane-$node.log
  start control-$node ringroad-control --config /node-$node.json
done
for node in 1 2; do
  await grep 'link .* is up' /tmp/dataplane-$node.log
  start sink-$node ringroad-gen sink --node /node-$node.json --verify full
  await grep receives /tmp/sink-$node.log
done
for node in 1 2; do
  # shellcheck disable=SC2046  # words
  result from-$node ringroad-gen run --node /node-$node.json --to $((3 - node)) $(cat /traffic)
done
result cards ringroad port list -o json
result links ringroad link show --node 1 -o json
