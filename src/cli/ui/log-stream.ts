// Sends the log of a service to a page in batches. Of a flood, the page gets only the lines that it can keep.

import type { ServerResponse } from "node:http";
import { messageOf } from "../../base/index.ts";
import { followLog, type LogEntry } from "../board/log.ts";
import type { Client } from "../client.ts";
import { openEvents } from "./http.ts";
import { type LogMessage, logLinesMax } from "./messages.ts";

const batchEveryMs = 200;
const lineLengthMax = 16_384;
/**
 * Each stream holds one of the client's eight connections to the daemon.
 * @limit Logs and dashboards: open logs in `skep ui`
 */
const streamsMax = 4;
// oxlint-disable-next-line no-control-regex
const colourCodes = /\x1b\[[\d;]*m/g;

export class LogStreams {
  readonly #client: Client;
  #open = 0;

  constructor(client: Client) {
    this.#client = client;
  }

  /** `tasks`: the number of tasks that share the page's lines. */
  async serve(response: ServerResponse, serviceId: string, tasks: number): Promise<void> {
    const send = openEvents<LogMessage>(response);
    const closed = new AbortController();
    response.once("close", () => closed.abort());
    const entries: LogEntry[] = [];
    const timer = setInterval(() => {
      if (entries.length > 0 && !response.writableNeedDrain) send({ entries: entries.splice(0) });
    }, batchEveryMs);
    this.#open += 1;
    try {
      if (this.#open > streamsMax) throw new Error(`At most ${streamsMax} logs can be open. Close another log.`);
      const tail = Math.ceil(logLinesMax / Math.max(tasks, 4));
      const onOpen = (): void => send({ isFirst: true, entries: [] });
      for await (const entry of followLog(this.#client, serviceId, { tail, signal: closed.signal, onOpen })) {
        if (entries.push({ ...entry, text: displayText(entry.text) }) > logLinesMax) entries.shift();
      }
      send({ entries, error: "the daemon has closed the stream" });
    } catch (error) {
      send({ entries, error: messageOf(error) });
    } finally {
      this.#open -= 1;
      clearInterval(timer);
      response.end();
    }
  }
}

function displayText(text: string): string {
  return `${text.slice(0, lineLengthMax).replace(colourCodes, "")}${text.length > lineLengthMax ? "…" : ""}`;
}
