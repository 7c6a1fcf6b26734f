// The steps before and after a bare host becomes a swarm's only manager, by `swarm init` or by `system restore`.
import { mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import { escapeControls, isIpv6, messageOf, singleChunk, splitHostPort } from "../../base/index.ts";
import type { InitRequest, Node, SiteRoute } from "../../docker/index.ts";
import { isPrivateAddress } from "../../model/index.ts";
import { type Client, segment } from "../client.ts";
import { chooseClient } from "../context.ts";
import { checkHosts, type Diagnostic } from "../doctor/index.ts";
import { CliError, ignoreCliError } from "../errors.ts";
import { defaultListenAddr } from "../flags/swarm.ts";
import type { Io } from "../io.ts";
import { readSavedHost, savedHostFile } from "../saved-host.ts";
import { sshAddressOf } from "./address.ts";
import type { ProvisionFlags } from "./install.ts";
import type { Machine } from "./machine.ts";
import { nodeBlocker } from "./node-state.ts";
import { planHost, provision } from "./provision.ts";
import { Releases } from "./releases.ts";
import { readyMs, waitUntilClear } from "./wait.ts";
import { type PortState, testWebPorts } from "./web-ports.ts";

type Addresses = Partial<Pick<InitRequest, "ListenAddr" | "AdvertiseAddr" | "DataPathPort" | "DefaultAddrPool">>;

/** Checks the host, and installs what it lacks. A member of a swarm is not checked, because it uses the ports itself. */
export async function prepareFirstManager(
  machine: Machine,
  request: Addresses,
  { flags, isMember }: { readonly flags: ProvisionFlags; readonly isMember: () => Promise<boolean> },
  io: Io,
): Promise<void> {
  io.stdout.write(`${machine.name}: checking the host\n`);
  const plan = await planHost(machine, flags, new Releases(flags.release, io));
  const isInSwarm = plan.daemon.step === "none" && (await isMember());
  const skipsChecks = isInSwarm || flags["skip-checks"];
  await provision([plan], async () => (skipsChecks ? [] : findProblems(machine, request, io)), io);
  await grantAccess(machine, io);
}

async function findProblems(machine: Machine, request: Addresses, io: Io): Promise<readonly Diagnostic[]> {
  const options = {
    tcpPort: splitHostPort(request.ListenAddr ?? "", 0)?.port || undefined,
    udpPort: request.DataPathPort || undefined,
    pools: request.DefaultAddrPool?.length ? request.DefaultAddrPool : undefined,
  };
  const findings = await checkHosts([{ machine, name: machine.name }], options, io);
  return findings.filter(({ Severity }) => Severity !== "ok");
}

/** Skep's socket belongs to the group docker. Membership gives no more power than sudo without a password. */
async function grantAccess(machine: Machine, io: Io): Promise<void> {
  // Prints the user's name unless that user can write the socket, or is in the group already.
  const outsider = '[ -w /run/skep/skep.sock ] || id -Gn "$(id -un)" | tr " " "\\n" | grep -qx docker || id -un';
  const user = (await machine.run(["sh", "-c", outsider])).stdout.trim();
  if (user === "" || user === "root") return;
  io.stdout.write(`${machine.name}: adding ${escapeControls(user)} to the group docker\n`);
  await machine.run(["gpasswd", "--add", user, "docker"], { asRoot: true });
}

/** Behind a cloud's NAT, only this machine knows the host's public address. */
export async function findAddress({ ssh }: Machine, request: Addresses, io: Io) {
  const reached = ssh && (await sshAddressOf(ssh, io));
  const hostOf = (address = "") => splitHostPort(address, 0)?.host;
  const mayChoose = !request.AdvertiseAddr && hostOf(request.ListenAddr) === hostOf(defaultListenAddr);
  const isReachedByIpv4 = reached !== undefined && !isIpv6(reached);
  return {
    /** Undefined: the daemon chooses, because it listens on one address only, or ssh used IPv6 and it may also have IPv4. */
    advertised: mayChoose && isReachedByIpv4 ? reached : undefined,
    /** The address for the sites' DNS records: the one that ssh has reached, if the node's own is private. */
    forSites: (nodeAddr: string): string => (reached !== undefined && isPrivateAddress(nodeAddr) ? reached : nodeAddr),
  };
}

export async function waitUntilReady(client: Client, nodeId: string, io: Io): Promise<void> {
  const blocker = await waitUntilClear(io, readyMs, async (signal) =>
    nodeBlocker(await client.until(signal).get<Node>(`/nodes/${segment(nodeId)}`)),
  );
  if (blocker !== undefined)
    throw new CliError(`${client.host} is a manager, but ${escapeControls(blocker)}. Run: skep doctor ${client.host}`);
}

/**
 * Saves the host as the default for later commands, depending on `when`. Returns how a command must begin to reach it:
 * the program's name alone, or with `-H` if another daemon still takes precedence.
 */
export async function saveHost(url: string, when: "always" | "if none is saved" | "never", io: Io): Promise<string> {
  const file = savedHostFile(io.env);
  const former = await readSavedHost(io);
  try {
    const isFirst = when === "if none is saved" && !(await io.exists(file));
    if (when === "always" || isFirst) {
      await mkdir(dirname(file), { recursive: true });
      await io.writeSecretFile(file, singleChunk(Buffer.from(`${url}\n`)));
    }
  } catch (error) {
    io.stderr.write(`WARNING: The host was not saved: ${messageOf(error)}\n`);
  }
  const replaced = former && former !== url ? `, in place of ${escapeControls(former)}` : "";
  if ((await readSavedHost(io)) === url) io.stdout.write(`Saved ${url} in ${file}${replaced}.\n`);
  const usual = (await chooseClient({}, io, { savedHost: "unless Skep" }).catch(ignoreCliError))?.host;
  if (usual === url) return "skep";
  io.stdout.write(`Commands without -H still use ${usual || "another daemon"}.\n`);
  return `skep -H ${url.includes("[") ? `"${url}"` : url}`;
}

export async function reportWebPorts(machine: Machine, address: string, io: Io): Promise<void> {
  try {
    const sites = await machine.skep().get<readonly SiteRoute[]>("/skep/v1/sites");
    const failed = (await testWebPorts(machine, address, sites.length > 0)).filter(({ state }) => state !== "open");
    for (const port of failed) io.stderr.write(`WARNING: ${portWarning(port, address)}\n`);
    if (failed.length === 0) io.stdout.write("Ports 80 and 443 are reachable from this machine.\n");
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    io.stderr.write(`WARNING: Ports 80 and 443 were not checked: ${error.message}\n`);
  }
}

function portWarning({ port, state }: PortState, address: string): string {
  return state === "taken"
    ? `Sites need port ${port}, which another process on the host is using. 'ss -ltnp sport = ${port}' shows it.`
    : `Sites need port ${port} of ${address}, which this machine cannot reach. Open it in the provider's firewall ` +
        `and in the host's, for example with 'ufw allow ${port}/tcp'.`;
}

export function dnsRecordText(address: string): string {
  const record = `YOUR-DOMAIN  ${isIpv6(address) ? "AAAA" : "A"}  ${escapeControls(address)}`;
  const caveat = isPrivateAddress(address) ? "This address is private. For a public site, use the public one.\n" : "";
  return `    ${record}\n\n${caveat}`;
}
