// The DNS lookups and HTTP requests of the preflight check before a certificate order (check.ts). They follow no
// redirect, and the host's resolver may respond from /etc/hosts.

import { Resolver } from "node:dns/promises";
import { get } from "node:http";
import { childController, onAbort } from "../../../base/index.ts";
import { type ChallengeAnswer, challengePath } from "../acme.ts";
import { isLocalAddress } from "../check.ts";

/** Timeout for the DNS and port 80 checks of a domain name. */
const lookTimeoutMs = 8_000;
const answerBytesMax = 1024;

/** Empty: the name has no such records. Undefined: the lookup failed, so nothing is known. */
type Addresses = readonly string[] | undefined;
type NewResolver = (server?: string) => Resolver;

export function resolve(name: string, signal: AbortSignal): Promise<Addresses> {
  return bounded(signal, resolverAt, async (open) => addressesOf(name, open()));
}

/** Asks the zone's own name server, to bypass caches. The target of a CNAME is looked up with the host's resolver. */
export function resolveAtSource(name: string, signal: AbortSignal, newResolver = resolverAt): Promise<Addresses> {
  return bounded(signal, newResolver, async (open) => {
    const server = await zoneServerOf(name, open);
    if (server === undefined) return undefined;
    const [alias] = await open(server)
      .resolveCname(name)
      .catch(() => []);
    return alias === undefined ? addressesOf(name, open(server)) : addressesOf(alias, open());
  });
}

/** Asks a name server for TXT records. Undefined: it gives no clear response. */
export function txtAt(server: string, name: string, signal: AbortSignal, newResolver = resolverAt): Promise<Addresses> {
  return bounded(signal, newResolver, async (open) => {
    // Prefers the server's IPv4 address, because many hosts cannot reach IPv6.
    const [address] = ((await addressesOf(server, open())) ?? [])
      .filter((each) => !isLocalAddress(each))
      .toSorted((a, b) => Number(a.includes(":")) - Number(b.includes(":")));
    if (address === undefined) return undefined;
    return (await open(address).resolveTxt(name).catch(noRecords))?.map((parts) => parts.join(""));
  });
}

const noRecords = ({ code }: NodeJS.ErrnoException): never[] | undefined =>
  code === "ENOTFOUND" || code === "ENODATA" ? [] : undefined;

async function zoneServerOf(name: string, open: NewResolver): Promise<string | undefined> {
  for (let zone = name; zone.includes("."); zone = zone.slice(zone.indexOf(".") + 1)) {
    const [server] = await open()
      .resolveNs(zone)
      .catch(() => []);
    if (server !== undefined) return (await open().resolve4(server)).find((address) => !isLocalAddress(address));
  }
  return undefined;
}

async function addressesOf(name: string, resolver: Resolver): Promise<Addresses> {
  const lists = await Promise.all(
    [resolver.resolve4(name), resolver.resolve6(name)].map((each) => each.catch(noRecords)),
  );
  const addresses = lists.flatMap((list) => list ?? []).sort();
  return addresses.length === 0 && lists.includes(undefined) ? undefined : addresses;
}

/** Cancels the questions of `look` after the time limit. A failure gives undefined. */
async function bounded(
  signal: AbortSignal,
  newResolver: NewResolver,
  look: (open: NewResolver) => Promise<Addresses>,
): Promise<Addresses> {
  const bound = childController(signal);
  const timer = setTimeout(() => bound.abort(), lookTimeoutMs);
  let last: Resolver | undefined;
  onAbort(bound.signal, () => last?.cancel());
  const addresses = await look((server) => {
    bound.signal.throwIfAborted();
    last = newResolver(server);
    return last;
  }).catch(() => undefined);
  clearTimeout(timer);
  bound.abort();
  return addresses;
}

/** Without a server it asks the host's resolver. */
function resolverAt(server?: string): Resolver {
  const resolver = new Resolver({ timeout: lookTimeoutMs / 4 });
  if (server !== undefined) resolver.setServers([server]);
  return resolver;
}

export function askChallenge(
  address: string,
  name: string,
  token: string,
  signal: AbortSignal,
): Promise<ChallengeAnswer | undefined> {
  return new Promise((done) => {
    const headers = { host: name, "user-agent": "skep" };
    const options = { host: address, path: challengePath + token, headers, agent: false, signal };
    const request = get(options, (response) => {
      let body = "";
      const answer = () => done({ status: response.statusCode ?? 0, body });
      response.setEncoding("latin1").on("error", () => done(undefined));
      response.on("end", answer).on("data", (text: string) => {
        body += text;
        if (body.length <= answerBytesMax) return;
        answer();
        request.destroy();
      });
    });
    const timer = setTimeout(() => request.destroy(new Error("no response")), lookTimeoutMs);
    request.on("error", () => done(undefined)).on("close", () => clearTimeout(timer));
  });
}
