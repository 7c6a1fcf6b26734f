#!/usr/bin/env bash
# Builds the Debian 13 that test/e2e/install/machine.long.test.ts boots: disk, kernel, initrd and host-key.pub in DIRECTORY.
#   machine-image.sh DIRECTORY [KERNEL_SUITE]      with `bookworm`, it has the kernel of Debian 12
# The packages come from the Debian mirror that this machine's apt uses. It needs root.
set -euo pipefail
directory=${1:?usage: machine-image.sh DIRECTORY [KERNEL_SUITE]}
kernel_suite=${2:-trixie}
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
[ -n "$mirror" ] || { echo "apt knows no Debian mirror. Run 'apt-get update' on a Debian machine." >&2; exit 1; }

mkdir -p "$(dirname "$directory")"
work=$(mktemp -d "$directory.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/root

system=systemd-sysv,dbus,udev,kmod,linux-image-cloud-amd64/$kernel_suite,initramfs-tools,e2fsprogs,apparmor,procps,openssh-server
engine=docker.io,docker-cli,ca-certificates
# The .deb depends on these packages, or suggests them.
skep=iproute2,nftables,iptables,conntrack,haproxy,rsync,btrfs-progs,wireguard-tools,libatomic1
small_initrd='mkdir -p "$1/etc/initramfs-tools/conf.d"; cd "$1/etc/initramfs-tools"
  echo MODULES=list > conf.d/list; printf "%s\n" virtio_pci virtio_blk > modules'
sources=("$mirror")
[ "$kernel_suite" = trixie ] || sources+=("deb $mirror $kernel_suite main")
# A namespace of its own ends the mounts of an interrupted build.
unshare --mount mmdebstrap --quiet --mode=root --variant=apt --architectures=amd64 --include="$system,$engine,$skep,curl" \
  --essential-hook="$small_initrd" trixie "$root" "${sources[@]}"

echo vm > "$root/etc/hostname"
echo "127.0.0.1 localhost vm" > "$root/etc/hosts"
rm -f "$root/etc/resolv.conf"
echo "nameserver 127.0.0.1" > "$root/etc/resolv.conf"
echo "/dev/vda / ext4 defaults 0 1" > "$root/etc/fstab"
printf '[Match]\nName=eth0\n[Network]\nAddress=10.30.0.100/24\nLinkLocalAddressing=no\n' > "$root/etc/systemd/network/eth0.network"
chroot "$root" sh -ec '
  systemd-machine-id-setup
  systemctl enable systemd-networkd
  # apparmor.service would compile a hundred profiles of desktop programs. The engine loads its own profile.
  systemctl mask apparmor.service apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer \
    e2scrub_reap.service fstrim.timer getty@tty1.service serial-getty@ttyS0.service
  # These steps would otherwise run at the first boot, under emulation.
  ldconfig
  journalctl --update-catalog
  /usr/lib/systemd/systemd-update-done
' 2>&1

mkdir "$work/image"
cp "$root"/boot/vmlinuz-* "$work/image/kernel"
cp "$root"/boot/initrd.img-* "$work/image/initrd"
cp "$root/etc/ssh/ssh_host_ed25519_key.pub" "$work/image/host-key.pub"
mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 -d "$root" "$work/image/disk" 6G
mv -T "$work/image" "$directory"
