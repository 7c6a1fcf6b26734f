// Offers the task counts, the update state and the verdict of each service to Prometheus, and the network warnings of
// each node. Only the leader offers them, so that a sum over all managers counts each once.

import { type Clock, type Collect, type Metrics, Wake } from "../base/index.js";
import { type Service, UpdateState } from "../gen/skep/v1/objects.js";
import { networkWarnings, nodeName } from "../model/index.js";
import { specOf, type View } from "../store/index.js";
import { countTasks } from "./control/index.js";
import { convergenceOf } from "./insight/index.js";

export class ServiceMetrics {
  readonly #view: View;
  readonly #metrics: Metrics;
  readonly #clock: Clock;

  constructor({ store, metrics, clock }: { readonly store: View; readonly metrics: Metrics; readonly clock: Clock }) {
    this.#view = store;
    this.#metrics = metrics;
    this.#clock = clock;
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
    metrics.collected(
      "skep_service_tasks_desired",
      "Tasks that a service should run.",
      each((service) => [[countTasks(view, service).desired]]),
    );
    metrics.collected(
      "skep_service_tasks_running",
      "Tasks of a service that run on nodes that are not down.",
      each((service) => [[countTasks(view, service).running]]),
    );
    metrics.collected(
      "skep_service_update_state",
      "1 for the state of a service's last update.",
      each(({ updateStatus }) => [[1, { state: updateStateName(updateStatus?.state) }]]),
    );
    metrics.collected(
      "skep_service_convergence",
      "1 for the state of a service's convergence, with the reason why tasks do not run.",
      each((service) => {
        const { State, Reason = "none" } = convergenceOf(view, service, this.#clock.now());
        return [[1, { state: State, reason: Reason }]];
      }),
    );
    metrics.collected("skep_node_network_warnings", "Network warnings of a node that has any.", () =>
      (signal.aborted ? [] : [...view.table("node").all()])
        .map((node) => ({ labels: { node: nodeName(node), node_id: node.id }, value: networkWarnings(node).length }))
        .filter(({ value }) => value > 0),
    );
    await new Wake().wait(signal);
  }
}

/** The mode has the words of `service ls`: `replicatedJob` becomes `replicated-job`. */
function labelsOf(view: View, service: Service): Readonly<Record<string, string>> {
  return { service: service.name, mode: (specOf(view, service).mode?.$case ?? "replicated").replace("Job", "-job") };
}

/** The words of Docker's `UpdateStatus.State`. */
function updateStateName(state: UpdateState | undefined): string {
  const name = state ? Object.entries(UpdateState).find(([, value]) => value === state)?.[0] : undefined;
  return name?.toLowerCase() ?? "none";
}
