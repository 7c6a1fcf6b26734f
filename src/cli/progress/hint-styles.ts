// The two ways to word a hint: a line or two among the services of a stack, or all of `service explain` for one service.

import type { Convergence, Explanation } from "../../docker/index.ts";
import { paintFor } from "../colour.ts";
import { briefOf, explanationText, healthcheckText } from "../explain/explain-text.ts";
import type { Io } from "../io.ts";
import type { ProgressView } from "./render.ts";

export interface HintStyle {
  /** Whether a service in this state gets a hint when it makes no progress. */
  explainsStall(convergence: Convergence): boolean;
  /** Of the hints with the same key, only the first is printed. */
  stallHints(explanation: Explanation, subject: Subject): readonly { readonly key: string; readonly text: string }[];
  /** Empty: nothing is worth saying. */
  healthText(explanation: Explanation): string;
  /** Makes way for a hint on a terminal. */
  clear(view: ProgressView): void;
}

export interface Subject {
  readonly id: string;
  readonly name: string;
  /** Whether the service's progress line already names the cause. */
  readonly showsCause?: boolean;
}

/** Names only the mistakes that would cost minutes: a task that no node can run, and a health check that cannot run. */
export const briefHints: HintStyle = {
  explainsStall: ({ Reason }) =>
    Reason === "unschedulable" || Reason === "data-unavailable" || Reason === "tasks-missing",
  stallHints(explanation, { id, name, showsCause }) {
    const { cause, fix } = briefOf(explanation);
    return [
      ...(cause && !showsCause ? [{ key: `cause ${id}`, text: `${name}: ${cause.line}\n` }] : []),
      ...(fix ? [{ key: fix, text: `${fix}\n` }] : []),
    ];
  },
  healthText: (explanation) => (hasBrokenCheck(explanation) ? healthcheckText(explanation) : ""),
  clear: (view) => view.erase(),
};

/** Prints the whole explanation for each new set of causes, followed by `lastLine`. */
export function fullHints(io: Io, lastLine = ""): HintStyle {
  return {
    // `MonitorLeftMs` is set only while all tasks run, and then there is nothing to explain.
    explainsStall: ({ MonitorLeftMs }) => MonitorLeftMs === undefined,
    stallHints(explanation) {
      const key = causesKey(explanation);
      if (key === "") return [];
      return [{ key, text: `${explanationText(explanation, paintFor({ ...io, stdout: io.stderr }))}${lastLine}` }];
    },
    healthText: healthcheckText,
    clear: (view) => view.leave(),
  };
}

/** The exit codes of the engine and of a shell for a command that cannot run. */
const cannotRunCodes = [-1, 126, 127];

/** A check that only fails is normal while a program starts. `curl … || exit 1` hides the exit code of the shell. */
function hasBrokenCheck({ Outputs = [] }: Explanation): boolean {
  return Outputs.some(({ Healthcheck: check }) => {
    if (!check) return false;
    const lacksCommand = check.Output.some((line) => /: (command )?not found$/.test(line));
    return lacksCommand || cannotRunCodes.includes(check.ExitCode);
  });
}

/** Leaves out times and counts, which change by themselves. "": nothing holds up the service. */
function causesKey({ Waits, Failures, Lacking, Verdict }: Explanation): string {
  // A task that keeps failing waits for its restart, and then for its node, again and again.
  const isRestarting = Failures.length > 0 || Verdict?.Reason === "restarting";
  const waits = isRestarting ? Waits.filter(({ Stage }) => Stage !== "restart" && Stage !== "node") : Waits;
  const causes = [
    ...waits.map(({ Stage, Reason }) => `${Stage} ${Reason}`),
    ...Failures.map(({ State, Error }) => `${State} ${Error}`),
    ...(isRestarting ? ["restarting"] : []),
    ...Lacking.map(({ Reason }) => Reason),
  ];
  return [...new Set(causes)].sort().join("\n");
}
