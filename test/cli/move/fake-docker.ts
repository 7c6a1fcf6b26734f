// Docker's swarm mode on a virtual clock, as far as a move sees it. Like the real one, it forgets the node of a parked
// slot, waits 2 s before it stops a task, and runs a job again after any update.
import type { Clock } from "../../../src/base/index.js";
import type { HttpRequest, HttpResponse } from "../../../src/cli/index.js";
import { answer } from "../support/world.js";

// Docker's JSON is read and written freely here.
// oxlint-disable-next-line typescript/no-explicit-any
type Json = any;

const tickMs = 100;
const startMs = 300;
const stopDelayMs = 2000;

export class FakeDocker {
  readonly nodes: Json[];
  readonly services: Json[] = [];
  readonly networks: Json[] = [];
  tasks: Json[] = [];
  /** How long a container needs to end after its signal. */
  exitMs = 200;
  /** The names of the services whose tasks never start. */
  readonly broken = new Set<string>();
  /** The hosts that have no room for a replica. */
  readonly full = new Set<string>();
  /** The number of tasks that each service has started. */
  readonly starts = new Map<string, number>();
  readonly #clock: Clock;
  #serial = 0;
  #turn = 0;

  constructor(hostnames: readonly string[], clock: Clock, afterTick: () => void) {
    this.#clock = clock;
    this.nodes = hostnames.map((Hostname, at) => ({
      ID: this.#newId("node"),
      Version: { Index: 1 },
      Spec: { Role: at === 0 ? "manager" : "worker", Availability: "active", Labels: {} },
      Description: { Hostname, Platform: { OS: "linux" }, Engine: { EngineVersion: "28.5.0" } },
      Status: { State: "ready", Addr: `192.168.0.${at + 1}` },
      ...(at === 0 && { ManagerStatus: { Leader: true, Reachability: "reachable", Addr: "192.168.0.1:2377" } }),
    }));
    const tick = (): void => {
      this.#tick();
      afterTick();
      clock.after(tickMs, tick);
    };
    tick();
  }

  addNetwork(Name: string): string {
    const Id = this.#newId("net");
    const IPAM = { Driver: "default", Config: [{ Subnet: `10.0.${this.networks.length + 1}.0/24` }] };
    this.networks.push({ Id, Name, Scope: "swarm", Driver: "overlay", IPAM, Options: {}, Labels: {} });
    return Id;
  }

  addService(Spec: Json): void {
    const Endpoint = { Ports: Spec.EndpointSpec?.Ports ?? [] };
    const job = Spec.Mode.ReplicatedJob && { JobStatus: { JobIteration: { Index: 1 } } };
    this.services.push({ ID: this.#newId("svc"), Version: { Index: 1 }, Spec, Endpoint, ...job });
  }

  service(name: string): Json {
    return this.services.find(({ Spec }) => Spec.Name === name);
  }

  update(name: string, Spec: Json): void {
    const service = this.service(name);
    Object.assign(service, { PreviousSpec: service.Spec, Spec, Version: { Index: service.Version.Index + 1 } });
    if (service.JobStatus) service.JobStatus = { JobIteration: { Index: service.Version.Index } };
  }

  /** The containers that run, also those that are stopping. */
  running(name: string): { readonly slot: number; readonly host: string }[] {
    return this.tasks
      .filter((task) => task.ServiceID === this.service(name)?.ID && this.#hasContainer(task))
      .map((task) => ({ slot: task.Slot, host: this.nodes.find(({ ID }) => ID === task.NodeID).Description.Hostname }))
      .sort((a, b) => a.slot - b.slot);
  }

  /** The API of the engine on `node`. */
  handle(node: Json, { method, path: url, body }: HttpRequest): HttpResponse {
    const { pathname, searchParams } = new URL(url.replace(/^\/v[\d.]+/, ""), "http://engine");
    const [, kind = "", id, verb] = pathname.split("/");
    const filters = JSON.parse(searchParams.get("filters") ?? "{}");
    if (kind === "_ping") return answer(200, undefined, { "api-version": "1.47" });
    if (kind === "info") return answer(200, { Swarm: this.#swarmInfo(node) });
    if (kind === "containers" && id === "json") {
      const own = this.tasks.filter((task) => task.NodeID === node.ID && this.#hasContainer(task));
      return answer(200, filters.label ? [] : own.map(({ ID }) => ({ Id: ID })));
    }
    if (kind === "containers" && verb === "json") return answer(200, { Config: {} });
    if (kind === "containers" && verb === "kill") {
      const task = this.tasks.find(({ ID }) => ID === id);
      if (task) task.signalledAtMs ??= this.#clock.monotonic();
      return answer(204, undefined);
    }
    const rows: Json[] =
      { nodes: this.nodes, services: this.services, networks: this.networks, tasks: this.tasks }[kind] ?? [];
    if (id === undefined) {
      const isAsked = (row: Json) =>
        Object.keys(filters.label ?? {}).every((key) => row.Spec?.Labels?.[key] !== undefined) &&
        (!filters.id || filters.id[row.ID]) &&
        (!filters.service || filters.service[row.ServiceID] || filters.service[row.name]);
      return answer(200, rows.filter(isAsked));
    }
    const row = rows.find((each) => (each.ID ?? each.Id) === id);
    if (row === undefined) return answer(404, { message: `${kind} ${id} not found` });
    if (method === "GET") return answer(200, row);
    if (Number(searchParams.get("version")) !== row.Version.Index)
      return answer(500, { message: "rpc error: code = Unknown desc = update out of sequence" });
    const Spec = JSON.parse(body ?? "");
    if (kind === "services") this.update(row.Spec.Name, Spec);
    else Object.assign(row, { Spec, Version: { Index: row.Version.Index + 1 } });
    return answer(200, {});
  }

  #swarmInfo(node: Json): Json {
    const Spec = {
      Name: "default",
      Orchestration: {},
      Raft: {},
      Dispatcher: {},
      CAConfig: {},
      TaskDefaults: {},
      EncryptionConfig: {},
    };
    const Cluster = { ID: "dockercluster", Spec, DataPathPort: 4789, DefaultAddrPool: ["10.0.0.0/8"], SubnetSize: 24 };
    const isManager = node.Spec.Role === "manager";
    return { NodeID: node.ID, LocalNodeState: "active", ControlAvailable: isManager, ...(isManager && { Cluster }) };
  }

  #tick(): void {
    const nowMs = this.#clock.monotonic();
    for (const service of this.services) this.#orchestrate(service, nowMs);
    for (const task of this.tasks) {
      const { Spec } = this.services.find(({ ID }) => ID === task.ServiceID) ?? {};
      if (task.DesiredState === "remove" || Spec === undefined) {
        task.DesiredState = "remove";
        task.removedAtMs ??= nowMs;
        if (nowMs >= task.removedAtMs + stopDelayMs) task.signalledAtMs ??= nowMs;
      } else if (!task.NodeID) {
        const fitting = this.nodes.filter(
          (node) =>
            node.Spec.Availability === "active" && fits(Spec, node) && !this.full.has(node.Description.Hostname),
        );
        Object.assign(task, { NodeID: fitting[this.#turn++ % fitting.length]?.ID, assignedAtMs: nowMs });
      } else if (
        task.Status.State === "pending" &&
        nowMs >= task.assignedAtMs + startMs &&
        !this.broken.has(Spec.Name)
      ) {
        task.Status = { State: task.JobIteration ? "complete" : "running", ContainerStatus: { ContainerID: task.ID } };
        this.starts.set(Spec.Name, (this.starts.get(Spec.Name) ?? 0) + 1);
      }
    }
    const isGone = (task: Json) =>
      task.Status.State === "running"
        ? nowMs >= task.removedAtMs + stopDelayMs && !this.#hasContainer(task)
        : task.DesiredState === "remove";
    this.tasks = this.tasks.filter((task) => !isGone(task));
  }

  #orchestrate({ ID, Spec, JobStatus }: Json, nowMs: number): void {
    const wanted = this.tasks.filter((task) => task.ServiceID === ID && task.DesiredState !== "remove");
    const add = (place: Json): void => {
      const CreatedAt = new Date(this.#clock.now()).toISOString();
      const task = { ID: this.#newId("task"), ServiceID: ID, name: Spec.Name, CreatedAt, DesiredState: "running" };
      this.tasks.push({
        ...task,
        Status: { State: "pending" },
        assignedAtMs: nowMs,
        Spec: Spec.TaskTemplate,
        ...place,
      });
    };
    if (JobStatus) {
      if (!wanted.some((task) => task.JobIteration.Index === JobStatus.JobIteration.Index)) add(JobStatus);
      return;
    }
    const replicas = Spec.Mode.Replicated?.Replicas;
    for (const task of wanted) {
      const node = this.nodes.find((each) => each.ID === task.NodeID);
      const isOusted = node && (node.Spec.Availability === "drain" || !fits(Spec, node));
      if (isOusted || task.Slot > replicas) task.DesiredState = "remove";
    }
    for (let Slot = 1; Slot <= replicas; Slot++) if (!wanted.some((task) => task.Slot === Slot)) add({ Slot });
    for (const node of Spec.Mode.Global ? this.nodes : []) {
      const isDue = node.Spec.Availability === "active" && fits(Spec, node);
      if (isDue && !wanted.some((task) => task.NodeID === node.ID)) add({ NodeID: node.ID });
    }
  }

  #hasContainer(task: Json): boolean {
    return task.Status.State === "running" && !(this.#clock.monotonic() >= task.signalledAtMs + this.exitMs);
  }

  #newId(kind: string): string {
    return `${kind}${++this.#serial}x`.padEnd(25, "0");
  }
}

function fits(spec: Json, node: Json): boolean {
  const constraints: string[] = spec.TaskTemplate.Placement?.Constraints ?? [];
  return constraints.every((each) => !each.startsWith("node.id==") || each === `node.id==${node.ID}`);
}
