// `skep compose ps`, `ls`, `port` and `volumes`

import { truncate } from "../../../base/index.ts";
import {
  mountsOf,
  type Network,
  type Node,
  type Service,
  type SwarmVolumeList,
  stackImageLabel,
  stackLabel,
  stateProgress,
  type Task,
} from "../../../docker/index.ts";
import {
  composeHashLabel,
  healthPrefixes,
  manualStopError,
  metadataLabels,
  pausedError,
  withReplicaLabels,
} from "../../../model/index.ts";
import { filtersParam } from "../../client.ts";
import { chooseMembers } from "../../deploy/decide/keys.ts";
import { findMembers } from "../../deploy/read/members.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import { type Listing, renderListing } from "../../format.ts";
import { warn } from "../../io.ts";
import { compareNatural, humanDuration } from "../../words.ts";
import { portRanges } from "../ports.ts";
import {
  type Container,
  exposedPortsOf,
  findContainers,
  hasHealthCheck,
  isRunning,
  listContainers,
  portsOf,
} from "./containers.ts";
import type { ComposeCall, lsFlags, portFlags, psFlags, volumesFlags } from "./flags.ts";
import { findProject } from "./project.ts";

export async function ps(call: ComposeCall<typeof psFlags>): Promise<void> {
  const { flags, args, client, io } = call;
  const { status = [], ...others } = flags.filter ?? {};
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new CliError(`unknown filter ${unknown}: use status=STATE`);
  const states = [...status, ...(flags.status ?? [])];
  const project = await findProject(call);
  const [containers, nodes, networks] = await Promise.all([
    listContainers(project, args, client),
    client.get<readonly Node[]>("/nodes"),
    /json|Networks/.test(flags.format ?? "") ? client.get<readonly Network[]>("/networks").catch(ignoreCliError) : [],
  ]);
  const showsStopped = flags.all || states.length > 0;
  const hasStopped = ({ Stopped, ServiceStatus }: Container["service"]) => Stopped && !ServiceStatus?.RunningTasks;
  const isOrphan = (key: string) => project.services?.has(key) === false;
  const rows = containers
    .filter(({ service }) => showsStopped || !hasStopped(service))
    .filter(({ service }) => flags.all || !service.OneOffOf)
    .filter(({ key }) => flags.orphans !== false || !isOrphan(key))
    .map((each) => ({ ...containerRow(each, nodes, io.now()), ...detailsOf(each, networks ?? []) }))
    .filter(({ State }) => (states.length > 0 ? states.includes(State) : flags.all || State !== "exited"))
    .sort((a, b) => compareNatural(a.Name, b.Name));
  if (flags.services || flags.quiet) {
    const names = new Set(rows.map((row) => (flags.quiet ? row.ID : row.Service)));
    return io.stdout.write([...names].map((name) => name && `${name}\n`).join(""));
  }
  const shown = rows.map((row) => ({
    ...row,
    ID: flags["no-trunc"] ? row.ID : row.ID.slice(0, 12),
    Command: JSON.stringify(flags["no-trunc"] ? row.Command : truncate(row.Command, 20)),
  }));
  const listing = listingOf(["Name", "Image", "Command", "Service", "RunningFor", "Status", "Ports", "Node"]);
  io.stdout.write(renderListing(listing, shown, { format: flags.format, quiet: false }));
}

function detailsOf(container: Container, networks: readonly Network[]) {
  const { name, number, task, service } = container;
  const { [metadataLabels.hash]: hash, ...labels } = withReplicaLabels(
    task.Spec.ContainerSpec?.Labels ?? {},
    number,
    service.Spec.Labels ?? {},
  );
  const exposed = exposedPortsOf(container).map(({ TargetPort, Protocol }) => ({
    URL: "",
    TargetPort,
    PublishedPort: 0,
    Protocol,
  }));
  const Mounts = task.Spec.ContainerSpec?.Mounts ?? [];
  const Publishers = portsOf(container).map(({ HostIP, TargetPort, PublishedPort, Protocol }) => ({
    URL: HostIP || "0.0.0.0",
    TargetPort,
    PublishedPort,
    Protocol,
  }));
  return {
    CreatedAt: `${task.CreatedAt.slice(0, 19).replace("T", " ")} +0000 UTC`,
    Labels: labelsText({ ...(hash && { [composeHashLabel]: hash }), ...labels }),
    LocalVolumes: String(Mounts.filter(({ Type }) => Type === "volume").length),
    Mounts: Mounts.flatMap(({ Source }) => Source || []).join(),
    Names: name,
    Networks: (task.Spec.Networks ?? [])
      .map(({ Target }) => networks.find(({ Id }) => Id === Target)?.Name ?? Target)
      .join(),
    Publishers: isRunning(task) ? [...Publishers, ...exposed] : [],
    // Compose does not ask the engine for sizes either.
    Size: "0B",
  };
}

const labelsText = (labels: Readonly<Record<string, string>>): string =>
  Object.entries(labels)
    .map((pair) => pair.join("="))
    .join();

function containerRow(container: Container, nodes: readonly Node[], nowMs: number) {
  const { name, key, task, service } = container;
  const { Spec } = service;
  const [previous] = container.earlier;
  const { Image = "", Command, Args } = task.Spec.ContainerSpec ?? {};
  const { State: state, Timestamp, ContainerStatus, Err } = task.Status;
  const node = nodes.find(({ ID }) => ID === task.NodeID);
  const age = (time: string) => humanDuration(nowMs - Date.parse(time));
  const State = containerStateOf(container, node);
  const Health = State === "running" ? healthOf(task) : "";
  const healthSuffix = { "": "", starting: " (health: starting)", healthy: " (healthy)", unhealthy: " (unhealthy)" };
  const ExitCode = (State === "restarting" ? previous : task)?.Status.ContainerStatus?.ExitCode ?? 0;
  const reason = Err ?? task.Wait?.Reason;
  const texts = {
    running: `Up ${age(Timestamp)}${healthSuffix[Health]}`,
    paused: `Up ${age(Timestamp)} (Paused)`,
    restarting: `Restarting (${ExitCode}) ${age(task.CreatedAt)} ago`,
    exited: state === "rejected" ? `Rejected (${reason})` : `Exited (${ExitCode}) ${age(Timestamp)} ago`,
    created: reason ? `Created (${reason})` : "Created",
    unknown: "Unknown (node is down)",
  };
  return {
    ID: ContainerStatus?.ContainerID ?? "",
    Name: name,
    Image: Spec.Labels?.[stackImageLabel] ?? Image.replace(/@.*/, ""),
    Command: [...(Command ?? []), ...(Args ?? [])].join(" "),
    Project: Spec.Labels?.[stackLabel] ?? "",
    Service: key,
    RunningFor: `${age(task.CreatedAt)} ago`,
    State,
    Status: texts[State],
    Health,
    ExitCode,
    Ports: portRanges(portsOf(container)).join(", "),
    Node: node?.Description?.Hostname ?? "",
  };
}

/** Translates the state of a task into that of a container in Docker. */
function containerStateOf({ task, earlier: [previous] }: Container, node: Node | undefined) {
  const { State, Err } = task.Status;
  const hasEnded = stateProgress(State) > 1;
  if (hasEnded) return "exited";
  if (node?.Status.State === "down") return "unknown";
  // Skep restarts by creating a new task, so one that follows a failed task is shown as restarting.
  if (!isRunning(task)) return previous?.Status.State === "failed" ? "restarting" : "created";
  if (Err === pausedError) return "paused";
  return Err === manualStopError ? "exited" : "running";
}

/** For a running container. Its task counts as running only once it is healthy. */
function healthOf(task: Task) {
  if (task.Status.Err?.startsWith(healthPrefixes.unhealthy)) return "unhealthy";
  if (!hasHealthCheck(task)) return "";
  return task.Status.State === "running" ? "healthy" : "starting";
}

export async function ls({ flags, client, io }: ComposeCall<typeof lsFlags>): Promise<void> {
  const { name: patterns = [""], ...others } = flags.filter ?? {};
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new CliError(`invalid filter '${unknown}': use name=PATTERN`);
  const query = { filters: filtersParam({ label: [stackLabel] }) };
  const [all, tasks] = await Promise.all([
    client.get<readonly Service[]>("/services", { query }),
    client.get<readonly Task[]>("/tasks", { query: { filters: filtersParam({ "desired-state": ["running"] }) } }),
  ]);
  const services = all.filter(({ OneOffOf }) => !OneOffOf);
  const containers = Map.groupBy(tasks.filter(isRunning), ({ ServiceID }) => ServiceID);
  const rows = [...Map.groupBy(services, ({ Spec }) => Spec.Labels?.[stackLabel] ?? "")]
    .map(([Name, members]) => {
      const counts = members.map(({ ID }) => containers.get(ID)?.length ?? 0);
      const running = counts.reduce((sum, count) => sum + count);
      const exited = flags.all ? counts.filter((count) => count === 0).length : 0;
      return {
        Name,
        Status: [exited && `exited(${exited})`, running && `running(${running})`].filter(Boolean).join(", "),
      };
    })
    .filter(({ Name, Status }) => Status !== "" && patterns.some((pattern) => new RegExp(pattern).test(Name)))
    .sort((a, b) => compareNatural(a.Name, b.Name));
  const { format, quiet = false } = flags;
  io.stdout.write(
    format === "json"
      ? `${JSON.stringify(rows)}\n`
      : renderListing(listingOf(["Name", "Status"]), rows, { format, quiet }),
  );
}

export async function port(call: ComposeCall<typeof portFlags>): Promise<void> {
  const { flags, client, io } = call;
  const [key = "", number = ""] = call.args;
  const wanted = `${number}/${flags.protocol?.toLowerCase() ?? "tcp"}`;
  const [container] = await findContainers(await findProject(call), key, flags, client);
  const ports = portsOf(container);
  const names = ports.map(({ TargetPort, Protocol }) => `${TargetPort}/${Protocol}`);
  const { HostIP, PublishedPort } = ports[names.indexOf(wanted)] ?? {};
  if (!PublishedPort) throw new CliError(`no port ${wanted} for container ${container.name}: ${names.join(", ")}`);
  const ip = HostIP || "0.0.0.0";
  const host = ip.includes(":") ? `[${ip}]` : ip;
  io.stdout.write(`${host}:${PublishedPort}\n`);
}

export async function volumes(call: ComposeCall<typeof volumesFlags>): Promise<void> {
  const { flags, args, client, io } = call;
  const project = await findProject(call);
  const mounts = chooseMembers(project, await findMembers(project.name, client), args).flatMap(({ Spec }) =>
    mountsOf(Spec),
  );
  const { Volumes, Warnings } = await client.get<SwarmVolumeList>("/skep/v1/volumes");
  const rows = Volumes.flatMap(({ Name, Copies }) => Copies.find((copy) => copy.Name === Name) ?? [])
    .filter(
      ({ Name, Labels }) =>
        project.volumes?.some(({ name, isExternal }) => name === Name && !isExternal) ??
        Labels[stackLabel] === project.name,
    )
    .filter(({ Name }) => args.length === 0 || mounts.some(({ Source }) => Source === Name))
    .map(({ Name, Driver, Mountpoint, Labels, Node }) => ({
      Name,
      Driver,
      Mountpoint,
      Labels: labelsText(Labels),
      Scope: "local",
      Node: Node.Hostname,
    }))
    .sort((a, b) => compareNatural(a.Name, b.Name));
  const listing = listingOf(["Driver", "Name", "Node"], {
    Name: "VOLUME NAME",
    Mountpoint: "MOUNTPOINT",
    Scope: "SCOPE",
  });
  io.stdout.write(renderListing(listing, rows, { format: flags.format, quiet: flags.quiet === true }));
  warn(Warnings, io);
}

function listingOf(columns: readonly string[], headers: Readonly<Record<string, string>> = {}): Listing<object> {
  const titles = [
    ...columns,
    "Project",
    "State",
    "Health",
    "Labels",
    "Mounts",
    "Names",
    "Networks",
    "Publishers",
    "Size",
  ].map((name) => [name, name.toUpperCase()]);
  return {
    typeName: "*formatter.ContainerContext",
    headers: {
      ...Object.fromEntries(titles),
      ID: "CONTAINER ID",
      RunningFor: "CREATED",
      ExitCode: "EXIT CODE",
      CreatedAt: "CREATED AT",
      ...headers,
    },
    table: columns.map((name) => `{{.${name}}}`).join("\t"),
    quiet: "{{.Name}}",
    columns: (row) => Object.fromEntries(Object.entries(row).map(([name, value]) => [name, () => value])),
  };
}
