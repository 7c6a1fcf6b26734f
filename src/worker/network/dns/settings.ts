// Decides the DNS settings of a container in overlay networks. Pure.

import type { DnsSettings } from "../../../model/index.js";

/**
 * With the option `ndots`, the engine's resolver forwards no name without a dot. This search domain adds the dot, and
 * Skep's name server removes the domain again.
 */
export const searchDomain = "skep.internal";

export interface DnsOffer {
  /** Skep's name server first, then the host's servers; empty: the engine's defaults. */
  readonly nameservers: readonly string[];
  /** The settings that a container inherits from its host. */
  readonly inherited?: Omit<DnsSettings, "nameservers"> | undefined;
}

export function dnsOf(asked: DnsSettings, { nameservers: [own, ...others], inherited }: DnsOffer): DnsSettings {
  if (own === undefined) return asked;
  const nameservers = [...new Set([own, ...firstGiven(asked.nameservers, others)])];
  const hasNdots = firstGiven(asked.options, inherited?.options).some((option) => option.startsWith("ndots:"));
  if (!hasNdots) return { ...asked, nameservers };
  // "." is Docker's word for an empty list.
  const domains = firstGiven(asked.search, inherited?.search).filter((domain) => domain !== ".");
  return { ...asked, nameservers, search: [...new Set([searchDomain, ...domains])] };
}

function firstGiven(asked: readonly string[], otherwise: readonly string[] = []): readonly string[] {
  return asked.length > 0 ? asked : otherwise;
}
