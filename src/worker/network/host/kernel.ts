// Reads and changes this host's kernel through `ip`, `bridge`, `nft`, `iptables` and `conntrack`.

import { SwarmError } from "../../../base/index.js";
import type { OverlayAbility } from "../../../gen/skep/v1/objects.js";
import { abilityOf, type HostNetwork, unable } from "../ability.js";
import { balanceText, legText } from "../balancer/rules.js";
import { type Batch, inBalancer, optional, type Plan } from "../batch.js";
import { planOf } from "../commands.js";
import { fenceText, guardText } from "../firewall.js";
import type { Change, DataPath, Kernel, Tables } from "../kernel.js";
import { type Listings, listCommands, tablesOf } from "../listings.js";
import { defaultUdpPort } from "../tables.js";
import { claimNetworks } from "./claim.js";
import { watchFirewall } from "./firewall-watch.js";
import { endStaleFlows } from "./flows.js";
import { execute, firstLine, output } from "./programs.js";
import { WireGuard } from "./wireguard.js";

/** A device that `probe` makes and removes again. It uses the last VXLAN network id, which no network gets. */
const probeLink = "skprobe";
const probeVni = 16_777_215;

export class HostKernel implements Kernel {
  /** Calls run one after the other, because two calls that change the same table would disturb each other. */
  #last: Promise<unknown> = Promise.resolve();
  #isClaimed = false;
  readonly #wireguard = new WireGuard();

  probe(dataPath: DataPath): Promise<OverlayAbility> {
    return this.#alone(async () => {
      try {
        // The node's session waits for the trials, so they run at the same time.
        const outcomes = await Promise.allSettled(trials.map((trial) => trial()));
        for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
        this.#isClaimed ||= await claimNetworks();
        if (!this.#isClaimed) return unable("another daemon on this host looks after its overlay networks");
        const [network, encryption] = await Promise.all([hostNetwork(dataPath), this.#wireguard.probe()]);
        return { ...abilityOf(dataPath, network), ...encryption };
      } catch (error) {
        return unable(error instanceof Error ? error.message : String(error));
      }
    });
  }

  read(): Promise<Tables> {
    return this.#alone(async () => {
      const lists = Object.entries(listCommands).map(async ([name, batch]) => [name, await output(batch)]);
      const listings = Object.fromEntries(await Promise.all(lists)) as Listings;
      return { ...tablesOf(listings), tunnel: await this.#wireguard.read(listings) };
    });
  }

  run(changes: readonly Change[]): Promise<void> {
    return this.#alone(async () => {
      const made = carryOut(this.#wireguard.around(planOf(changes), changes));
      const [failures] = await Promise.all([made, endStaleFlows(changes, made)]);
      if (failures.length > 0) throw new SwarmError("Unknown", failures.join("; "));
    });
  }

  async countFlows(): Promise<{ readonly count: number; readonly max: number }> {
    const paths = ["count", "max"].map((name) => `/proc/sys/net/netfilter/nf_conntrack_${name}`);
    const { stdout } = await execute(inBalancer({ command: ["cat", ...paths] }));
    const [count = 0, max = 0] = stdout.split("\n").map(Number);
    return { count, max };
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
  if (batch.unless && (await execute(batch.unless)).code === 0) return [];
  const { code, stderr } = await execute(batch);
  return code === 0 || batch.mayFail ? [] : [`${batch.command[0]}: ${firstLine(stderr)}`];
}

/** Each trial throws one sentence that says what is missing. */
const trials: readonly (() => Promise<void>)[] = [
  () => runs(["ip", "-V"], "the program ip (iproute2)"),
  () => runs(["bridge", "-V"], "the program bridge (iproute2)"),
  () => runs(["iptables", "-w", "5", "-S", "INPUT"], "the program iptables"),
  () => runs(["nsenter", "--net=/proc/self/ns/net", "true"], "the program nsenter (util-linux)"),
  async () => {
    await runs(["nft", "--version"], "the program nft (nftables) 1.0 or newer");
    // The kernel checks these rules without applying them.
    const tried = await execute({
      command: ["nft", "-c", "-f", "-"],
      input: [
        guardText({ udpPort: defaultUdpPort, peers: new Set(), ports: new Set() }),
        fenceText({ subnet: "10.0.0.0/24", balancers: new Set() }),
        balanceText(undefined, { fronts: new Map([["tcp/80", ["10.0.0.2:80", "10.0.0.3:80"]]]), lost: new Set() }),
        legText("lo"),
      ].join(""),
    });
    if (tried.code !== 0)
      throw new Error(`nft refuses the rules that overlay networks need: ${firstLine(tried.stderr)}`);
  },
  async () => {
    const kind = `type vxlan id ${probeVni} dstport ${defaultUdpPort} nolearning proxy`;
    await execute({ command: ["ip", "link", "del", probeLink] });
    const added = await execute({ command: ["ip", "link", "add", probeLink, ...kind.split(" ")] });
    if (added.code !== 0) throw new Error(`the kernel makes no VXLAN device: ${firstLine(added.stderr)}`);
    await execute({ command: ["ip", "link", "del", probeLink] });
  },
];

async function runs(command: Batch["command"], what: string): Promise<void> {
  const { code, stderr } = await execute({ command });
  if (code !== 0) throw new Error(`${what} does not work here: ${firstLine(stderr)}`);
}

async function hostNetwork({ towards }: DataPath): Promise<HostNetwork> {
  const [links, routes, route] = await Promise.all([
    output({ command: ["ip", "-j", "addr", "show"] }),
    output({ command: ["ip", "-j", "-4", "route", "show", "table", "main"] }),
    towards === "" ? "" : output(optional({ command: ["ip", "-j", "route", "get", towards] })),
  ]);
  const [first] = JSON.parse(route || "[]") as readonly { readonly prefsrc?: string }[];
  return {
    links: JSON.parse(links || "[]") as HostNetwork["links"],
    routes: JSON.parse(routes || "[]") as HostNetwork["routes"],
    source: first?.prefsrc ?? "",
  };
}
