// Removes the orphans whose routes pass to other services, at the times that decide/successions.ts has chosen.

import type { CommandContext } from "../../command.ts";
import { DaemonError, ignoreCliError, isNotFound } from "../../errors.ts";
import { operationsOf, type ProjectPlan, type ServiceOperation, type Succession } from "../decide/operations.ts";
import { wholeSpecPrefix } from "../decide/specs.ts";
import { removeAll } from "./removal.ts";
import { sendService } from "./send.ts";

/**
 * An orphan, which is a service that has left the Compose file. Its `successors` take over its HTTP routes, and its
 * `rivals` must not be sent while it exists, as when they need the same volume or port.
 */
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
    if (replaced) this.#context.io.stdout.write(`Removing service ${replaced.name}\n`);
    const send = () => sendService(change, this.#context, this.#plan.warnings, replaced?.id);
    const id = await send().catch(async (error: unknown) => {
      const obstacles = isRefusal(error) ? await this.#obstaclesTo(change, replaced) : [];
      if (!(await this.#remove((each) => obstacles.includes(each)))) throw error;
      return send();
    });
    if (replaced) await this.#confirm(replaced);
    return id;
  }

  /** Removes those whose successors are all ready. Returns whether there were any. */
  release(isReady: (name: string) => boolean, beforeOutput: () => void): Promise<boolean> {
    const isDue = ({ successors }: Predecessor): boolean => successors.every(isReady);
    if (this.#left.some(isDue)) beforeOutput();
    return this.#remove(isDue);
  }

  /**
   * The orphans that must go before the leader accepts the change, such as one with its fixed address. An orphan serves
   * a site, so it stays unless the leader's trials show that its removal is both needed and enough.
   */
  async #obstaclesTo(change: ServiceOperation, replaced: Predecessor | undefined): Promise<readonly Predecessor[]> {
    const { client } = this.#context;
    const Services = [{ Service: change.present?.ID, Spec: change.spec }];
    const worksWithout = async (gone: readonly Predecessor[]): Promise<boolean> => {
      const body = { Remove: gone.map(({ id }) => id), Services };
      return (
        (await client.post(`${wholeSpecPrefix}/skep/v1/stacks/plan`, { body }).catch(ignoreCliError)) !== undefined
      );
    };
    let needed = this.#left;
    if (needed.length === 0 || !(await worksWithout(needed))) return [];
    for (const orphan of this.#left) {
      const others = needed.filter((each) => each !== orphan);
      if (await worksWithout(others)) needed = others;
    }
    // @compat 0.10: it ignores the request to replace a service.
    const isReplacedAtOnce = !(await client.negotiate()).skepVersion?.startsWith("0.10.");
    return needed.filter((each) => each !== replaced || !isReplacedAtOnce);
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
