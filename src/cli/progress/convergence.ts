// Asks the leader for the convergence status of services, again and again, and keeps the time of their last progress.
import {
  type Convergence,
  evaluateConvergence,
  type Node,
  type Service,
  stackLabel,
  type Task,
  type TaskFacts,
} from "../../docker/index.ts";
import { type Client, filtersParam } from "../client.ts";
import type { CommandContext } from "../command.ts";
import { isNotFound } from "../errors.ts";
import type { Io } from "../io.ts";
import { parseTimeMs } from "../words.ts";

type Selection = { readonly service: string } | { readonly stack: string };

export class ConvergencePoller {
  readonly #selection: Selection;
  readonly #client: Client;
  readonly #io: Io;
  readonly #progressAtMs = new Map<string, number>();
  /** The services whose task had to outlive its failed predecessors, and when it failed too. */
  readonly #failedAgainAtMs = new Map<string, number | undefined>();
  /** Only for Docker's own swarm: when each state was first seen, and the first task of each slot. */
  readonly #seenAtMs = new Map<string, number>();
  readonly #firstTasks = new Map<string, string>();

  constructor(selection: Selection, { client, io }: CommandContext) {
    this.#selection = selection;
    this.#client = client;
    this.#io = io;
  }

  /**
   * The convergence statuses by service id. `IdleMs` counts at most from the first poll, so each command gets the whole
   * limit.
   */
  async poll(signal = new AbortController().signal): Promise<ReadonlyMap<string, Convergence>> {
    const convergences = await this.#client
      .get<readonly Convergence[]>("/skep/v1/convergence", { query: this.#selection, signal })
      .catch((error: unknown) => {
        if (!isNotFound(error)) throw error;
        return this.#evaluateLocally(signal);
      });
    const nowMs = this.#io.monotonic();
    return new Map(
      convergences.map((convergence) => {
        const atMs = Math.max(this.#progressAtMs.get(convergence.ID) ?? nowMs, nowMs - convergence.IdleMs);
        this.#progressAtMs.set(convergence.ID, atMs);
        return [convergence.ID, { ...this.#repeatedFailure(convergence, nowMs), ...convergence, IdleMs: nowMs - atMs }];
      }),
    );
  }

  /**
   * Detects a crash loop that began before this command. The task gets one more try: a service counts as looping only
   * once the command has seen it being verified, with a `Reason` left from earlier failures, and then restarting again.
   */
  #repeatedFailure({ ID, State, Reason }: Convergence, nowMs: number): Pick<Convergence, "CrashLoop"> {
    const times = this.#failedAgainAtMs;
    if (Reason === undefined) times.delete(ID);
    else if (State === "verifying") times.set(ID, undefined);
    else if (Reason === "restarting" && times.has(ID)) {
      const atMs = times.get(ID) ?? nowMs;
      times.set(ID, atMs);
      return { CrashLoop: { FailedAgoMs: nowMs - atMs } };
    }
    return {};
  }

  /**
   * Evaluates the services from Docker's lists, because Docker's own swarm (SKEP_ALLOW_ENGINE) gives no convergence
   * status. The tasks are read first: after a rollback the old tasks are up to date, and the service must show that
   * rollback.
   */
  async #evaluateLocally(signal: AbortSignal): Promise<readonly Convergence[]> {
    const client = this.#client;
    const selection = this.#selection;
    const filter =
      "stack" in selection ? { label: [`${stackLabel}=${selection.stack}`] } : { service: [selection.service] };
    const filters = filtersParam({ ...filter, "_up-to-date": ["true"] });
    const tasks = await client.get<readonly Task[]>("/tasks", { query: { filters }, signal });
    const services = await ("stack" in selection
      ? client.get<Service[]>("/services", { query: { filters: filtersParam(filter), status: true }, signal })
      : client.get<Service>(`/services/${selection.service}`, { query: { insertDefaults: false }, signal }));
    const nodes = new Map((await client.get<Node[]>("/nodes", { signal })).map((node) => [node.ID, node]));
    const nowMs = this.#io.monotonic();
    return [services].flat().map(({ ID: id, Spec: spec, UpdateStatus: update, Version, JobStatus, ServiceStatus }) => {
      const change = `${id} ${update?.StartedAt ?? Version.Index}`;
      const preceding = new Map<TaskFacts["slot"], Task>();
      const own = tasks
        .filter((task) => task.ServiceID === id && task.JobIteration?.Index === JobStatus?.JobIteration.Index)
        .sort((a, b) => parseTimeMs(a.CreatedAt) - parseTimeMs(b.CreatedAt))
        .map((task) => {
          const slot = (spec.Mode.Global ?? spec.Mode.GlobalJob) ? (task.NodeID ?? "") : (task.Slot ?? 0);
          const before = preceding.get(slot)?.Status.State;
          preceding.set(slot, task);
          // With a short history, the preceding task may be deleted before a poll sees its end.
          const isRetry = before
            ? ["failed", "rejected", "complete"].includes(before)
            : this.#firstTasks.getOrInsertComputed(`${change} ${slot}`, () => task.ID) !== task.ID;
          return { ...this.#taskFacts(task, nodes.get(task.NodeID ?? ""), nowMs), slot, isRetry };
        });
      const nodeCount = (ServiceStatus?.DesiredTasks ?? 0) + (ServiceStatus?.CompletedTasks ?? 0);
      const changedAtMs = this.#seenAtMs.getOrInsertComputed(change, () => nowMs);
      return evaluateConvergence({ id, spec, update, changedAtMs, nodeCount, tasks: own }, nowMs);
    });
  }

  /** Converts a task. The times come from this machine's clock, because the swarm's clocks may differ from it. */
  #taskFacts(task: Task, node: Node | undefined, nowMs: number): Omit<TaskFacts, "slot" | "isRetry"> {
    const { ID, Status } = task;
    return {
      node: node?.Description.Hostname,
      isNodeDown: node?.Status.State === "down",
      state: Status.State,
      desired: task.DesiredState,
      createdAtMs: parseTimeMs(task.CreatedAt),
      sinceMs: this.#seenAtMs.getOrInsertComputed(`${ID} ${Status.State}`, () => nowMs),
      error: Status.Err,
      waitMessage: task.Wait?.Reason,
      waitCause: undefined,
    };
  }
}
