// Gives the tasks of a Compose project the names that Docker Compose gives containers. The engine keeps the task's name,
// because two tasks of a slot may exist at once.

import { containerNameLabel, containerNameOf, startsWithStack } from "../docker/index.ts";
import { type Task, TaskState } from "../gen/skep/v1/objects.ts";
import { serviceConfinement, specOf, type View } from "../manager/control/index.ts";
import {
  composeHashLabel,
  confinedLabel,
  createdAtMs,
  isWanted,
  metadataLabels,
  replicasOf,
  stackOf,
  stateOf,
} from "../model/index.ts";
import { fetchText, withinEngineLimit } from "./collect.ts";
import type { ApiModules } from "./modules.ts";
import { replacedContainers } from "./replaced-containers.ts";

type Labels = Readonly<Record<string, string>> | null | undefined;
type Modules = Pick<ApiModules, "node" | "engine" | "clock" | "engineSlackMs">;

interface Listed {
  readonly Id: string;
  readonly Names?: readonly string[];
  readonly State: string;
  readonly ImageID?: string;
  readonly Labels: Labels;
}

/** A row of a list, or an inspection. */
interface Described extends Partial<Listed> {
  readonly Name?: string;
  readonly Config?: { readonly Labels?: Labels };
}

interface ComposeService {
  readonly id: string;
  readonly stack: string | undefined;
  readonly labels: Labels;
  readonly replicas: number;
}

export interface NamedContainer {
  /** Absent on a worker, and for a replica that the service does not have. */
  readonly serviceId?: string;
  /** Empty: the service has no container. */
  readonly containerId: string;
  readonly isLocal: boolean;
  readonly isById?: boolean;
  /** Only a manager knows it. */
  readonly task?: Task;
}

const taskNameLabel = "com.docker.swarm.task.name";
const listTimeoutMs = 10_000;

/**
 * Takes a name, or the ID of a replica's current container. A container that really has the name wins.
 * "foreign": services have the name, but none is entitled to it (see `entitled`). Undefined: the engine decides.
 */
export async function findNamedContainer(
  name: string,
  modules: Modules,
  changesState = false,
): Promise<NamedContainer | "ambiguous" | "foreign" | undefined> {
  const { node } = modules;
  const state = node.state();
  if (state.local !== "active") return undefined;
  const view = (node.control() ?? node.localControl())?.view;
  const describe = (task: Task | undefined): NamedContainer | undefined =>
    task && { containerId: task.status?.container?.containerId ?? "", isLocal: task.nodeId === state.nodeId, task };
  // Only a manager has a `view` of the swarm's state. A worker can only search the containers of its own engine.
  if (/^[0-9a-f]{12,}$/.test(name)) {
    if (!view) return changesState ? localWithId(await listTasks(modules), name) : undefined;
    const found = describe(taskWithId(view, name));
    return found?.task && { ...found, serviceId: found.task.serviceId, isById: true };
  }
  // `claimants` are the services that would give a replica this name. `claims` has a container for each entitled one.
  const claimants = view ? servicesNamed(view, name) : [];
  const local = view ? [] : (await listTasks(modules)).filter(({ Labels }) => composeNameOf(Labels) === name);
  const claims = view
    ? entitled(view, claimants, name).map((service) => ({
        ...(namesReplica(view, service, name) && { serviceId: service.id }),
        containerId: "",
        isLocal: true,
        ...describe(bestTask(view, service, name)),
      }))
    : localClaims(local);
  if (local.length + claimants.length === 0) return undefined;
  // A standalone container has this very name.
  if ((await list({ name: [name] }, modules)).some(({ Names }) => Names?.includes(`/${name}`))) return undefined;
  if (claims.length === 0) return "foreign";
  return claims.length > 1 ? "ambiguous" : claims[0];
}

function composeServices(view: View): readonly ComposeService[] {
  return [...view.table("service").all()].flatMap((service) => {
    const spec = specOf(view, service);
    const labels = spec.task?.container?.labels;
    return labels?.[containerNameLabel] === undefined
      ? []
      : { id: service.id, stack: stackOf(spec), labels, replicas: replicasOf(spec) ?? 1 };
  });
}

const isUp = (task: Task): boolean => stateOf(task) === TaskState.RUNNING || stateOf(task) === TaskState.STARTING;

/** Finds a replica's current task by its container's ID, or by its hostname, which looks like a short ID. */
function taskWithId(view: View, prefix: string): Task | undefined {
  const matches = (task: Task | undefined) =>
    task?.status?.container?.containerId.startsWith(prefix) || task?.identity?.hostname === prefix;
  for (const service of composeServices(view)) {
    const tasks = [...view.table("task").by("service", service.id)].filter(matches);
    // A container that does not run counts only if no later one has replaced it.
    const best =
      tasks.find(isUp) ?? (tasks[0] && bestTask(view, service, containerNameOf(service.labels, tasks[0].slot) ?? ""));
    if (matches(best)) return best;
  }
  return undefined;
}

function localWithId(containers: readonly Listed[], prefix: string): NamedContainer | undefined {
  const found = containers.find(({ Id }) => Id.startsWith(prefix));
  return found && { containerId: found.Id, isLocal: true };
}

/** The slots that a name may stand for: 1, which gets a `container_name`, and the number in `shop-web-3`. */
const slotsIn = (name: string): readonly number[] => [1, Number(/\d+$/.exec(name)?.[0] ?? 1)];

function servicesNamed(view: View, name: string): readonly ComposeService[] {
  const slots = slotsIn(name);
  return composeServices(view).filter(({ labels }) => slots.some((slot) => containerNameOf(labels, slot) === name));
}

/**
 * A deployer that is limited to some stacks gets only names that start with the stack's name, and yields to other users.
 * That a name is free proves nothing, because its project may be down for a restore.
 */
function entitled(view: View, claimants: readonly ComposeService[], name: string): readonly ComposeService[] {
  const unlimited = claimants.filter(({ id }) => !serviceConfinement(view, id)?.stacks.length);
  if (unlimited.length > 0) return unlimited;
  const own = claimants.filter(({ stack }) => startsWithStack(name, stack));
  if (own.length !== 1) return own;
  // `shop-eu-db-1` belongs to `shop-eu` rather than `shop`. A project that is down still has a config.
  const stacks = [
    ...composeServices(view).map(({ stack }) => stack),
    ...[...view.table("config").all()].map(({ spec }) => stackOf(spec)),
  ].filter((stack) => startsWithStack(name, stack));
  return own.filter(({ stack = "" }) => stacks.every((other = "") => other.length <= stack.length));
}

/** After scaling down, the remaining replicas may have any slots. */
function namesReplica(view: View, { id, labels, replicas }: ComposeService, name: string): boolean {
  const tasks = [...view.table("task").by("service", id)];
  const hasName = ({ slot }: Task): boolean => containerNameOf(labels, slot) === name;
  // Without a task that should run, as in a stopped service, the ended tasks and the number of replicas decide.
  if (tasks.some(isWanted)) return tasks.filter(isWanted).some(hasName);
  return (
    tasks.some(hasName) || slotsIn(name).some((slot) => slot <= replicas && containerNameOf(labels, slot) === name)
  );
}

/** The replica's current container: preferably one that runs and is not told to stop, and otherwise the newest. */
function bestTask(view: View, { id, labels }: ComposeService, name: string): Task | undefined {
  const rank = (task: Task) => (isUp(task) ? 1 + Number(isWanted(task)) : 0);
  return [...view.table("task").by("service", id)]
    .filter(({ slot, status }) => status?.container?.containerId && containerNameOf(labels, slot) === name)
    .sort((a, b) => rank(b) - rank(a) || createdAtMs(b) - createdAtMs(a))
    .at(0);
}

/** A worker cannot see who else has the name, so it resolves no name of a limited deployer. */
function localClaims(containers: readonly Listed[]): readonly NamedContainer[] {
  const found = containers.filter(({ Labels }) => Labels?.[confinedLabel] === undefined);
  return [...Map.groupBy(found, ({ Labels }) => Labels?.["com.docker.swarm.service.name"]).values()].map((own) => ({
    containerId: (own.find(({ State }) => State === "running") ?? own[0])?.Id ?? "",
    isLocal: true,
  }));
}

/** Adds the engine's names of the tasks that a `name` filter selects. Of a pattern, only ^ and $ are understood. */
export async function engineNameFilter(values: readonly string[], modules: Modules): Promise<readonly string[]> {
  // Each name is matched as `/name$`, so a leading `^`, `^/` or `^/?` becomes `/`, and a final `$` needs no change.
  const texts = values.map((value) => value.replace(/^\^\/?\??/, "/"));
  const containers = await listTasks(modules);
  const replaced = replacedContainers(containers, viewOf(modules));
  const names = containers.flatMap(({ Id, Labels, Names }) =>
    !replaced.has(Id) && texts.some((text) => `/${composeNameOf(Labels)}$`.includes(text))
      ? (Names?.[0]?.slice(1) ?? Labels?.[taskNameLabel] ?? [])
      : [],
  );
  return [...values, ...names];
}

/** Translates a filter by task ID or name. A container that a later task has reused keeps its first task's labels. */
export async function engineLabelFilter(values: readonly string[], modules: Modules): Promise<readonly string[]> {
  if (!values.some((value) => /^com\.docker\.swarm\.task\.(id|name)=/.test(value))) return values;
  const stale = (await listTasks(modules)).flatMap(({ Names, Labels }) => staleLabelsOf(Names?.[0], Labels));
  // The swap also keeps an earlier task from matching.
  const swapped = new Map(
    stale.flatMap(({ key, stored, current }) => [
      [`${key}=${current}`, `${key}=${stored}`],
      [`${key}=${stored}`, `${key}=${current}`],
    ]),
  );
  return values.map((value) => swapped.get(value) ?? value);
}

/** Replaces a replica's hostname, which scripts take for a short ID, with its container's ID. */
export function engineIdFilter(values: readonly string[], modules: Modules): readonly string[] {
  const view = viewOf(modules);
  return values.map(
    (value) =>
      (view && /^[0-9a-f]{12}$/.test(value) && taskWithId(view, value)?.status?.container?.containerId) || value,
  );
}

/** The IDs of the node's containers that a later one has replaced. */
export async function findReplaced(modules: Modules): Promise<ReadonlySet<string>> {
  return replacedContainers(await listTasks(modules), viewOf(modules));
}

const viewOf = ({ node }: Modules) => (node.control() ?? node.localControl())?.view;

/** Whether the engine's list or inspection has a container of a Compose project that does not run. */
export function mayShowReplaced(text: string): boolean {
  return text.includes(containerNameLabel) && /"(State|Status)":"(exited|created|dead)"/.test(text);
}

/**
 * Changes the engine's list or inspection of containers. In a list, the task's name stays as a second name. A container
 * in `replaced` has only that.
 */
export function withComposeNames(text: string, replaced: ReadonlySet<string> = new Set()): string {
  if (!text.includes(containerNameLabel) || !text.includes(taskNameLabel)) return text;
  const containers = [JSON.parse(text)].flat() as readonly Described[];
  const labels = new Map(
    containers
      .flatMap(({ Names, Name = Names?.[0], Config, Labels = Config?.Labels }) => staleLabelsOf(Name, Labels))
      .map(({ key, stored, current }) => [`"${key}":"${stored}"`, `"${key}":"${current}"`]),
  );
  // The Compose name by the engine's name. A container that was replaced, or that a user has renamed, gets none.
  const names = new Map(
    containers.map(({ Id = "", Names, Name = Names?.[0] ?? "", Config, Labels = Config?.Labels }) => [
      Name.slice(1),
      replaced.has(Id) || slotIn(Name.slice(1)) !== slotIn(Labels?.[taskNameLabel] ?? "")
        ? undefined
        : composeNameOf(Labels),
    ]),
  );
  return text
    .replace(/"com\.docker\.swarm\.task\.\w+":"[\w.-]+"/g, (label) => labels.get(label) ?? label)
    .replaceAll(`"${metadataLabels.hash}":`, `"${composeHashLabel}":`)
    .replace(/("Name":|"Names":\[)"\/([\w.-]+)"/g, (whole, key: string, own: string) => {
      const name = names.get(own);
      return name === undefined ? whole : `${key}${JSON.stringify(`/${name}`)}${key.endsWith("[") ? `,"/${own}"` : ""}`;
    });
}

/**
 * `shop_web.1.TASK_ID` → `shop_web.1.` A task may *adopt* the container of its slot's previous task. It then puts its
 * own ID into the container's name, but cannot change the labels.
 */
const slotIn = (taskName: string): string => taskName.replace(/\.[a-z0-9]{25}$/, ".");

/** The labels that still name the task that created an adopted container. */
function staleLabelsOf(engineName: string | undefined, labels: Labels) {
  const current = engineName?.slice(1) ?? "";
  const stored = labels?.[taskNameLabel] ?? "";
  if (current === stored || slotIn(current) !== slotIn(stored)) return [];
  const idIn = (taskName: string): string => taskName.slice(slotIn(taskName).length);
  return [
    { key: taskNameLabel, stored, current },
    { key: "com.docker.swarm.task.id", stored: idIn(stored), current: idIn(current) },
  ];
}

function composeNameOf(labels: Labels): string | undefined {
  const name = containerNameOf(labels, Number(labels?.[taskNameLabel]?.split(".").at(-2)) || 1);
  // The label is on the containers of a deployer that is limited to some stacks, and holds the stack's name.
  const stack = labels?.[confinedLabel];
  return stack === undefined || startsWithStack(name ?? "", stack) ? name : undefined;
}

export const listTasks = (modules: Modules) => list({ label: [taskNameLabel, containerNameLabel] }, modules);

/** Empty if the engine fails, which the client's own request then reports. */
function list(filters: object, modules: Modules): Promise<readonly Listed[]> {
  const query = new URLSearchParams({ all: "1", filters: JSON.stringify(filters) }).toString();
  return withinEngineLimit(modules, listTimeoutMs, async (signal) => {
    const rows: unknown = JSON.parse(
      (await fetchText(modules.engine, { method: "GET", path: "/containers/json", query, signal })).text,
    );
    return Array.isArray(rows) ? (rows as Listed[]) : [];
  }).catch(() => []);
}
