// Lists the rules of the host's active firewall. If both are active, ufw counts.

import { type Batch, optional } from "../batch.ts";
import { unknownRule } from "../host-firewall/native-rules.ts";
import type { StateFile } from "../state-file.ts";
import { firewalldRulesIn } from "./firewalld.ts";
import type { KeptPort } from "./kept-ports.ts";
import type { InputRules } from "./rules.ts";
import { isUfwActive, ufwRulesIn } from "./ufw.ts";

export interface HostFirewalls {
  /** From ufw's settings, so that a host without it runs no program. */
  ufwSetting(): Promise<"absent" | "disabled" | "enabled">;
  /** Whether a command of ufw is running. */
  isUfwBusy(): Promise<boolean>;
  /** Whether firewalld has run since the boot. */
  hasFirewalld(): Promise<boolean>;
  /** The interfaces that are attached to a bridge. The engine names those of its containers `veth…`. */
  devicesOf(bridge: string): Promise<readonly string[]>;
  /** A node that has ports and lacks this file comes from a release that followed no firewall. */
  readonly keptPorts: StateFile<KeptPort>;
}

export interface ReadModules {
  readonly firewalls: HostFirewalls;
  /** Returns the output of a program. Undefined: it failed and may do so. */
  readonly call: (batch: Batch) => Promise<string | undefined>;
}

/** Empty: no firewall is active. Equal listings have equal rules. */
export type Listings =
  readonly [] | readonly ["ufw", ipv4: string, ipv6: string] | readonly ["firewalld", json: string];

export function rulesIn(listings: Listings): InputRules | undefined {
  if (listings.length === 0) return undefined;
  return listings[0] === "ufw" ? ufwRulesIn(listings[1], listings[2]) : firewalldRulesIn(listings[1]);
}

export async function listRules(modules: ReadModules): Promise<Listings> {
  const { firewalls, call } = modules;
  const ipv4 = (await firewalls.ufwSetting()) === "enabled" ? await listIptables(modules, "iptables") : "";
  if (isUfwActive(ipv4)) return ["ufw", ipv4, await listIptables(modules, "ip6tables")];
  if (!(await firewalls.hasFirewalld())) return [];
  const list: Batch = { command: ["nft", "-j", "-s", "list", "table", "inet", "firewalld"] };
  // Ignores the failure only if the table does not exist.
  const json = (await call(optional(list))) ?? ((await hasTable(modules, "firewalld")) ? await call(list) : undefined);
  // The remaining lifetimes of set elements are dropped, so that equal rules give equal listings.
  return json === undefined ? [] : ["firewalld", json.replace(/, "expires": \d+/g, "")];
}

/** During a reload, firewalld has a second table, and for a moment lacks the first. */
export async function isReloading(modules: ReadModules): Promise<boolean> {
  const { firewalls } = modules;
  if (await firewalls.isUfwBusy()) return true;
  return (await firewalls.hasFirewalld()) && (await hasTable(modules, "firewalld_policy_drop"));
}

async function hasTable({ call }: ReadModules, name: string): Promise<boolean> {
  const tables = await call({ command: ["nft", "list", "tables", "inet"] });
  return tables?.split("\n").includes(`table inet ${name}`) === true;
}

/** Leaves out the chains of the engine, which change with each container. */
async function listIptables({ call }: ReadModules, program: string): Promise<string> {
  const list = async (...chain: readonly string[]): Promise<string> => {
    const batch: Batch = { command: [program, "-w", "5", "-S", ...chain] };
    // A host without IPv6 has no such rules.
    const lacksIpv6 = program === "ip6tables" && { needsFile: "/proc/net/if_inet6" };
    return (await call({ ...batch, ...lacksIpv6 })) ?? "";
  };
  let lines = (await list()).split("\n");
  if (lines.some((line) => line.startsWith("-A ufw") && line.endsWith(unknownRule))) {
    // iptables cannot list the table, but it can list each chain that has only rules of its own.
    const chains = new Set(lines.flatMap((line) => line.match(/(?<= )ufw6?-\S+/g) ?? []));
    lines = lines.filter((line) => !line.startsWith("-A ufw"));
    for (const chain of chains) if (!/output|forward/.test(chain)) lines.push(...(await list(chain)).split("\n"));
  }
  return lines.filter((line) => !/^-[AN] (DOCKER|SKEP-|FORWARD|OUTPUT)/.test(line)).join("\n");
}
