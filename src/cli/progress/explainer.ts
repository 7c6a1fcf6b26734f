// Tells the user on stderr why a service makes no progress. The text comes from `service explain`.
import type { Convergence, Explanation } from "../../docker/index.js";
import { paintFor } from "../colour.js";
import type { CommandContext } from "../command.js";
import { explanationText, failureText, healthcheckText } from "../commands/service/explain-text.js";
import { ignoreCliError } from "../errors.js";
import type { ProgressView } from "./render.js";

/** After this long without progress the command explains why. */
const explainAfterMs = 5000;
/** Docker's first healthcheck runs after 30 s. */
const explainStartAfterMs = 45_000;

interface ExplainerContext extends CommandContext {
  readonly view: ProgressView;
}

export class Explainer {
  private readonly id: string;
  private readonly parts: ExplainerContext;
  private readonly lastLine: string;
  private nextMs = explainAfterMs;
  private reported = "";
  private explainsStartAtMs: number;

  constructor(
    id: string,
    parts: ExplainerContext,
    lastLine = "Press Ctrl-C to stop waiting. The operation continues in the background.\n",
  ) {
    this.lastLine = lastLine;
    this.id = id;
    this.parts = parts;
    this.explainsStartAtMs = parts.io.monotonic() + explainStartAfterMs;
  }

  /** Asks when there was no progress for long enough, then less and less often. It never repeats a text. */
  async explain(idleMs: number, signal: AbortSignal): Promise<void> {
    if (idleMs < this.nextMs) return;
    this.nextMs *= 2;
    const { client, io, view } = this.parts;
    // The manager may have another version, or none answers. Then the wait continues without an explanation.
    const explanation = await client
      .get<Explanation>(`/skep/v1/services/${this.id}/explain`, { signal })
      .catch(ignoreCliError);
    if (explanation === undefined || causesKey(explanation) === this.reported) return;
    this.reported = causesKey(explanation);
    view.leave();
    io.stderr.write(`${explanationText(explanation, paintFor({ ...io, stdout: io.stderr }))}${this.lastLine}`);
  }

  /** Prints the errors of the failed tasks, and the last lines of their programs. */
  explainFailure(signal: AbortSignal): Promise<void> {
    return this.printOutputs(failureText, signal);
  }

  /** Prints once what the healthcheck says of a task that is slow to start. A typing error in it would cost minutes. */
  async explainStart({ Reason, Started }: Convergence, signal: AbortSignal): Promise<void> {
    const isStarting = Started && (Reason === "starting" || Reason === "updating");
    if (!isStarting || this.parts.io.monotonic() < this.explainsStartAtMs) return;
    this.explainsStartAtMs = Number.POSITIVE_INFINITY;
    await this.printOutputs(healthcheckText, signal);
  }

  private async printOutputs(textOf: (explanation: Explanation) => string, signal: AbortSignal): Promise<void> {
    const { client, io, view } = this.parts;
    const explanation = await client
      .get<Explanation>(`/skep/v1/services/${this.id}/explain`, { query: { output: true }, signal })
      .catch(ignoreCliError);
    const text = explanation && textOf(explanation);
    if (!text) return;
    view.leave();
    io.stderr.write(text);
  }
}

/** Leaves out times and counts, which change by themselves. "": nothing holds up the service. */
function causesKey({ Waits, Failures, Lacking, Verdict }: Explanation): string {
  // A task that keeps failing waits for its restart, and then for its node, again and again.
  const isRestarting = Failures.length > 0 || Verdict?.Reason === "restarting";
  const waits = Waits.filter(({ Stage }) => !isRestarting || (Stage !== "restart" && Stage !== "node"));
  const causes = [
    ...waits.map(({ Stage, Reason }) => `${Stage} ${Reason}`),
    ...Failures.map(({ State, Error }) => `${State} ${Error}`),
    ...(isRestarting ? ["restarting"] : []),
    ...Lacking.map(({ Reason }) => Reason),
  ];
  return [...new Set(causes)].sort().join("\n");
}
