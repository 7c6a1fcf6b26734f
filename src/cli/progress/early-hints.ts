// Speaks up during a deploy about the two mistakes that would cost minutes of waiting: a task that no node can take,
// and a healthcheck that cannot run. Each service gets each hint once.

import { getOrInsert } from "../../base/index.js";
import type { Convergence, Explanation } from "../../docker/index.js";
import type { CommandContext } from "../command.js";
import { briefOf, healthcheckText } from "../commands/service/explain-text.js";
import { readExplanation } from "./failure.js";
import type { ProgressView } from "./render.js";

/** Another service of the deploy may still free the room. */
const blockedAfterMs = 5_000;
/** Docker's first healthcheck runs after 30 s. */
const checkedAfterMs = 45_000;
/** The exit codes of the engine and of a shell for a command that cannot run. */
const cannotRunCodes = [-1, 126, 127];

export class EarlyHints {
  readonly #view: ProgressView;
  readonly #context: CommandContext;
  /** By service id: when its start was first seen. Infinity: its healthcheck was looked at. */
  readonly #startingSinceMs = new Map<string, number>();
  readonly #blocked = new Set<string>();
  readonly #told = new Set<string | undefined>();

  constructor(view: ProgressView, context: CommandContext) {
    this.#view = view;
    this.#context = context;
  }

  hasTold(fix: string | undefined): boolean {
    return this.#told.has(fix);
  }

  async consider(name: string, convergence: Convergence, signal: AbortSignal): Promise<void> {
    const { ID, Reason, Started, IdleMs, Activity } = convergence;
    const isBlocked = Reason === "unschedulable" || Reason === "data-unavailable" || Reason === "tasks-missing";
    if (isBlocked && IdleMs >= blockedAfterMs && !this.#blocked.has(ID)) {
      this.#blocked.add(ID);
      const explanation = await readExplanation(ID, false, this.#context, signal);
      const { cause, fix } = (explanation && briefOf(explanation)) ?? {};
      // Otherwise the service's line has the cause.
      if (cause && !Activity) this.#print(`${name}: ${cause.line}\n`);
      if (fix && !this.hasTold(fix)) this.#print(`${fix}\n`);
      this.#told.add(fix);
    }
    if (!Started || (Reason !== "starting" && Reason !== "updating")) return;
    const nowMs = this.#context.io.monotonic();
    if (nowMs - getOrInsert(this.#startingSinceMs, ID, () => nowMs) < checkedAfterMs) return;
    this.#startingSinceMs.set(ID, Number.POSITIVE_INFINITY);
    const explanation = await readExplanation(ID, true, this.#context, signal);
    if (explanation && hasBrokenCheck(explanation)) this.#print(healthcheckText(explanation));
  }

  #print(text: string): void {
    this.#view.erase();
    this.#context.io.stderr.write(text);
  }
}

/** A check that only fails is normal while a program starts. `curl … || exit 1` hides the exit code of the shell. */
function hasBrokenCheck({ Outputs = [] }: Explanation): boolean {
  return Outputs.some(
    ({ Healthcheck: check }) =>
      check &&
      (cannotRunCodes.includes(check.ExitCode) || check.Output.some((line) => /: (command )?not found$/.test(line))),
  );
}
