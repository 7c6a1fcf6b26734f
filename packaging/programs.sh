# Installs the programs and libraries that Skep needs, if the host lacks them. install.sh reads this file.
# It holds a lock on file 9, which no server that a package starts may inherit.

# Each line is a program, whether a first installation fails without it, and its package for apt-get and for dnf.
programs="ip required iproute2 iproute
bridge required iproute2 iproute
nft required nftables nftables
iptables required iptables iptables
iptables-restore required iptables iptables
nsenter required util-linux util-linux
haproxy required haproxy haproxy
conntrack optional conntrack conntrack-tools
perl optional perl-base perl-interpreter
rsync optional rsync rsync
btrfs optional btrfs-progs btrfs-progs
wg optional wireguard-tools wireguard-tools
tar optional tar tar
find optional findutils findutils"

# The libraries of Node.js that a minimal host lacks, in the same form.
libraries="libatomic.so.1 required libatomic1 libatomic"

# A new host often installs its updates, and holds the locks of apt meanwhile.
lock_wait_s=600

has() { command -v "$1" >/dev/null; }

loads() { case $(LC_ALL=C ldd "$node" 2>&1) in *"$1 => not found"*) false ;; esac; }

# Sets $missing to the packages that the host lacks, and $lacks_required to "yes" or "". $1 is a list, and $2 the
# function that looks for one of its names.
find_missing() {
  missing= lacks_required=
  while read -r name need apt dnf; do
    ! "$2" "$name" || continue
    [ "$need" = optional ] || lacks_required=yes
    if [ "$manager" = dnf ]; then package=$dnf; else package=$apt; fi
    case "$missing " in *" $package "*) ;; *) missing="$missing $package" ;; esac
  done <<END
$1
END
}

# apt waits only for the lock of dpkg, so this repeats it for the others.
apt_when_unlocked() {
  waited_s=0
  until said=$(LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get --quiet "$@" 2>&1 </dev/null 9<&-); do
    case $said in *"Could not get lock"*) [ "$waited_s" -lt "$lock_wait_s" ] ;; *) false ;; esac || {
      echo "$said" | tail -n 8 >&2
      return 1
    }
    [ "$waited_s" -gt 0 ] || echo "Waiting for another run of apt."
    sleep 2
    waited_s=$((waited_s + 2))
  done
}

# Takes the arguments of find_missing. Fails and sets $remedy if packages are still missing.
install_missing() {
  if has apt-get; then manager=apt-get; elif has dnf; then manager=dnf; else manager=; fi
  find_missing "$@"
  [ -n "$missing" ] || return 0
  [ -z "$manager" ] || echo "Installing with $manager:$missing"
  case $manager in
    apt-get)
      # A new host has no package lists, or old ones. The recommended packages of WireGuard include a kernel.
      [ -n "${has_lists:-}" ] || apt_when_unlocked update -o Acquire::http::Timeout=20 -o Acquire::Retries=1 || true
      has_lists=yes
      apt_when_unlocked install --yes --no-install-recommends --no-remove $missing || true
      ;;
    # Without strict, a package that no repository has does not hold up the others.
    dnf) dnf install --assumeyes --quiet --setopt=strict=0 $missing </dev/null 9<&- || true ;;
  esac
  find_missing "$@"
  if [ -n "$manager" ]; then remedy="Run: $manager install$missing"; else remedy="Install the packages:$missing"; fi
  [ -z "$missing" ]
}

# $1 is the Node.js of the new release. Without its libraries no daemon would start, so an upgrade fails too.
install_libraries() {
  node=$1
  install_missing "$libraries" loads && return
  echo "install.sh: Node.js lacks a library, so this release was not installed. $remedy" >&2
  return 1
}

# $1 is "install" or "upgrade". A host that runs Skep already gets its upgrade even without the packages.
install_programs() {
  install_missing "$programs" has && return
  # Only pools need it, and RHEL has no such package.
  [ "$missing" != " btrfs-progs" ] || return 0
  if [ "$1" = install ] && [ -n "$lacks_required" ]; then
    echo "install.sh: programs are missing, so Skep was not installed. $remedy" >&2
    return 1
  fi
  echo "WARNING: programs are missing, and 'skep doctor' says what needs them. $remedy" >&2
}
