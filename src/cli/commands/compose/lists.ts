// `skep compose ps` and `ls`

import { groupBy, truncate } from "../../../base/index.js";
import {
  containerNameOf,
  isJob,
  type Node,
  type Service,
  stackImageLabel,
  stackLabel,
  stateProgress,
  type Task,
} from "../../../docker/index.js";
import { healthPrefixes } from "../../../model/index.js";
import { filtersParam } from "../../client.js";
import { chooseMembers, keyOf } from "../../deploy/decide/keys.js";
import { listMembers, listStackObjects } from "../../deploy/read/members.js";
import { CliError } from "../../errors.js";
import { type Listing, renderListing } from "../../format.js";
import { compareNatural, humanDuration } from "../../words.js";
import { portRanges } from "../ports.js";
import type { ComposeCall, lsFlags, psFlags } from "./flags.js";
import { findProject } from "./project.js";

export async function ps(call: ComposeCall<typeof psFlags>): Promise<void> {
  const { flags, args, client, io } = call;
  const { status = [], ...others } = flags.filter ?? {};
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new CliError(`unknown filter ${unknown}: use status=STATE`);
  const states = [...status, ...(flags.status ?? [])];
  const project = await findProject(call);
  const [members, tasks, nodes] = await Promise.all([
    listMembers(project.name, client),
    listStackObjects(project.name, "tasks", client),
    client.get<readonly Node[]>("/nodes"),
  ]);
  const rows = (args.length > 0 ? chooseMembers(project, members, args) : members)
    .filter(({ Stopped, ServiceStatus }) => !Stopped || ServiceStatus?.RunningTasks || flags.all || states.length > 0)
    .flatMap((service) => slotsOf(service, tasks).map((slot) => containerRow(service, slot, nodes, io.now())))
    .filter(({ State }) => (states.length > 0 ? states.includes(State) : flags.all || State !== "exited"))
    .sort((a, b) => compareNatural(a.Name, b.Name));
  if (flags.services || flags.quiet)
    return io.stdout.write(
      [...new Set(rows.map((row) => (flags.quiet ? row.ID : row.Service)))].map((text) => text && `${text}\n`).join(""),
    );
  const shown = rows.map((row) => ({
    ...row,
    ID: flags["no-trunc"] ? row.ID : row.ID.slice(0, 12),
    Command: JSON.stringify(flags["no-trunc"] ? row.Command : truncate(row.Command, 20)),
  }));
  const listing = listingOf(["Name", "Image", "Command", "Service", "RunningFor", "Status", "Ports", "Node"]);
  io.stdout.write(renderListing(listing, shown, { format: flags.format, quiet: false }));
}

type Slot = readonly [current: Task, ...earlier: Task[]];

function slotsOf({ ID, Stopped, Spec, CreatedAt }: Service, tasks: readonly Task[]): readonly Slot[] {
  const isUp = ({ Status, DesiredState }: Task) => Number(Status.State === "running" && DesiredState !== "shutdown");
  const own = tasks
    .filter(({ ServiceID, DesiredState }) => ServiceID === ID && DesiredState !== "remove")
    .sort((a, b) => isUp(b) - isUp(a) || Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
  // After `create`, a service has no task yet.
  if (Stopped && own.length === 0)
    return [[{ CreatedAt, Spec: Spec.TaskTemplate, Status: { State: "new", Timestamp: CreatedAt } } as Task]];
  return [...groupBy(own, (task) => task.Slot ?? task.NodeID).values()].flatMap(([first, ...rest]) =>
    first ? [[first, ...rest] as const] : [],
  );
}

/** A task stays in the state "starting" until its container is healthy. */
function hasRunningContainer({ Status: { State, ContainerStatus } }: Task): boolean {
  return State === "running" || (State === "starting" && Boolean(ContainerStatus?.ContainerID));
}

function containerRow({ Spec, Endpoint }: Service, [task, previous]: Slot, nodes: readonly Node[], nowMs: number) {
  const { Labels, Command, Args, Healthcheck } = task.Spec.ContainerSpec ?? {};
  const { State: state, Timestamp, ContainerStatus, Err } = task.Status;
  const node = nodes.find(({ ID }) => ID === task.NodeID);
  const age = (time: string) => humanDuration(nowMs - Date.parse(time));
  const isUp = hasRunningContainer(task);
  const live = isUp ? "running" : previous?.Status.State === "failed" ? "restarting" : "created";
  const State = stateProgress(state) > 1 ? "exited" : node?.Status.State === "down" ? "unknown" : live;
  const isChecked = State === "running" && (Healthcheck?.Test?.[0] ?? "NONE") !== "NONE";
  const Health =
    State === "running" && Err?.startsWith(healthPrefixes.unhealthy)
      ? "unhealthy"
      : isChecked
        ? state === "running"
          ? "healthy"
          : "starting"
        : "";
  const ExitCode = (State === "restarting" ? previous : task)?.Status.ContainerStatus?.ExitCode ?? 0;
  const reason = Err ?? task.Wait?.Reason;
  const texts = {
    running: `Up ${age(Timestamp)}${Health && (Health === "starting" ? " (health: starting)" : ` (${Health})`)}`,
    restarting: `Restarting (${ExitCode}) ${age(task.CreatedAt)} ago`,
    exited: state === "rejected" ? `Rejected (${reason})` : `Exited (${ExitCode}) ${age(Timestamp)} ago`,
    created: reason ? `Created (${reason})` : "Created",
    unknown: "Unknown (node is down)",
  };
  const number = (task.Slot ?? 0) + Number(isJob(Spec));
  return {
    ID: ContainerStatus?.ContainerID ?? "",
    Name: containerNameOf(Labels, number) ?? `${Spec.Name}.${number}`,
    Image: Spec.Labels?.[stackImageLabel] ?? "",
    Command: [...(Command ?? []), ...(Args ?? [])].join(" "),
    Project: Spec.Labels?.[stackLabel] ?? "",
    Service: keyOf(Spec),
    RunningFor: `${age(task.CreatedAt)} ago`,
    State,
    Status: texts[State],
    Health,
    ExitCode,
    Ports: portRanges(Endpoint?.Ports ?? []).join(", "),
    Node: node?.Description?.Hostname ?? "",
  };
}

export async function ls({ flags, client, io }: ComposeCall<typeof lsFlags>): Promise<void> {
  const query = { filters: filtersParam({ label: [stackLabel] }) };
  const [all, tasks] = await Promise.all([
    client.get<readonly Service[]>("/services", { query }),
    client.get<readonly Task[]>("/tasks", { query: { filters: filtersParam({ "desired-state": ["running"] }) } }),
  ]);
  const services = all.filter(({ OneOffOf }) => !OneOffOf);
  const containers = groupBy(tasks.filter(hasRunningContainer), ({ ServiceID }) => ServiceID);
  const rows = [...groupBy(services, ({ Spec }) => Spec.Labels?.[stackLabel] ?? "")]
    .map(([Name, members]) => {
      const counts = members.map(({ ID }) => containers.get(ID)?.length ?? 0);
      const running = counts.reduce((sum, count) => sum + count);
      const exited = flags.all ? counts.filter((count) => count === 0).length : 0;
      return {
        Name,
        Status: [exited && `exited(${exited})`, running && `running(${running})`].filter(Boolean).join(", "),
      };
    })
    .filter(({ Status }) => Status !== "")
    .sort((a, b) => compareNatural(a.Name, b.Name));
  const { format, quiet = false } = flags;
  io.stdout.write(
    format === "json"
      ? `${JSON.stringify(rows)}\n`
      : renderListing(listingOf(["Name", "Status"]), rows, { format, quiet }),
  );
}

function listingOf(columns: readonly string[]): Listing<object> {
  const titles = [...columns, "Project", "State", "Health"].map((name) => [name, name.toUpperCase()]);
  return {
    typeName: "*formatter.ContainerContext",
    headers: { ...Object.fromEntries(titles), ID: "CONTAINER ID", RunningFor: "CREATED", ExitCode: "EXIT CODE" },
    table: columns.map((name) => `{{.${name}}}`).join("\t"),
    quiet: "{{.Name}}",
    columns: (row) => Object.fromEntries(Object.entries(row).map(([name, value]) => [name, () => value])),
  };
}
