// Stops, starts and restarts the services of a stack. The CLI asks for them in the order of their dependencies.

import { SwarmError } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import {
  isJob,
  isStaged,
  isStopped,
  oneOffLifetimeOf,
  stagedText,
  withoutStop,
  withStop,
} from "../../../model/index.ts";
import { type Transaction } from "../../../store/index.ts";
import { requireUnlocked } from "../releases/lock.ts";
import { resumeRelease, suspendRelease } from "../releases/record.ts";
import { Stack } from "../releases/stack.ts";
import type { PartModules } from "../requests/write.ts";
import { isPauseOver } from "../updates/paused-updates.ts";
import { restartService } from "../updates/restart.ts";
import { requireNoSuccessor } from "../volumes/stopped-writers.ts";
import { overrideStops, type StopOptions } from "./stop-options.ts";

export interface StackSelection {
  readonly stack: string;
  /** The names of services. Empty: all services of the stack. */
  readonly services: readonly string[];
  /** The token of the deploy that asks; empty for a user's own request. */
  readonly token: string;
  readonly stop?: StopOptions | undefined;
}

export class Stacks {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  stop(requestId: string, selection: StackSelection): Promise<void> {
    return this.#change(requestId, selection, (tx, stack, services, nowMs) => {
      // A staged service is prepared but not started yet, as during a migration from Docker's swarm.
      const staged = [...stack.allServices.values()].find(isStaged);
      if (staged) throw new SwarmError("FailedPrecondition", `service ${staged.name} is ${stagedText}`);
      suspendRelease(tx, stack);
      const ids = new Set(services.map(({ id }) => id));
      // As in Compose, a run in the background continues when its service is stopped by name.
      const stays = (run: Service) => selection.services.length > 0 && oneOffLifetimeOf(stack.specOf(run)) !== "client";
      for (const run of [...tx.table("service").all()])
        if (ids.has(run.oneOffOf ?? "") && !stays(run)) tx.delete("service", run.id);
      for (const service of services.filter((each) => !isStopped(each))) {
        tx.put("service", { ...withStop(service, stack.specOf(service), nowMs), specVersion: tx.version + 1 });
        overrideStops(tx, service.id, selection.stop);
      }
    });
  }

  start(requestId: string, selection: StackSelection): Promise<void> {
    return this.#change(requestId, selection, (tx, stack, services, nowMs) => {
      resumeRelease(tx, stack);
      for (const present of services) {
        // Clear the status of an update that a failure has paused, if every replica has got the new spec after all.
        const service = isPauseOver(tx, present) ? { ...present, updateStatus: undefined } : present;
        // A stopped service must not start if another one has taken over its data meanwhile. A running service is
        // rewritten only if its status was just cleared.
        if (isStopped(service)) requireNoSuccessor(stack, present, services);
        else if (service === present) continue;
        tx.put("service", { ...withoutStop(service, stack.specOf(service), nowMs), specVersion: tx.version + 1 });
      }
    });
  }

  /** Jobs and migrations do not run again. */
  restart(requestId: string, selection: StackSelection): Promise<void> {
    return this.#change(requestId, selection, (tx, stack, services) => {
      for (const service of services)
        if (!isJob(stack.specOf(service)) && !stack.runsOnce(service)) restartService(tx, service);
    });
  }

  async #change(
    requestId: string,
    { stack: name, services, token }: StackSelection,
    change: (tx: Transaction, stack: Stack, services: readonly Service[], nowMs: number) => void,
  ): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      const stack = new Stack(tx, name);
      if (stack.allServices.size === 0) throw new SwarmError("NotFound", `nothing found in stack: ${name}`);
      // While a deploy holds the stack's lock, only that deploy may stop, start or restart its services.
      if (tx.table("stackLock").get(name)?.token !== token) requireUnlocked(tx, name);
      const unknown = services.find((each) => !stack.allServices.has(each));
      if (unknown !== undefined) throw new SwarmError("NotFound", `Services: stack ${name} has no service ${unknown}`);
      const named = new Set(services);
      const chosen = [...stack.allServices.values()].filter((each) => named.size === 0 || named.has(each.name));
      change(tx, stack, chosen, this.#modules.clock.now());
      return "";
    });
  }
}
