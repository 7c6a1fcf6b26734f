// Reads and changes this host's kernel through `ip`, `bridge`, `nft`, `iptables` and `conntrack`.

import { networkInterfaces } from "node:os";
import { SwarmError, silentLog } from "../../../base/index.ts";
import type { OverlayAbility } from "../../../gen/skep/v1/objects.ts";
import { abilityOf, type HostNetwork, isContainerDevice, Surplus, unable } from "../ability.ts";
import { type Batch, listInBalancer, optional, type Plan } from "../batch.ts";
import { planOf } from "../commands.ts";
import { ipv6ListCommands, isIpv6Intact } from "../gateway/ipv6.ts";
import { parseList } from "../iproute.ts";
import type { Change, DataPath, Kernel, Tables } from "../kernel.ts";
import { listCommands, tablesOf } from "../listings.ts";
import { checkSysctls, type SysctlGroup } from "../sysctls.ts";
import { lacksAlias, listDetails } from "../vxlan-settings.ts";
import type { BootRules } from "./boot-rules.ts";
import { claimNetworks } from "./claim.ts";
import { watchFirewall } from "./firewall-watch.ts";
import { endLeftoverFlows, endStaleFlows } from "./flows.ts";
import { execute, firstLine, isSkipped, output } from "./programs.ts";
import { removeTrialDevice, runTrials } from "./trials.ts";
import type { TunnelFiles } from "./tunnel-files.ts";
import { WireGuard } from "./wireguard.ts";

export class HostKernel implements Kernel {
  /** Calls run one after the other, because two calls that change the same table would disturb each other. */
  #last: Promise<unknown> = Promise.resolve();
  #isClaimed = false;
  #wasRead = false;
  #addresses = "";
  readonly #wireguard: WireGuard;
  readonly #surplus: Surplus;
  readonly #bootRules: BootRules | undefined;

  constructor(bootRules?: BootRules, tunnelFiles?: TunnelFiles, log = silentLog) {
    this.#surplus = new Surplus(log);
    this.#wireguard = new WireGuard(tunnelFiles);
    this.#bootRules = bootRules;
  }

  probe(dataPath: DataPath): Promise<OverlayAbility> {
    const ability = this.#alone(async () => {
      try {
        await runTrials();
        // Takes a lock, so that only one daemon manages the host's networks.
        this.#isClaimed ||= await claimNetworks();
        if (!this.#isClaimed) return unable("another daemon on this host already manages its overlay networks");
        this.#addresses = "";
        const [network, encryption] = await Promise.all([hostNetwork(dataPath), this.#wireguard.probe()]);
        this.#surplus.note(network);
        return { ...abilityOf(dataPath, network), ...encryption };
      } catch (error) {
        return unable(error instanceof Error ? error.message : String(error));
      }
    });
    void this.#alone(removeTrialDevice);
    return ability;
  }

  async readAddresses(dataPath: DataPath): Promise<OverlayAbility | undefined> {
    try {
      const addresses = JSON.stringify(
        Object.entries(networkInterfaces()).filter(([name]) => !isContainerDevice(name)),
      );
      if (addresses === this.#addresses) return undefined;
      const network = await hostNetwork(dataPath);
      this.#surplus.note(network);
      const ability = abilityOf(dataPath, network);
      if (ability.missing === "") this.#addresses = addresses;
      return ability;
    } catch {
      return undefined;
    }
  }

  read(): Promise<Tables> {
    return this.#alone(async () => {
      const listings = await outputs(listCommands);
      const tables = tablesOf({ ...listings, vxlan: await withDetails(listings.vxlan) });
      if (!this.#wasRead) await endLeftoverFlows(tables);
      this.#wasRead = true;
      // Saves the rules that protect host ports between the next boot and the daemon's start.
      if (tables.hostPorts?.isIntact) this.#bootRules?.save(tables.hostPorts);
      const tunnel = await this.#wireguard.read(listings);
      const groups = [
        ...(tables.hasUplink ? (["host", "balancer"] as const) : []),
        ...(tunnel ? (["tunnel"] as const) : []),
      ];
      const hasIpv6 =
        tables.gateways.ipv6 !== "absent" &&
        isIpv6Intact(await outputs(ipv6ListCommands), tables.firewall?.engineBridges);
      const gateways = { ...tables.gateways, ...(hasIpv6 && { ipv6: "intact" as const }) };
      return { ...tables, gateways, tunnel, wrongSysctls: await wrongSysctls(groups) };
    });
  }

  run(changes: readonly Change[]): Promise<void> {
    return this.#alone(async () => {
      for (const change of changes) if (change.kind === "host ports") this.#bootRules?.save(change.to);
      const made = carryOut(this.#wireguard.around(planOf(changes), changes));
      const [failures] = await Promise.all([made, endStaleFlows(changes, made)]);
      if (failures.length > 0) throw new SwarmError("Unknown", failures.join("; "));
    });
  }

  async countFlows(): Promise<{ readonly count: number; readonly max: number }> {
    const paths = ["count", "max"].map((name) => `/proc/sys/net/netfilter/nf_conntrack_${name}`);
    const counts = await this.call(optional(listInBalancer("cat", ...paths)));
    const [count = 0, max = 0] = (counts ?? "").split("\n").map(Number);
    return { count, max };
  }

  async call(batch: Batch): Promise<string | undefined> {
    if (await isSkipped(batch)) return undefined;
    if (!batch.mayFail) return await output(batch);
    const { code, stdout } = await execute(batch);
    return code === 0 ? stdout : undefined;
  }

  watch(onAltered: () => void, signal: AbortSignal): Promise<void> {
    return watchFirewall(onAltered, signal);
  }

  #alone<T>(fn: () => Promise<T>): Promise<T> {
    const next = this.#last.then(fn, fn);
    this.#last = next;
    return next;
  }
}

async function outputs<K extends string>(commands: Readonly<Record<K, Batch>>): Promise<Readonly<Record<K, string>>> {
  const lists = Object.entries<Batch>(commands).map(async ([name, batch]) => [name, await output(batch)]);
  return Object.fromEntries(await Promise.all(lists)) as Record<K, string>;
}

/**
 * Skep notes a VXLAN device's settings in its interface alias. This adds those of devices without one, as far as `ip`
 * can print them.
 */
async function withDetails(aliases: string): Promise<string> {
  return lacksAlias(aliases) ? `${(await execute(listDetails)).stdout}\n${aliases}` : aliases;
}

async function wrongSysctls(groups: readonly SysctlGroup[]): Promise<readonly SysctlGroup[]> {
  const wrong = await Promise.all(groups.map((group) => output(checkSysctls(group))));
  // The check prints a line for each parameter that has a wrong value.
  return groups.filter((_, at) => wrong[at]?.includes("/proc/sys/"));
}

/** Goes on after a failure, and returns all failures. */
async function carryOut(plan: Plan): Promise<readonly string[]> {
  const failures: string[] = [];
  for (const step of plan) {
    const running = "branches" in step ? step.branches.map(carryOut) : [failuresOf(step)];
    failures.push(...(await Promise.all(running)).flat());
  }
  return failures;
}

async function failuresOf(batch: Batch): Promise<readonly string[]> {
  if (await isSkipped(batch)) return [];
  const { code, stderr } = await execute(batch);
  return code === 0 || batch.mayFail ? [] : [`${batch.command[0]}: ${firstLine(stderr)}`];
}

async function hostNetwork({ towards }: DataPath): Promise<HostNetwork> {
  const [links, routes, route] = await Promise.all([
    output({ command: ["ip", "-j", "addr", "show"] }),
    output({ command: ["ip", "-j", "-4", "route", "show", "table", "main"] }),
    towards === "" ? "" : output(optional({ command: ["ip", "-j", "route", "get", towards] })),
  ]);
  const [first] = parseList<{ readonly prefsrc?: string }>(route);
  return {
    links: parseList(links),
    routes: parseList(routes),
    source: first?.prefsrc ?? "",
  };
}
