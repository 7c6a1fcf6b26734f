// The table of tasks in `service ps` and `node ps`, with names instead of ids. In each slot the newest task comes
// first, and its history follows.
import { escapeControls, mapAtMost } from "../../base/index.ts";
import type { Node, Service, Task } from "../../docker/index.ts";
import { drainingSuffix, healthFaultIn, isBackupMessage } from "../../model/index.ts";
import { type Client, segment, unlessNotFound } from "../client.ts";
import type { CommandContext } from "../command.ts";
import { text, toggle } from "../flags/basic.ts";
import { filter } from "../flags/filter.ts";
import type { FlagValues } from "../flags/flag.ts";
import { type Listing, renderListing } from "../format.ts";
import { requestsAtOnce } from "../parallel.ts";
import { familiarImage } from "../registry/image-names.ts";
import { capitalize, compareNatural, ellipsis, humanDuration, parseTimeMs, shortId } from "../words.ts";
import { portText } from "./ports.ts";

export const taskFlags = {
  filter: filter(),
  format: text("Pretty-print tasks using a Go template"),
  "no-resolve": toggle("Do not map IDs to Names"),
  "no-trunc": toggle("Do not truncate output"),
  quiet: toggle("Only display task IDs", { short: "q" }),
};

/** `known`: services whose names need no request. */
export async function printTasks(
  tasks: readonly Task[],
  flags: FlagValues<typeof taskFlags>,
  { client, io }: CommandContext,
  known: readonly Service[] = [],
): Promise<void> {
  const { format, quiet = false } = flags;
  const truncates = flags["no-trunc"] !== true && !quiet;
  const names = await resolveNames(tasks, flags["no-resolve"] !== true, known, client);
  const rows = tasks
    .map((task) => ({ task, name: taskName(task, names.services), node: names.nodes.get(task.NodeID ?? "") ?? "" }))
    .toSorted((a, b) => compareNatural(a.name, b.name) || compareCreated(b.task, a.task));
  const isTable = (format ?? "table").startsWith("table");
  const shown = isTable
    ? rows.map((row, index) => ({ ...row, name: indented(row.name, rows[index - 1]?.name) }))
    : rows;
  io.stdout.write(renderListing(listing(truncates, io.now()), shown, { format, quiet }));
}

interface TaskRow {
  readonly task: Task;
  readonly name: string;
  readonly node: string;
}

export function taskName(task: Task, services: ReadonlyMap<string, string>): string {
  return `${services.get(task.ServiceID ?? "") ?? ""}.${task.Slot || task.NodeID || ""}`;
}

function indented(name: string, before: string | undefined): string {
  return name === before ? ` \\_ ${name}` : name;
}

function compareCreated(a: Task, b: Task): number {
  const byTime = parseTimeMs(a.CreatedAt) - parseTimeMs(b.CreatedAt);
  if (byTime) return byTime;
  // The texts also have nanoseconds.
  if (a.CreatedAt === b.CreatedAt) return 0;
  return a.CreatedAt < b.CreatedAt ? -1 : 1;
}

interface Names {
  readonly services: ReadonlyMap<string, string>;
  readonly nodes: ReadonlyMap<string, string>;
}

async function resolveNames(
  tasks: readonly Task[],
  resolves: boolean,
  known: readonly Service[],
  client: Client,
): Promise<Names> {
  const knownNames = new Map(known.map(({ ID, Spec }) => [ID, Spec.Name || ID]));
  // The look-ups overlap, because each costs a round trip and a node may run hundreds of services.
  const namesOf = async (ids: readonly string[], lookUp: (client: Client, id: string) => Promise<string>) => {
    const named = async (id: string) => [id, knownNames.get(id) ?? (resolves ? await lookUp(client, id) : id)] as const;
    return new Map(await mapAtMost([...new Set(ids)], requestsAtOnce, named));
  };
  const serviceIds = tasks.map(({ ServiceID = "" }) => ServiceID);
  const nodeIds = tasks.flatMap(({ NodeID }) => NodeID || []);
  return { services: await namesOf(serviceIds, serviceName), nodes: await namesOf(nodeIds, nodeName) };
}

/** Looks up a service's name. A deleted service is shown by its id. */
export async function serviceName(client: Client, id: string): Promise<string> {
  const query = { insertDefaults: false };
  return (await unlessNotFound(client.get<Service>(`/services/${segment(id)}`, { query })))?.Spec.Name || id;
}

export async function nodeName(client: Client, id: string): Promise<string> {
  const node = await unlessNotFound(client.get<Node>(`/nodes/${segment(id)}`));
  return node?.Spec.Name || node?.Description.Hostname || id;
}

const errorCharactersMax = 30;

function listing(truncates: boolean, nowMs: number): Listing<TaskRow> {
  return {
    typeName: "*task.taskContext",
    headers: {
      ID: "ID",
      Name: "NAME",
      Image: "IMAGE",
      Node: "NODE",
      DesiredState: "DESIRED STATE",
      CurrentState: "CURRENT STATE",
      Error: "ERROR",
      Ports: "PORTS",
    },
    table: "{{.ID}}\t{{.Name}}\t{{.Image}}\t{{.Node}}\t{{.DesiredState}}\t{{.CurrentState}}\t{{.Error}}\t{{.Ports}}",
    raw:
      "id: {{.ID}}\nname: {{.Name}}\nimage: {{.Image}}\nnode: {{.Node}}\ndesired_state: {{.DesiredState}}\n" +
      "current_state: {{.CurrentState}}\nerror: {{.Error}}\nports: {{.Ports}}\n",
    quiet: "{{.ID}}",
    columns: ({ task, name, node }) => ({
      ID: () => (truncates ? shortId(task.ID) : task.ID),
      Name: () => name,
      Image: () => imageText(task, truncates),
      Node: () => node,
      DesiredState: () => capitalize(task.DesiredState),
      CurrentState: () => stateText(task, nowMs),
      Error: () => errorText(task, truncates),
      Ports: () => (task.Status.PortStatus?.Ports ?? []).map(portText).join(","),
    }),
  };
}

function imageText(task: Task, truncates: boolean): string {
  const image = task.Spec.ContainerSpec?.Image ?? "";
  return truncates ? familiarImage(image) : image;
}

function stateText({ Status }: Task, nowMs: number): string {
  const state = healthFaultIn(Status.Err) === "unhealthy" ? "unhealthy, started" : Status.State;
  return `${capitalize(state)} ${humanDuration(nowMs - parseTimeMs(Status.Timestamp)).toLowerCase()} ago`;
}

/** The task's error or, if it has none, why it waits (only Skep reports that). */
function errorText(task: Task, truncates: boolean): string {
  const { Status, Wait } = task;
  const hasHint = isDraining(task) || isBackupMessage(Status.Message);
  const hint = hasHint ? Status.Message : undefined;
  const why = escapeControls(Status.Err || Wait?.Reason || hint || "");
  if (why === "") return "";
  return `"${truncates ? ellipsis(why, errorCharactersMax) : why}"`;
}

/** Whether the task waits for its connections to end. Docker's JSON has only the status message for it. */
function isDraining({ Status }: Task): boolean {
  return Status.State === "running" && Status.Message?.endsWith(drainingSuffix) === true;
}
