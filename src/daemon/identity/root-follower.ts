// The node's part in a root rotation. It stores the roots that the leader names, and gets a certificate from a new
// root.

import { type Environment, messageOf, ProblemLog, Wake } from "../../base/index.ts";
import type { SessionState } from "../../gen/skep/v1/dispatcher.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import type { NodeIdentity } from "./identity.ts";

/** The least time between two tries to store the roots, or to renew. */
const retryMs = 5_000;

export interface RootFollowerModules extends Omit<Environment, "metrics"> {
  readonly identity: NodeIdentity;
}

export class RootFollower {
  readonly #modules: RootFollowerModules;
  readonly #wake = new Wake();
  readonly #problemLog: ProblemLog;
  /** The root certificates that the leader wants this node to trust, as one PEM text. */
  #roots = "";
  /** Workers renew at a random moment within this time, so that they do not all call the leader at once. */
  #spreadMs = 0;

  constructor(modules: RootFollowerModules) {
    this.#modules = modules;
    const texts = {
      // @log Usually the disk is full. The rotation waits for this node.
      failureMessage: "storing the new root certificates failed",
      recoveryMessage: "new root certificates stored",
    };
    this.#problemLog = new ProblemLog(texts, modules.log);
  }

  follow({ rootCa, renewalSpreadMs = 0 }: SessionState): void {
    this.#spreadMs = renewalSpreadMs;
    if (rootCa === "" || rootCa === this.#roots) return;
    this.#roots = rootCa;
    this.#wake.notify();
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<never> {
    for (;;) {
      await this.#wake.wait(signal);
      while (!this.#isUpToDate) await this.#catchUp(signal);
    }
  }

  get #isUpToDate(): boolean {
    const { identity } = this.#modules;
    return identity.current.root === this.#roots && identity.hasCurrentIssuer;
  }

  async #catchUp(signal: AbortSignal): Promise<void> {
    const { identity, clock, random } = this.#modules;
    if (identity.current.root !== this.#roots) await this.#store();
    if (!identity.hasCurrentIssuer) {
      // Managers renew at once, because the new join tokens accept only their new certificates.
      if (identity.role === NodeRole.WORKER) await this.#wake.waitAtMost(clock, random.next() * this.#spreadMs, signal);
      identity.renewSoon();
    }
    await this.#wake.waitAtMost(clock, retryMs, signal);
  }

  async #store(): Promise<void> {
    try {
      await this.#modules.identity.trust(this.#roots);
      this.#problemLog.recovered();
    } catch (error) {
      this.#problemLog.failed({ reason: messageOf(error) });
    }
  }
}
