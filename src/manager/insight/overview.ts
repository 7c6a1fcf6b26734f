// Finds the rows of the overview that changed since one reader last asked. Stored rows never change, so their identity
// is compared. A slow reader skips states and needs no queue.

import {
  encodeStackState,
  type OverviewChange,
  type Problem,
  type ProblemSeverity,
  type ServiceOverview,
  type StackState,
  stateOfHome,
  type VolumeOverview,
  type VolumeRecord,
  type WithSeverity,
} from "../../docker/index.ts";
import type { Network, Node, Service, Task } from "../../gen/skep/v1/objects.ts";
import type { Release, StackRecord } from "../../gen/skep/v1/releases.ts";
import { declaredRulesOf, deepEqual, stackOf } from "../../model/index.ts";
import { nameKey, specOf } from "../../store/index.ts";
import { type Control, stackStates } from "../control/index.ts";
import { backupsOnBoard } from "./backups/backups.ts";
import { networkOverview, nodeOverview, serviceOverview, taskOverview } from "./overview-rows.ts";
import { volumeRecords } from "./volumes/data.ts";

/** An explanation also depends on the time and on other services. It is made again after this time. */
const explainAgainMs = 5_000;

export class Overview {
  readonly #control: Pick<Control, "view" | "managerStatuses">;
  readonly #nodes = new Map<string, Node>();
  readonly #services = new Map<string, Service>();
  readonly #tasks = new Map<string, Task>();
  readonly #networks = new Map<string, Network>();
  readonly #stacks = new Map<string, StackRecord>();
  readonly #releases = new Map<string, Release>();
  #stackStates: ReadonlyMap<string | undefined, StackState> = new Map();
  #volumes: ReadonlyMap<string, VolumeOverview> = new Map();
  /** When each service that changes with time was last explained. */
  readonly #explainedAtMs = new Map<string, number>();
  readonly #listProblems: (nowMs: number) => readonly Problem[];
  #list: readonly Problem[] = [];
  /** The severity of each object's worst problem, by `objectKey`. */
  #severities: ReadonlyMap<string, ProblemSeverity> = new Map();
  #version = -1;
  #managers = "";

  constructor(control: Pick<Control, "view" | "managerStatuses">, listProblems: (nowMs: number) => readonly Problem[]) {
    this.#control = control;
    this.#listProblems = listProblems;
  }

  /** Yields the changed rows; the first call yields all. A change during the iteration is left to the next call. */
  *changes(nowMs: number): Generator<OverviewChange, void> {
    const { view, managerStatuses } = this.#control;
    const managers = managerStatuses.all();
    const managersText = JSON.stringify([...managers]);
    // Any change in the managers' statuses makes all nodes count as changed.
    const nodeIds = new Set(managersText === this.#managers ? [] : this.#nodes.keys());
    this.#managers = managersText;
    const serviceIds = new Set<string>();
    for (const [id, atMs] of this.#explainedAtMs) if (Math.abs(nowMs - atMs) >= explainAgainMs) serviceIds.add(id);
    const volumeIds = new Set<string>();
    yield* this.#problemChanges(nowMs, { node: nodeIds, service: serviceIds, volume: volumeIds });
    if (view.version !== this.#version) yield* this.#storedChanges(nodeIds, serviceIds);
    else if (volumeIds.size > 0) yield* this.#volumeChanges(serviceIds);

    for (const ID of nodeIds) {
      const node = this.#nodes.get(ID);
      yield { Table: "nodes", ID, Row: node && this.#withSeverity("node", nodeOverview(view, node, managers.get(ID))) };
    }
    for (const ID of serviceIds) {
      const service = view.table("service").get(ID);
      const row = service && this.#withSeverity("service", serviceOverview(view, service, nowMs));
      const StackState = this.#stackStates.get(row?.Stack);
      const Row = row && StackState ? { ...row, StackState } : row;
      // Explain the service again later if its explanation depends on the time, or if it has affinity rules, which the
      // tasks of another service can break.
      if (service && Row && (changesWithTime(Row.Explanation) || declaredRulesOf(specOf(view, service)).length > 0))
        this.#explainedAtMs.set(ID, nowMs);
      else this.#explainedAtMs.delete(ID);
      yield { Table: "services", ID, Row };
    }
  }

  /** Gives the changed problems. Adds the objects of those problems to the sets. */
  *#problemChanges(nowMs: number, changed: Readonly<Record<string, Set<string>>>): Generator<OverviewChange, void> {
    const list = this.#listProblems(nowMs);
    if (list === this.#list) return;
    const ended = new Map(this.#list.map((problem) => [problem.ID, problem]));
    this.#list = list;
    // Failures come first in the list, so they are set last.
    this.#severities = new Map(
      list.toReversed().map(({ Object: { Type, ID }, Severity }) => [objectKey(Type, ID), Severity]),
    );
    for (const Row of list) {
      const old = ended.get(Row.ID);
      ended.delete(Row.ID);
      if (deepEqual(old, Row)) continue;
      changed[Row.Object.Type]?.add(Row.Object.ID);
      yield { Table: "problems", ID: Row.ID, Row };
    }
    for (const { ID, Object: object } of ended.values()) {
      changed[object.Type]?.add(object.ID);
      yield { Table: "problems", ID, Row: undefined };
    }
  }

  #withSeverity<Row extends { readonly ID: string }>(type: string, row: Row): Row & Required<WithSeverity> {
    return { ...row, Severity: this.#severities.get(objectKey(type, row.ID)) ?? "none" };
  }

  /** Gives the changed tasks and networks. Adds the nodes and services that the changes affect to the sets. */
  *#storedChanges(nodeIds: Set<string>, serviceIds: Set<string>): Generator<OverviewChange, void> {
    const { view } = this.#control;
    this.#version = view.version;
    const nodes = catchUp(this.#nodes, view.table("node"));
    const services = catchUp(this.#services, view.table("service"));
    const tasks = catchUp(this.#tasks, view.table("task"));
    const networks = catchUp(this.#networks, view.table("network"));
    for (const { id } of services) serviceIds.add(id);
    const others = [...catchUp(this.#stacks, view.table("stack")), ...catchUp(this.#releases, view.table("release"))];
    if (services.length + others.length > 0) this.#readStackStates(serviceIds);
    for (const { id } of nodes) nodeIds.add(id);
    // The state of a node decides which tasks count as running, and where tasks could go.
    if (nodes.length > 0) for (const id of this.#services.keys()) serviceIds.add(id);
    for (const task of tasks) {
      serviceIds.add(task.serviceId);
      if (task.nodeId !== "") nodeIds.add(task.nodeId);
      yield { Table: "tasks", ID: task.id, Row: this.#tasks.has(task.id) ? taskOverview(task) : undefined };
    }
    for (const network of networks) {
      const Row = this.#networks.has(network.id) ? networkOverview(network) : undefined;
      yield { Table: "networks", ID: network.id, Row };
    }
    yield* this.#volumeChanges(serviceIds);
  }

  /** Adds the services of each stack whose state has changed to the set. */
  #readStackStates(serviceIds: Set<string>): void {
    const { view } = this.#control;
    const before = this.#stackStates;
    this.#stackStates = new Map(stackStates(view).map((each) => [each.name, encodeStackState(each)]));
    if (before.size + this.#stackStates.size === 0) return;
    for (const service of view.table("service").all()) {
      const stack = stackOf(specOf(view, service));
      if (!deepEqual(before.get(stack), this.#stackStates.get(stack))) serviceIds.add(service.id);
    }
  }

  /** Yields changed volumes. A volume's row also depends on nodes and services, so all rows are made and compared. */
  *#volumeChanges(serviceIds: Set<string>): Generator<OverviewChange, void> {
    const { view } = this.#control;
    const before = this.#volumes;
    const backups = backupsOnBoard(view);
    // A volume that the table `volume` lacks is listed only while it has a problem, so it is always a warning.
    const stateFor = (each: VolumeRecord) => (view.table("volume").get(each.Name) ? stateOfHome(each) : "warning");
    this.#volumes = new Map(
      volumeRecords(view).map((each) => [
        each.Name,
        this.#withSeverity("volume", { ...each, ID: each.Name, State: stateFor(each), ...backups(each.Name) }),
      ]),
    );
    for (const ID of new Set([...before.keys(), ...this.#volumes.keys()])) {
      const old = before.get(ID);
      const Row = this.#volumes.get(ID);
      if (deepEqual(old, Row)) continue;
      for (const name of (Row ?? old)?.Services ?? [])
        for (const { id } of view.table("service").by("name", nameKey(name))) serviceIds.add(id);
      yield { Table: "volumes", ID, Row };
    }
  }
}

function objectKey(type: string, id: string): string {
  return `${type} ${id}`;
}

function changesWithTime({ Verdict, Waits, Failures }: ServiceOverview["Explanation"]): boolean {
  return Verdict?.State !== "converged" || Waits.length + Failures.length > 0;
}

/** Makes `known` equal to the table. Returns the rows that were added, replaced or deleted. */
function catchUp<Row extends { readonly id: string }>(
  known: Map<string, Row>,
  table: { readonly size: number; all(): Iterable<Row>; get(id: string): Row | undefined },
): readonly Row[] {
  const changed: Row[] = [];
  for (const row of table.all()) {
    if (known.get(row.id) === row) continue;
    known.set(row.id, row);
    changed.push(row);
  }
  for (const row of known.values()) {
    if (known.size === table.size) break;
    if (table.get(row.id) !== undefined) continue;
    known.delete(row.id);
    changed.push(row);
  }
  return changed;
}
