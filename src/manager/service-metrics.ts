// Offers the task counts, the update state, the convergence status and the notes of each service to Prometheus, and the
// network warnings of each node. Only the leader offers them, so that a sum over all managers counts each once.

import { type Clock, type Collect, type Log, type Metrics, millis } from "../base/index.ts";
import { type Service, UpdateState } from "../gen/skep/v1/objects.ts";
import { dockerConflictsOf } from "../migration/model/index.ts";
import {
  addedNotes,
  isActive,
  isDeferred,
  isUnhealthy,
  keepsUnhealthy,
  networkWarnings,
  nodeName,
} from "../model/index.ts";
import { type LoopModules, type Store, specOf, type View } from "../store/index.ts";
import { countTasks } from "./control/index.ts";
import { convergenceOf } from "./insight/index.ts";

export class ServiceMetrics {
  readonly #view: Store;
  readonly #metrics: Metrics;
  readonly #clock: Clock;
  readonly #log: Log;

  constructor({ store, metrics, clock, log }: Omit<LoopModules, "writer">) {
    this.#view = store;
    this.#metrics = metrics;
    this.#clock = clock;
    this.#log = log;
  }

  /** The series end with the leadership. Each scrape counts again, so nothing runs in between. */
  async run(signal: AbortSignal): Promise<void> {
    const view = this.#view;
    const each =
      (values: (service: Service) => readonly (readonly [number, Readonly<Record<string, string>>?])[]): Collect =>
      () =>
        (signal.aborted ? [] : [...view.table("service").all()]).flatMap((service) =>
          values(service).map(([value, more]) => ({ labels: { ...labelsOf(view, service), ...more }, value })),
        );
    const metrics = this.#metrics;
    // @metric {service, mode} Only the leader exports service metrics.
    metrics.collected(
      "skep_service_tasks_desired",
      "Tasks that a service should run.",
      each((service) => [[countTasks(view, service).desired]]),
    );
    // @metric {service, mode}
    metrics.collected(
      "skep_service_tasks_running",
      "Tasks of a service that run on nodes that are not down.",
      each((service) => [[countTasks(view, service).running]]),
    );
    // @metric {service, mode} Only with the label `skep.unhealthy=keep`.
    metrics.collected(
      "skep_service_tasks_unhealthy",
      "Tasks of a service that stay although they are unhealthy. They do not count as running.",
      each((service) => {
        const tasks = [...view.table("task").by("service", service.id)];
        const count = tasks.filter((task) => isActive(task) && isUnhealthy(task)).length;
        return count > 0 || keepsUnhealthy(specOf(view, service).task?.container) ? [[count]] : [];
      }),
    );
    // @metric {service, mode} Only while the service has such tasks.
    metrics.collected(
      "skep_service_tasks_deferred",
      "Tasks of a service whose replacement waits, because most nodes fell silent. They do not count as running.",
      each((service) => {
        const count = [...view.table("task").by("service", service.id)].filter(isDeferred).length;
        return count > 0 ? [[count]] : [];
      }),
    );
    // @metric {service, mode, state} The state is `none`, `updating`, `paused`, `completed`, `rollback_started`,
    // `rollback_paused` or `rollback_completed`.
    metrics.collected(
      "skep_service_update_state",
      "1 for the state of a service's last update.",
      each(({ updateStatus }) => [[1, { state: updateStateName(updateStatus?.state) }]]),
    );
    // @metric {service, mode, state} The state is `wanted` or `running`.
    metrics.collected(
      "skep_service_canaries",
      "Canaries of a service whose update has not been promoted yet.",
      each(({ updateStatus }) => {
        const canary = updateStatus?.canary;
        return canary ? (["wanted", "running"] as const).map((state) => [canary[state], { state }]) : [];
      }),
    );
    // @metric {service, mode, state, reason} The reason is `none` if all tasks run.
    metrics.collected(
      "skep_service_convergence",
      "1 for the state of a service's convergence, with the reason why tasks do not run.",
      each((service) => {
        const { State, Reason = "none" } = convergenceOf(view, service, this.#clock.now());
        return [[1, { state: State, reason: Reason }]];
      }),
    );
    // @metric {node, node_id} On the leader.
    metrics.collected("skep_node_network_warnings", "Network warnings of a node that has any.", () =>
      (signal.aborted ? [] : [...view.table("node").all()])
        .map((node) => ({ labels: { node: nodeName(node), node_id: node.id }, value: networkWarnings(node).length }))
        .filter(({ value }) => value > 0),
    );
    // @metric {node, node_id} On the leader, for the hosts that [need one](warnings.md#reboots).
    metrics.collected("skep_node_reboot_required_timestamp_seconds", "Since when a host has needed a reboot.", () =>
      (signal.aborted ? [] : [...view.table("node").all()])
        .map((node) => ({
          labels: { node: nodeName(node), node_id: node.id },
          value: millis(node.description?.rebootRequiredSince) / 1000,
        }))
        .filter(({ value }) => value > 0),
    );
    // @metric {node, node_id} On the leader.
    metrics.collected("skep_node_move_conflicts", "Services that Docker's swarm tried to run beside Skep.", () =>
      (signal.aborted ? [] : [...view.table("node").all()])
        .map((node) => ({ labels: { node: nodeName(node), node_id: node.id }, value: dockerConflictsOf(node).length }))
        .filter(({ value }) => value > 0),
    );
    // @metric {service, mode, feature, kind, reason} The kind is `waiting` or `warning`. `service explain` has the
    // text.
    metrics.collected(
      "skep_service_note",
      "1 while a feature waits with a service, or warns about it.",
      each(({ notes }) =>
        notes.flatMap(({ feature, kind, reason }) => (kind === "action" ? [] : [[1, { feature, kind, reason }]])),
      ),
    );
    await this.#followNotes(signal);
  }

  /** Counts and logs each note after its commit. */
  async #followNotes(signal: AbortSignal): Promise<void> {
    const help = "Notes that features wrote: their actions, waits and warnings.";
    const counter = this.#metrics.counter("skep_service_notes_total", help, ["feature", "kind", "reason"]);
    for await (const { changes } of this.#view.watch({ tables: ["service"] }, signal)) {
      for (const { table, previous, row } of changes) {
        if (table !== "service") continue;
        for (const { feature, kind, reason, message } of addedNotes(previous, row)) {
          counter.add(1, { feature, kind, reason });
          const fields = { service: row?.name, feature, reason, note: message };
          // @log `skep service explain` has the details.
          if (kind === "warning") this.#log.warn("a service has a new warning", fields);
          else this.#log.info("a service has a new note", fields);
        }
      }
    }
  }
}

/** A service's metric labels. The mode has the words of `service ls`: `replicatedJob` becomes `replicated-job`. */
function labelsOf(view: View, service: Service): Readonly<Record<string, string>> {
  return { service: service.name, mode: (specOf(view, service).mode?.$case ?? "replicated").replace("Job", "-job") };
}

/** The words of Docker's `UpdateStatus.State`. */
function updateStateName(state: UpdateState | undefined): string {
  const name = state ? Object.entries(UpdateState).find(([, value]) => value === state)?.[0] : undefined;
  return name?.toLowerCase() ?? "none";
}
