// The rules for a host by itself: its engine, programs, kernel, clock and disks.

import { compareVersions, formatBytes, humanDuration } from "../../../base/index.ts";
import { resticVersionMin } from "../../../model/index.ts";
import { isPublic } from "../addresses.ts";
import { type CheckResult, failure, ok, orOk, warning } from "../diagnostic.ts";
import { type Context, type Host, hasFailed, skepOf } from "../facts.ts";

const engineVersionMin = "20.10";

export function engine(host: Host, { besideDockerSwarm, hosts }: Context): readonly CheckResult[] {
  if (hasFailed(host.engine)) {
    const remedy = "Install Docker Engine and start it with: systemctl enable --now docker";
    const { error, isAbsent } = host.engine;
    if (isAbsent) return [failure("no-engine", "Docker Engine is not running", remedy)];
    const look = "Run the check as root, and read the engine's log: journalctl -u docker";
    return [failure("engine-silent", `Docker Engine is not responding: ${error}`, look)];
  }
  const { ServerVersion: version = "", Swarm, SecurityOptions: security } = host.engine;
  const problems: CheckResult[] = [];
  // Other engines have their own version numbers, which are below Docker's 17.
  const release = /^(1[7-9]|[2-9]\d)\.\d+/.exec(version)?.[0];
  if (release !== undefined && compareVersions(release, engineVersionMin) < 0) {
    const remedy = `Upgrade it to ${engineVersionMin} or newer`;
    problems.push(failure("engine-old", `Docker Engine ${version} is too old`, remedy));
  }
  if (Array.isArray(security) && security.includes("name=rootless")) {
    problems.push(failure("engine-rootless", "The engine is rootless", "Use an engine that runs as root"));
  }
  if (Array.isArray(security) && security.includes("name=selinux")) {
    const message =
      "The engine uses SELinux, which may deny tasks access to their secrets, resolv.conf and Skep's socket";
    const remedy = "Turn off the engine's option selinux-enabled, or look for denials with: ausearch -m avc";
    problems.push(warning("engine-selinux", message, remedy));
  }
  problems.push(...ipv6Forwarding(host, hosts));
  // A snap sees the files of its base, Ubuntu Core, in place of those of the host.
  const { DockerRootDir: root = "", OperatingSystem: system = "" } = host.engine;
  if (root.startsWith("/var/snap/") || system.startsWith("Ubuntu Core")) {
    const message = "Docker is installed as a snap, which cannot access the files that Skep mounts into tasks";
    const remedy =
      "Back up the engine's volumes, run 'snap remove docker', and install the package docker-ce or docker.io";
    problems.push(failure("engine-snap", message, remedy));
  }
  // A node of Skep that shares its engine with Docker's swarm is either migrating, or reported as Down.
  const isExpected = skepOf(host)?.status.Node.State === "active";
  if (!["", "inactive"].includes(Swarm?.LocalNodeState ?? "") && !besideDockerSwarm) {
    const remedy = "Migrate its services with 'skep move', or stop its tasks with: docker swarm leave";
    problems.push((isExpected ? warning : failure)("engine-in-swarm", "The engine is in a Docker swarm", remedy));
  }
  return orOk(problems, `Docker Engine ${version}`);
}

/** With its nftables backend, the engine turns on no forwarding, and refuses a network with IPv6 without it. */
function ipv6Forwarding({ nft = "", isIpv6ForwardingOff }: Host, hosts: readonly Host[]): readonly CheckResult[] {
  const networks = hosts.flatMap((host) => skepOf(host)?.networks ?? []);
  const network = networks.find(({ Driver, EnableIPv6 }) => Driver === "overlay" && EnableIPv6);
  if (network === undefined || !isIpv6ForwardingOff || !/"name": ?"docker-bridges"/.test(nft)) return [];
  const message = `The engine's nftables backend leaves IPv6 forwarding off, so it rejects the tasks of the network ${network.Name}`;
  const remedy =
    "Apply these settings and persist them in /etc/sysctl.d: " +
    "sysctl net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.forwarding=1";
  return [warning("ipv6-forwarding-off", message, remedy)];
}

/** packaging/programs.sh installs the same packages. `without` names what is lost without an optional program. */
export const needed: readonly {
  readonly names: readonly string[];
  readonly apt: string;
  dnf?: string;
  without?: string;
}[] = [
  { names: ["ip", "bridge"], apt: "iproute2", dnf: "iproute" },
  { names: ["nft"], apt: "nftables" },
  { names: ["iptables", "iptables-restore"], apt: "iptables" },
  { names: ["nsenter"], apt: "util-linux" },
  {
    names: ["conntrack"],
    apt: "conntrack",
    dnf: "conntrack-tools",
    without: "UDP traffic keeps being routed to stopped tasks",
  },
  {
    names: ["perl"],
    apt: "perl-base",
    dnf: "perl-interpreter",
    without: "'skep doctor' cannot test ports and firewalls",
  },
  { names: ["rsync"], apt: "rsync", without: "volumes cannot be moved or backed up" },
  { names: ["tar"], apt: "tar", without: "volumes cannot be moved or backed up" },
  { names: ["find"], apt: "findutils", without: "volumes cannot be moved or backed up" },
];

export function programs(host: Host): readonly CheckResult[] {
  const problems = needed.flatMap(({ names, without }) => {
    const missing = names.find((name) => !host.programs.has(name));
    if (missing === undefined) return [];
    const message = `The program ${missing} is missing, so ${without ?? "overlay networks and published ports do not work"}`;
    return (without === undefined ? failure : warning)("program-missing", message, installAllText(host));
  });
  if (host.nftVersion !== undefined && compareVersions(host.nftVersion, "1.0") < 0) {
    const remedy = "Install nftables 1.0 or newer, which Debian 12 and Ubuntu 22.04 have";
    problems.push(failure("nft-old", `nftables ${host.nftVersion} is too old for overlay networks`, remedy));
  }
  // A host without Skep gets the program with the package.
  if (!host.programs.has("wg") && isPublic(host) && skepOf(host) !== undefined) {
    const message = "The program wg is missing, so this node cannot encrypt its traffic to other nodes";
    problems.push(warning("program-missing", message, installText(host, "wireguard-tools")));
  }
  const hasRestic = host.resticVersions.some((version) => compareVersions(version, resticVersionMin) >= 0);
  // A host without Skep gets restic with the package.
  if (!hasRestic && skepOf(host) !== undefined) problems.push(resticProblem(host));
  return orOk(problems, [...needed.map(({ names }) => names[0]), ...(hasRestic ? ["restic"] : [])].join(", "));
}

function resticProblem({ resticVersions: [version] }: Host): CheckResult {
  const remedy = `Install a Skep package that includes restic, or put restic ${resticVersionMin} or newer into /usr/local/bin`;
  const effect = "so 'skep backup' does not work on this node";
  return version === undefined
    ? warning("program-missing", `The program restic is missing, ${effect}`, remedy)
    : warning("restic-old", `restic ${version} is too old, ${effect}`, remedy);
}

/** The one command for all programs that the host lacks, and for these further packages. */
export function installAllText(host: Host, ...further: readonly string[]): string {
  const lacking = needed.filter(({ names }) => names.some((name) => !host.programs.has(name)));
  const apt = lacking.map((each) => each.apt);
  const dnf = lacking.map((each) => each.dnf ?? each.apt);
  return installText(host, [...apt, ...further].join(" "), [...dnf, ...further].join(" "));
}

export function installText({ programs: found }: Host, apt: string, dnf = apt): string {
  if (found.has("apt-get")) return `Run: apt-get install ${apt}`;
  return found.has("dnf") ? `Run: dnf install ${dnf}` : `Install the package ${apt}`;
}

const modules: Readonly<Record<string, string>> = { nftables: "nf_tables nft_nat nft_fib_ipv4 nft_numgen" };
const conntrackFullShare = 0.9;

export function kernel({ kernel: version, trials, conntrack, isRoot }: Host): readonly CheckResult[] {
  const problems: CheckResult[] = [];
  const noNamespaces = trials.get("namespaces");
  if (noNamespaces) {
    const remedy = "Use a physical or virtual machine, or, if this host is a container, run it in privileged mode";
    problems.push(failure("kernel-part", `Cannot create a network namespace: ${noNamespaces}`, remedy));
  }
  for (const [part, error] of noNamespaces ? [] : trials) {
    const remedy = `Run 'modprobe -a ${modules[part] ?? part}'. If that fails, install the kernel's modules and reboot`;
    if (error !== "") problems.push(failure("kernel-part", `The kernel does not support ${part}: ${error}`, remedy));
  }
  if (conntrack !== undefined && conntrack.count > conntrack.max * conntrackFullShare) {
    const message =
      `The conntrack table has ${conntrack.count} of at most ${conntrack.max} entries. ` +
      "New connections are dropped when it is full";
    const remedy = `Run: sysctl net.netfilter.nf_conntrack_max=${conntrack.max * 2}`;
    problems.push(warning("conntrack-full", message, remedy));
  }
  if (trials.size > 0) return orOk(problems, `Linux ${version} supports ${[...trials.keys()].join(", ")}`);
  const untried = warning("not-checked", "Kernel features were not checked", "Install iproute2 and util-linux");
  return isRoot ? [...problems, untried] : problems;
}

/** Beyond `failureMs` a node rejects new certificates. */
const skew = { warningMs: 5_000, failureMs: 3_600_000 };

export function clock(host: Host, { hosts }: Context): readonly CheckResult[] {
  const remedy = "Turn on time synchronization: timedatectl set-ntp true";
  // Each host is compared with the median clock. With an even number of hosts, the caller's clock breaks the tie.
  const own = { name: "this computer", clockAheadMs: [0, 0] as const };
  const voters = hosts.length % 2 === 0 ? [...hosts, own] : [...hosts];
  const middle = voters.sort((a, b) => a.clockAheadMs[0] - b.clockAheadMs[0])[(voters.length - 1) / 2] ?? own;
  const other = hosts.length === 1 ? own : middle;
  // Each offset was measured as a range, [min, max]. Only the gap between two ranges is certain.
  const aheadMs = host.clockAheadMs[0] - other.clockAheadMs[1];
  const offMs = other === host ? 0 : Math.max(aheadMs, other.clockAheadMs[0] - host.clockAheadMs[1]);
  if (offMs > skew.warningMs) {
    const side = aheadMs > 0 ? "ahead of" : "behind";
    const message = `The clock is ${humanDuration(offMs).toLowerCase()} ${side} that of ${other.name}`;
    // Only the clocks of the nodes must agree.
    const isFailure = hosts.some(({ clockAheadMs: [min, max] }) =>
      [host.clockAheadMs[0] - max, min - host.clockAheadMs[1]].some((ms) => ms > skew.failureMs),
    );
    return [(isFailure ? failure : warning)("clock-skew", message, remedy)];
  }
  if (host.isClockSynchronized === false)
    return [warning("clock-unsynchronized", "The clock is not synchronized with NTP", remedy)];
  if (hosts.length > 1) return [ok("The clock agrees with the other hosts")];
  return [
    ok(
      host.isClockSynchronized
        ? "The clock is synchronized with NTP"
        : "There was no other host to compare the clock with",
    ),
  ];
}

const mib = 1024 * 1024;
const free = { failureBytes: 256 * mib, warningBytes: 2048 * mib, inodes: 1_000 };

export function disk({ disks }: Host): readonly CheckResult[] {
  if (disks.length === 0) return [warning("not-checked", "df did not report the free space", "Run 'df' on the host")];
  const distinct = disks.filter(({ mount }, at) => disks.findIndex((each) => each.mount === mount) === at);
  const room = ({ path, freeBytes }: Host["disks"][number]): string =>
    `${formatBytes(freeBytes, Math.floor)} free for ${path}`;
  const problems = distinct.flatMap((each) => {
    const remedy = `Free some space on ${each.mount}. 'docker system df' shows what the engine uses`;
    if ((each.freeInodes ?? free.inodes) < free.inodes)
      return failure("disk-full", `Only ${each.freeInodes} inodes free for ${each.path}`, remedy);
    if (each.freeBytes < free.failureBytes) return failure("disk-full", `Only ${room(each)}`, remedy);
    return each.freeBytes < free.warningBytes ? warning("disk-low", `Only ${room(each)}`, remedy) : [];
  });
  return orOk(problems, distinct.map(room).join(", "));
}
