// All calls from the pages to `skep ui`.

import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { messageOf } from "../../../base/index.ts";
import { applyUpdate, type Board, emptyBoard } from "../../board/board.ts";
import type { Access, BoardMessage } from "../messages.ts";

export interface Session extends Access {
  readonly board: Board;
}

const stopped = "'skep ui' is not responding. Restart it and open the new URL.";
/** The command passes on the leader's heartbeat. A longer silence shows a suspended command or a broken tunnel. */
const idleTimeoutMs = 5_000;

export function useSession(): Session {
  const [session, setSession] = useState<Session>({ board: emptyBoard, allowsChanges: false, identity: undefined });
  const onError = (): void => setSession((old) => ({ ...old, board: { ...old.board, stale: stopped } }));
  useEvents<BoardMessage>("board", {
    onMessage: (message) => setSession((old) => applyMessage(old, message)),
    onError,
  });
  useEffect(() => {
    const timer = setTimeout(() => session.board.stale || document.hidden || onError(), idleTimeoutMs);
    return () => clearTimeout(timer);
  }, [session]);
  return session;
}

function applyMessage(old: Session, { start, update }: BoardMessage): Session {
  const board = start ? emptyBoard : old.board;
  return { ...(start ?? old), board: applyUpdate(board, update) };
}

interface Handlers<T> {
  readonly onMessage: (message: T) => void;
  readonly onError?: () => void;
}

/** Follows a stream while the tab is visible, because all tabs share six connections. Keeps the first handlers. */
export function useEvents<T>(path: string, { onMessage, onError }: Handlers<T>): void {
  useLayoutEffect(() => {
    let source: EventSource | undefined;
    const connect = (): void => {
      source?.close();
      if (document.hidden) return;
      source = new EventSource(path);
      source.onmessage = ({ data }) => onMessage(JSON.parse(data) as T);
      source.onerror = onError ?? null;
    };
    connect();
    document.addEventListener("visibilitychange", connect);
    return () => {
      document.removeEventListener("visibilitychange", connect);
      source?.close();
    };
  }, [path]);
}

/** Asks again whenever `version` changes. The last answer stays until the next answer comes. No path asks nothing. */
export function useFetch<T>(
  path: string | undefined,
  version: unknown,
): { readonly value?: T; readonly error?: string } {
  const [answer, setAnswer] = useState<{ value?: T; error?: string }>({});
  useEffect(() => {
    if (path === undefined) return undefined;
    let isCurrent = true;
    call<T>(path).then(
      (value) => isCurrent && setAnswer({ value }),
      (error: unknown) => isCurrent && setAnswer((old) => ({ ...old, error: messageOf(error) })),
    );
    return () => {
      isCurrent = false;
    };
  }, [path, version]);
  return answer;
}

const pollEveryMs = 5_000;

/**
 * For objects that the dashboard does not have. The dashboard's time stands still in a hidden tab and without a leader.
 */
export function usePolled<T>(path: string | undefined, { atMs }: Board): ReturnType<typeof useFetch<T>> {
  return useFetch<T>(path, Math.floor(atMs / pollEveryMs));
}

/** Calls the dashboard's server. A call with a body is a POST. */
export async function call<T>(path: string, body?: object): Promise<T> {
  const response = await fetch(path, body && { method: "POST", body: JSON.stringify(body) }).catch(() => undefined);
  if (!response?.ok) throw new Error((await response?.text()) ?? stopped);
  return (await response.json()) as T;
}
