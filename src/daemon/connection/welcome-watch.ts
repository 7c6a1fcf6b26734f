// Keeps an agent from waiting for a leader that has accepted its connection and then frozen. Until the leader's
// first message arrives, the agent asks the other managers who leads, and switches if one names another leader. A
// timeout would not do, because a slow leader looks the same.

import { type Clock, sleep } from "../../base/index.ts";
import { RefusalKind } from "../../gen/skep/v1/dispatcher.ts";
import { type Connection, SessionRefused } from "../../worker/index.ts";

/** Time between two questions. A new leader gives each node 5 s to find it. */
const pollIntervalMs = 1_500;

interface WelcomeWatch {
  readonly clock: Clock;
  /** The swarm's reconnect spread, which is added to the time between two questions. */
  readonly spreadMs: number;
  /** The manager of the connection. */
  readonly addr: string;
  /** The managers that are asked, one after the other. */
  readonly others: readonly string[];
  /** Resolves with the leader that a manager knows; "" for none. Never rejects. */
  readonly leaderAt: (addr: string, signal: AbortSignal) => Promise<string>;
  /** Ends the connection, so that its messages throw `reason`. */
  readonly end: (reason: SessionRefused) => void;
  readonly signal: AbortSignal;
}

/** The same connection. It ends with a redirect if another manager leads before its first message comes. */
export function watchWelcome(connection: Connection, watch: WelcomeWatch): Connection {
  if (watch.others.length === 0) return connection;
  const done = new AbortController();
  pollOtherManagers(watch, AbortSignal.any([watch.signal, done.signal])).catch(() => undefined);
  async function* messages(): Connection["messages"] {
    for await (const message of connection.messages) {
      if (!done.signal.aborted) done.abort();
      yield message;
    }
  }
  const close = (): void => {
    done.abort();
    connection.close();
  };
  return { ...connection, messages: messages(), close };
}

/** Rejects with the signal's reason. */
async function pollOtherManagers(
  { clock, spreadMs, addr, others, leaderAt, end }: WelcomeWatch,
  signal: AbortSignal,
): Promise<never> {
  for (let at = 0; ; at += 1) {
    await sleep(clock, pollIntervalMs + spreadMs, signal);
    void leaderAt(others[at % others.length] ?? "", signal).then((leaderAddr) => {
      if (signal.aborted || leaderAddr === "" || leaderAddr === addr) return;
      end(
        new SessionRefused({ kind: RefusalKind.NOT_LEADER, message: "another manager is now the leader", leaderAddr }),
      );
    });
  }
}
