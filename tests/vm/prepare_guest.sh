#!/usr/bin/env bash
# mmdebstrap's hooks for a guest's root folder. The ssh key lies next to that folder.
# usage: prepare_guest.sh before|after ROOT
set -euo pipefail
cd "$2"

if [[ $1 == before ]]; then  # a small initrd is quicker to make and to boot
  mkdir -p etc/initramfs-tools/conf.d usr/share/initramfs-tools/modules.d
  echo MODULES=list >etc/initramfs-tools/conf.d/small
  printf '%s\n' virtio_pci virtio_blk ext4 crc32c >usr/share/initramfs-tools/modules.d/disk
  exit
fi

# Only testpmd and its libraries: its package would bring a compiler.
mapfile -t libraries < <(chroot . apt-cache depends dpdk-dev |
  grep -oP 'Depends: \K(librte|libjansson)\S+')
chroot . apt-get install -qy --no-install-recommends "${libraries[@]}"
chroot . sh -c 'cd /tmp && apt-get download dpdk-dev'
dpkg-deb --fsys-tarfile tmp/dpdk-dev_*.deb | tar x ./usr/bin/dpdk-testpmd

chroot . useradd --create-home --shell /bin/bash --password '*' tester
echo 'tester ALL=(ALL) NOPASSWD: ALL' >etc/sudoers.d/tester
install -m 644 ../key.pub etc/ssh/authorized_keys
install -m 600 ../key etc/ssh/key
chroot . chown tester /etc/ssh/key
printf '%s\n' 'AuthorizedKeysFile /etc/ssh/authorized_keys' 'UsePAM no' \
  'KexAlgorithms curve25519-sha256' >etc/ssh/sshd_config.d/guest.conf
printf '%s\n' 'IdentityFile /etc/ssh/key' 'StrictHostKeyChecking no' \
  >etc/ssh/ssh_config.d/guest.conf

echo guest >etc/hostname
printf '%s\n' '127.0.0.1 localhost guest' '10.99.0.1 host1' '10.99.0.2 host2' >etc/hosts
: >etc/resolv.conf
: >etc/apt/sources.list
rm -f etc/systemd/system/timers.target.wants/*
# On a busy host, udev needs more than the default 90 s to find the interface.
printf '%s\n' '[Manager]' DefaultDeviceTimeoutSec=600 >>etc/systemd/system.conf
# The kernel's command line sets ADDRESS.
cat >etc/systemd/system/management.service <<'UNIT'
[Unit]
Requires=sys-subsystem-net-devices-enp0s2.device
After=sys-subsystem-net-devices-enp0s2.device
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip address add ${ADDRESS}/24 dev enp0s2
ExecStart=ip link set enp0s2 up
[Install]
WantedBy=multi-user.target
UNIT
chroot . systemctl enable management.service
