#!/bin/sh
# The entry point of a container that acts as a host. It makes the engine's paths writable, starts a Docker Engine and
# loads the images in /images. Then it runs the Skep daemon with the container's arguments.
set -eu

# Without `privileged` these are mounted read-only.
for path in /sys /proc/sys /sys/fs/cgroup /sys/fs/cgroup/*; do
  mount -o remount,bind,rw "$path" 2>/dev/null || true
done
# cgroup v2: the engine may only hand controllers down from a group without processes.
if [ -f /sys/fs/cgroup/cgroup.controllers ]; then
  mkdir -p /sys/fs/cgroup/init
  for pid in $(cat /sys/fs/cgroup/cgroup.procs); do echo "$pid" >/sys/fs/cgroup/init/cgroup.procs 2>/dev/null || true; done
  sed -e 's/ / +/g' -e 's/^/+/' </sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control || true
fi

# Removes the files that a killed container left behind.
rm -f /var/run/docker.pid /var/run/docker/containerd/containerd.pid
dockerd --host unix:///var/run/docker.sock >/var/log/dockerd.log 2>&1 &
tries=0
until docker version >/dev/null 2>&1; do
  tries=$((tries + 1))
  if [ "$tries" -gt 150 ]; then
    echo "the engine did not start within 30 s:" >&2
    tail -n 20 /var/log/dockerd.log >&2
    exit 1
  fi
  sleep 0.2
done

for tar in /images/*.tar; do
  [ -e "$tar" ] || continue
  name=$(basename "$tar" .tar)
  docker image inspect "$name" >/dev/null 2>&1 || docker import --change 'CMD ["sh"]' "$tar" "$name:latest" >/dev/null
done

exec /bin/sh /opt/skep/bin/skep daemon "$@"
