// Finds the client's address behind trusted proxies, and keeps out the clients that a service does not allow.

import { rangeLines, refuse } from "../syntax.ts";
import { isService, type RuledSites, type RulePart } from "./part.ts";

/** @limit Sites: length of a chain of trusted proxies in front of a client */
const chainMax = 4;

/** Sets `txn.client` to the last address that is no trusted proxy. A text that is no address gives `-`, which no list has. */
export function clientRules(hasTrusted: boolean): readonly string[] {
  // While the client so far is a trusted proxy, the next entry from the right of X-Forwarded-For takes its place.
  const stepBack = (_: unknown, at: number): readonly string[] => {
    const entry = `(x-forwarded-for,${-1 - at})`;
    const isDue = `{ var(txn.step) -m int ${at} }`;
    // HAProxy does not split at a comma between quotes, and reads an address from the start of any text.
    const isAddress = `{ req.hdr${entry} -m reg -i '^[0-9a-f.:]{2,45}$' }`;
    return [
      `set-var(txn.step) int(${at}) if { var(txn.client) -m ip -f trusted.list } { req.hdr_cnt(x-forwarded-for) gt ${at} }`,
      `set-var(txn.client) str(-) if ${isDue}`,
      `set-var(txn.client) req.hdr_ip${entry} if ${isDue} ${isAddress}`,
    ];
  };
  return ["set-var(txn.client) src", ...Array.from({ length: hasTrusted ? chainMax : 0 }, stepBack).flat()];
}

export function addressPart({ rules }: RuledSites): RulePart {
  const limited = [...rules.values()].filter(({ allowed }) => allowed.length > 0);
  const refusal = refuse(403, "Your address is not allowed here.");
  return {
    request: limited.map(
      ({ serviceId: id }) => `${refusal} if ${isService(id)} !{ var(txn.client) -m ip -f allow-${id}.list }`,
    ),
    files: Object.fromEntries(
      limited.map(({ serviceId, allowed }) => [`allow-${serviceId}.list`, rangeLines(allowed)]),
    ),
  };
}
