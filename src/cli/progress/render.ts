// Prints progress: bars that are redrawn on a terminal, or else a line for each change.

import { escapeControls } from "../../base/index.ts";
import { type SlotProgress, stateProgress } from "../../docker/index.ts";
import type { Output } from "../io.ts";
import { ellipsis } from "../words.ts";

const barWidth = 50;
/** A narrower terminal has no room for bars. */
const barColumnsMin = 100;
const reasonCharactersMax = 75;
/** A shorter wait needs no explanation. */
const shortWaitMs = 1000;

export class ProgressView {
  private readonly output: Output;
  private drawn = 0;
  private readonly printed = new Map<string, string>();

  constructor(output: Output) {
    this.output = output;
  }

  /** `verifySeconds`: the countdown while all tasks run. Outside of a terminal only changed lines are printed. */
  show(summary: readonly string[], tasks: readonly SlotProgress[], notes: readonly string[], verifySeconds = 0): void {
    const verify = verifySeconds ? [`verify: Waiting ${verifySeconds} seconds to verify that tasks are stable...`] : [];
    if (this.output.isTerminal)
      return this.redraw([...summary, ...tasks.map((task) => this.barLine(task)), ...verify, ...notes]);
    summary.forEach((text, index) => this.once(`summary ${index}`, text));
    for (const { Label, State, Node, Message, AgeMs, IsRetry } of tasks) {
      // The steps of each restart would bury the error.
      if (IsRetry && stateProgress(State) < 1) continue;
      const why = Message && AgeMs >= shortWaitMs ? ` (${ellipsis(escapeControls(Message), reasonCharactersMax)})` : "";
      this.once(Label, `${Label}: ${State}${Node === undefined ? "" : ` on ${Node}`}${why}`);
    }
    for (const text of this.printed.has("verify") ? [] : verify) this.once("verify", text);
    for (const text of notes) this.once(text, text);
  }

  /** Keeps the lines on the screen; the next poll is drawn below them. */
  leave(): void {
    this.drawn = 0;
  }

  /** Takes the lines off a terminal, so that other text can come before them. */
  erase(): void {
    if (this.drawn > 0) this.redraw([]);
  }

  /** Prints one more line, which stays. */
  note(text: string): void {
    this.leave();
    this.output.write(`${text}\n`);
  }

  private redraw(lines: readonly string[]): void {
    // The escape sequences move the cursor up (`A`), clear a line (`2K`), and clear the rest of the screen (`J`).
    const up = this.drawn === 0 ? "" : `\x1b[${this.drawn}A`;
    const fitted = lines.map((line) => `\x1b[2K${ellipsis(line, this.output.columns - 1)}\n`);
    this.output.write(`${up}${fitted.join("")}\x1b[J`);
    this.drawn = lines.length;
  }

  private barLine({ Label, State, Node, Message, AgeMs }: SlotProgress): string {
    const head = `${Label}: ${State.padEnd(9)} `;
    const seconds = AgeMs >= shortWaitMs ? `   (${Math.floor(AgeMs / 1000)} s)` : "";
    if (Message !== undefined) return `${head}${escapeControls(Message)}${seconds}`;
    const words = `${head}${Node === undefined ? "" : `on ${Node}`}`;
    if (this.output.columns < barColumnsMin) return words.trimEnd();
    return `${words.padEnd(40)} ${bar(Math.min(1, stateProgress(State)))}`;
  }

  private once(key: string, text: string): void {
    if (this.printed.get(key) === text) return;
    // After any other change, the countdown's line is printed again.
    this.printed.delete("verify");
    this.printed.set(key, text);
    this.output.write(`${text}\n`);
  }
}

export function bar(fraction: number): string {
  const full = Math.round(fraction * barWidth);
  return `[${"=".repeat(full)}>${" ".repeat(barWidth - full)}]`;
}
