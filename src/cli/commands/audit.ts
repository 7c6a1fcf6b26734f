// `skep audit`: shows who did what.

import { messageOf, plural } from "../../base/index.ts";
import type { AuditLine, AuditRecord } from "../../docker/index.ts";
import { splitLines } from "../board/lines.ts";
import { filtersParam, type Query } from "../client.ts";
import { type CommandContext, noArguments, verb } from "../command.ts";
import { CliError, DaemonError } from "../errors.ts";
import { text, toggle } from "../flags/basic.ts";
import { filter } from "../flags/filter.ts";
import { listFormat } from "../flags/shared.ts";
import { type Listing, renderListing } from "../format.ts";
import { untilInterrupted } from "../interrupt.ts";
import { sinceStamp } from "./service/logs.ts";

/** The leader sends a line every second, and a manager may wait some seconds for a leader. */
const silenceMaxMs = 6_000;
const reconnectMs = 500;
/** New rows of a table line up with this many rows before them. */
const alignedRowsMax = 100;

export const audit = verb({
  name: "audit",
  use: "[OPTIONS]",
  about: "Show the audit log of changes to the swarm and denied requests",
  args: noArguments,
  flags: {
    filter: filter("Filter records by user, object, action, result, name or node", {}),
    follow: toggle("Follow new records", { short: "f" }),
    format: listFormat,
    since: text('Show records since a timestamp (e.g. "2026-01-02T13:23:37Z") or relative (e.g. "42m")'),
    tail: text("Number of records to show from the end of the audit log", { short: "n", shown: '"all"' }),
    until: text('Show records until a timestamp (e.g. "2026-01-02T13:23:37Z") or relative (e.g. "42m")'),
  },
  async run({ flags, client, io }) {
    const stamp = (name: "since" | "until") => flags[name] && sinceStamp(flags[name], io.now(), name);
    const since = stamp("since");
    const until = stamp("until");
    const query = { since, until, tail: flags.tail, follow: flags.follow, filters: filtersParam(flags.filter ?? {}) };
    const reader = new TrailReader({ client, io }, query, printer(flags.format));
    const untilMs = Number(until || 0) * 1000 || Number.POSITIVE_INFINITY;
    await untilInterrupted(io, (signal) => (flags.follow ? reader.follow(untilMs, signal) : reader.readAll(signal)));
  },
});

class TrailReader {
  readonly #context: CommandContext;
  readonly #query: Query;
  readonly #render: (records: readonly AuditRecord[]) => string;
  /** Undefined until the first batch is printed. */
  #cursor: number | undefined;
  #isInterrupted = false;

  constructor(context: CommandContext, query: Query, render: (records: readonly AuditRecord[]) => string) {
    this.#context = context;
    this.#query = query;
    this.#render = render;
  }

  async readAll(signal: AbortSignal): Promise<void> {
    await this.#read(signal);
    if (this.#cursor === undefined)
      throw new CliError("the response ended before the whole audit log was received: try again");
  }

  /** Continues at the cursor after each break. It gives up only if the daemon refuses the request. */
  async follow(untilMs: number, signal: AbortSignal): Promise<void> {
    const { io } = this.#context;
    for (;;) {
      const isLast = io.now() > untilMs;
      try {
        await this.#read(signal);
        if (isLast) return;
      } catch (error) {
        const isRefused = error instanceof DaemonError && error.status < 500;
        if (isRefused || signal.aborted || this.#cursor === undefined) throw error;
        this.#warnOnce(messageOf(error).split("\n")[0] ?? "");
      }
      await io.sleep(reconnectMs, signal);
    }
  }

  /** Prints only whole batches, so that the cursor tells exactly what was printed. */
  async #read(signal: AbortSignal): Promise<void> {
    const { client, io } = this.#context;
    const query = this.#cursor === undefined ? this.#query : { ...this.#query, tail: undefined, after: this.#cursor };
    const connection = new AbortController();
    const close = (): void => connection.abort(new CliError("the leader is not responding"));
    let heardAtMs = io.monotonic();
    const watch = async (): Promise<void> => {
      while (io.monotonic() - heardAtMs < silenceMaxMs) await io.sleep(1_000, connection.signal);
    };
    if (query["follow"]) watch().then(close, () => undefined);
    signal.addEventListener("abort", close);
    try {
      const { headers, body } = await client.stream("/skep/v1/audit", { query, signal: connection.signal });
      const isStale = headers["skep-stale"] !== undefined;
      if (isStale) this.#warnOnce("the swarm has no leader, so the newest records may be missing");
      else this.#isInterrupted = false;
      let records: AuditRecord[] = [];
      for await (const lines of splitLines(body)) {
        for (const line of lines.map((each) => JSON.parse(each) as AuditLine)) {
          if ("Cursor" in line) {
            if (line.Missed)
              io.stderr.write(
                `WARNING: skipped ${plural(line.Missed, "record")} that the audit log no longer retains\n`,
              );
            if (records.length > 0 || this.#cursor === undefined) io.stdout.write(this.#render(records));
            [this.#cursor, records] = [line.Cursor, []];
          } else records.push(line);
        }
        heardAtMs = io.monotonic();
      }
    } finally {
      signal.removeEventListener("abort", close);
      close();
    }
  }

  #warnOnce(text: string): void {
    if (!this.#isInterrupted) this.#context.io.stderr.write(`WARNING: ${text}\n`);
    this.#isInterrupted = true;
  }
}

/** Returns a function that renders the next records. A table gets its header once. */
function printer(format: string | undefined): (records: readonly AuditRecord[]) => string {
  if (format === "json") return (records) => records.map((record) => `${JSON.stringify(record)}\n`).join("");
  const linesOf = (records: readonly AuditRecord[]) =>
    renderListing(listing, records, { format, quiet: false }).split("\n");
  let shown: readonly AuditRecord[] | undefined;
  return (records) => {
    // Earlier rows are rendered again only to keep the column widths, and are cut from the output.
    const skipped = shown === undefined ? 0 : linesOf(shown).length - 1;
    const all = [...(shown ?? []), ...records];
    shown = all.slice(-alignedRowsMax);
    return linesOf(all).slice(skipped).join("\n");
  };
}

const listing: Listing<AuditRecord> = {
  typeName: "*audit.recordContext",
  headers: {
    ID: "ID",
    Time: "TIME",
    User: "USER",
    Auth: "AUTH",
    Address: "FROM",
    Node: "NODE",
    Action: "ACTION",
    Object: "OBJECT",
    ObjectID: "OBJECT ID",
    Name: "NAME",
    Changes: "CHANGES",
    Result: "RESULT",
    Reason: "REASON",
    Count: "COUNT",
    Details: "DETAILS",
  },
  table: ["Time", "User", "Address", "Node", "Action", "Object", "Name", "Result", "Details"]
    .map((column) => `{{.${column}}}`)
    .join("\t"),
  quiet: "{{.ID}}",
  columns: (record) => ({
    ...Object.fromEntries(Object.entries(record).map(([name, value]) => [name, (): unknown => value])),
    Time: () => record.Time.replace(/\.\d+/, ""),
    Changes: () => record.Changes.join(", "),
    Details: () =>
      [...record.Changes, record.Reason, record.Count > 1 ? `${record.Count} times` : ""].filter(Boolean).join(", "),
  }),
};
