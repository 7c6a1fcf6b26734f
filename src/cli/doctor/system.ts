// The shell script that describes a host, and the reader of its output. Pure.
import { parseOutput, shellQuote } from "../../base/index.ts";
import { program as taskProbe } from "../../gen/perl/task-probe.ts";
import { firstInternalPort } from "../../model/index.ts";
import { contains, isEngineBridge, isSkepDevice } from "./addresses.ts";
import type { Disk, Ipv6Facts, Link, Route, SystemFacts, Translation } from "./facts.ts";

const programNames =
  "ip bridge nft iptables iptables-restore nsenter conntrack rsync haproxy wg perl tar find apt-get dnf";

/** @limit Nodes: named nftables sets that `skep doctor` reads */
const setsMax = 50;
/** @limit Nodes: bytes of JSON in a named nftables set that `skep doctor` reads */
const setBytesMax = 32_768;
const balancerAddress = "169.254.202.2";

/**
 * Its arguments are the socket of a containerd with images or "", the data directory, and other directories whose disks
 * count. The kernel's parts are tried in a network
 * namespace that ends with the trial. A listing of legacy iptables would create the table, so the script looks first.
 * The highest ports of the balancer are those of sites, which only the proxy's user may use. Port 9 is for a balancer
 * without ports.
 */
export const systemScript = String.raw`
part() { name=$1; shift; out=$("$@" 2>/dev/null </dev/null) && printf '@@%s\n%s\n' "$name" "$out"; }
trial() { printf '@@trial %s\n' "$1"; shift; unshare -n "$@" 2>&1 </dev/null >/dev/null || echo " "; }
has() { command -v "$1" >/dev/null; }
briefly() { if has timeout; then timeout 15 "$@"; else "$@"; fi; }
legacy_list() { ! grep -qs "$3" "/proc/net/$1_tables_names" || "$2" -w 5 -t "$3" -S $4; }
engine_ports() {
  for family in ip ip6; do
    legacy_list $family "$family"tables-legacy nat DOCKER
    "$family"tables-nft -t nat -S DOCKER
  done
  true
}
named_sets() {
  nft -t list ruleset |
    awk '$1 == "table" { table = $2 " " $3 } ($1 == "set" || $1 == "map") && $3 == "{" && table !~ / (skep|docker-bridges)/ { print $1, table, $2 }' |
    head -n ${setsMax} | while read -r kind family table name; do
      briefly nft -j list "$kind" "$family" "$table" "$name" </dev/null | head -c ${setBytesMax}; echo
    done
}
containerd_directory() {
  inode=$(grep -E " 00010000 .* (/var)?$1$" /proc/net/unix | awk '{ print $7; exit }')
  for comm in $(grep -lsx containerd /proc/[0-9]*/comm); do
    files=$(ls -l "$(dirname $comm)/fd")
    case $files in *"socket:[$inode]"*) echo "$files" | sed -n 's|.* -> \(/.*\)/io.containerd.metadata.v1.bolt/meta.db$|\1|p';; esac
  done
}
task_ports() {
  nsenter --net=/run/netns/skep-lb nft list map ip balancer ports | grep -oE 'tcp \. [0-9]+' | cut -d ' ' -f 3 | sort -rn |
    awk 'NR <= 3 { print $1 ":" ($1 >= ${firstInternalPort} ? 65529 : 0) } END { if (NR == 0) print "9:0" }'
}
failed_trials() {
  cat /proc/[0-9]*/cmdline | tr '\0' '\n' | sed -n 's|\(/skep-proxy-[0-9a-f]*\)/[0-9]*/haproxy.cfg$|\1/trial|p' | sort -u |
    while read -r file; do sed 1d "$file"; done
}
socket=$(echo "$1" | sed 's|^/var/run/|/run/|'); shift
part start date +%s
part uid id -u
part hostname uname -n
part identity sh -c 'cat /proc/sys/kernel/random/boot_id && readlink /proc/self/ns/net'
part system uname -s
part kernel uname -r
echo @@programs
for name in ${programNames}; do has $name && echo $name; done
echo @@restic
own=$(command -v skep) && own=$(dirname "$(readlink -f "$own")") || own=
(IFS=:; for directory in $own $PATH /usr/local/bin; do
  case $directory in /*) [ ! -x "$directory/restic" ] || briefly "$directory/restic" version 2>/dev/null </dev/null;; esac
done)
part nft-version nft --version
part conntrack cat /proc/sys/net/netfilter/nf_conntrack_count /proc/sys/net/netfilter/nf_conntrack_max
part ipv6-forwarding cat /proc/sys/net/ipv6/conf/all/forwarding /proc/sys/net/ipv6/conf/default/forwarding
part links ip -j -4 addr show
part links6 ip -j -6 addr show scope global
part routes ip -j -4 route show table main
part routes6 ip -j -6 route show table main
part proxy sh -c "cat /proc/[0-9]*/cmdline | tr '\0' '\n' | grep -q '/skep-proxy-[0-9a-f]*/[0-9]*/haproxy.cfg$'"
part haproxy haproxy -v
part haproxy-trials failed_trials
echo @@ports
cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | sed -n 's/^ *[0-9]*: [0-9A-F]*:\(....\) [0-9A-F:]* 0A .*/\1 tcp/p' | sort -u
cat /proc/net/udp /proc/net/udp6 2>/dev/null | sed -n 's/^ *[0-9]*: [0-9A-F]*:\(....\) .*/\1 udp/p' | sort -u
echo @@ports6
sed -En 's/^ *[0-9]+: (0{32}|.{6}[23].{25}):(....) [0-9A-F:]+ 0A .*/\2 tcp/p' /proc/net/tcp6 2>/dev/null | sort -u
sed -En 's/^ *[0-9]+: (0{32}|.{6}[23].{25}):(....) .*/\2 udp/p' /proc/net/udp6 2>/dev/null | sort -u
if [ "$(id -u)" = 0 ]; then
  if iptables --version 2>/dev/null | grep -q nf_tables; then
    part iptables iptables -w 5 -S
    part other-iptables legacy_list ip iptables-legacy filter
  elif has iptables; then
    echo @@legacy
    part iptables legacy_list ip iptables filter
    part other-iptables iptables-nft -S
  fi
  part ip6tables-nft ip6tables-nft -S
  part ip6tables-legacy legacy_list ip6 "$(command -v ip6tables-legacy || echo ip6tables)" filter
  part nft nft -j -t list ruleset
  part nft-sets named_sets
  part mesh-ports nft list set ip skep ports
  part host-ports nft list map inet skep_ports ports
  part engine-ports engine_ports
  [ -e /etc/systemd/system/nftables.service.d/skep.conf ] && briefly systemctl -q is-enabled nftables 2>/dev/null ||
    part saved-fast-path sh -c "grep -Rls '^table netdev skep-fast-' /etc/nftables.conf /etc/nftables /etc/nftables.d /etc/sysconfig/nftables.conf; true"
  part guard nft list chain ip skep c_guard
  part peers nft list set ip skep peers
  part sealed nft list set inet skep sealed
  [ ! -e /run/netns/skep-lb ] ||
    part task-probes briefly perl -e ${shellQuote(taskProbe)} skep0 ${balancerAddress} $(task_ports 2>/dev/null </dev/null)
  if has ip && has unshare; then
    trial namespaces true
    trial vxlan ip link add trial type vxlan id 1 dstport 4789
    trial bridge ip link add trial type bridge
    trial veth ip link add trial type veth peer name trial1
    ! has nft || trial nftables nft 'add table ip t; add chain ip t c { type nat hook prerouting priority 0; }; add rule ip t c fib daddr type local ct state new dnat to numgen inc mod 1 map { 0 : 192.0.2.1 }'
  fi
fi
[ ! -d /run/systemd/system ] || part synchronized briefly timedatectl show --property NTPSynchronized --value
part certificates ls -A -- "$1/certificates"
images=; [ -z "$socket" ] || images=$(containerd_directory "$socket" 2>/dev/null </dev/null)
[ -z "$images" ] || { part images echo "$images"; set -- "$@" "$images"; }
number=0
for path; do
  while [ ! -e "$path" ]; do path=$(dirname "$path"); done
  part "disk $number" briefly df -Pk -- "$path"
  part "inodes $number" briefly df -Pi -- "$path"
  number=$((number + 1))
done
part end date +%s
`;

export interface SystemRun {
  readonly stdout: string;
  readonly directories: readonly string[];
  /** The caller's clock before and after the script. */
  readonly startedMs: number;
  readonly endedMs: number;
}

/** Undefined: the script did not reach its end. */
export function readSystem({ stdout, directories, startedMs, endedMs }: SystemRun): SystemFacts | undefined {
  const parts = partsOf(stdout);
  const text = (name: string): string | undefined => parts.get(name)?.trim();
  const start = Number(text("start"));
  const end = Number(text("end"));
  if (!(start > 0 && end > 0)) return undefined;
  const [count, max] = linesOf(text("conntrack")).map(Number);
  // Skep's firewall drops overlay traffic from all but its peers, with a rule like `udp dport 4789 ip saddr != @peers`.
  const guardedPort = /udp dport (\d+) ip saddr != @peers/.exec(text("guard") ?? "")?.[1];
  const peers = text("peers")?.match(/\d+(\.\d+){3}/g) ?? [];
  // IPv6 gives its blackholes the device lo.
  const routes6 =
    objectsIn<IpRoute>(text("routes6"))?.filter(({ dst, dev }) => dst !== "default" && dev !== "lo") ?? [];
  return {
    hostname: text("hostname") ?? "",
    identity: text("identity") ?? "",
    system: text("system") ?? "",
    kernel: text("kernel") ?? "",
    isRoot: text("uid") === "0",
    programs: new Set(linesOf(text("programs"))),
    nftVersion: /v(\d+(\.\d+)*)/.exec(text("nft-version") ?? "")?.[1],
    resticVersions: linesOf(text("restic")).flatMap((line) => /^restic (\d+(\.\d+)+)/.exec(line)?.[1] ?? []),
    trials: new Map(
      [...parts].flatMap(([name, said]) =>
        name.startsWith("trial ") ? [[name.slice("trial ".length), trialError(said)] as const] : [],
      ),
    ),
    conntrack: count === undefined || max === undefined ? undefined : { count, max },
    isIpv6ForwardingOff: linesOf(text("ipv6-forwarding")).includes("0"),
    links: objectsIn<IpLink>(text("links"))?.flatMap(linkOf) ?? [],
    routes: objectsIn<IpRoute>(text("routes"))?.flatMap(routeOf).concat(routes6.flatMap(routeOf)),
    boundPorts: portsIn(text("ports")),
    hasProxy: parts.has("proxy"),
    haproxyVersion: text("haproxy"),
    failedProxyTrials: linesOf(text("haproxy-trials")),
    iptables: text("iptables"),
    otherIptables: text("other-iptables") ?? "",
    isIptablesLegacy: parts.has("legacy"),
    nft: text("nft"),
    nftSets: linesOf(text("nft-sets")),
    ip6tables: ["nft", "legacy"].flatMap((variant) => text(`ip6tables-${variant}`) ?? []),
    translations: translationsIn(text("mesh-ports"), text("host-ports"), text("engine-ports")),
    ipv6: ipv6Of(objectsIn<IpLink>(text("links6"))?.flatMap(linkOf) ?? [], portsIn(text("ports6"))),
    savedFastPaths: linesOf(text("saved-fast-path")),
    guard: guardedPort === undefined ? undefined : { port: Number(guardedPort), peers },
    tunnelPeers: text("sealed")?.match(/\d+(\.\d+){3}/g) ?? [],
    taskProbes: text("task-probes")
      ?.split("\n")
      .map((line) => ({ port: Number.parseInt(line, 10), outcome: line.split(" ")[1] ?? "" })),
    // `date` drops the fraction of a second.
    clockAheadMs: [end * 1_000 - endedMs, (start + 1) * 1_000 - startedMs],
    isClockSynchronized: parts.has("synchronized") ? text("synchronized") === "yes" : undefined,
    hasCertificates: Boolean(text("certificates")),
    disks: [...directories, ...linesOf(text("images"))].flatMap((path, at) =>
      diskOf(path, text(`disk ${at}`), text(`inodes ${at}`)),
    ),
  };
}

/** The script prints each part of its output below a line `@@NAME`, and omits a part whose command has failed. */
function partsOf(stdout: string): ReadonlyMap<string, string> {
  const [, ...pieces] = stdout.split(/^@@(.+)\n/m);
  return new Map(pieces.flatMap((name, at) => (at % 2 === 0 ? [[name, pieces[at + 1] ?? ""] as const] : [])));
}

function linesOf(text = ""): readonly string[] {
  return text.split("\n").filter((line) => line !== "");
}

function portsIn(text: string | undefined): ReadonlySet<string> {
  return new Set(linesOf(text).map((line) => `${Number.parseInt(line, 16)}/${line.slice(-3)}`));
}

function ipv6Of(links: readonly Link[], boundPorts: ReadonlySet<string>): Ipv6Facts | undefined {
  return links
    .filter(({ name }) => !isSkepDevice(name) && !isEngineBridge(name))
    .flatMap(({ name, addresses }) => addresses.map((address) => ({ address, device: name, boundPorts })))
    .find(({ address }) => contains("2000::/3", address));
}

/**
 * Reads where NAT sends the published ports: `tcp . 80` for the routing mesh, `tcp . 80 : ADDRESS . PORT` for a host
 * port, and the engine's DNAT rules. It leaves out the ports that are published on a single address.
 */
function translationsIn(mesh = "", hostPorts = "", engine = ""): readonly Translation[] {
  const matches = [
    ...mesh.matchAll(/(tcp|udp) \. (\d+)/g),
    ...hostPorts.matchAll(/(tcp|udp) \. (\d+) : ([\d.]+) \. (\d+)/g),
    ...engine.matchAll(
      /^-A DOCKER (?!-d ).*-p (tcp|udp) .*--dport (\d+) .*--to-destination \[?([\da-f.:]+)\]?:(\d+)$/gm,
    ),
  ];
  return matches.map(([, protocol, port, toAddress = balancerAddress, toPort = port]) => ({
    port: `${port}/${protocol}`,
    toAddress,
    toPort: Number(toPort),
  }));
}

/** The error in a trial's output. A failed trial ends with a line of one blank, whatever it said before. */
function trialError(said: string): string {
  return /(^|\n) \n$/.test(said) ? (linesOf(said.trim())[0] ?? "no error message") : "";
}

function objectsIn<T>(text: string | undefined): readonly T[] | undefined {
  if (text === undefined) return undefined;
  try {
    const list = parseOutput("ip", text) ?? [];
    return Array.isArray(list) ? list.filter((each) => typeof each === "object" && each !== null) : undefined;
  } catch {
    return undefined;
  }
}

interface IpLink {
  readonly ifname?: string;
  readonly mtu?: number;
  readonly addr_info?: readonly { readonly local?: string }[];
}

function linkOf({ ifname, mtu = 0, addr_info = [] }: IpLink): readonly Link[] {
  return ifname === undefined ? [] : [{ name: ifname, mtu, addresses: addr_info.flatMap(({ local }) => local ?? []) }];
}

interface IpRoute {
  readonly dst?: string;
  readonly dev?: string;
  readonly prefsrc?: string;
  readonly nexthops?: readonly { readonly dev?: string }[];
}

/** A route without a device, such as a blackhole, leads to no real host. */
function routeOf({ dst, dev, prefsrc, nexthops }: IpRoute): readonly Route[] {
  const device = dev ?? nexthops?.[0]?.dev;
  if (typeof dst !== "string" || device === undefined) return [];
  const to = dst === "default" ? "0.0.0.0/0" : dst.includes("/") ? dst : `${dst}/${dst.includes(":") ? 128 : 32}`;
  return [{ to, device, ...(prefsrc !== undefined && { source: prefsrc }) }];
}

/** The name of a file system and its mount point may contain blanks. */
const dfLine = /\s(\d+)\s+\d+\s+(-?\d+)\s+(?:\d+%|-)\s+(\/.*)$/;

function diskOf(path: string, blocks = "", inodes = ""): readonly Disk[] {
  const [, , freeKib, mount] = dfLine.exec(blocks) ?? [];
  const [, allInodes, freeInodes] = dfLine.exec(inodes) ?? [];
  if (mount === undefined) return [];
  const freeBytes = Math.max(0, Number(freeKib)) * 1024;
  return [{ path, mount, freeBytes, freeInodes: Number(allInodes) > 0 ? Number(freeInodes) : undefined }];
}
