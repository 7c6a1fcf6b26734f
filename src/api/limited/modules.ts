// The modules of the API as a limited credential reads them. Whatever is not listed here is absent or refused, so a new
// part of the leader stays closed to such a credential until it gets a line.

import { SwarmError } from "../../base/index.ts";
import type { SystemStatus, Usage } from "../../docker/index.ts";
import type { Credential } from "../../gen/skep/v1/access.ts";
import {
  type Control,
  findService,
  limitedView,
  Sight,
  type View,
  withoutForeignNames,
  withPreviews,
} from "../../manager/control/index.ts";
import { permissionDenied, stackIn, viewerRights } from "../../model/index.ts";
import type { SharedState } from "../call.ts";
import type { SwarmEvent } from "../events/swarm.ts";
import type { ApiModules, Insight, LeaderParts, SwarmNode } from "../modules.ts";
import { viewWithPublicErrors } from "../redact/sight.ts";
import { RowJsonCache } from "../rows.ts";
import { limitedEngine } from "./engine.ts";

export class LimitedSwarm {
  readonly shared: SharedState;
  /** `#sight` tells which objects the credential may see, and `#view` is the store with only those objects. */
  readonly #sight: Sight;
  readonly #view: View;
  /** The limited control API by the *whole*, unrestricted one. `#wholes` is the reverse. */
  readonly #controls = new WeakMap<Control, Control>();
  readonly #wholes = new WeakMap<Control, Control>();

  constructor(shared: SharedState, whole: View, credential: Credential) {
    this.#sight = new Sight(whole, credential);
    this.#view = limitedView(whole, credential);
    this.shared = {
      ...shared,
      isLimited: true,
      modules: this.#modules(shared.modules),
      rows: new RowJsonCache(),
      redactedRows: new RowJsonCache(true),
      eventsOf: (control) => ({
        read: (signal) => this.#ownEvents(shared.eventsOf(this.#wholes.get(control) ?? control).read(signal)),
      }),
    };
  }

  controlFor(whole: Control): Control {
    const control = this.#controls.getOrInsertComputed(whole, () => whole.readingOnly(this.#view));
    this.#wholes.set(control, whole);
    return control;
  }

  /** Hides the names of other stacks' objects in a response. A name that the request itself has `sent` stays. */
  hideOthers(text: string, sent = (): string => ""): string {
    return withoutForeignNames(text, this.#sight.view, this.#view, sent);
  }

  #modules(modules: ApiModules): ApiModules {
    const { node } = modules;
    const limit = (control: Control | undefined) => control && this.controlFor(control);
    const limitedNode = allowing<SwarmNode>(
      node,
      ["state", "leader", "onLeaderChange", "quorum", "stateAgeMs", "readIndex", "tooOldManagers", "lastPause"],
      {
        control: () => limit(node.control()),
        localControl: () => limit(node.localControl()),
        leading: () => {
          const parts = node.leading();
          return parts && limitedParts(parts, this.#sight, this.#view);
        },
      },
    );
    return allowing<ApiModules>(modules, ["clock", "log", "metrics", "newId", "engineSlackMs"], {
      node: limitedNode,
      engine: limitedEngine(modules.engine, this.#sight, this.#view),
      status: async () => hostsOnly(await modules.status()),
      insight: async () => this.#insight(await modules.insight()),
    });
  }

  /**
   * The functions that explain and plan read only the view that they get. But where a task fits depends on the load of
   * all stacks. So two of them get the whole store, and the names of others are hidden in their results.
   */
  #insight(insight: Insight): Insight {
    const { view: whole, credential } = this.#sight;
    const hidden = <T>(value: T): T => JSON.parse(this.hideOthers(JSON.stringify(value))) as T;
    const withLoad = (): View =>
      viewWithPublicErrors({
        rights: withPreviews(whole, credential.rights ?? viewerRights),
        control: { view: whole },
      });
    return {
      ...insight,
      explain: (view, service, nowMs) => hidden(insight.explain(withLoad(), findService(view, service).id, nowMs)),
      planRebalance: async (_, ids, nowMs) => hidden(await insight.planRebalance(withLoad(), ids, nowMs)),
      planNode: () => Promise.reject(needsAllStacks()),
    };
  }

  async *#ownEvents(events: AsyncIterable<SwarmEvent>): AsyncGenerator<SwarmEvent, void, void> {
    for await (const event of events) {
      const { type, action, id, stack, attributes } = event;
      // A node is also updated when the ports or networks of any stack change. Such an event has no attribute but the
      // node's name, and is left out.
      const isOfHost = type === "node" && (action !== "update" || Object.keys(attributes).length > 1);
      if (isOfHost || this.#sight.hasStack(stack) || (type === "volume" && this.#sight.hasVolume(id))) yield event;
    }
  }
}

/** The members of `whole` that are `passed`, and the `replaced` ones. A call of any other member is refused. */
function allowing<T extends object>(whole: T, passed: readonly (keyof T)[], replaced: Partial<T> = {}): T {
  const refuse = (): never => {
    throw needsAllStacks();
  };
  return new Proxy({} as T, {
    has: (_, key) => whole[key as keyof T] !== undefined,
    get(_, key) {
      const name = key as keyof T;
      if (Object.hasOwn(replaced, name)) return replaced[name];
      const member = whole[name];
      if (!passed.includes(name)) return typeof member === "function" ? refuse : undefined;
      return typeof member === "function" ? member.bind(whole) : member;
    },
  });
}

export function needsAllStacks(): SwarmError {
  return permissionDenied("this request needs a credential for all stacks", "outside-stacks");
}

/** A part that is `passed` takes only ids that its caller has found in the limited view. */
function limitedParts(parts: Partial<LeaderParts>, sight: Sight, view: View): Partial<LeaderParts> {
  const { volumes, backups, standbys, mover, logs, usage, pastUsage, monthlyUsage } = parts;
  return allowing(parts, ["accessLogs", "nodePaths"], {
    ...(backups && { backups: allowing(backups, ["progressOf"]) }),
    ...(standbys && { standbys: allowing(standbys, ["ofVolume"]) }),
    ...(volumes && {
      volumes: allowing(volumes, [], {
        list: async (query) =>
          (await volumes.list(query)).map((answer) => {
            const copies = answer.copies?.filter(({ name, labels }) => sight.hasVolume(name, stackIn(labels)));
            return copies ? { node: answer.node, copies } : answer;
          }),
      }),
    }),
    ...(mover && {
      mover: allowing(mover, ["progressOf"], {
        describe(name) {
          if (!view.table("volume").get(name)) throw new SwarmError("NotFound", `volume ${name} has no home`);
          const found = mover.describe(name);
          const volumes = found.volumes.filter(({ id }) => sight.hasVolume(id));
          return { ...found, volumes, services: found.services.filter(({ id }) => sight.hasService(id)) };
        },
      }),
    }),
    ...(logs && {
      logs: allowing(logs, ["subscribe"], {
        deletedTasks: {
          get: (id) => [logs.deletedTasks?.get(id)].find((task) => sight.hasService(task?.serviceId ?? "")),
        },
      }),
    }),
    ...(usage && {
      usage: allowing(usage, ["history"], { current: (filter) => ownUsage(usage.current(filter), view) }),
    }),
    ...(monthlyUsage && {
      monthlyUsage: { read: (query) => monthlyUsage.read({ ...query, isVisible: (stack) => sight.hasStack(stack) }) },
    }),
    ...(pastUsage && {
      pastUsage: allowing(pastUsage, ["gaps", "node", "service", "requests"], {
        keys: async (kind) =>
          (await pastUsage.keys(kind)).filter((key) => kind === "node" || sight.hasServiceNamed(key)),
      }),
    }),
  });
}

/** A node's sum counts only the credential's tasks. The host's load and disks stay. */
function ownUsage({ Services, Tasks, Hosts, Disks }: Usage, view: View): Usage {
  const tasks = Object.entries(Tasks).filter(([id]) => view.table("task").get(id));
  const nodes = Map.groupBy(tasks, ([id]) => view.table("task").get(id)?.nodeId ?? "");
  const sumOf = (own: typeof tasks) => {
    const sum = (figure: keyof (typeof Tasks)[string]) => own.reduce((total, [, each]) => total + each[figure], 0);
    return {
      NanoCPUs: sum("NanoCPUs"),
      MemoryBytes: sum("MemoryBytes"),
      RxBytesPerSecond: sum("RxBytesPerSecond"),
      TxBytesPerSecond: sum("TxBytesPerSecond"),
      Tasks: own.length,
    };
  };
  return {
    Nodes: Object.fromEntries([...nodes].map(([id, own]) => [id, sumOf(own)])),
    Services: Object.fromEntries(Object.entries(Services).filter(([id]) => view.table("service").get(id))),
    Tasks: Object.fromEntries(tasks),
    ...(Hosts && { Hosts }),
    ...(Disks && { Disks }),
  };
}

/** The other sections count and name the objects of all stacks. The route adds the credential's problems. */
function hostsOnly({ Swarm, Node }: SystemStatus): SystemStatus {
  const { NodeID, Hostname, Version, IsManager, IsWorker, IsConnected, State, Engine } = Node;
  const own = { Hostname, Version, IsManager, IsWorker, State, Engine };
  return {
    ...(Swarm && { Swarm }),
    Node: { ...own, ...(NodeID !== undefined && { NodeID }), ...(IsConnected !== undefined && { IsConnected }) },
    Warnings: [],
  };
}
