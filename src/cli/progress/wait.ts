// Waits after a change of a service: polls, evaluates and prints, until the service has converged or failed. After
// Ctrl-C the change continues by itself.
import type { Node, Service, Task } from "../../docker/index.js";
import { type Client, filtersParam } from "../client.js";
import { CliError, DaemonError } from "../errors.js";
import { humanDuration } from "../words.js";
import type { World } from "../world.js";
import { Explainer } from "./explainer.js";
import { initialProgress, judgeTasks, judgeUpdate, type Progress, type Verdict } from "./judge.js";
import { observe } from "./observe.js";
import { ProgressView } from "./render.js";
import { type Standstill, standstillAfter, standstillMaxOf } from "./standstill.js";

export interface Waited {
  readonly id: string;
  /** The service's name as the user typed it, for the last line. */
  readonly name: string;
  readonly quiet: boolean;
}

interface Parts {
  readonly client: Client;
  readonly world: World;
}

const pollMs = 200;
/** While managers elect a leader, no poll succeeds. After this time the wait has failed. */
export const blindMaxMs = 30_000;

/** Returns the exit code. @throws CliError when the update paused, there is no progress, or the daemon stays away */
export async function waitOnService(service: Waited, { client, world }: Parts): Promise<number> {
  const stop = new AbortController();
  const forget = world.onInterrupt(() => stop.abort());
  const output = service.quiet ? { ...world.stdout, write: () => undefined } : world.stdout;
  const view = new ProgressView(output);
  const explainer = new Explainer(service.id, { client, world, view });
  try {
    await watch(service, { client, world, view, explainer, signal: stop.signal });
    return 0;
  } catch (error) {
    if (!stop.signal.aborted) throw error;
    view.note(`Operation continuing in background.\nUse \`skep service ps ${service.name}\` to check progress.`);
    return 0;
  } finally {
    forget();
  }
}

interface Watch extends Parts {
  readonly view: ProgressView;
  readonly explainer: Explainer;
  readonly signal: AbortSignal;
}

interface Looked {
  readonly progress: Progress;
  readonly standstill?: Standstill;
}

async function watch(service: Waited, parts: Watch): Promise<void> {
  let looked: Looked = { progress: initialProgress() };
  let blindSinceMs: number | undefined;
  for (;;) {
    try {
      const { next, verdict } = await lookOnce(service, looked, parts);
      looked = next;
      blindSinceMs = undefined;
      if (verdict.kind === "done") return;
      if (verdict.kind === "failed") throw new CliError(verdict.message);
    } catch (error) {
      if (!isPassing(error)) throw error;
      blindSinceMs = stayPatient(error, blindSinceMs, parts);
    }
    await parts.world.sleep(pollMs, parts.signal);
  }
}

async function lookOnce(
  { id, name }: Waited,
  before: Looked,
  { client, world, view, explainer, signal }: Watch,
): Promise<{ readonly next: Looked; readonly verdict: Verdict }> {
  const service = await client.get<Service>(`/services/${id}`, { query: { insertDefaults: false }, signal });
  const update = judgeUpdate(before.progress, service.UpdateStatus);
  if (update.verdict.kind === "failed") return { next: update, verdict: update.verdict };
  for (const note of update.verdict.notes) view.note(note);
  if (update.verdict.kind === "done") return { next: update, verdict: update.verdict };
  const filters = filtersParam({ service: [id], "_up-to-date": ["true"] });
  const tasks = await client.get<readonly Task[]>("/tasks", { query: { filters }, signal });
  const nodes = await client.get<readonly Node[]>("/nodes", { signal });
  const { isRollback } = update.progress;
  const seen = observe({ service, tasks, nodes, isRollback });
  const { progress, verdict } = judgeTasks(update.progress, seen, service, name, world.monotonic());
  if (verdict.kind !== "failed") view.show(seen, verdict.notes, world.now());
  const standstill = standstillAfter(before.standstill, seen, isRollback, world.monotonic());
  await explainer.explain(standstill.ms, signal);
  const isOver = verdict.kind === "wait" && standstill.ms >= standstillMaxOf(service);
  return { next: { progress, standstill }, verdict: isOver ? givenUp(name, standstill.ms) : verdict };
}

function givenUp(name: string, ms: number): Verdict {
  const message =
    `service ${name} has not converged, and has made no progress for ${humanDuration(ms)}.\n` +
    `Operation continuing in background.\nUse \`skep service explain ${name}\` to see why.`;
  return { kind: "failed", message };
}

/** Whether the failure may be temporary: the daemon restarts, or the managers have no leader. */
export function isPassing(error: unknown): boolean {
  if (error instanceof DaemonError) return error.status === 500 || error.status === 503;
  return error instanceof CliError && /^(Cannot connect|error during connect)/.test(error.message);
}

function stayPatient(error: unknown, sinceMs: number | undefined, { world, view }: Watch): number {
  const nowMs = world.monotonic();
  const why = error instanceof Error ? error.message : String(error);
  if (sinceMs === undefined) view.note(`waiting: ${why}`);
  else if (nowMs - sinceMs > blindMaxMs) throw error;
  return sinceMs ?? nowMs;
}
