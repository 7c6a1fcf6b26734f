// Keeps a dashboard current. It follows the leader's overview, connects again after a break, and marks the dashboard as
// stale.

import { messageOf } from "../../base/index.ts";
import type { OverviewBatchEnd, OverviewChange, OverviewLine, SiteRoute, Usage } from "../../docker/index.ts";
import type { Client } from "../client.ts";
import { CliError, DaemonError } from "../errors.ts";
import type { Io } from "../io.ts";
import { applyUpdate, type Board, type BoardUpdate, emptyBoard, withRemovals } from "./board.ts";
import { eventsBetween } from "./events.ts";
import { readJournal } from "./journal.ts";
import { eventOf } from "./journal-events.ts";
import { splitLines } from "./lines.ts";

/**
 * Time without updates from the leader before a dashboard is marked stale.
 * The leader sends a batch every second. After this silence the dashboard is stale, and the feed connects again.
 */
const staleAfterMs = 3_000;
/** The longest wait for an answer. A manager may first wait some seconds for a leader. */
const connectMs = 30_000;
const reconnectMs = 250;
/** Without a leader each answer has all rows, so the feed asks less often. */
const noLeaderRetryMs = 1_000;
/** A revoked credential stays revoked, and the daemon counts each refusal against the client's address. */
const refusedRetryMs = 30_000;
const usageEveryMs = 5_000;
/** The journal is read sooner if the dashboard has provisional events, which its entries will replace. */
const journalEveryMs = 15_000;
/** The most entries of the journal among the events of a dashboard. */
const journalEntriesMax = 300;
/** The leader has written a change to the journal after this time. */
const journalDelayMs = 1_000;

export interface FeedModules {
  readonly client: Client;
  readonly io: Pick<Io, "sleep" | "monotonic">;
}

export class BoardFeed {
  readonly #modules: FeedModules;
  readonly #signal: AbortSignal;
  readonly #listeners = new Set<(update: BoardUpdate) => void>();
  #board = emptyBoard;
  #journal = { text: "", nextMs: Number.NEGATIVE_INFINITY, isAnswered: false };

  /**
   * Resolves when the dashboard has its rows, and rejects if the first try fails. The feed runs until `signal` aborts.
   */
  static open(modules: FeedModules, signal: AbortSignal): Promise<BoardFeed> {
    const feed = new BoardFeed(modules, signal);
    return new Promise((resolve, reject) => {
      const unsubscribe = feed.subscribe(() => {
        unsubscribe();
        feed.#pollUsage().catch(reject);
        resolve(feed);
      });
      feed.#watchLoop().catch(reject);
    });
  }

  private constructor(modules: FeedModules, signal: AbortSignal) {
    this.#modules = modules;
    this.#signal = signal;
  }

  get board(): Board {
    return this.#board;
  }

  /** Calls the listener after each update, about one to five times a second. Returns a function that stops this. */
  subscribe(listener: (update: BoardUpdate) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async #watchLoop(): Promise<never> {
    for (;;) {
      let waitMs = reconnectMs;
      const end = await this.#read().catch((error: unknown) => {
        if (isRefusal(error)) waitMs = refusedRetryMs;
        // `atMs` is 0 until the first batch arrives. A failure before that is not retried, and makes `open` reject.
        if (this.#board.atMs === 0 || this.#signal.aborted) throw error;
        return error instanceof CliError ? error.message : `The connection was lost: ${messageOf(error)}.`;
      });
      const stale = end ?? noLeader;
      if (this.#board.atMs === 0) throw new CliError(stale);
      if (stale !== this.#board.stale) this.#publish({ stale });
      await this.#modules.io.sleep(end === undefined ? noLeaderRetryMs : waitMs, this.#signal);
    }
  }

  /** Reads one answer to its end. Returns why the dashboard is stale from then on, or undefined without a leader. */
  async #read(): Promise<string | undefined> {
    const { client, io } = this.#modules;
    const connection = new AbortController();
    const { signal } = connection;
    const close = (): void => connection.abort();
    this.#signal.addEventListener("abort", close);
    let deadlineMs = io.monotonic() + connectMs;
    this.#waitForDeadline(() => deadlineMs, signal).then(close, () => undefined);
    try {
      const { headers, body } = await client.stream("/skep/v1/overview", { signal });
      const stale = headers["skep-stale"] === undefined ? "" : noLeader;
      let changes: OverviewChange[] = [];
      let isFirst = true;
      for await (const lines of splitLines(body)) {
        for (const line of lines.map((text) => JSON.parse(text) as OverviewLine)) {
          // A line with `At` ends a batch. The first batch has all rows, so the rows that it lacks were removed.
          if ("At" in line) {
            this.#publishBatch(isFirst ? withRemovals(this.#board, changes) : changes, line, stale);
            [changes, isFirst] = [[], false];
          } else if (line.Table in emptyBoard) changes.push(line);
        }
        deadlineMs = io.monotonic() + (isFirst ? connectMs : staleAfterMs);
      }
      return stale ? undefined : "The leader has stepped down.";
    } catch (error) {
      throw signal.aborted ? new CliError("The leader is not responding.") : error;
    } finally {
      this.#signal.removeEventListener("abort", close);
      close();
    }
  }

  /** Resolves after a deadline that may move. */
  async #waitForDeadline(deadlineMs: () => number, signal: AbortSignal): Promise<void> {
    const { io } = this.#modules;
    while (io.monotonic() < deadlineMs()) {
      await io.sleep(Math.min(staleAfterMs, deadlineMs() - io.monotonic()), signal);
    }
  }

  /** Keeps asking for the usage and the sites. The dashboard shows neither while the leader gives none. */
  async #pollUsage(): Promise<never> {
    const { client, io } = this.#modules;
    const signal = this.#signal;
    for (;;) {
      let waitMs = usageEveryMs;
      const usage = await client.get<Usage>("/skep/v1/usage", { signal }).catch((error: unknown) => {
        if (isRefusal(error)) waitMs = refusedRetryMs;
        return emptyBoard.usage;
      });
      const hasSites = [...this.#board.services.values()].some(({ URLs }) => URLs?.length);
      const sites = hasSites ? await client.get<SiteRoute[]>("/skep/v1/sites", { signal }).catch(() => null) : [];
      // The journal is skipped if the daemon has just refused the credential.
      const journal = waitMs === usageEveryMs ? await this.#readJournal() : undefined;
      signal.throwIfAborted();
      this.#publish({ usage, sites, ...(journal && { journal }) });
      await io.sleep(waitMs, signal);
    }
  }

  /** Undefined: nothing has changed, or the swarm has no journal yet. */
  async #readJournal(): Promise<BoardUpdate["journal"]> {
    const { client, io } = this.#modules;
    const last = this.#journal;
    // A provisional event is one that the dashboard has derived itself, and for which a journal entry is due.
    const isAwaited = last.isAnswered && this.#board.events.some(({ isProvisional }) => isProvisional);
    if (!isAwaited && io.monotonic() < last.nextMs) return undefined;
    const answer = await readJournal(client, { tail: journalEntriesMax }, this.#signal).catch(() => undefined);
    const journal = answer?.IsRecording ? answer : undefined;
    const text = journal ? JSON.stringify(journal.Entries) : last.text;
    this.#journal = { text, nextMs: io.monotonic() + journalEveryMs, isAnswered: journal !== undefined };
    if (journal === undefined || (text === last.text && !isAwaited)) return undefined;
    return { events: journal.Entries.map(eventOf).reverse(), untilMs: Date.parse(journal.At) - journalDelayMs };
  }

  #publishBatch(changes: readonly OverviewChange[], end: OverviewBatchEnd, stale: string): void {
    const update = { changes, atMs: end.At, stale };
    const after = applyUpdate(this.#board, update);
    const events = eventsBetween(this.#board, after, changes);
    this.#publish({ ...update, events }, applyUpdate(after, { events }));
  }

  #publish(update: BoardUpdate, board = applyUpdate(this.#board, update)): void {
    this.#board = board;
    for (const listener of [...this.#listeners]) listener(update);
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof DaemonError && [401, 403, 429].includes(error.status);
}

const noLeader = "The swarm has no leader. 'skep system status' shows which managers are missing.";
