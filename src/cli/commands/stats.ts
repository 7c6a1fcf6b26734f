// The tables of `service stats` and `node stats`. They follow `docker stats`, but show the network as rates.
import type { Node, Service, Task, Usage, UsageSample } from "../../docker/index.ts";
import { type Client, filtersParam, type Query } from "../client.ts";
import { showBytes } from "../flags/quantities.ts";
import { renderListing } from "../format.ts";
import { compareNatural, shortId } from "../words.ts";
import { listingOf } from "./coverage.ts";
import { taskName } from "./tasks.ts";

export interface StatsRow {
  readonly id: string;
  readonly name: string;
  /** Only tasks have a node. */
  readonly node?: string;
  readonly usage: (UsageSample & { readonly Tasks?: number }) | undefined;
  readonly memoryLimit: number | undefined;
}

const fields = ["ID", "Name", "Node", "Tasks", "NanoCPUs", "MemoryBytes"];
const shown = { CPUPerc: "CPU %", MemUsage: "MEM USAGE / LIMIT", MemPerc: "MEM %", NetIO: "NET IN / OUT" };
const headers = { ...shown, RxBytesPerSecond: "RX BYTES/S", TxBytesPerSecond: "TX BYTES/S" };
const unknown = "--";

/** `detail` is the column after the name. */
export function renderStats(rows: readonly StatsRow[], detail: "Node" | "Tasks", format: string | undefined): string {
  const listing = listingOf("*formatter.statsContext", fields, ["Name", detail, ...Object.keys(shown)], headers);
  const sorted = rows.toSorted((a, b) => compareNatural(a.name, b.name));
  return renderListing(listing, sorted.map(columnsOf), { format, quiet: false });
}

export function readUsage(client: Client, query: Query = {}): Promise<Usage> {
  return client.get<Usage>("/skep/v1/usage", { query });
}

/** The running tasks of these services or nodes. */
export async function taskRows(
  client: Client,
  kind: "service" | "node",
  ids: readonly string[],
): Promise<readonly StatsRow[]> {
  const [usage, tasks, services, nodes] = await Promise.all([
    readUsage(client, ids.length === 1 ? { [kind]: ids[0] } : {}),
    client.get<readonly Task[]>("/tasks", { query: { filters: filtersParam({ [kind]: ids }) } }),
    client.get<readonly Service[]>("/services"),
    client.get<readonly Node[]>("/nodes"),
  ]);
  const serviceNames = new Map(services.map(({ ID, Spec }) => [ID, Spec.Name ?? ID]));
  const nodeNames = new Map(nodes.map(({ ID, Description }) => [ID, Description.Hostname]));
  const isRunning = ({ Status, DesiredState }: Task) => Status.State === "running" && DesiredState === "running";
  return tasks
    .filter((task) => task.ID in usage.Tasks || isRunning(task))
    .map((task) => ({
      id: task.ID,
      name: taskName(task, serviceNames),
      node: nodeNames.get(task.NodeID ?? "") ?? "",
      usage: usage.Tasks[task.ID],
      memoryLimit: task.Spec.Resources?.Limits?.MemoryBytes,
    }));
}

function columnsOf({ id, name, node = "", usage, memoryLimit }: StatsRow) {
  return {
    ID: shortId(id),
    Name: name,
    Node: node,
    Tasks: usage ? (usage.Tasks ?? 1) : 0,
    CPUPerc: usage ? percent(usage.NanoCPUs / 1e9) : unknown,
    MemUsage: `${usage ? showBytes(usage.MemoryBytes) : unknown} / ${memoryLimit ? showBytes(memoryLimit) : unknown}`,
    MemPerc: usage && memoryLimit ? percent(usage.MemoryBytes / memoryLimit) : unknown,
    NetIO: usage ? `${showBytes(usage.RxBytesPerSecond)}/s / ${showBytes(usage.TxBytesPerSecond)}/s` : unknown,
    NanoCPUs: usage?.NanoCPUs,
    MemoryBytes: usage?.MemoryBytes,
    RxBytesPerSecond: usage?.RxBytesPerSecond,
    TxBytesPerSecond: usage?.TxBytesPerSecond,
  };
}

function percent(share: number): string {
  return `${(100 * share).toFixed(2)}%`;
}
