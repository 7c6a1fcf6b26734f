#!/usr/bin/env bash
# Builds the files of a freshly rented server with Debian 13 in DIRECTORY, for test hosts. It needs root and mmdebstrap.
#   debian-root.sh DIRECTORY
# The packages that Skep needs are not installed. They lie in the server's only apt source, a directory of its own.
set -euo pipefail
directory=${1:?usage: debian-root.sh DIRECTORY}
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
[ -n "$mirror" ] || { echo "apt knows no Debian mirror. Run 'apt-get update' on a Debian machine." >&2; exit 1; }

mkdir -p "$(dirname "$directory")"
root=$(mktemp -d "$directory.XXXXXX")
trap 'rm -rf --one-file-system "$root"' EXIT

installed=systemd,procps,curl,iproute2,iptables,runc,docker-cli,openssh-server,sudo
offered="nftables conntrack haproxy rsync btrfs-progs wireguard-tools libatomic1 docker.io docker-cli runc iptables ca-certificates bzip2"
download="mkdir -p \"\$1/usr/share/offered/partial\"
  APT_CONFIG=\$MMDEBSTRAP_APT_CONFIG apt-get install -qq --reinstall --download-only -o Dir::Cache::archives=\"\$1/usr/share/offered\" $offered"
# A namespace of its own ends the mounts of an interrupted build.
unshare --mount mmdebstrap --quiet --mode=root --variant=apt --include="$installed" --customize-hook="$download" \
  --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/locale/*' trixie "$root" "$mirror"

cd "$root/usr/share/offered"
for deb in *.deb; do
  dpkg-deb --field "$deb"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$deb" "$(stat -c %s "$deb")" "$(sha256sum <"$deb" | cut -c-64)"
done >Packages
cd - >/dev/null
rm -f "$root"/etc/apt/sources.list.d/* "$root/etc/resolv.conf"
echo "deb [trusted=yes] file:/usr/share/offered ./" >"$root/etc/apt/sources.list"
echo "nameserver 127.0.0.1" >"$root/etc/resolv.conf"
echo "127.0.0.1 localhost" >"$root/etc/hosts"
chmod 755 "$root"
# Another run may have built it meanwhile.
[ -d "$directory" ] || mv -T "$root" "$directory"
