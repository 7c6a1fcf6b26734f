// The interactive dashboard: it reads keys, carries out their effects, and draws after each change.

import { PassThrough } from "node:stream";
import { messageOf, Wake } from "../../base/index.ts";
import type { BoardFeed } from "../board/feed.ts";
import type { CommandContext } from "../command.ts";
import type { Effect } from "./actions.ts";
import { Display } from "./display.ts";
import { keyboard } from "./keyboard.ts";
import { press } from "./keys.ts";
import { load } from "./load.ts";
import { paint, type TerminalCapabilities } from "./paint.ts";
import { renderScreen } from "./screen.ts";
import { runShell } from "./shell.ts";
import { firstState, type Loaded, open, type State, withPage } from "./state.ts";
import { type Size, span } from "./text.ts";

/** The shortest time between two frames. */
const frameMs = 33;

export interface SessionModules extends CommandContext {
  readonly feed: BoardFeed;
  readonly quit: () => void;
}

export class Session {
  readonly #capabilities: TerminalCapabilities;
  readonly #modules: SessionModules;
  readonly #display: Display;
  readonly #redraw = new Wake();
  #state = firstState;
  #loading = new AbortController();
  /** Takes the input while a shell has the terminal. */
  #shellInput: PassThrough | undefined;
  /** Resolves when the daemon has answered all confirmed changes. */
  #applied: Promise<void> = Promise.resolve();

  constructor(abilities: TerminalCapabilities, modules: SessionModules) {
    this.#capabilities = abilities;
    this.#modules = modules;
    this.#display = new Display(modules.io.stdout);
  }

  /** Runs until the input ends or the signal aborts. The terminal is restored in any case. */
  async run(signal: AbortSignal): Promise<void> {
    const { io, feed } = this.#modules;
    const restore = await io.terminal.makeRaw();
    const reading = new AbortController();
    feed.subscribe(() => this.#redraw.notify());
    io.terminal.onResize(() => this.#repaint(), signal);
    try {
      await Promise.race([this.#readInput(reading.signal), this.#drawFrames(signal)]);
    } finally {
      this.#display.close();
      restore();
      reading.abort();
      this.#loading.abort();
      this.#shellInput?.destroy();
    }
  }

  get #size(): Size {
    const { rows, columns } = this.#modules.io.terminal.size();
    return { rows: rows || 24, columns: columns || 80 };
  }

  async #readInput(signal: AbortSignal): Promise<void> {
    const keys = keyboard((key, isPasted) => this.#press(key, isPasted));
    for await (const chunk of this.#modules.io.stdin.bytes(signal)) (this.#shellInput ?? keys).write(chunk);
  }

  async #drawFrames(signal: AbortSignal): Promise<never> {
    const { io, feed } = this.#modules;
    for (;;) {
      const size = this.#size;
      if (!this.#shellInput)
        this.#display.draw(
          renderScreen(feed.board, this.#state, size).map((line) => paint(line, size.columns, this.#capabilities)),
        );
      await io.sleep(frameMs, signal);
      await this.#redraw.wait(signal);
    }
  }

  #repaint(): void {
    this.#display.invalidate();
    this.#redraw.notify();
  }

  /** Handles a key. Pasted text only fills a prompt, so it cannot confirm a change. */
  #press(key: string, isPasted: boolean): void {
    if (this.#shellInput || (isPasted && !this.#state.prompt)) return;
    if (key === "ctrl-l") return this.#repaint();
    const { state, effect } = press(this.#state, key, this.#modules.feed.board, this.#size);
    this.#set(state);
    if (effect?.kind === "quit") this.#quit(key);
    else if (effect?.kind === "apply") this.#applied = this.#applied.then(() => this.#apply(effect));
    else if (effect?.kind === "shell") void this.#shell(effect);
  }

  /** `q` waits for confirmed changes, and stays to show a failure. */
  #quit(key: string): void {
    const { subject } = this.#state.page;
    if (key === "ctrl-c") return this.#modules.quit();
    void this.#applied.then(() => {
      // The dashboard stays open if a change has opened a message, such as its error, in the meantime.
      const now = this.#state.page.subject;
      if (now === subject || now.kind !== "message") this.#modules.quit();
    });
  }

  #set(state: State): void {
    const isOtherPage = state.page.subject !== this.#state.page.subject;
    this.#state = state;
    if (isOtherPage) void this.#load();
    this.#redraw.notify();
  }

  async #load(): Promise<void> {
    this.#loading.abort();
    this.#loading = new AbortController();
    const { signal } = this.#loading;
    const show = (loaded: Loaded): void => {
      if (!signal.aborted) this.#set(withPage(this.#state, { loaded: { ...this.#state.page.loaded, ...loaded } }));
    };
    try {
      for await (const loaded of load(this.#state.page.subject, this.#modules.feed.board, this.#modules, signal))
        show(loaded);
    } catch (error) {
      show({ error: messageOf(error) });
    }
  }

  async #apply({ prepared, name }: Extract<Effect, { kind: "apply" }>): Promise<void> {
    this.#set({ ...this.#state, notice: span(`Waiting for the daemon: ${name}`, "busy") });
    try {
      const warnings = await prepared.apply();
      if (warnings.length > 0) this.#showNotice(`${name} was accepted with warnings`, warnings.join("\n"));
      else this.#set({ ...this.#state, notice: span(`Accepted: ${name}`, "ok") });
    } catch (error) {
      this.#showNotice(`${name} failed`, messageOf(error));
    }
  }

  async #shell({ target, name }: Extract<Effect, { kind: "shell" }>): Promise<void> {
    this.#shellInput = new PassThrough();
    this.#display.close();
    const greeting = span(`Shell in ${name}. Type 'exit' to return to the dashboard.`, "title");
    this.#modules.io.stdout.write(`${paint([greeting], this.#size.columns, this.#capabilities)}\r\n`);
    await runShell(target, this.#shellInput, this.#modules).catch((error: unknown) =>
      this.#showNotice(`the shell in ${name} failed`, messageOf(error)),
    );
    this.#shellInput = undefined;
    this.#redraw.notify();
  }

  #showNotice(name: string, text: string): void {
    this.#set(open(this.#state, { kind: "message", name, lines: text.split("\n") }));
  }
}
