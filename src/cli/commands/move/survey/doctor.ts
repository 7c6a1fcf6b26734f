// Runs the checks of `skep doctor` on the nodes, with the ports and the pool of the move.
import { groupBy, listSome } from "../../../../base/index.js";
import { checkHosts, type Target } from "../../../doctor/index.js";
import type { World } from "../../../world.js";
import type { MoveHosts } from "../hosts.js";
import { type Finding, type MovePlan, movePorts, type PlannedNode } from "../plan.js";

export async function doctorFindings(
  nodes: readonly PlannedNode[],
  { cluster }: MovePlan,
  hosts: MoveHosts,
  world: World,
): Promise<readonly Finding[]> {
  const targets = await Promise.all(nodes.map((node) => targetOf(node, hosts)));
  const options = { tcpPort: movePorts.manager, udpPort: movePorts.dataPath, pools: cluster.DefaultAddrPool };
  const found = await checkHosts(targets, { ...options, besideDockerSwarm: true }, world);
  // The checks named "swarm" describe a Skep swarm, which does not exist yet.
  const problems = found.filter(({ Severity, Check }) => Severity !== "ok" && Check !== "swarm");
  const same = groupBy(problems, ({ Message, Remedy }) => `${Message}. ${Remedy}`);
  return [...same].map(([text, all]) => ({
    level: all.some(({ Severity }) => Severity === "failure") ? "blocks" : "warns",
    text: `${listSome(
      all.map(({ Host }) => Host),
      10,
    )}: ${text.replace(/\s+/g, " ")}`,
  }));
}

/** The engine and the daemon of the first host may be on other sockets than the usual ones. */
async function targetOf(node: PlannedNode, hosts: MoveHosts): Promise<Target> {
  const { machine, engine, skep } = await hosts.of(node);
  return {
    machine: {
      name: machine.name,
      ssh: machine.ssh,
      run: machine.run.bind(machine),
      engine: () => engine,
      skep: () => skep,
    },
    name: node.hostname,
    address: node.address,
    isManager: node.role === "manager",
  };
}
