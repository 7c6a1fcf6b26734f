// Applies all rules to all hosts. Pure, as is everything in this directory.

import { type CheckResult, type Diagnostic, failure, warning } from "../diagnostic.ts";
import { type Context, type Host, type SkepFacts, skepOf } from "../facts.ts";
import { firewall } from "./firewall.ts";
import { clock, disk, engine, kernel, programs } from "./host.ts";
import { withNamedSets } from "./named-sets.ts";
import { mtu, ports } from "./ports.ts";
import { routes } from "./routes.ts";
import { sites } from "./sites.ts";
import { daemon, swarmFindings } from "./swarm.ts";

type Rule = (host: Host, context: Context) => readonly CheckResult[];

const rules = {
  access,
  engine,
  programs,
  kernel,
  ports,
  mtu,
  firewall: withNamedSets(firewall),
  sites: withNamedSets(sites),
  clock,
  disk,
  routes,
  swarm: (host, context) => daemon(host, daemonsOf(context)),
} satisfies Record<Exclude<Diagnostic["Check"], "snapshots">, Rule>;

export function runChecks(context: Context): readonly Diagnostic[] {
  const ofHosts = context.hosts.flatMap((host) =>
    (Object.entries(host.system === "Linux" ? rules : { kernel: notLinux }) as [Diagnostic["Check"], Rule][]).flatMap(
      ([Check, rule]) => rule(host, context).map((result) => ({ Host: host.name, Check, ...result })),
    ),
  );
  return [...ofHosts, ...swarmFindings(daemonsOf(context))];
}

function daemonsOf({ hosts }: Context): readonly SkepFacts[] {
  return hosts.flatMap((host) => skepOf(host) ?? []);
}

function access({ isRoot }: Host): readonly CheckResult[] {
  const message = "Only root can check the kernel, the firewall and connectivity to other hosts";
  return isRoot ? [] : [warning("no-root", message, "Run the check as root, or allow sudo without a password")];
}

function notLinux({ system }: Host): readonly CheckResult[] {
  return [
    failure(
      "not-linux",
      `A node requires Linux, but this host runs ${system}`,
      "Specify a Linux host: ssh://USER@HOST",
    ),
  ];
}
