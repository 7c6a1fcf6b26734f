// Shows the groups on their way. A terminal gets lines that are redrawn, and other output gets a line for each change,
// and again while nothing changes.

import { plural } from "../../../base/index.js";
import { ProgressView } from "../../../cli/progress/render.js";
import { repeat, silenceMaxMs } from "../../../cli/slow-notice.js";
import type { World } from "../../../cli/world.js";
import { shown } from "../plan-text.js";

/** More lines would not fit a small terminal, and could not be redrawn. */
const liveLinesMax = 12;
const nameWidthMax = 30;

export class MigrationProgress {
  readonly #world: World;
  readonly #view: ProgressView;
  readonly #steps = new Map<string, { readonly text: string; readonly sinceMs: number }>();
  readonly #nameWidth: number;
  readonly #total: number;
  /** The step of each group that was last printed as a line. */
  readonly #noted = new Map<string, string>();
  readonly #stopTicks: () => void;
  #done = 0;

  constructor(groups: readonly { readonly name: string }[], world: World) {
    this.#world = world;
    this.#view = new ProgressView(world.stdout);
    this.#nameWidth = Math.min(nameWidthMax, Math.max(0, ...groups.map(({ name }) => shown(name).length)));
    this.#total = groups.length;
    const { isTerminal } = world.stdout;
    this.#stopTicks = repeat(isTerminal ? 1000 : silenceMaxMs, world, () =>
      isTerminal ? this.#draw() : this.#remind(),
    );
  }

  step(group: string, text: string): void {
    this.activity(group, text);
    if (this.#world.stdout.isTerminal) this.#draw();
    else if (this.#noted.get(group) !== text) this.#view.note(this.#line(group, text));
    this.#noted.set(group, text);
  }

  /** A step that is usually over at once. It is shown only if it lasts. */
  activity(group: string, text: string): void {
    if (this.#steps.get(group)?.text !== text) this.#steps.set(group, { text, sinceMs: this.#world.monotonic() });
  }

  done(group: string, text: string): void {
    this.#steps.delete(group);
    this.#done++;
    this.#view.erase();
    this.#view.note(this.#line(group, text));
    this.#draw();
  }

  problem(group: string, text: string): void {
    this.#steps.delete(group);
    this.#noted.delete(group);
    this.warn(this.#line(group, text));
  }

  warn(line: string): void {
    this.#view.erase();
    this.#world.stderr.write(`${line}\n`);
    this.#draw();
  }

  /** Takes the redrawn lines off the screen. */
  close(): void {
    this.#stopTicks();
    this.#steps.clear();
    this.#view.erase();
  }

  #draw(): void {
    if (!this.#world.stdout.isTerminal || this.#steps.size === 0) return;
    this.#view.show(
      [...this.#timedLines(), `overall progress: ${this.#done} out of ${plural(this.#total, "group")}`],
      [],
      [],
    );
  }

  #remind(): void {
    for (const line of this.#timedLines()) this.#view.note(line);
  }

  #timedLines(): readonly string[] {
    const nowMs = this.#world.monotonic();
    return [...this.#steps]
      .slice(0, liveLinesMax)
      .map(([group, { text, sinceMs }]) => `${this.#line(group, text)} (${Math.floor((nowMs - sinceMs) / 1000)} s)`);
  }

  #line(group: string, text: string): string {
    return `${shown(group).padEnd(this.#nameWidth)}  ${shown(text)}`;
  }
}
