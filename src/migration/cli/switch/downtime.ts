// Measures the downtime of the services that must never run in both swarms (*exclusive* ones) while their group
// migrates to Skep or back: from the step that stops one until the other swarm runs as many tasks. Pure.
import { type GroupView, partsOf, runningIn, type ServiceView, type Step } from "./steps.ts";

export class Downtime {
  readonly #direction: "forward" | "back";
  readonly #stoppedAtMs: Map<string, number>;
  readonly #downMs = new Map<string, number>();

  /** `earlier`: a migration that failed. The services that it stopped and did not start are still down. */
  constructor(direction: "forward" | "back", earlier?: Downtime) {
    this.#direction = direction;
    const stopped = earlier ? [...earlier.#stoppedAtMs].filter(([name]) => !earlier.#downMs.has(name)) : [];
    this.#stoppedAtMs = new Map(stopped);
  }

  /** Takes the current state of both swarms, and the step that is about to be carried out. */
  see(view: GroupView, step: Step, nowMs: number): void {
    for (const service of partsOf(view).exclusive) {
      const { name, running } = service.record;
      const stoppedAtMs = this.#stoppedAtMs.get(name);
      if (stoppedAtMs === undefined) {
        if (running > 0 && this.#stops(step, service)) this.#stoppedAtMs.set(name, nowMs);
        continue;
      }
      const up = this.#direction === "forward" ? (service.skep?.Running ?? 0) : runningIn(service.tasks);
      if (up < running) this.#downMs.delete(name);
      else if (!this.#downMs.has(name)) this.#downMs.set(name, nowMs - stoppedAtMs);
    }
  }

  /** `; shop_db was down for 3 s`, for the longest time. */
  text(): string {
    const [longest] = [...this.#downMs].sort(([, a], [, b]) => b - a);
    if (longest === undefined) return "";
    const seconds = `${Math.ceil(longest[1] / 1000)} s`;
    if (this.#downMs.size === 1) return `; ${longest[0]} was down for ${seconds}`;
    return `; ${this.#downMs.size} services were down, ${longest[0]} the longest: ${seconds}`;
  }

  /**
   * Whether the step takes the service down. `park` scales it to zero in Docker, which is no outage if Skep already
   * runs it. On the way back, a `switch` to `Held` stops it in Skep.
   */
  #stops(step: Step, service: ServiceView): boolean {
    if (this.#direction === "forward")
      return step.kind === "park" && step.services.includes(service) && service.skep?.Held !== false;
    return (
      step.kind === "switch" &&
      step.changes.some(({ ID, Held }) => Held && ID === service.skep?.ID && !service.skep.Held)
    );
  }
}
