// Removes the orphans whose routes pass to other services, at the times that decide/successions.ts has chosen.

import type { CommandContext } from "../../command.ts";
import { DaemonError, isNotFound } from "../../errors.ts";
import { operationsOf, type ProjectPlan, type ServiceOperation, type Succession } from "../decide/operations.ts";
import { removeAll } from "./removal.ts";
import { sendService } from "./send.ts";

interface Predecessor extends Succession {
  readonly kind: "service";
  readonly name: string;
  readonly id: string;
}

export class Predecessors {
  readonly #plan: ProjectPlan;
  readonly #context: CommandContext;
  #left: readonly Predecessor[];

  constructor(plan: ProjectPlan, context: CommandContext) {
    this.#plan = plan;
    this.#context = context;
    this.#left = operationsOf(plan, "remove service").flatMap(({ name, id, succession }) =>
      succession ? { kind: "service", name, id, ...succession } : [],
    );
  }

  /** Removes the orphans that conflict with the service, and then creates or updates it. Returns its id. */
  async send(change: ServiceOperation): Promise<string> {
    const { name, action } = change;
    // In one transaction, so that the route has a service at all times.
    const replaced = this.#left.find(
      ({ rivals, successors }) => action === "create" && rivals.includes(name) && successors.includes(name),
    );
    await this.#remove((each) => each !== replaced && each.rivals.includes(name));
    try {
      if (replaced) this.#context.io.stdout.write(`Removing service ${replaced.name}\n`);
      const id = await sendService(change, this.#context, this.#plan.warnings, replaced?.id);
      if (replaced) await this.#confirm(replaced);
      return id;
    } catch (error) {
      // The leader has accepted the plan without the orphans, so one of them may be in the way.
      if (!isRefusal(error) || !(await this.#remove(() => true))) throw error;
      return await sendService(change, this.#context, this.#plan.warnings);
    }
  }

  /** Removes those whose successors are all ready. Returns whether there were any. */
  release(isReady: (name: string) => boolean, beforeOutput: () => void): Promise<boolean> {
    const isDue = ({ successors }: Predecessor): boolean => successors.every(isReady);
    if (this.#left.some(isDue)) beforeOutput();
    return this.#remove(isDue);
  }

  /** An older leader ignores the request to replace a service. @compat 0.10 */
  async #confirm(replaced: Predecessor): Promise<void> {
    const isGone = await this.#context.client.get(`/services/${replaced.id}`).then(() => false, isNotFound);
    if (isGone) this.#left = this.#left.filter((each) => each !== replaced);
    else await this.#remove((each) => each === replaced);
  }

  async #remove(isDue: (each: Predecessor) => boolean): Promise<boolean> {
    const due = this.#left.filter(isDue);
    this.#left = this.#left.filter((each) => !due.includes(each));
    await removeAll(due, this.#context);
    return due.length > 0;
  }
}

/** An error about a service names its place in the file, and has the daemon's error as its cause. */
function isRefusal(error: unknown): boolean {
  if (error instanceof DaemonError) return error.status === 400 || error.status === 409;
  return error instanceof Error && isRefusal(error.cause);
}
