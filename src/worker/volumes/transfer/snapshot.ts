// The step SNAPSHOT: updates the staging copies of a volume and its companions, in one pause of their writers.

import type { Clock } from "../../../base/index.ts";
import type { EngineVolume } from "../../../engine/index.ts";
import { Quiesce } from "../../../gen/skep/v1/transfer.ts";
import type { Step, StepResult, VolumeFiles, WhileStill } from "./files.ts";
import type { QuiesceOutcome, Quiescer } from "./quiescer.ts";
import { inOnePause, joinOtherNodes } from "./shared-pause.ts";
import { type StepVolumes, stepsOfVolumes } from "./step-volumes.ts";

interface Modules {
  readonly files: VolumeFiles;
  readonly quiescer: Quiescer;
  readonly clock: Clock;
}

export async function snapshotStep(step: Step, stepVolumes: StepVolumes, modules: Modules): Promise<StepResult> {
  const { files, quiescer, clock } = modules;
  const { order, signal } = step;
  const startedMs = clock.monotonic();
  const volumes: EngineVolume[] = [];
  const snapshots: ((whileStill: WhileStill) => Promise<StepResult>)[] = [];
  for (const own of stepsOfVolumes(step)) {
    const volume = await stepVolumes.source(own);
    const staging = await stepVolumes.staging(own);
    volumes.push(volume);
    snapshots.push((whileStill) => files.snapshot(volume, staging, own, whileStill));
  }
  // Nothing is paused for a pass beside running tasks, or for one that only checks that no file has changed.
  if (order.quiesce === Quiesce.NONE || order.expectsIdle) {
    const results: StepResult[] = [];
    for (const snapshot of snapshots) results.push(await snapshot((work) => work(signal)));
    return sumOf(results);
  }
  let outcome: QuiesceOutcome | undefined;
  let copiedAfterMs = 0;
  const results = await inOnePause(snapshots, async (work) => {
    // Several nodes pause together for an export. None resumes its writers before all have copied.
    const untilAllCopied = order.sharesPause ? await joinOtherNodes(step) : undefined;
    const timed = async (own: AbortSignal) => {
      const value = await work(own);
      copiedAfterMs = Math.floor(clock.monotonic() - startedMs);
      await untilAllCopied?.(own);
      return value;
    };
    const { value, ...rest } = await quiescer.run(volumes, order.quiesce, timed, signal, order);
    outcome = rest;
    return value;
  });
  return { ...sumOf(results), ...outcome, copiedAfterMs };
}

/** The result of a SNAPSHOT of several volumes. */
function sumOf(results: readonly StepResult[]): StepResult {
  const sum = (of: (result: StepResult) => number | undefined): number =>
    results.reduce((total, result) => total + (of(result) ?? 0), 0);
  return {
    size: { bytes: sum(({ size }) => size?.bytes), files: sum(({ size }) => size?.files) },
    quiescedMs: sum(({ quiescedMs }) => quiescedMs),
    isUnchanged: results.every(({ isUnchanged }) => isUnchanged),
    incomplete: results.find(({ incomplete }) => incomplete)?.incomplete ?? "",
  };
}
