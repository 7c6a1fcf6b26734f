// Decides the DNS settings of a container in overlay networks. Pure.

import type { DnsSettings } from "../../../model/index.ts";
import { firstGiven, parseResolvConf } from "./host-settings.ts";
import { searchDomain } from "./lookup.ts";

export const resolvConfTarget = "/etc/resolv.conf";

export interface DnsOffer {
  /** Skep's name server first, then the servers that the container asks itself; empty: the engine's defaults. */
  readonly nameservers: readonly string[];
  /** The settings that a container inherits from its engine or its host. */
  readonly inherited?: Omit<DnsSettings, "nameservers"> | undefined;
  /** Whether the engine's resolver forwards to IPv6 servers. */
  readonly forwardsIpv6?: boolean | undefined;
  /** A file of the host that replaces the engine's resolv.conf. See shadowing.ts. */
  readonly resolvConf?: string | undefined;
}

/**
 * With the option `ndots`, the engine's resolver forwards no name without a dot. The search domain adds the dot. musl
 * uses no search domain with `ndots:0`, so that option becomes `ndots:1`.
 */
export function dnsOf(asked: DnsSettings, { nameservers: [own, ...others], inherited }: DnsOffer): DnsSettings {
  // `asked` has the user's settings, and `own` is Skep's name server.
  if (own === undefined) return asked;
  const nameservers = [...new Set([own, ...firstGiven(asked.nameservers, others)])];
  const given = firstGiven(asked.options, inherited?.options);
  if (!given.some(isNdots)) return { ...asked, nameservers };
  const options = given.includes("ndots:0")
    ? given.map((each) => (each === "ndots:0" ? "ndots:1" : each))
    : asked.options;
  return { nameservers, search: searchWith(firstGiven(asked.search, inherited?.search)), options };
}

const engineResolver = "127.0.0.11";
const mark = "# Skep: names of services before host names";
/** Matches the three lines that `withSearchDomain` appends. */
const added = new RegExp(`^${mark}\\nsearch .*\\noptions ndots:1\\n`, "gm");

/**
 * A resolv.conf whose clients ask for `NAME.skep.internal` first. The engine knows no such name, so it cannot answer with
 * its local containers. It does not read this file again, and still forwards names without a dot. Later lines win.
 */
export function withSearchDomain(text: string): string {
  const { search } = parseResolvConf(text);
  if (search.includes(searchDomain)) return text;
  const domains = searchWith(search).join(" ");
  return `${text}${text.endsWith("\n") ? "" : "\n"}${mark}\nsearch ${domains}\noptions ndots:1\n`;
}

/** The file that the engine would write, with the search domain. Undefined: the engine's file has the domain already. */
export function resolvConfOf(
  asked: DnsSettings | undefined,
  { inherited, forwardsIpv6 }: DnsOffer,
): string | undefined {
  const options = firstGiven(asked?.options, inherited?.options);
  if (options.some(isNdots)) return undefined;
  // An engine that cannot forward to IPv6 servers lists them in the file. Other servers stay out of it, because musl
  // asks all listed servers at once, so they would also get the names of services.
  const direct = forwardsIpv6 ? [] : (asked?.nameservers ?? []).filter((server) => server.includes(":"));
  const servers = [engineResolver, ...direct];
  const lines = [
    ...servers.map((server) => ["nameserver", server]),
    ["search", ...searchWith(firstGiven(asked?.search, inherited?.search))],
    ["options", ...options, "ndots:1"],
  ];
  return `${[mark, ...lines.map((words) => words.join(" ").replace(/\s/g, " "))].join("\n")}\n`;
}

/** Clients ask this server when the engine's resolver fails, so an engine that forwards works as before. */
export function withSecondServer(text: string, server: string): string {
  const { nameservers } = parseResolvConf(text);
  return nameservers.includes(server) ? text : text.replace(/^nameserver 127\.0\.0\.11$/m, `$&\nnameserver ${server}`);
}

export function withoutSearchDomain(text: string): string {
  return text.replace(added, "");
}

/** "." is Docker's word for an empty list. */
function searchWith(domains: readonly string[]): readonly string[] {
  return [...new Set([searchDomain, ...domains.filter((domain) => domain !== ".")])];
}

function isNdots(option: string): boolean {
  return option.startsWith("ndots:");
}
