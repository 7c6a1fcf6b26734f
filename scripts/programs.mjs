// The programs that tests and benchmarks run, and where each comes from. `npm run programs` installs them.
// This file runs before `npm ci`, so it imports no package.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, delimiter, join, resolve } from "node:path";
import process from "node:process";

/**
 * - `debian` names a package, and `units` the servers that this package would start at each boot.
 * - `conda` names a package of conda-forge, and `file` the program in it.
 * - `fetch` is a command that downloads the program into .cache.
 * - `find` returns the path of a program that PATH does not lead to.
 * - `only` names a group that is installed only on request: `apps` for the tests of real applications, `bench` for
 *   benchmarks, `machine` for the emulated machine.
 */
export const programs = {
  act: { conda: "act=0.2", file: "act", only: "apps" },
  actionlint: { conda: "actionlint=1", file: "actionlint" },
  "ansible-playbook": { debian: "ansible" },
  bash: { debian: "bash" },
  // The plain busybox cannot run in an image of its own.
  bindfs: { debian: "bindfs" },
  btrfs: { debian: "btrfs-progs" },
  busybox: { debian: "busybox-static", find: () => whichAll("busybox").find((path) => !succeeds("ldd", path)) },
  bzip2: { debian: "bzip2" },
  caddy: { conda: "caddy=2", file: "caddy", only: "bench" },
  cfssl: { debian: "golang-cfssl" },
  chromium: { debian: "chromium" },
  "cloud-init": { fetch: ["scripts/cloud-init.sh"], find: () => cached("programs/cloud-init/bin/cloud-init") },
  conntrack: { debian: "conntrack" },
  containerd: { debian: "containerd", units: ["containerd.service"] },
  curl: { debian: "curl" },
  "dbus-daemon": { debian: "dbus-daemon" },
  dnsperf: { debian: "dnsperf", only: "bench" },
  docker: { debian: "docker.io" },
  "docker-29": { conda: "docker-cli=29", file: "docker" },
  "docker-buildx": { conda: "docker-buildx", file: "docker-buildx" },
  "docker-compose": { debian: "docker-compose" },
  "docker-compose-2": { conda: "docker-compose=2", file: "docker-compose" },
  "docker-registry": { debian: "docker-registry", units: ["docker-registry.service"] },
  dockerd: { debian: "docker.io", units: ["docker.service", "docker.socket"] },
  "dockerd-newest": { fetch: ["scripts/engines.sh", "newest"], find: () => cached("engines/newest/usr/sbin/dockerd") },
  "dpkg-deb": { debian: "dpkg" },
  etcd: { debian: "etcd-server", units: ["etcd.service"] },
  etcdctl: { debian: "etcd-client" },
  firewalld: { debian: "firewalld", units: ["firewalld.service"] },
  fish: { debian: "fish" },
  gcc: { debian: "gcc" },
  getfacl: { debian: "acl" },
  getfattr: { debian: "attr" },
  git: { debian: "git" },
  "git-lfs": { conda: "git-lfs=3", file: "git-lfs", only: "apps" },
  gitea: { conda: "gitea=1.25", file: "gitea", only: "apps" },
  gunicorn: { debian: "gunicorn" },
  h2load: { debian: "nghttp2-client" },
  haproxy: { debian: "haproxy", units: ["haproxy.service"] },
  htpasswd: { debian: "apache2-utils" },
  ip: { debian: "iproute2" },
  iperf3: { debian: "iperf3", units: ["iperf3.service"], only: "bench" },
  iptables: { debian: "iptables" },
  lego: { debian: "lego" },
  libfaketime: { debian: "faketime", find: () => below("/usr/lib", "faketime/libfaketimeMT.so.1") },
  luacheck: { debian: "lua-check" },
  // `mariadb`, `mariadb-dump` and `mariadb-install-db` come with it.
  mariadbd: { debian: "mariadb-server", units: ["mariadb.service"] },
  "mkfs.ext4": { debian: "e2fsprogs" },
  "mkfs.xfs": { debian: "xfsprogs" },
  mmdebstrap: { debian: "mmdebstrap", only: "machine" },
  "musl-gcc": { debian: "musl-tools" },
  nft: { debian: "nftables" },
  nginx: { debian: "nginx", units: ["nginx.service"] },
  // The packages of the last release bundle it.
  "node-24": { fetch: ["scripts/node.sh", "24"], find: () => cached("programs/node-24/bin/node") },
  "node-download": { fetch: ["scripts/node-download.sh"], find: () => cached(`programs/downloads/${pinnedNode()}`) },
  nsenter: { debian: "util-linux" },
  "oauth2-proxy": { conda: "oauth2-proxy=7", file: "oauth2-proxy" },
  openssl: { debian: "openssl" },
  pebble: { debian: "pebble" },
  perl: { debian: "perl-base" },
  // `initdb`, `psql` and `pgbench` are in the same directory.
  postgres: {
    debian: "postgresql",
    units: ["postgresql.service"],
    find: () => below("/usr/lib/postgresql", "bin/postgres"),
  },
  prlimit: { debian: "util-linux" },
  prometheus: { debian: "prometheus", units: ["prometheus.service"] },
  promtool: { debian: "prometheus" },
  ps: { debian: "procps" },
  // Debian's packages install their modules for this Python.
  "python3-docker": {
    debian: "python3-docker",
    find: () => ["/usr/bin/python3"].find((python) => succeeds(python, "-c", importsDocker)),
  },
  "qemu-img": { debian: "qemu-utils", only: "machine" },
  "qemu-system-x86_64": { debian: "qemu-system-x86", only: "machine" },
  rclone: { conda: "rclone=1", file: "rclone" },
  "redis-server": { debian: "redis-server", units: ["redis-server.service"] },
  restic: { conda: "restic=0.18", file: "restic" },
  rsync: { debian: "rsync", units: ["rsync.service"] },
  runc: { debian: "runc" },
  script: { debian: "bsdutils" },
  setfacl: { debian: "acl" },
  setfattr: { debian: "attr" },
  setpriv: { debian: "util-linux" },
  sqlite3: { debian: "sqlite3" },
  ssh: { debian: "openssh-client" },
  sshd: { debian: "openssh-server", units: ["ssh.service"] },
  sudo: { debian: "sudo" },
  systemd: { debian: "systemd", find: () => ["/lib/systemd/systemd"].find(existsSync) },
  "systemd-analyze": { debian: "systemd" },
  tar: { debian: "tar" },
  socat: { debian: "socat" },
  tcpdump: { debian: "tcpdump" },
  "terraform-provider-docker": {
    conda: "terraform-provider-docker=4.2.0",
    only: "apps",
    find: () =>
      below(join(condaDirectory("terraform-provider-docker"), providerDirectory), "terraform-provider-docker_v4.2.0"),
  },
  tmux: { debian: "tmux" },
  tofu: { conda: "opentofu=1", file: "tofu", only: "apps" },
  traefik: { conda: "traefik=3", file: "traefik" },
  ufw: { debian: "ufw", units: ["ufw.service"] },
  unshare: { debian: "util-linux" },
  vde_switch: { debian: "vde-switch" },
  weed: { conda: "seaweedfs=4", file: "weed" },
  wg: { debian: "wireguard-tools" },
  "wireguard-go": { debian: "wireguard-go" },
  wirefilter: { debian: "vde-wirefilter" },
  wrk: { debian: "wrk" },
  zsh: { debian: "zsh" },
};

const providerDirectory = "plugins/registry.terraform.io/hashicorp/docker/4.2.0";
const importsDocker = "import importlib.util, sys; sys.exit(importlib.util.find_spec('docker') is None)";

/** The path of a program of the list, or undefined if the program is not installed. */
export function findProgram(name) {
  const { file, find } = programs[name];
  if (file !== undefined) return [join(condaDirectory(name), "bin", file)].find(existsSync);
  return find === undefined ? whichAll(name)[0] : find();
}

/** The names of the programs that tests or these groups need, and that are not installed. */
export function missingPrograms(groups = []) {
  return Object.keys(programs).filter(
    (name) => [undefined, ...groups].includes(programs[name].only) && findProgram(name) === undefined,
  );
}

export function condaDirectory(name) {
  return resolve(".cache/programs", name);
}

/** The files of that name in PATH, and in the sbin directories, which a user's PATH may lack. */
export function whichAll(name) {
  const directories = [...(process.env.PATH ?? "").split(delimiter), "/usr/sbin", "/sbin", "/usr/bin", "/bin"];
  return [...new Set(directories.map((directory) => join(directory, name)).filter(existsSync))];
}

/** The name of the archive that `swarm init ssh://…` downloads for a host like this machine. */
function pinnedNode() {
  const { architectures } = JSON.parse(readFileSync("packaging/contents.json", "utf8"));
  return basename(architectures[process.arch === "arm64" ? "arm64" : "amd64"].node.url);
}

function cached(path) {
  return [resolve(".cache", path)].find(existsSync);
}

function below(parent, path) {
  const directories = existsSync(parent) ? readdirSync(parent) : [];
  return directories.map((directory) => join(parent, directory, path)).findLast(existsSync);
}

function succeeds(program, ...args) {
  return spawnSync(program, args, { stdio: "ignore" }).status === 0;
}
