// `skep node stats`
import type { Node } from "../../../docker/index.ts";
import { type Client, segment } from "../../client.ts";
import { anyArguments, verb } from "../../command.ts";
import { listFormat } from "../../flags/shared.ts";
import { nodeTable, pastFlags, pastQueryOf, printPast } from "../past-stats.ts";
import { readUsage, renderStats, type StatsRow, taskRows } from "../stats.ts";
import { resolveNode } from "./self.ts";

export const stats = verb({
  name: "stats",
  use: "[OPTIONS] [NODE...]",
  about: "Show resource usage per node, or per task on the given nodes",
  examples: [
    { about: "Show the CPU, memory and disk of all hosts last night", command: "skep node stats --since 12h" },
  ],
  args: anyArguments,
  offers: { names: ["node"] },
  flags: { format: listFormat, ...pastFlags },
  async run({ flags, args, client, io }) {
    const query = pastQueryOf(flags, io.now());
    const names = await Promise.all(args.map((name) => resolveNode(name, client)));
    if (query) return printPast(nodeTable, { client, io, query, format: flags.format, names });
    const ids: string[] = [];
    for (const name of names) ids.push((await client.get<Node>(`/nodes/${segment(name)}`)).ID);
    if (ids.length > 0) io.stdout.write(renderStats(await taskRows(client, "node", ids), "Node", flags.format));
    else io.stdout.write(renderStats(await nodeRows(client), "Tasks", flags.format));
  },
});

async function nodeRows(client: Client): Promise<readonly StatsRow[]> {
  const [nodes, { Nodes }] = await Promise.all([client.get<readonly Node[]>("/nodes"), readUsage(client)]);
  return nodes.map(({ ID, Description }) => ({
    id: ID,
    name: Description.Hostname ?? ID,
    usage: Nodes[ID],
    memoryLimit: Description.Resources.MemoryBytes,
  }));
}
