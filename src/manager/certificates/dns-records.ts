// Writes and deletes the TXT records of DNS-01 challenges (RFC 8555 §8.4). A new leader can repeat each call.

import { type Clock, exponentialMs, listSome, truncate } from "../../base/index.ts";
import type { SiteCertificate } from "../../gen/skep/v1/certificates.ts";
import { isWildcard, settingOf } from "../../model/index.ts";
import { dnsLoginOf, type View } from "../../store/index.ts";
import type { Acme } from "./acme.ts";
import { DnsError, type DnsProvider, type DnsZone } from "./dns-provider.ts";
import type { Fault } from "./failures.ts";

/** @limit Sites: time for a DNS-01 record to appear on the zone's name servers */
const appearMs = 8 * 60_000;
/**
 * The time for a DNS-01 record to appear, with `--acme-dns-wait on`. It is shorter than a deploy's wait, so the user
 * sees the error. The order stays, and the leader keeps looking.
 */
const appearSoonMs = 270_000;
/** After this time, a waiting deploy says which name servers lack the record. */
const tellAfterMs = 30_000;
/**
 * The name servers are anycast, so the leader sees only their nearest location. The CA asks from several.
 * @limit Sites: wait for a visible DNS-01 record to reach all locations, with `--acme-dns-wait on`; it doubles with each failed order
 */
const spreadFirstMs = 30_000;
/** The maximum wait for a visible DNS-01 record to reach all locations. */
const spreadMaxMs = 4 * 60_000;
/** The wait for a DNS-01 record if the leader cannot ask the zone's name servers. */
const unseenWaitMs = 2 * 60_000;
const nameServersMax = 8;
const unseenAdvice =
  "Delete any CNAME or NS record with that name. If the managers' network intercepts DNS, add --force to the next command.";

export type Delay = Required<Pick<Fault, "message" | "advice">>;

export interface DnsContext {
  readonly acme: Acme;
  readonly view: View;
  readonly signal: AbortSignal;
}

interface Written {
  readonly value: string;
  readonly zone: DnsZone;
  readonly atMs: number;
  /** Since when no name server has lacked the record. */
  seenSinceMs?: number | undefined;
  /** Why the leader has been waiting for long. */
  delay?: string | undefined;
}

export class DnsRecords {
  readonly #clock: Clock;
  /** By certificate. While the leader waits for a record, it asks only the name servers, not the rate-limited API. */
  readonly #written = new Map<string, Written>();
  /** By certificate: the challenges that have failed in a row. `site retry` resets the count in the store. */
  readonly #failures = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects unless the token can see the zone of the certificate, and the zone is in use. */
  async check(name: string, context: DnsContext): Promise<void> {
    const zone = await requireZone(await currentProvider(context), name);
    if (zone.isActive) return;
    throw new DnsError(
      `the zone ${zone.name} is not active at the DNS provider`,
      `Set the domain's name servers to ${listSome(zone.nameServers, 4)} at its registrar.`,
    );
  }

  /** Adds the record unless it exists, and returns whether the CA may look for it. */
  async publish(
    { id: name, skipsCheck, failure }: SiteCertificate,
    value: string,
    context: DnsContext,
  ): Promise<boolean> {
    const known = this.#written.get(name);
    const written = known?.value === value ? known : await this.#write(name, value, context);
    // `skipsCheck`: the user passed --force, so the leader asks no name server and only waits.
    const servers = skipsCheck ? [] : written.zone.nameServers.slice(0, nameServersMax);
    const answers = await Promise.all(servers.map((each) => context.acme.txtAt(each, recordOf(name), context.signal)));
    const nowMs = this.#clock.monotonic();
    const ageMs = nowMs - written.atMs;
    const lacking = servers.filter((_, at) => answers[at]?.includes(value) === false);
    const isWaitOn = settingOf("acme-dns-wait", context.view.cluster) === "on";
    if (lacking.length === 0) {
      const failures = Math.max(failure?.orders ?? 0, this.#failures.get(name) ?? 0);
      const spreadMs = exponentialMs({ firstMs: spreadFirstMs, maxMs: spreadMaxMs }, failures + 1);
      const isSeen = servers.length > 0 && !answers.includes(undefined);
      if (isSeen) written.seenSinceMs ??= nowMs;
      written.delay = undefined;
      // A first try goes ahead as soon as every name server has the record, or after a fixed wait if some gave no
      // answer. After a failure, or with the setting on, the record also gets `spreadMs` to reach all locations.
      if (failures === 0 && !isWaitOn) return isSeen || ageMs >= unseenWaitMs;
      // A record that cannot be seen gets the same extra time after a failure.
      const sinceMs = written.seenSinceMs ?? written.atMs + unseenWaitMs - spreadFirstMs;
      return nowMs - sinceMs >= spreadMs;
    }
    const where = listSome(lacking, 4);
    written.seenSinceMs = undefined;
    if (ageMs >= tellAfterMs) written.delay = `the TXT record ${recordOf(name)} has not appeared on ${where} yet`;
    if (ageMs < (isWaitOn ? appearSoonMs : appearMs)) return false;
    this.#written.delete(name);
    throw new DnsError(`the TXT record ${recordOf(name)} did not appear on ${where}`, unseenAdvice);
  }

  /** Says which name servers have lacked the record for long. */
  delayOf(name: string): Delay | undefined {
    const message = this.#written.get(name)?.delay;
    return message === undefined ? undefined : { message, advice: unseenAdvice };
  }

  noteChallenge(name: string, hasFailed: boolean): void {
    if (hasFailed) this.#failures.set(name, (this.#failures.get(name) ?? 0) + 1);
    else this.#failures.delete(name);
  }

  /** Deletes this swarm's records of a certificate. Returns false if no token is left that can see their zone. */
  async clear(name: string, writtenWith: string, context: DnsContext): Promise<boolean> {
    const { acme, view, signal } = context;
    this.#written.delete(name);
    for (const setting of new Set([view.cluster?.spec?.acme?.dns?.secret, writtenWith])) {
      const login = dnsLoginOf(view, setting);
      const provider = login && (await acme.dnsProvider(login, signal));
      const zone = provider && (await zoneOf(provider, name));
      if (provider === undefined || zone === undefined) continue;
      for (const { id, comment } of await provider.records(zone, recordOf(name)))
        if (comment === commentOf(view, name)) await provider.remove(zone, id);
      return true;
    }
    return false;
  }

  async #write(name: string, value: string, context: DnsContext): Promise<Written> {
    const provider = await currentProvider(context);
    const zone = await requireZone(provider, name);
    const present = await provider.records(zone, recordOf(name));
    if (!present.some((each) => each.value === value))
      await provider.add(zone, recordOf(name), { value, comment: commentOf(context.view, name) });
    const written = { value, zone, atMs: this.#clock.monotonic() };
    this.#written.set(name, written);
    return written;
  }
}

/** A DnsError spends no order, so the next attempt comes soon. */
export function faultOfDns({ message, advice, retryAfterMs }: DnsError): Fault {
  const plain = truncate(message.replace(/[\p{C}\s]+/gu, " "), 500).replace(/\.$/, "");
  return { fault: "unreachable", message: plain, advice, retryAfterMs, isCheck: true, keepsOrder: true };
}

/** Rewords a challenge that failed at the CA. The usual texts are about A records and port 80. */
export function asRecordFault(name: string, { message }: Fault): Fault {
  return {
    fault: "refused",
    message: `the certificate authority did not find the TXT record ${recordOf(name)}: ${message.replace(/^.*?: /, "")}`,
    advice:
      "The next order gives the record more time to spread. If that fails too, check that the domain uses the DNS provider's name servers, and that its DNSSEC records are valid.",
  };
}

const domainOf = (name: string): string => name.replace(/^\*\./, "");
const recordOf = (name: string): string => `_acme-challenge.${domainOf(name)}`;

/** A domain and its wildcard have records of the same name, and so may other swarms and other ACME clients. */
function commentOf({ cluster }: View, name: string): string {
  return `Skep swarm ${cluster?.id}, ${isWildcard(name) ? "wildcard" : "domain"} certificate`;
}

function currentProvider({ acme, view, signal }: DnsContext): Promise<DnsProvider> {
  const login = dnsLoginOf(view, view.cluster?.spec?.acme?.dns?.secret);
  if (login) return acme.dnsProvider(login, signal);
  throw new DnsError("the swarm has no DNS token", "Set --acme-dns-secret with 'skep swarm update'.");
}

/** The longest zone wins, because a subdomain may be a zone of its own. */
async function zoneOf(provider: DnsProvider, name: string): Promise<DnsZone | undefined> {
  for (let rest = domainOf(name); rest.includes("."); rest = rest.slice(rest.indexOf(".") + 1)) {
    const zone = await provider.zone(rest);
    if (zone) return zone;
  }
  return undefined;
}

async function requireZone(provider: DnsProvider, name: string): Promise<DnsZone> {
  const zone = await zoneOf(provider, name);
  if (zone) return zone;
  throw new DnsError(
    `the DNS token has access to no zone that contains ${domainOf(name)}`,
    "Add the zone to the token's resources, or correct --acme-dns-domain.",
  );
}
