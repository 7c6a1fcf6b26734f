// `skep job run`

import { escapeControls } from "../../../base/index.ts";
import type { JobRun } from "../../../docker/index.ts";
import { segment } from "../../client.ts";
import { type CommandContext, oneArgument, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { toggle } from "../../flags/basic.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { fullHints } from "../../progress/hint-styles.ts";
import { HintWatcher } from "../../progress/hints.ts";
import { ProgressView } from "../../progress/render.ts";
import { retryDuringOutage, shortPollMs } from "../../progress/wait.ts";
import { repeatsText } from "./attempts-text.ts";
import { readHistory } from "./history.ts";

export const run = verb({
  name: "run",
  use: "[OPTIONS] JOB",
  about: "Run a job now and wait for it to finish",
  args: oneArgument,
  offers: { names: ["service"] },
  flags: {
    detach: toggle("Exit immediately instead of waiting for the run to finish", { short: "d" }),
    replace: toggle("Stop the run in progress, if any, and start a new one"),
  },
  async run({ flags, args: [name = ""], client, io }) {
    const { Number: number } = await client.post<{ readonly Number: number }>(`/skep/v1/jobs/${segment(name)}/run`, {
      query: { replace: flags.replace },
    });
    const subject = `run ${number} of ${name}`;
    io.stdout.write(`${subject} started\n`);
    if (flags.detach === true) return;
    const ended = await untilInterrupted(io, (signal) => untilEnded(name, number, signal, { client, io }));
    if (ended === undefined) return io.stdout.write(`${subject} continues in the background\n`);
    const details = [ended.Message, repeatsText(ended)].filter(Boolean).join("; ");
    const message = details && `: ${escapeControls(details)}`;
    if (ended.State === "complete") return io.stdout.write(`${subject} completed${message}\n`);
    if (ended.State === "lost")
      throw new CliError(
        `${subject} is lost${message}\n\`skep job history ${name}\` will show its result once the node reconnects.`,
      );
    const outcome = ended.State === "failed" ? "failed" : "was stopped";
    throw new CliError(`${subject} ${outcome}${message}\nUse \`skep job logs ${name} ${number}\` to see its output.`);
  },
});

async function untilEnded(name: string, number: number, signal: AbortSignal, context: CommandContext): Promise<JobRun> {
  const { client, io } = context;
  const hints = new HintWatcher(fullHints(io), new ProgressView(io.stdout), context);
  for (const startMs = io.monotonic(); ; await io.sleep(shortPollMs(io.monotonic() - startMs), signal)) {
    const { Runs } = await retryDuringOutage(() => readHistory(name, client), io, signal);
    const found = Runs.find((each) => each.Number === number);
    if (found === undefined) throw new CliError(`run ${number} of ${name} is no longer in the job's history`);
    if (found.State !== "running") return found;
    await hints.observeStall({ id: segment(name), name }, io.monotonic() - startMs, signal);
  }
}
