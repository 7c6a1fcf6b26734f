// Runs one script on two servers, step by step, and compares what the script can notice.

import { setTimeout as sleep } from "node:timers/promises";
import type { Result } from "../../support/process.js";
import { allowed } from "./allowed.js";
import type { Step } from "./script.js";
import type { Server } from "./server.js";
import { type ViewChange, viewChanges } from "./view.js";

/** A step, with its result under the release and under the checkout. */
export interface Ran {
  readonly step: Step;
  readonly was: Result;
  readonly is: Result;
}

export interface Difference extends Ran {
  /** The script's steps before this one. */
  readonly earlier: readonly Ran[];
  /** For a view: one of its changes. Each needs its own entry. */
  readonly seen?: ViewChange;
}

/** The proxy learns of a change a moment after the API does. So a step that only reads gets further tries. */
const readsMax = 6;

/** Returns the steps that ran, up to the step after which the swarms differ. Throws if a difference is not allowed. */
export async function compare(
  name: string,
  script: readonly Step[],
  [release, checkout]: readonly [Server, Server],
): Promise<readonly Ran[]> {
  const earlier: Ran[] = [];
  const faults: string[] = [];
  const reported = new Set<string>();
  const onBoth = async (step: Step): Promise<Ran> => {
    const [was, is] = await Promise.all([release.run(name, step), checkout.run(name, step)]);
    return { step, was, is };
  };
  for (const step of script) {
    let ran = await onBoth(step);
    const isFault = () => differencesOf(ran, earlier).some((each) => !entryFor(each));
    for (let reads = 1; step.reads && reads < readsMax && faults.length === 0 && isFault(); reads++) {
      console.log(`${name}: repeats, because the results differ: ${step.line}`);
      await sleep(reads * 1000);
      ran = await onBoth(step);
    }
    const differences = differencesOf(ran, earlier);
    for (const difference of differences) {
      const text = summary(difference);
      if (reported.has(text)) continue;
      const entry = entryFor(difference);
      const cause = earlier.findLast((each) => !each.step.reads)?.step.kind;
      if (entry) console.log(`${name}: allowed after ${cause}: ${text}\n  ${entry.wrongResult}`);
      else {
        reported.add(text);
        faults.push(`after ${cause}: ${text}`);
      }
    }
    const diverges = differences.some((each) => entryFor(each)?.diverges);
    earlier.push(ran);
    if (diverges || (!step.reads && (differs(ran) || isLeftToChance(ran)))) break;
  }
  if (faults.length > 0) throw new Error(`${faults.join("\n")}\n\n${transcript(earlier)}`);
  if (process.env["SKEP_TRANSCRIPT"]) console.log(`# ${name}\n${transcript(earlier)}`);
  return earlier;
}

/** Docker's CLI sends a stack's services in a random order, until one is refused. */
function isLeftToChance({ step, was }: Ran): boolean {
  return was.code !== 0 && step.line.includes("docker stack deploy");
}

function differs(ran: Ran): boolean {
  return differencesOf(ran, []).length > 0;
}

function differencesOf(ran: Ran, earlier: readonly Ran[]): readonly Difference[] {
  if (ran.step.reads === "view")
    return viewChanges(ran.was.stdout, ran.is.stdout).map((seen) => ({ ...ran, earlier, seen }));
  return changeOf(ran) === undefined ? [] : [{ ...ran, earlier }];
}

function entryFor(difference: Difference) {
  return allowed.find(({ covers }) => covers(difference));
}

function changeOf({ step, was, is }: Ran): string | undefined {
  if (was.code !== is.code) return `the exit code was ${was.code}, and is ${is.code}`;
  if (step.reads === "table" && columnsOf(was) !== columnsOf(is))
    return `the columns were ${columnsOf(was)}, and are ${columnsOf(is)}`;
  const lost = step.reads === "json" ? fieldsOf(was).filter((field) => !fieldsOf(is).includes(field)) : [];
  return lost.length > 0 ? `the JSON lacks ${lost.join(", ")}` : undefined;
}

function columnsOf({ stdout }: Result): string {
  return (stdout.split("\n", 1)[0] ?? "").trim().replaceAll(/ {2,}/g, " | ");
}

/** The fields of JSON lines, with their types. */
function fieldsOf({ stdout }: Result): readonly string[] {
  const rows = stdout.match(/^\{.*\}$/gm)?.map((line) => JSON.parse(line) as object) ?? [];
  return [...new Set(rows.flatMap(Object.entries).map(([name, value]) => `${name}: ${typeof value}`))];
}

function summary({ seen, ...ran }: Difference): string {
  if (seen) return `${seen.service} ${seen.subject}: the ${seen.attribute} was "${seen.was}", and is "${seen.is}"`;
  return `${ran.step.line}: ${changeOf(ran)}`;
}

function transcript(steps: readonly Ran[]): string {
  const said = (who: string, { code, stdout, stderr }: Result) =>
    `  ${who}: exit ${code}\n${stdout}${stderr}`.trimEnd().replaceAll("\n", "\n    ");
  const shown = steps.map(({ step, was, is }) => {
    if (step.reads && !differs({ step, was, is })) return `$ ${step.line}    # exit ${was.code}, ${is.code}`;
    return [step.setUp ?? [], `$ ${step.line}`, said("release", was), said("checkout", is)].flat().join("\n");
  });
  return shown.join("\n");
}
