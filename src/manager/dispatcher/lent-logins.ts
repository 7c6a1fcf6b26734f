// Holds the registry logins that running Compose commands have sent for their pulls, in the leader's memory only. A
// command resends its logins periodically, so a new leader gets them too. Nodes write no login to their disks.

import { type Clock, parseImage, SwarmError } from "../../base/index.ts";
import type { PrePull, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { MountType } from "../../gen/skep/v1/specs.ts";
import { type LentLogin, loanMs } from "../../model/index.ts";

/** @limit Images: concurrent `compose` commands of one project that use a registry login */
const loansMax = 50;

interface Loan {
  readonly id: string;
  readonly stack: string;
  readonly logins: readonly LentLogin[];
  readonly untilMs: number;
}

export class LentLogins {
  readonly #stackOf: (serviceId: string) => string | undefined;
  readonly #clock: Clock;
  /** The newest comes last. */
  #loans: readonly Loan[] = [];

  constructor(stackOf: (serviceId: string) => string | undefined, clock: Clock) {
    this.#stackOf = stackOf;
    this.#clock = clock;
  }

  /** Replaces the stack's loan with this ID. Without logins, it ends the loan. */
  lend(stack: string, id: string, logins: readonly LentLogin[]): void {
    const others = this.#current().filter((loan) => loan.stack !== stack || loan.id !== id);
    if (others.filter((loan) => loan.stack === stack).length >= loansMax)
      throw new SwarmError(
        "ResourceExhausted",
        `${loansMax} commands already lend a login to ${stack}: try again later`,
      );
    const untilMs = this.#clock.monotonic() + loanMs;
    this.#loans = logins.length === 0 ? others : [...others, { id, stack, logins, untilMs }];
  }

  forTask(assignment: TaskAssignment): TaskAssignment {
    const { serviceId, spec, status, desiredState } = assignment;
    const mayPull = desiredState <= TaskState.COMPLETE && (status?.state ?? TaskState.NEW) < TaskState.RUNNING;
    if (!mayPull || !spec?.container || this.#current().length === 0) return assignment;
    const registryAuth = this.#authFor(serviceId, spec.container.image) ?? spec.container.registryAuth;
    const mountLogins = spec.container.mounts.flatMap(({ type, source: image }) => {
      if (type !== MountType.IMAGE) return [];
      const stored = assignment.mountLogins.find((each) => each.image === image)?.registryAuth ?? "";
      const auth = this.#authFor(serviceId, image) ?? stored;
      return auth === "" ? [] : { image, registryAuth: auth };
    });
    return { ...assignment, mountLogins, spec: { ...spec, container: { ...spec.container, registryAuth } } };
  }

  forPrePull(pull: PrePull): PrePull {
    return { ...pull, registryAuth: this.#authFor(pull.serviceId, pull.image) ?? pull.registryAuth };
  }

  /** A command lends a login only if the stored one cannot read the image, so the loan comes first. */
  #authFor(serviceId: string, image: string): string | undefined {
    if (this.#current().length === 0) return undefined;
    const stack = this.#stackOf(serviceId);
    return this.#loans
      .flatMap((loan) => (loan.stack === stack ? loan.logins : []))
      .findLast((login) => isSameRepository(login.image, image))?.auth;
  }

  #current(): readonly Loan[] {
    if (this.#loans.length > 0) this.#loans = this.#loans.filter(({ untilMs }) => untilMs > this.#clock.monotonic());
    return this.#loans;
  }
}

function isSameRepository(a: string, b: string): boolean {
  const first = parseImage(a);
  const second = parseImage(b);
  return first !== undefined && first.domain === second?.domain && first.path === second.path;
}
