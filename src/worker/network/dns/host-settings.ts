// Finds the DNS settings that a container without an overlay network gets from its engine and its host. Pure.

import { decodeLeniently } from "../../../base/index.ts";
import { type DnsSettings, isAddress } from "../../../model/index.ts";

/** The engine's resolver uses this many servers. */
const serversMax = 3;
/** The engine's servers for a host that names none. */
const defaultServers = ["8.8.8.8", "8.8.4.4"];

export interface HostDns extends Omit<DnsSettings, "nameservers"> {
  /** The servers that the name server asks from the host. Empty: containers must ask `fallback` themselves. */
  readonly upstreams: readonly string[];
  /** The servers that a container can ask without Skep. */
  readonly fallback: readonly string[];
}

export interface HostDnsSources {
  readonly engine: DnsSettings;
  readonly resolvConf: DnsSettings;
  /** The servers behind systemd-resolved's stub on the loopback. */
  readonly resolved: readonly string[];
}

export function hostDnsOf({ engine, resolvConf, resolved }: HostDnsSources): HostDns {
  const search = firstGiven(engine.search, resolvConf.search);
  const options = firstGiven(engine.options, resolvConf.options);
  const upstreams = firstGiven(engine.nameservers, resolvConf.nameservers, defaultServers).slice(0, serversMax);
  // In the engine's settings, a loopback address means the container's own loopback.
  if (engine.nameservers.some(isLoopback)) return { search, options, upstreams: [], fallback: upstreams };
  // One place is left for Skep's own name server, which comes first in the container's list.
  const fallback = firstGiven(upstreams.filter(isRoutable), resolved.filter(isRoutable)).slice(0, serversMax - 1);
  return { search, options, upstreams, fallback };
}

export function parseResolvConf(text: string): DnsSettings {
  const lines = text.split("\n").map((line) => (line.split(/[#;]/, 1)[0] ?? "").trim().split(/\s+/));
  const valuesOf = (...keywords: string[]): readonly string[][] =>
    lines.filter(([first = "", second]) => keywords.includes(first) && second).map((words) => words.slice(1));
  return {
    nameservers: valuesOf("nameserver").flatMap(([address = ""]) => (isAddress(address) ? [address] : [])),
    search: valuesOf("search", "domain").at(-1) ?? [],
    options: valuesOf("options").flat(),
  };
}

/** The values of one flag of `dockerd`, as `--flag value` or `--flag=value`. */
export function flagValues(words: readonly string[], flag: string): readonly string[] {
  return words.flatMap((word, at) => {
    if (word === flag) return words.slice(at + 1, at + 2);
    return word.startsWith(`${flag}=`) ? [word.slice(flag.length + 1)] : [];
  });
}

/** `words`: the arguments of `dockerd`. A daemon.json that the engine would refuse counts as empty. */
export function engineSettingsOf(words: readonly string[], daemonJson: Uint8Array): DnsSettings {
  const file = objectIn(daemonJson);
  const setting = (flag: string, key: string): readonly string[] => {
    const listed: readonly unknown[] = Array.isArray(file[key]) ? file[key] : [];
    const texts = listed.filter((value) => typeof value === "string");
    return firstGiven(flagValues(words, flag), texts);
  };
  const servers = setting("--dns", "dns").flatMap((list) => list.split(",").map((address) => address.trim()));
  return {
    nameservers: servers.filter(isAddress),
    search: setting("--dns-search", "dns-search"),
    options: setting("--dns-opt", "dns-opts"),
  };
}

export function firstGiven(...lists: readonly (readonly string[] | undefined)[]): readonly string[] {
  return lists.find((list) => list !== undefined && list.length > 0) ?? [];
}

function objectIn(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(decodeLeniently(bytes)) as object) };
  } catch {
    return {};
  }
}

function isLoopback(address: string): boolean {
  return address.startsWith("127.") || address === "::1" || address === "0.0.0.0";
}

/** Not IPv6: engine 20.10 would write such a server into resolv.conf, and musl would send it the names of services. */
function isRoutable(address: string): boolean {
  return !isLoopback(address) && !address.includes(":");
}
