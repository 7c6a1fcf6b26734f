// Counts how long another member has been silent. A busy member is silent too, but its kernel still accepts
// connections. Such a member gets more time than a member that is cut off.

/**
 * The additional election timeouts that a busy member gets. A process that hangs looks busy, so the wait is bounded.
 */
export const graceTimeouts = 3;

export class PeerActivity {
  #ticks = 0;
  #isBusy = false;

  get ticks(): number {
    return this.#ticks;
  }

  tick(): void {
    this.#ticks += 1;
  }

  markActive(): void {
    this.#ticks = 0;
    this.#isBusy = false;
  }

  /** True for one tick of each silence, early enough for the probe to end before the election timeout. */
  needsProbe(electionTicks: number): boolean {
    return this.#ticks === probeTick(electionTicks);
  }

  /** The probe found the member's process. This is ignored if the member was heard meanwhile. */
  markAlive(electionTicks: number): void {
    this.#isBusy = this.#ticks >= probeTick(electionTicks);
  }

  /** How many ticks beyond the election timeout the member may be silent. */
  graceTicks(electionTicks: number): number {
    return this.#isBusy ? graceTimeouts * electionTicks : 0;
  }
}

function probeTick(electionTicks: number): number {
  return Math.floor(electionTicks / 2) + 1;
}
