// The warnings and refusals that validating a change produces, called *findings*. They are values, so that a plan and
// the real change print the same list.

import { SwarmError } from "../base/index.ts";

export interface ChangeFinding {
  readonly service: string;
  /** Without its last full stop. */
  readonly text: string;
  /** Present: the finding refuses the change, and these are the ways out. */
  readonly remedies?: readonly string[] | undefined;
  /** Present: `--force` turns the refusal into a warning, and so does `--allow` with this word. */
  readonly risk?: Risk;
}

/** What a user can accept: a risk to data, or a lack of capacity (`room`) on the nodes. */
export const risks = ["data", "room"] as const;
export type Risk = (typeof risks)[number];

export function findingText({ text, remedies }: ChangeFinding): string {
  if (remedies?.length === 1) return `${text}: ${remedies[0]}`;
  return remedies ? [`${text}. Choose one:`, ...remedies].join("\n  - ") : `${text}.`;
}

/** Turns the refusals that the user has allowed into warnings. The others name the flags that would allow them. */
export function withAllowed(findings: readonly ChangeFinding[], allowed: readonly Risk[]): readonly ChangeFinding[] {
  return findings.map((each) => {
    const { risk, remedies } = each;
    if (risk === undefined || remedies === undefined) return each;
    const override = `proceed with --allow ${risk}, or use --force to override everything listed here`;
    return { ...each, remedies: allowed.includes(risk) ? undefined : [...remedies, override] };
  });
}

/** Returns the warnings. @throws SwarmError FailedPrecondition with all findings, if one of them refuses the change */
export function acceptFindings(findings: readonly ChangeFinding[]): readonly string[] {
  const texts = (refuses: boolean) => [
    ...new Set(findings.filter((each) => !each.remedies !== refuses).map(findingText)),
  ];
  if (texts(true).length === 0) return texts(false);
  throw new SwarmError(
    "FailedPrecondition",
    [...texts(true), ...texts(false).map((text) => `WARNING: ${text}`)].join("\n"),
  );
}
