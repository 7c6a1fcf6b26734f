// Shows the groups on their way. A terminal gets lines that are redrawn, and other output gets a line for each change.
import { plural } from "../../../base/index.js";
import { ProgressView } from "../../../cli/progress/render.js";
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
  #done = 0;

  constructor(groups: readonly { readonly name: string }[], world: World) {
    this.#world = world;
    this.#view = new ProgressView(world.stdout);
    this.#nameWidth = Math.min(nameWidthMax, Math.max(0, ...groups.map(({ name }) => shown(name).length)));
    this.#total = groups.length;
  }

  step(group: string, text: string): void {
    const isNew = this.#steps.get(group)?.text !== text;
    if (isNew) this.#steps.set(group, { text, sinceMs: this.#world.monotonic() });
    if (this.#world.stdout.isTerminal) this.#draw();
    else if (isNew) this.#view.note(this.#line(group, text));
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
    this.warn(this.#line(group, text));
  }

  warn(line: string): void {
    this.#view.erase();
    this.#world.stderr.write(`${line}\n`);
    this.#draw();
  }

  /** Takes the redrawn lines off the screen. */
  close(): void {
    this.#steps.clear();
    this.#view.erase();
  }

  #draw(): void {
    if (!this.#world.stdout.isTerminal || this.#steps.size === 0) return;
    const nowMs = this.#world.monotonic();
    const lines = [...this.#steps]
      .slice(0, liveLinesMax)
      .map(([group, { text, sinceMs }]) => `${this.#line(group, text)} (${Math.floor((nowMs - sinceMs) / 1000)} s)`);
    this.#view.show([...lines, `overall progress: ${this.#done} out of ${plural(this.#total, "group")}`], [], []);
  }

  #line(group: string, text: string): string {
    return `${shown(group).padEnd(this.#nameWidth)}  ${shown(text)}`;
  }
}
