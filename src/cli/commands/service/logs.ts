// `skep service logs`

import type { RemovedService, Service, Task } from "../../../docker/index.ts";
import { type CallOptions, type Client, type Query, segment, unlessNotFound } from "../../client.ts";
import { oneArgument, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import type { FlagValues } from "../../flags/flag.ts";
import { parseTime } from "../../flags/time.ts";
import { untilInterrupted } from "../../interrupt.ts";
import type { Io } from "../../io.ts";
import { logFrames, terminalFrames } from "./log-frames.ts";
import { lineFormatter } from "./log-lines.ts";
import { logFlags } from "./shared-flags.ts";

export type LogFlags = FlagValues<typeof logFlags>;

export const logs = verb({
  name: "logs",
  use: "[OPTIONS] SERVICE|TASK",
  about: "Fetch the logs of a service or task",
  examples: [
    { about: "Follow the logs, starting with the last 100 lines", command: "skep service logs -f --tail 100 shop_web" },
    { about: "Show the last output of tasks that crashed", command: "skep service logs --failed shop_web" },
  ],
  args: oneArgument,
  offers: { names: ["service", "task"] },
  flags: logFlags,
  async run({ flags: given, args: [name = ""], client, io }) {
    const source = await findSource(name, given, client);
    const isRaw = given.raw === true;
    if (source.isTty && !isRaw) throw new CliError("tty service logs only supported with --raw");
    warnOfPatterns(given, io);
    await untilInterrupted(io, async (signal) => {
      const format = lineFormatter(given, source, client);
      const call = { query: logQuery(given, io.now()), signal };
      for await (const { stream, payload } of readLogs(source.path, source.isTty, call, client)) {
        if (isRaw) io[stream].write(payload);
        else
          for (const line of Buffer.from(payload).toString("utf8").replace(/\n$/, "").split("\n"))
            io[stream].write(`${await format(line)}\n`);
      }
    });
  },
});

async function findSource(name: string, flags: LogFlags, client: Client) {
  const service =
    (await unlessNotFound(client.get<Service>(`/services/${segment(name)}`, { query: { insertDefaults: false } }))) ??
    (await removedServices(flags, client)).findLast(({ ID, Spec }) => name === ID || name === Spec.Name);
  const task = service ? undefined : await unlessNotFound(client.get<Task>(`/tasks/${segment(name)}`));
  if (!service && !task) throw new CliError(`no such task or service: ${name}`);
  return {
    path: `/${task ? "tasks" : "services"}/${segment(name)}/logs`,
    isTty: (task?.Spec ?? service?.Spec.TaskTemplate)?.ContainerSpec?.TTY ?? false,
    slotDigits: String(task?.Slot ?? service?.Spec.Mode.Replicated?.Replicas ?? 0).length,
    services: service ? [service] : [],
  };
}

/** The removed services whose logs these flags can read, oldest first. An older daemon lists none. */
export async function removedServices(flags: LogFlags, client: Client): Promise<readonly RemovedService[]> {
  if (!flags.since && !flags.failed) return [];
  return (await unlessNotFound(client.get<readonly RemovedService[]>("/skep/v1/services/removed"))) ?? [];
}

/** Requests a log. A search may be silent for long, and the leader ends it if a node stops answering. */
export async function* readLogs(path: string, isTty: boolean, call: CallOptions, client: Client) {
  const { query = {} } = call;
  const { body } = await client.stream(path, { ...call, isEndless: isSearch(query) || query["follow"] === 1 });
  yield* isTty ? terminalFrames(body) : logFrames(body);
}

export function isSearch({ grep, until, failed }: Query): boolean {
  return grep !== undefined || failed !== undefined || Number(until) > 0;
}

/** Warns of a text that looks like a regular expression, because an empty result would mislead its author. */
export function warnOfPatterns({ grep = [] }: LogFlags, { stderr }: Io): void {
  // For example, `a|b`, `.*`, `\d`, `^a`, `a$` or `[a-z]`.
  if (grep.some((each) => /\S\|\S|\.[*+]|\\[.bdsw]|^\^|.\$$|\[\w-\w/.test(each)))
    stderr.write("WARNING: --grep takes plain text, not a regular expression. Repeat --grep for alternatives.\n");
}

export function logQuery(given: LogFlags, nowMs: number): Query {
  const on = (flag: boolean | undefined): 1 | undefined => (flag === true ? 1 : undefined);
  const { since, until } = periodQuery(given, nowMs);
  if (until !== undefined && given.follow === true) throw new CliError("--until and --follow cannot be used together");
  if (Number(until) > 0 && Number(until) < Number(since)) throw new CliError("--until must not be before --since");
  return {
    details: on(given.raw === true ? given.details : true),
    failed: on(given.failed),
    follow: on(given.follow),
    grep: given.grep,
    ignoreCase: on(given["ignore-case"]),
    since,
    stderr: 1,
    stdout: 1,
    tail: given.tail ?? "all",
    timestamps: on(given.timestamps),
    until,
  };
}

export type PeriodFlags = Pick<LogFlags, "since" | "until">;

/** As in Docker, an empty value is like none, so a script can pass a variable that is not set. */
export function periodQuery(flags: PeriodFlags, nowMs: number) {
  const stamp = (name: keyof PeriodFlags) => (flags[name] ? sinceStamp(flags[name], nowMs, name) : undefined);
  return { since: stamp("since"), until: stamp("until") };
}

/** Unix seconds with a fraction, from a time or a duration. A number stays as it is. */
export function sinceStamp(since: string, nowMs: number, flag = "since"): string {
  if (/^\d+(\.\d+)?$/.test(since)) return since;
  const at = parseTime(since, nowMs);
  const problem = `failed to parse value as time or duration: ${JSON.stringify(since)}`;
  if (Number.isNaN(at)) throw new CliError(`invalid value for "${flag}": ${problem}`);
  // Further digits would be rounding errors, and could exclude the line from which the time was copied.
  return `${(at / 1000).toFixed(6)}000`;
}
