// Reads the data that the open page needs besides the dashboard, until the page is left.

import { messageOf, truncate } from "../../base/index.ts";
import type { BackupList, SiteHistory, UsageHistory } from "../../docker/index.ts";
import { backupsEveryMs } from "../board/backups.ts";
import type { Board } from "../board/board.ts";
import { prepareChange } from "../board/changes.ts";
import { followLog, type LogEntry } from "../board/log.ts";
import type { CommandContext } from "../command.ts";
import { historyText, readHistory } from "../commands/jobs/history.ts";
import { stackHistoryText } from "../commands/releases/history.ts";
import { readStackHistory } from "../releases/path.ts";
import type { Loaded, Subject } from "./state.ts";

const historyEveryMs = 5_000;
const logRetryMs = 2_000;
/**
 * The newest lines of a log that are kept, and the characters of each.
 * @limit Logs and dashboards: log lines that `skep top` keeps
 */
const logLinesMax = 2_000;
/** The most characters of each log line in `skep top`. */
const logLineLengthMax = 16_384;

/** Gives each newer state of the data. */
export async function* load(
  subject: Subject,
  board: Board,
  modules: CommandContext,
  signal: AbortSignal,
): AsyncGenerator<Loaded, void> {
  switch (subject.kind) {
    case "service":
    case "node":
      return yield* pollHistory(subject, modules, signal);
    case "backups":
      return yield* pollBackups(modules, signal);
    case "log": {
      const tasks = [...board.tasks.values()].filter(({ ServiceID }) => ServiceID === subject.id);
      return yield* keepLog(subject, Math.ceil(logLinesMax / Math.max(1, tasks.length)), modules, signal);
    }
    case "runs":
      return yield* pollText(
        async (nowMs) => historyText(await readHistory(subject.id, modules.client), nowMs),
        modules,
        signal,
      );
    case "releases":
      return yield* pollText(
        async (nowMs) => stackHistoryText(subject.name, await readStackHistory(subject.name, modules.client), nowMs),
        modules,
        signal,
      );
    case "inspect":
      yield { lines: JSON.stringify(await modules.client.get(subject.path, { signal }), undefined, 2).split("\n") };
      return;
    case "plan": {
      const prepared = await prepareChange(subject.change, modules);
      yield { prepared, lines: prepared.plan };
      return;
    }
    default:
      return;
  }
}

/** Keeps asking for the last hour. The page shows no history while the leader gives none. */
async function* pollHistory(
  { kind, id }: { readonly kind: "service" | "node"; readonly id: string },
  { client, io }: CommandContext,
  signal: AbortSignal,
): AsyncGenerator<Loaded, never> {
  for (;;) {
    const read = <T>(what: string) =>
      client.get<T>(`/skep/v1/${kind}s/${id}/${what}`, { signal }).catch(() => undefined);
    const history = await read<UsageHistory>("usage");
    yield { history, requests: kind === "service" ? await read<SiteHistory>("requests") : undefined };
    await io.sleep(historyEveryMs, signal);
  }
}

async function* pollBackups({ client, io }: CommandContext, signal: AbortSignal): AsyncGenerator<Loaded, never> {
  for (;;) {
    yield await client.get<BackupList>("/skep/v1/backups", { signal }).then(
      (backups) => ({ backups, error: undefined }),
      (error: unknown) => ({ error: messageOf(error) }),
    );
    await io.sleep(backupsEveryMs, signal);
  }
}

async function* pollText(
  read: (nowMs: number) => Promise<string>,
  { io }: CommandContext,
  signal: AbortSignal,
): AsyncGenerator<Loaded, never> {
  for (;;) {
    yield { lines: (await read(io.now())).trimEnd().split("\n") };
    await io.sleep(historyEveryMs, signal);
  }
}

/** After a break, the old lines stay until the new stream gives its first line. */
async function* keepLog(
  { id, taskId }: Extract<Subject, { kind: "log" }>,
  tail: number,
  { client, io }: CommandContext,
  signal: AbortSignal,
): AsyncGenerator<Loaded, never> {
  for (;;) {
    let log: readonly LogEntry[] = [];
    try {
      for await (const entry of followLog(client, id, { tail, signal })) {
        if (taskId !== undefined && entry.taskId !== taskId) continue;
        log = log.slice(1 - logLinesMax).concat({ ...entry, text: truncate(entry.text, logLineLengthMax) });
        yield { log, error: undefined };
      }
    } catch (error) {
      yield { error: messageOf(error) };
    }
    await io.sleep(logRetryMs, signal);
  }
}
