// Protects the old copies that have newer writes from `docker volume prune`, which does not ask the leader.

import { messageOf, Wake } from "../../base/index.ts";
import type { SessionState } from "../../gen/skep/v1/dispatcher.ts";
import { deepEqual, parseCopyName } from "../../model/index.ts";
import type { EngineModules } from "../engine-modules.ts";

/** The time until a copy with newer writes is protected again after `docker container prune`. */
const recheckMs = 30_000;

export class NewerCopies {
  readonly #nodeId: string;
  readonly #modules: EngineModules;
  readonly #wake = new Wake();
  /** Undefined until a leader has sent them, so a restart ends no protection. */
  #wanted: readonly { readonly id: string; readonly isHome: boolean }[] | undefined;

  constructor(nodeId: string, modules: EngineModules) {
    this.#nodeId = nodeId;
    this.#modules = modules;
  }

  set({ newerCopies, onlyCopies }: SessionState): void {
    const wanted = newerCopies.map((id) => ({ id, isHome: onlyCopies.includes(id) }));
    if (deepEqual(wanted, this.#wanted)) return;
    this.#wanted = wanted;
    this.#wake.notify();
  }

  async run(signal: AbortSignal): Promise<void> {
    for (let isSettled = true; ;) {
      await (isSettled ? this.#wake.wait(signal) : this.#wake.waitAtMost(this.#modules.clock, recheckMs, signal));
      // The protection is renewed periodically, unless it has succeeded and there is nothing to protect.
      isSettled = (await this.#apply(signal)) && this.#wanted?.length === 0;
    }
  }

  async releaseAll(signal: AbortSignal): Promise<void> {
    this.#wanted = [];
    await this.#apply(signal);
  }

  async #apply(signal: AbortSignal): Promise<boolean> {
    const { engine, log } = this.#modules;
    if (!engine.protectVolumes) return true;
    try {
      const names = this.#wanted?.length ? await engine.volumes({}, signal) : [];
      await engine.protectVolumes(
        this.#nodeId,
        names.filter((name) => this.#isOldCopy(name)),
        signal,
      );
      return true;
    } catch (error) {
      // @log Until a retry succeeds, `docker volume prune` on this host can delete writes that exist nowhere else.
      if (this.#wanted?.length && !signal.aborted)
        log.warn("protecting newer copies failed", { error: messageOf(error) });
      return false;
    }
  }

  /**
   * Whether this is an old copy of a listed volume: one that a move or a restore has set aside, or the volume itself
   * unless this node is its home.
   */
  #isOldCopy(name: string): boolean {
    const copy = parseCopyName(name);
    return !!this.#wanted?.some(({ id, isHome }) =>
      copy?.kind === "aside" ? copy.volume === id : name === id && !isHome,
    );
  }
}
