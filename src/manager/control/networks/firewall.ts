// Tells a deploy what the nodes' ufw or firewalld does with its published ports. Each node applies its own rules.

import { listSome, rpcError } from "../../../base/index.ts";
import { type FirewallReport, type KeptPort, type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { type PortConfig, PortProtocol, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { isLoopbackOnly, nodeName, replacesAllTasks, ufwAdvice } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";

const namesMax = 10;

/** The last report of a node that is down no longer counts. */
export function firewallOf({ description, status }: Node): FirewallReport | undefined {
  return status?.state === NodeState.DOWN ? undefined : description?.overlay?.firewall;
}

/** Says what to allow, for the ports that `before` did not have. A port that a rule names is as the user wants it. */
export function firewallWarnings(view: View, spec: ServiceSpec, before?: ServiceSpec): readonly string[] {
  const had = outsidePorts(before?.endpoint?.ports);
  return closedPortWarnings(view, outsidePorts(spec.endpoint?.ports).difference(had));
}

/** The same for the ports that Skep has chosen. `assigned`: the ports of the service's endpoint. */
export function chosenPortWarnings(view: View, spec: ServiceSpec, assigned?: readonly PortConfig[]): readonly string[] {
  return closedPortWarnings(view, outsidePorts(assigned).difference(outsidePorts(spec.endpoint?.ports)));
}

function closedPortWarnings(view: View, ports: ReadonlySet<string>): readonly string[] {
  if (ports.size === 0) return [];
  const nodes = [...view.table("node").all()].flatMap((node) => {
    const closed = [...ports].filter((port) => firewallOf(node)?.closedPorts.some((range) => includes(range, port)));
    const owner = firewallName(firewallOf(node));
    // ufw needs other advice for SCTP.
    const groups = Map.groupBy(closed, (port) => port.endsWith("/sctp")).values();
    return [...groups].map((group) => ({ name: nodeName(node), closed: group, owner }));
  });
  return [...Map.groupBy(nodes, ({ owner, closed }) => owner + closed.join()).values()].map((all) => {
    const { closed = [], owner = "ufw" } = all[0] ?? {};
    const port = closed.length === 1 ? `${closed[0]}` : closed[0]?.endsWith("/sctp") ? "NUMBER/sctp" : "PORT";
    const names = listSome(all.map(({ name }) => name).sort(), namesMax);
    const [which, them] = closed.length === 1 ? ["port", "it"] : ["ports", "each"];
    return (
      `On ${names}, ${owner} has no rule for the published ${which} ${listSome(closed, namesMax)}, and blocks clients from ` +
      `outside. To open ${them}, run ${owner === "ufw" ? ufwAdvice("allow", port) : `'${firewallCmd(`--add-port=${port}`)}'`} there.`
    );
  });
}

/**
 * Refuses new tasks for a service whose port is open despite the firewall. A restart, a change of the replicas, and a spec that
 * no longer publishes the port to the outside all pass.
 */
export function checkKeptPorts(view: View, serviceId: string, before: ServiceSpec, after: ServiceSpec): void {
  const ports = outsidePorts(after.endpoint?.ports);
  if (ports.size === 0) return;
  // A *kept* port stays open against the firewall's rules, because it was open before the node began to apply them.
  const kept = [...view.table("node").all()].flatMap((node) =>
    (firewallOf(node)?.keptPorts ?? [])
      .filter((each) => each.serviceId === serviceId && ports.has(each.port))
      .map((each) => ({ ...each, node: nodeName(node), owner: firewallName(firewallOf(node)) })),
  );
  const [first] = kept;
  // A change of only `forceUpdate` is a restart.
  const unforced = { ...after, task: after.task && { ...after.task, forceUpdate: before.task?.forceUpdate ?? 0 } };
  if (!first || !replacesAllTasks(before, unforced)) return;
  const nodes = listSome(kept.flatMap(({ port, node }) => (port === first.port ? node : [])).sort(), namesMax);
  throw rpcError(
    "FailedPrecondition",
    `port ${first.port} of service ${after.annotations?.name} is open to everyone on ${nodes}, although ${first.owner} does not ` +
      `allow that: run ${keptPortRemedies(first, first.owner).join(", or ")}. Then try again in a few seconds`,
  );
}

export function firewallName(report: FirewallReport | undefined): "ufw" | "firewalld" {
  return report?.isFirewalld ? "firewalld" : "ufw";
}

/** A reload would drop the user's runtime rules, so the change is made twice. */
const firewallCmd = (flag: string): string => `firewall-cmd ${flag} && firewall-cmd --permanent ${flag}`;

/** Only a new rule makes the port follow the firewall, and ufw skips a rule that it has. */
export function keptPortRemedies(
  { port, isDenied }: KeptPort,
  owner: "ufw" | "firewalld",
): readonly [string, ...string[]] {
  const [number, protocol] = port.split("/");
  if (owner === "firewalld")
    return [
      `'${firewallCmd(`--add-rich-rule="rule priority=1 port port=${number} protocol=${protocol} reject"`)}' there to close it to all whom no rule allows`,
      `'${firewallCmd(`--zone=ZONE --add-port=${port}`)}' for each active zone to keep it open`,
    ];
  const first = isDenied ? " and delete the rule that denies it," : "";
  const forSome = `'ufw allow from ADDRESS to any port ${number} proto ${protocol}'${first} to admit only some clients`;
  return [
    `${ufwAdvice(isDenied ? "reject" : "deny", port)} there to close it to all whom no earlier rule allows`,
    ...(protocol === "sctp" ? [] : [forSome]),
    `${ufwAdvice("allow", port)}${first} to keep it open`,
  ];
}

/** Such as `8080/tcp`. */
function outsidePorts(ports: readonly PortConfig[] = []): ReadonlySet<string> {
  return new Set(
    ports
      .filter(({ publishedPort, hostIp }) => publishedPort > 0 && !isLoopbackOnly(hostIp))
      .map(({ publishedPort, protocol }) => `${publishedPort}/${protocolNames[protocol]}`),
  );
}

const protocolNames = { [PortProtocol.TCP]: "tcp", [PortProtocol.UDP]: "udp", [PortProtocol.SCTP]: "sctp" } as const;

/** Whether a range such as `23-79/tcp` has the port. */
function includes(range: string, port: string): boolean {
  const [first, last, protocol] = range.split(/[-/]/);
  const number = Number.parseInt(port, 10);
  return port.endsWith(`/${protocol}`) && Number(first) <= number && number <= Number(last);
}
