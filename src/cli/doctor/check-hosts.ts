// Gathers the facts of some hosts, probes the ways between them, and applies the rules.

import { mapAtMost } from "../../base/index.ts";
import type { Client } from "../client.ts";
import { CliError } from "../errors.ts";
import type { Io } from "../io.ts";
import { hostsAtOnce } from "../parallel.ts";
import { type Diagnostic, failure, warning } from "./diagnostic.ts";
import { type Context, type HostFacts, skepOf } from "./facts.ts";
import { gather, skepFacts, type Target } from "./gather.ts";
import { atOuterAddresses, withoutOpenPaths } from "./nat.ts";
import { tryPool } from "./pool-trial.ts";
import { probePorts } from "./port-probe.ts";
import { runChecks } from "./rules/run-checks.ts";
import { daemon, swarmFindings } from "./rules/swarm.ts";
import { type Reached, type SettingOptions, settingOf } from "./setting.ts";

export interface CheckOptions extends SettingOptions {
  /** The directory of the daemon's flag `--data-dir`. */
  readonly dataDir?: string | undefined;
  /** Also makes a temporary pool on each host. */
  readonly triesPool?: boolean | undefined;
}

/**
 * Each host probes all others, so the work grows with the square.
 * @limit Nodes: hosts that `skep doctor` checks together
 */
const hostsMax = 250;
const defaultDataDir = "/var/lib/skep";

/** Checks the hosts. The findings have the order of the targets. A host that cannot be reached is a finding, too. */
export async function checkHosts(
  targets: readonly Target[],
  options: CheckOptions,
  io: Io,
): Promise<readonly Diagnostic[]> {
  if (targets.length > hostsMax)
    throw new CliError(`at most ${hostsMax} hosts can be checked at once: specify fewer hosts`);
  const unreachable: Diagnostic[] = [];
  const answers = await mapAtMost(targets, hostsAtOnce, async (target): Promise<Reached[]> => {
    try {
      const facts = await gather(target, options.dataDir ?? defaultDataDir, io);
      const found = skepOf(facts)?.status.Node.NodeID;
      if (target.nodeId === undefined || found === undefined || found === target.nodeId) return [{ target, facts }];
      throw new CliError(`${target.machine.name} connects to a different node (${found})`);
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      const result = failure(
        "no-shell",
        error.message,
        "Check that you can log in to the host with ssh. With --all, use --ssh NODE=URL to set a node's SSH address",
      );
      unreachable.push({ Host: target.name ?? target.machine.name, Check: "access", ...result });
      return [];
    }
  });
  // Two targets may name the same host, which would then probe itself.
  const reached = answers
    .flat()
    .filter(({ facts }, at, all) => !all.slice(0, at).some((it) => isSame(it.facts, facts)));
  const direct = await probe(reached, options);
  // A host behind a cloud's NAT may be unreachable at its private address. It is then probed again at the public
  // address through which ssh has reached it.
  const outer = atOuterAddresses(reached, direct);
  const context = outer === undefined ? direct : withoutOpenPaths(await probe(outer, options), direct);
  const trials = await mapAtMost(options.triesPool ? reached : [], hostsAtOnce, async ({ target, facts }) => ({
    Host: facts.name,
    Check: "snapshots" as const,
    ...(await tryPool(target.machine, options.dataDir ?? defaultDataDir)),
  }));
  return [...runChecks(context), ...trials, ...unreachable];
}

async function probe(reached: readonly Reached[], options: CheckOptions): Promise<Context> {
  const setting = settingOf(reached, options);
  const machines = new Map(setting.hosts.map((host, at) => [host, (reached[at] as Reached).target.machine]));
  return { ...setting, probes: await probePorts(machines, setting.udpPort, setting.trafficEncryption === "always") };
}

/** For a daemon behind TCP, whose host runs no command for the caller. */
export async function checkThroughApi(client: Client): Promise<readonly Diagnostic[]> {
  const skep = await skepFacts(client);
  const Host = skep.status.Node.Hostname;
  const message = "Host checks were skipped: over TCP, only the status that the daemon reports is available";
  return [
    { Host, Check: "access", ...warning("no-shell", message, "Use -H ssh://USER@HOST, or add --all") },
    ...daemon({ skep, hasCertificates: true }, [skep]).map((result) => ({
      Host,
      Check: "swarm" as const,
      ...result,
    })),
    ...swarmFindings([skep]),
  ];
}

function isSame(a: HostFacts, b: HostFacts): boolean {
  return a.identity !== "" && a.identity === b.identity;
}
