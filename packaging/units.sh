# Starts and stops Skep's systemd units. install.sh and the scripts of the .deb read this file.
# No function touches a container or the data folder.

has_systemd() { [ -d /run/systemd/system ]; }

# Fails if the daemon runs the release in the directory $1 with a Node.js of the host's own, such as through
# `ExecStart=/usr/bin/node /opt/skep/bin/skep.js daemon`, and that Node.js could not start the new release.
refuse_old_node() {
  node_min=26.4
  has_systemd && bin=$(readlink -e "$1/bin") || return 0
  pid=$(systemctl show --property MainPID skep.service) && pid=${pid#*=}
  [ -e "/proc/$pid/cmdline" ] || return 0
  files=$(cd "/proc/$pid/cwd" && xargs -0 readlink -m -- <"/proc/$pid/cmdline") || return 0
  echo "$files" | grep -qxF "$bin/skep.js" || return 0
  ! echo "$files" | grep -qxF "$bin/node" || return 0
  found=$("/proc/$pid/exe" --version) || return 0
  ! printf 'v%s\n%s\n' "$node_min" "$found" | sort --check=quiet --version-sort || return 0
  echo "Skep needs Node.js $node_min or newer, but skep.service runs it with $(readlink "/proc/$pid/exe"), which is $found, so this release was not installed." >&2
  echo "Let the unit run 'skep daemon', which uses the bundled Node.js, or upgrade that Node.js. Then restart skep.service, and try again." >&2
  return 1
}

# $1 is "install" or "upgrade". $2 is "start" or "no-start". An upgrade leaves stopped and disabled units as they are.
set_up_units() {
  # skep.socket belongs to this group, and does not start without it.
  getent group docker >/dev/null || groupadd --system docker
  if [ "$1" = install ] && command -v systemctl >/dev/null; then systemctl --quiet enable skep.socket skep.service; fi
  if ! has_systemd; then
    echo "systemd does not run here. Start 'skep daemon' yourself, or restart it if it runs."
    return
  fi
  systemctl daemon-reload
  [ "$2" = start ] || return 0
  if [ "$1" = install ]; then
    # systemd starts no socket while its service runs, as it may after an installation with npm.
    systemctl stop skep.service && systemctl start skep.socket skep.service && return
  else
    systemctl try-restart skep.service && return
  fi
  echo "Skep is installed, but its daemon did not start. 'journalctl -u skep' shows why." >&2
  return 1
}

remove_units() {
  if has_systemd; then systemctl stop skep.socket skep.service || true; fi
  if command -v systemctl >/dev/null; then systemctl --quiet disable skep.socket skep.service || true; fi
  has_systemd || echo "systemd does not run here. Stop 'skep daemon' yourself if it runs."
  if [ -n "$(ls -A /var/lib/skep/certificates 2>/dev/null)" ]; then
    echo "This node is still in a swarm. Its containers keep running, and /var/lib/skep keeps its keys and state."
    echo "Install Skep again to go on, or to end the containers with 'skep swarm leave'."
  elif [ -d /var/lib/skep ]; then
    echo "The data folder /var/lib/skep stays."
  fi
}
