// Asks the host's name servers for an outside name. It chooses among their answers as the engine's resolver does.

import type { Clock } from "../../../base/index.ts";
import { headerOf, responseCodes } from "./message.ts";
import type { Upstreams } from "./protocol.ts";

/** The engine waits 4 s for each of its servers. Skep's server is one of them, so all tries must fit into that time. */
const deadlineMs = 3_700;
/** The next server is also asked after this time. An earlier server still wins until the deadline. */
const nextMs = 1_500;

/** Sends one query to one server. Calls `done` at most once, and never at once. Returns a function that cancels. */
export type Exchange = (
  to: { readonly server: string; readonly isTcp: boolean },
  query: Uint8Array,
  done: (answer: Uint8Array | undefined) => void,
) => () => void;

export interface ForwardModules {
  readonly exchange: Exchange;
  readonly clock: Pick<Clock, "after">;
}

/** Undefined: no server answered. */
export function forward(
  query: Uint8Array,
  { servers, doubtsNxDomain, isTcp }: Upstreams & { readonly isTcp: boolean },
  { exchange, clock }: ForwardModules,
): Promise<Uint8Array | undefined> {
  // SERVFAIL, REFUSED and silence lead to the next server. With `doubtsNxDomain`, as in old engines, so does an
  // NXDOMAIN that is not authoritative.
  const isFinal = (answer: Uint8Array | undefined): boolean => {
    const { code = responseCodes.servFail, isAuthoritative = false } = (answer && headerOf(answer, query)) ?? {};
    if (code === responseCodes.nxDomain) return isAuthoritative || !doubtsNxDomain;
    return code !== responseCodes.servFail && code !== responseCodes.refused;
  };
  return new Promise((resolve) => {
    const tries: { isOver: boolean; answer?: Uint8Array | undefined }[] = [];
    const cancels: (() => void)[] = [];
    const after = (ms: number, act: () => void): void => {
      const timer = clock.after(ms, act);
      cancels.push(() => timer.cancel());
    };
    const finish = (): void => {
      for (const cancel of cancels) cancel();
      const answers = tries.flatMap(({ answer }) => (answer ? [answer] : []));
      resolve(answers.find(isFinal) ?? answers.at(-1));
    };
    const ask = (at: number): void => {
      const server = servers[at];
      // Both the timer and a failure ask for the next server, so it may have been asked already.
      if (server === undefined || at !== tries.length || tries.some(({ answer }) => isFinal(answer))) return;
      tries.push({ isOver: false });
      after(nextMs, () => ask(at + 1));
      const cancel = exchange({ server, isTcp }, query, (answer) => {
        tries[at] = { isOver: true, answer };
        ask(at + 1);
        // Done, unless a server that is still awaited comes before the first final answer.
        const first = tries.find((each) => !each.isOver || isFinal(each.answer));
        if (!first || first.isOver) finish();
      });
      cancels.push(cancel);
    };
    after(deadlineMs, finish);
    ask(0);
  });
}
