// `service promote`, `pause` and `resume`. They change only the status of an update, and the updater acts on it.

import { rpcError, wallTime } from "../../../base/index.ts";
import { type Service, TaskState, UpdateState, type UpdateStatus } from "../../../gen/skep/v1/objects.ts";
import {
  isJob,
  isUpdating,
  isWanted,
  newUpdateStatus,
  roleOf,
  stateOf,
  withCanariesPromoted,
} from "../../../model/index.ts";
import { specOf, type View } from "../../../store/index.ts";
import { findService } from "../requests/find.ts";
import type { PartModules } from "../requests/write.ts";
import { isTaskRunning, isUpToDate } from "../services/status.ts";

export class Rollouts {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  promote(requestId: string, input: string): Promise<void> {
    return this.#change(requestId, input, promoted);
  }

  pause(requestId: string, input: string): Promise<void> {
    return this.#change(requestId, input, paused);
  }

  resume(requestId: string, input: string): Promise<void> {
    return this.#change(requestId, input, resumed);
  }

  async #change(
    requestId: string,
    input: string,
    change: (view: View, service: Service, nowMs: number) => Service,
  ): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      const service = findService(tx, input);
      const changed = change(tx, service, this.#modules.clock.now());
      if (changed !== service) tx.put("service", changed);
      return "";
    });
  }
}

function promoted(view: View, service: Service, nowMs: number): Service {
  const { name, updateStatus: status } = service;
  if (status?.canary === undefined) throw refusal(`service ${name} has no canaries to promote`);
  if (status.cause !== undefined) throw refusal(`service ${name} is about to roll back: ${status.cause}`);
  const canaries = [...view.table("task").by("service", service.id)].filter(
    (task) => roleOf(task) === "canary" && isWanted(task) && isUpToDate(view, task),
  );
  const running = canaries.filter((task) => isTaskRunning(view, task) && !task.status?.err).length;
  // Until the updater sets `startedAt`, it has not counted the canaries, so at least one is required.
  const wanted = Math.max(status.canary.wanted, canaries.length, status.startedAt ? 0 : 1);
  if (running >= wanted) return withCanariesPromoted(service, "by a user", nowMs);
  throw refusal(
    `only ${running} of ${wanted} canaries of service ${name} are running: wait for them, or see 'skep service explain ${name}'`,
  );
}

function paused(view: View, service: Service, nowMs: number): Service {
  const status = service.updateStatus ?? updateAboutToStart(view, service, nowMs);
  if (status === undefined || isOver(status)) throw refusal(`service ${service.name} has no update to pause`);
  // An update that a user or a failure has paused stays as it is. One that only waits with its canaries is paused
  // again, which cancels their automatic promotion.
  if (status.isPausedByUser || (isPaused(status) && !status.canary)) return service;
  const isRollback = status.state === UpdateState.ROLLBACK_STARTED;
  const updateStatus = {
    ...status,
    state: isRollback ? UpdateState.ROLLBACK_PAUSED : UpdateState.PAUSED,
    message: `${isRollback ? "rollback" : "update"} paused by a user: 'skep service resume ${service.name}' continues it`,
    isPausedByUser: true,
    ...(status.canary && { canary: { ...status.canary, promoteAt: undefined } }),
  };
  return { ...service, updateStatus };
}

/** The status of an update that is due. A pause may come between the write of a spec and the updater's first step. */
function updateAboutToStart(view: View, service: Service, nowMs: number): UpdateStatus | undefined {
  if (isJob(specOf(view, service))) return undefined;
  const isDue = [...view.table("task").by("service", service.id)].some(
    (task) => isWanted(task) && stateOf(task) <= TaskState.RUNNING && !isUpToDate(view, task),
  );
  return isDue ? newUpdateStatus(UpdateState.UPDATING, wallTime(nowMs), "") : undefined;
}

function resumed(_: View, service: Service, nowMs: number): Service {
  const { name, updateStatus } = service;
  if (isUpdating(service)) return service;
  if (updateStatus === undefined || !isPaused(updateStatus)) throw refusal(`service ${name} has no paused update`);
  const { isPausedByUser, ...status } = updateStatus;
  if (status.canary && !isPausedByUser)
    throw refusal(`the canaries of service ${name} are waiting for 'skep service promote ${name}'`);
  const [state, message] =
    status.state === UpdateState.ROLLBACK_PAUSED
      ? [UpdateState.ROLLBACK_STARTED, "rollback resumed"]
      : [UpdateState.UPDATING, "update in progress"];
  // After a failure the counts begin again. Otherwise the same failures would pause the update at once.
  return {
    ...service,
    updateStatus: isPausedByUser ? { ...status, state, message } : newUpdateStatus(state, wallTime(nowMs), message),
  };
}

const isPaused = ({ state }: UpdateStatus): boolean =>
  state === UpdateState.PAUSED || state === UpdateState.ROLLBACK_PAUSED;
const isOver = ({ state }: UpdateStatus): boolean =>
  state === UpdateState.COMPLETED || state === UpdateState.ROLLBACK_COMPLETED;
const refusal = (message: string) => rpcError("FailedPrecondition", message);
