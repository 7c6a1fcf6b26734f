// The preflight check before a certificate order: whether the domain name resolves to the swarm, and port 80 serves its
// challenge. It reports only the errors that the CA would see too.

import { listSome } from "../../base/index.ts";
import { letsEncryptDirectory } from "../../model/index.ts";
import type { Acme } from "./acme.ts";
import type { Fault } from "./failures.ts";

export interface CheckFacts {
  readonly name: string;
  readonly token: string;
  readonly thumbprint: string;
  readonly nodeAddresses: ReadonlySet<string>;
  /** The hostnames of the Down nodes, by address. */
  readonly downNodes: ReadonlyMap<string, string>;
}

/** Addresses per domain name that the leader checks before ordering a certificate. */
const checkedAddressesMax = 16;

/** What port 80 of an address does with a challenge. */
interface Sighting {
  readonly address: string;
  readonly server: "swarm" | "other" | "redirect" | "silent";
}

/** Undefined: the order may succeed. */
export async function checkName(acme: Acme, facts: CheckFacts, signal: AbortSignal): Promise<Fault | undefined> {
  const cached = await acme.resolve(facts.name, signal);
  if (cached === undefined) return undefined;
  const faultAt = async (addresses: readonly string[]) =>
    addresses.length === 0
      ? seen("dns", `DNS has no A or AAAA record for ${facts.name}`)
      : faultIn(await sight(acme, addresses, facts, signal), facts);
  const fault = await faultAt(cached);
  if (fault === undefined) return undefined;
  // The host's resolver may remember a wrong or missing record for hours. A CA asks the zone's own servers.
  const fresh = await acme.resolveAtSource(facts.name, signal);
  if (!fresh?.length || String(fresh) === String(cached)) return fault;
  return faultAt(fresh);
}

/**
 * Evaluates what the leader has seen. A missing response proves nothing, because many routers lack hairpin NAT.
 * Neither does a redirect, which the CA follows.
 */
function faultIn(sightings: readonly Sighting[], { name, nodeAddresses }: CheckFacts): Fault | undefined {
  const foreign = addressesWith(sightings, "other");
  if (foreign.length > 0) {
    const fault = seen("dns", `${name} resolves to ${listSome(foreign, 3)}, where a server outside the swarm responds`);
    return foreign.every(isIpv6) ? { ...fault, advice: recordAdvice(name, foreign) } : fault;
  }
  const closed = addressesWith(sightings, "silent").filter((address) => nodeAddresses.has(address));
  const isClosed = closed.length > 0 && closed.length === sightings.length;
  return isClosed ? seen("port", `port 80 does not respond at ${listSome(closed, 3)}`) : undefined;
}

/** Adds the likely cause to a challenge that has failed at the CA. */
export async function withCause(acme: Acme, fault: Fault, facts: CheckFacts, signal: AbortSignal): Promise<Fault> {
  const sightings = await sight(acme, (await acme.resolve(facts.name, signal)) ?? [], facts, signal);
  const redirecting = addressesWith(sightings, "redirect").filter((address) => !isIpv6(address));
  if (redirecting.length > 0) return { ...fault, fault: "dns", advice: redirectAdvice(facts.name, redirecting) };
  const dead = deadRecords(sightings, fault, facts);
  if (dead.length > 0) return { ...fault, fault: "dns", advice: deadRecordAdvice(facts, dead) };
  // A CA prefers IPv6, which the leader may lack. Let's Encrypt names the address that it has tried.
  const isIpv4Tried = sightings.some(({ address }) => !isIpv6(address) && fault.message.includes(address));
  const stale = sightings.flatMap(({ address, server }) => (isIpv6(address) && server !== "swarm" ? address : []));
  if (stale.length === 0 || isIpv4Tried) return fault;
  return { ...fault, fault: "dns", advice: recordAdvice(facts.name, stale) };
}

/**
 * The A records without a response, beside one that reaches the swarm. The leader's own attempt proves nothing without
 * hairpin NAT, so the node must be Down, or the CA must have named the address.
 */
function deadRecords(sightings: readonly Sighting[], { message }: Fault, { downNodes }: CheckFacts): readonly string[] {
  // No IPv4 address reaches the swarm, so deleting a record would not help.
  if (addressesWith(sightings, "swarm").every(isIpv6)) return [];
  const named: readonly string[] = message.match(/\d+(\.\d+){3}/g) ?? [];
  return addressesWith(sightings, "silent")
    .filter((address) => !isIpv6(address))
    .filter((address) => downNodes.has(address) || named.includes(address));
}

function deadRecordAdvice({ name, downNodes }: CheckFacts, addresses: readonly string[]): string {
  const records = addresses.map((each) =>
    downNodes.has(each) ? `${each} (node ${downNodes.get(each)} is down)` : each,
  );
  return `Delete the A record ${listSome(records, 3)} of ${name}, or make it respond on port 80: the certificate authority validates from several locations, and each tries only one address.`;
}

function recordAdvice(name: string, addresses: readonly string[]): string {
  return `Delete the AAAA record ${listSome(addresses, 3)} of ${name}, or make it reach port 80 of a node: the certificate authority tries IPv6 first.`;
}

function redirectAdvice(name: string, addresses: readonly string[]): string {
  return `The server at ${listSome(addresses, 3)} redirects the ACME challenge. If it is your CDN, let it accept a self-signed certificate until the first certificate is issued (Cloudflare: SSL mode Full, not Full (strict)). Otherwise point ${name} at nodes of the swarm.`;
}

/** Asks each address. A local address proves nothing, because it may come from the leader's /etc/hosts. */
function sight(acme: Acme, all: readonly string[], facts: CheckFacts, signal: AbortSignal): Promise<Sighting[]> {
  const { name, token, thumbprint, nodeAddresses } = facts;
  const addresses = all.filter((address) => !isLocalAddress(address) || nodeAddresses.has(address));
  return Promise.all(
    addresses.slice(0, checkedAddressesMax).map(async (address): Promise<Sighting> => {
      const answer = await acme.askChallenge(address, name, token, signal);
      if (answer === undefined) return { address, server: "silent" };
      if (answer.status >= 300 && answer.status < 400) return { address, server: "redirect" };
      const isOurs = answer.status === 200 && answer.body.trim() === `${token}.${thumbprint}`;
      return { address, server: isOurs ? "swarm" : "other" };
    }),
  );
}

function addressesWith(sightings: readonly Sighting[], wanted: Sighting["server"]): readonly string[] {
  return sightings.flatMap(({ address, server }) => (server === wanted ? address : []));
}

function isIpv6(address: string): boolean {
  return address.includes(":");
}

/** The fault that needs no request at all. */
export function directoryFault(name: string, directory: string): Fault | undefined {
  if (directory === "")
    return seen("unreachable", "SKEP_ACME_DIRECTORY is empty on the leader, and the swarm has no --acme-directory");
  const isPublicName = name.includes(".") && !reservedName.test(name);
  if (directory !== letsEncryptDirectory || isPublicName) return undefined;
  return seen(
    "refused",
    `Let's Encrypt issues certificates only for public DNS names, and ${name} is reserved or private`,
  );
}

const reservedName = /(^|\.)(example\.(com|net|org)|arpa|corp|example|home|internal|invalid|lan|local|localhost|test)$/;

/** Loopback and link-local addresses. The leader sends nothing there, because a deployer may control the name. */
export function isLocalAddress(address: string): boolean {
  return /^(0\.|127\.|169\.254\.|::|fe[89ab].:)/i.test(address);
}

/** A fault that the leader found itself (`isCheck`), without spending an order at the CA. */
function seen(fault: Fault["fault"], message: string): Fault {
  return { fault, message, isCheck: true };
}
