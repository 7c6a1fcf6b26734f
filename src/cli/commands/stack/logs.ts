// `skep stack logs`: the logs of all services, in the order of time.

import { type Clock, MergedStream, messageOf } from "../../../base/index.ts";
import { stackLabel } from "../../../docker/index.ts";
import type { CallOptions, Client } from "../../client.ts";
import { type CommandContext, someArguments, verb } from "../../command.ts";
import { listStackObjects } from "../../deploy/read/members.ts";
import { CliError, isNotFound } from "../../errors.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { type Io, warn } from "../../io.ts";
import type { LogFrame } from "../service/log-frames.ts";
import { type LineOptions, type LogSource, lineFormatter } from "../service/log-lines.ts";
import { isSearch, type LogFlags, logQuery, readLogs, removedServices, warnOfPatterns } from "../service/logs.ts";
import { logFlags } from "../service/shared-flags.ts";
import { isOnlyUnreadable, unreadableText } from "../service/unreadable-logs.ts";

interface Line {
  readonly stream: LogFrame["stream"];
  readonly timestamp: string;
  readonly text: string;
}

/** How long a line waits for earlier lines of a silent service. */
const followWindowMs = 200;
const historyWindowMs = 5000;
const searchWindowMs = 60_000;
const bufferedBytesMax = 4 * 1024 * 1024;
/** The tasks of a removed service may still write for this time. */
const stopMs = 3_600_000;

export const logs = verb({
  name: "logs",
  use: "[OPTIONS] STACK [SERVICE...]",
  about: "Fetch the logs of the services in the stack",
  examples: [
    { about: "Follow the logs of all services in a stack", command: "skep stack logs -f shop" },
    {
      about: "Search the last hour of one service's logs",
      command: "skep stack logs --since 1h --grep error shop web",
    },
  ],
  args: someArguments,
  offers: { names: ["stack", "service"] },
  flags: logFlags,
  async run({ flags, args: [stack = "", ...names], client, io }) {
    const present = await listStackObjects(stack, "services", client);
    const removed = await removedMembers(stack, present, names, flags, { client, io });
    return printLogs(chosenServices(stack, names, [...present, ...removed]), flags, { client, io });
  },
});

interface LogStyle extends Pick<LineOptions, "prefixOf"> {
  /** Takes the lines of both streams. */
  readonly stream?: Line["stream"];
  /**
   * The logs are followed while it runs, and it may add services. Afterwards, their remaining lines are printed.
   * `broken` aborts once every log has failed.
   */
  readonly during?:
    | ((signal: AbortSignal, add: (service: LogSource) => void, broken: AbortSignal) => Promise<void>)
    | undefined;
  /** The command has started the containers itself, so a gap in the retained logs must not fail it. */
  readonly isAttached?: boolean;
  /** Chooses lines by the ID of their task. A retained line also has its slot, because its task may be deleted. */
  readonly showsTask?: ((id: string, slot: string | undefined) => Promise<boolean>) | undefined;
}

/** Resolves with the exit code. */
export async function printLogs(
  services: readonly LogSource[],
  flags: LogFlags,
  { client, io }: CommandContext,
  style: LogStyle = {},
): Promise<number> {
  warnOfPatterns(flags, io);
  // Nodes retain the lines of removed containers. Only an explicit `--since` of the user asks for those.
  const retained = !flags.since || style.isAttached ? "false" : undefined;
  const query = { ...logQuery({ ...flags, timestamps: true }, io.now()), ...(style.during && { retained }) };
  const windowMs = flags.follow ? followWindowMs : isSearch(query) ? searchWindowMs : historyWindowMs;
  const merged = new MergedStream<Line>(
    { windowMs, expectMs: 0, bytesMax: bufferedBytesMax, bytesOf: ({ text }) => text.length },
    ioClock(io),
  );
  let failures = 0;
  await untilInterrupted(io, async (signal) => {
    // The logs of a large stack would take all shared connections, and leave none to look up names.
    const call = { query, signal, headers: { Connection: "close" } };
    const ended = new AbortController();
    const broken = new AbortController();
    const read = async (service: LogSource, asked = call): Promise<void> => {
      const linesOf = (changes: CallOptions) => serviceLogLines(service, { ...asked, ...changes }, client);
      try {
        await merged.attach(service.ID, style.during ? linesUntil(ended.signal, service, asked, linesOf) : linesOf({}));
      } catch (error) {
        if (signal.aborted) return;
        const { Name } = service.Spec;
        if (isOnlyUnreadable(messageOf(error))) return warn([`cannot read the logs of ${Name}: ${unreadableText}`], io);
        io.stderr.write(`${Name}: ${messageOf(error)}\n`);
        if (++failures === readings.length) broken.abort();
      }
    };
    const readings = services.map((service) => read(service));
    // A service that is added later may replace one of the same name, whose lines have been printed already.
    const onlyNew = { ...call, query: { ...query, retained: "false" } };
    const adding = style.during?.(signal, (service) => void readings.push(read(service, onlyNew)), broken.signal);
    void Promise.allSettled([adding]).then(() => {
      ended.abort();
      merged.finish();
    });
    const format = lineFormatter(flags, { services, prefixOf: style.prefixOf }, client);
    for await (const batch of merged.read(signal)) {
      for (const { stream, timestamp, text } of batch) {
        if (style.showsTask && !(await style.showsTask(taskIdIn(text), slotIn(text)))) continue;
        const line = flags.timestamps === true ? `${timestamp} ${text}` : text;
        io[style.stream ?? stream].write(`${flags.raw === true ? line : await format(line)}\n`);
      }
    }
    await Promise.all([adding, ...readings]);
  });
  return Number(failures > 0);
}

/** The last service of each name that the stack no longer has. Without `names`, only those of the period. */
export async function removedMembers(
  stack: string,
  present: readonly LogSource[],
  names: readonly string[],
  flags: LogFlags,
  { client, io }: CommandContext,
): Promise<readonly LogSource[]> {
  const sinceMs = names.length > 0 ? 0 : Number(logQuery(flags, io.now())["since"] ?? 0) * 1000;
  const removed = (await removedServices(flags, client))
    .filter(({ Spec, RemovedAt }) => Spec.Labels?.[stackLabel] === stack && Date.parse(RemovedAt) + stopMs >= sinceMs)
    .filter(({ Spec }) => !present.some((each) => each.Spec.Name === Spec.Name));
  return [...new Map(removed.map((each) => [each.Spec.Name, each])).values()];
}

function chosenServices(stack: string, names: readonly string[], all: readonly LogSource[]): readonly LogSource[] {
  if (all.length === 0) throw new CliError(`nothing found in stack: ${stack}`);
  const chosen = names.map((name) => {
    const service = all.find((each) => [name, `${stack}_${name.replaceAll(".", "-")}`].includes(each.Spec.Name ?? ""));
    if (service === undefined) throw new CliError(`no such service in stack ${stack}: ${name}`);
    return service;
  });
  return names.length === 0 ? all : [...new Set(chosen)];
}

const taskIdIn = (text: string): string => /com\.docker\.swarm\.task\.id=(\w+)/.exec(text)?.[1] ?? "";
const slotIn = (text: string): string | undefined => /^\S*,skep\.slot=(\d+)/.exec(text)?.[1];

/** A followed log has no end. So once `ended` aborts, a second request fetches the lines that were still under way. */
async function* linesUntil(
  ended: AbortSignal,
  service: LogSource,
  call: CallOptions & { readonly signal: AbortSignal },
  linesOf: (changes: CallOptions) => AsyncIterable<readonly Line[]>,
): AsyncGenerator<readonly Line[]> {
  const newest = new Map<string, string>();
  const sourceOf = ({ stream, text }: Line): string => stream + taskIdIn(text);
  try {
    for await (const lines of linesOf({ signal: AbortSignal.any([call.signal, ended]) })) {
      for (const line of lines) newest.set(sourceOf(line), line.timestamp);
      yield lines;
    }
  } catch (error) {
    if (!ended.aborted) throw error;
  }
  if (!ended.aborted) return;
  // A single replica is read again from its last lines. Of several, one may not have sent any line yet, so the whole
  // period is read again.
  const [oldest] = service.Spec.Mode.Replicated?.Replicas === 1 ? [...newest.values()].sort() : [];
  const since = oldest && { since: (Date.parse(oldest) / 1000).toFixed(3) };
  try {
    for await (const lines of linesOf({ query: { ...call.query, ...since, follow: false } }))
      yield lines.filter((line) => line.timestamp > (newest.get(sourceOf(line)) ?? ""));
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}

async function* serviceLogLines({ ID, Spec }: LogSource, call: CallOptions, client: Client) {
  const isTty = Spec.TaskTemplate.ContainerSpec?.TTY ?? false;
  for await (const { stream, payload } of readLogs(`/services/${ID}/logs`, isTty, call, client)) {
    const lines = Buffer.from(payload).toString("utf8").split("\n").filter(Boolean);
    yield lines.map((line): Line => {
      const [timestamp = "", text = ""] = line.split(/ (.*)/s);
      return { stream, timestamp, text };
    });
  }
}

function ioClock(io: Io): Clock {
  return {
    now: () => io.now(),
    monotonic: () => io.monotonic(),
    after: (delayMs, fn) => {
      const cancelled = new AbortController();
      io.sleep(delayMs, cancelled.signal).then(fn, () => undefined);
      return { cancel: () => cancelled.abort() };
    },
  };
}
