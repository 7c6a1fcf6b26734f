// The end of a deploy that has failed: each cause once, the last lines of the programs, and one next step.
// `service explain` has the details.

import { listSome, plural } from "../../base/index.ts";
import type { Convergence, Explanation } from "../../docker/index.ts";
import type { CommandContext } from "../command.ts";
import { CliError, ignoreCliError } from "../errors.ts";
import { briefOf } from "../explain/explain-text.ts";

/** Failure causes printed after a failed deploy. */
const causeLinesMax = 4;
const namesMax = 3;

/** A service that the deploy has not brought to its goal. */
export interface Unfinished {
  readonly name: string;
  readonly status: string;
  /** Absent: the deploy has not sent the service. */
  readonly convergence: Convergence | undefined;
}

export interface NextSteps {
  /** A step that suits the cause. */
  readonly fix: string | undefined;
  readonly otherwise: string;
}

export class DeployFailure extends CliError {
  /** The message without its next step. */
  readonly report: string;
  readonly steps: NextSteps;

  constructor(report: readonly string[], steps: NextSteps, exitCode: number) {
    super([...report, steps.fix ?? steps.otherwise].join("\n"), exitCode);
    this.report = report.join("\n");
    this.steps = steps;
  }
}

/** Undefined: no manager answers, or it has another version. */
export function readExplanation(
  id: string,
  output: boolean,
  { client }: CommandContext,
  signal: AbortSignal,
): Promise<Explanation | undefined> {
  return client
    .get<Explanation>(`/skep/v1/services/${id}/explain`, { query: output ? { output } : {}, signal })
    .catch(ignoreCliError);
}

/** The lines about the services, a fix, and the service to look at first. Services with the same status share a line. */
export async function describeUnfinished(
  services: readonly Unfinished[],
  explain: (id: string) => Promise<Explanation | undefined>,
): Promise<{
  readonly lines: readonly string[];
  readonly fix: string | undefined;
  readonly first: string | undefined;
}> {
  const ranked = services.toSorted((a, b) => rankOf(a) - rankOf(b));
  const groups = [...Map.groupBy(ranked, ({ status }) => status).values()];
  const causes: string[] = [];
  const outputs: string[] = [];
  const fixes: string[] = [];
  let leftOut = services.length;
  for (const group of groups) {
    const [{ name, status, convergence }] = group as [Unfinished];
    // If more groups follow, one line is reserved for "… and N more".
    const room = causeLinesMax - causes.length - Number(leftOut > group.length);
    if (room < 1) break;
    const explanation = convergence && (await explain(convergence.ID));
    const brief = explanation && briefOf(explanation);
    const names = group.map((each) => each.name);
    const cause = brief?.cause && !namesCause(status, brief.cause.reason, convergence) ? [`  ${brief.cause.line}`] : [];
    if (room < 1 + cause.length) break;
    causes.push(`  ${listSome(names, namesMax)}: ${status}`, ...cause);
    outputs.push(...(brief?.outputs ?? []));
    // A rollback could start the old release on data that is half upgraded.
    if (convergence?.StartsWithData)
      fixes.unshift(`The service is still starting. Follow it with 'skep service logs -f ${name}'.`);
    else if (brief?.fix) fixes.push(brief.fix);
    leftOut -= group.length;
  }
  const more = leftOut > 0 ? [`  … and ${plural(leftOut, "more service")}`] : [];
  return {
    lines: [...causes, ...more, ...outputs],
    fix: fixes[0],
    first: ranked.find(({ convergence }) => convergence)?.name,
  };
}

/** Failed services come first, and those that only wait for others last. */
function rankOf({ convergence }: Unfinished): number {
  if (convergence === undefined) return 3;
  if (convergence.State === "failed" || convergence.Reason === "restarting") return 0;
  return convergence.Activity?.Step === "waiting" || convergence.State === "stalled" ? 1 : 2;
}

/** Whether the status line gives the cause already, so that it needs no line of its own. */
function namesCause(status: string, reason: string, convergence: Convergence | undefined): boolean {
  // In "the update failed and was rolled back: …", the text after the colon is why the leader stopped the task.
  return status.includes(reason) || /^the update [^:]*: /.test(status) || convergence?.Activity?.Step === "waiting";
}
