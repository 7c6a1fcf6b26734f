// Hides what a backup's pause does to the health of a container. The engine calls a container unhealthy from a pause until
// its next check (moby#46203). Traefik would drop its route, and a tool such as autoheal would restart it.
//
// - A container that was healthy before the pause is reported as healthy, until a check has started since.
// - An inspection waits for the end of the pause. Traefik drops a paused container, and does not look again when it resumes.
// - A pause by anybody else shows what the engine says.
// - A daemon does not know who paused a container before its own start. If that container runs again, it counts as ours.

import { mapAtMost, sleep, tryParseJson } from "../base/index.ts";
import { type Json, JsonObject, parseJson, printJson } from "../docker/index.ts";
import { pauseMsMax } from "../model/index.ts";
import { fetchText, readEngineJson } from "./collect.ts";
import type { ApiModules } from "./modules.ts";

type Modules = Pick<ApiModules, "node" | "engine" | "clock" | "engineSlackMs">;

interface Inspected {
  readonly Id?: string;
  readonly Config?: { readonly Healthcheck?: { readonly Retries?: number } | null };
  readonly State?: {
    readonly Running?: boolean;
    readonly Paused?: boolean;
    readonly StartedAt?: string;
    readonly Health?: {
      readonly Status?: string;
      readonly FailingStreak?: number;
      readonly Log?: readonly { readonly Start?: string; readonly ExitCode?: number }[] | null;
    } | null;
  };
}

const retriesDefault = 3;
/** A list must not hang with one container. */
const inspectMs = 2_000;
const concurrentInspectsMax = 8;
const pollMs = 50;

/** Corrects the engine's JSON for one container, or for a list of them. Any other text stays as it is. */
export async function withResumedHealth(given: string, modules: Modules): Promise<string> {
  const text = given.includes('"Paused":true') ? await afterPause(given, modules) : given;
  if (!text.includes("unhealthy")) return text;
  const found = tryParseJson(text);
  if (!Array.isArray(found))
    return isOnlyResumed(found ?? {}, modules)
      ? print(set(parseJson(text), ["State", "Health", "Status"], healthy))
      : text;
  const rows = found as readonly { Id: string; Status?: string; Health?: { Status?: string } }[];
  const doubtful = rows.filter(
    ({ Status, Health }) => Status?.endsWith("(unhealthy)") || Health?.Status === "unhealthy",
  );
  const healths = await healthsOf(doubtful, modules);
  if (![...healths.values()].includes("healthy")) return text;
  const corrected = (row: Json): Json => set(set(row, ["Status"], healthy), ["Health", "Status"], healthy);
  return print(
    (parseJson(text) as readonly Json[]).map((row, at) =>
      healths.get(rows[at]?.Id ?? "") === "healthy" ? corrected(row) : row,
    ),
  );
}

/** The corrected health of each container that the engine can inspect, in the words of the filter `health`. */
export async function healthsOf(
  rows: readonly { readonly Id: string }[],
  modules: Modules,
): Promise<ReadonlyMap<string, string>> {
  const healths = new Map<string, string>();
  await mapAtMost(rows, concurrentInspectsMax, async ({ Id }) => {
    const found = await inspect(Id, modules);
    if (found) healths.set(Id, isOnlyResumed(found, modules) ? "healthy" : found.State?.Health?.Status || "none");
  });
  return healths;
}

function inspect(id: string, modules: Modules): Promise<Inspected | undefined> {
  const path = `/containers/${id}/json`;
  return readEngineJson<Inspected>(modules, inspectMs, path, (request) => fetchText(modules.engine, request)).catch(
    () => undefined,
  );
}

/** Waits for the end of a backup's pause of the inspected container, and then shows it as running if it is. */
async function afterPause(text: string, modules: Modules): Promise<string> {
  const { node, clock } = modules;
  const { Id = "" } = (tryParseJson(text) ?? {}) as Inspected;
  const endMs = clock.monotonic() + pauseMsMax + inspectMs;
  while (node.lastPause?.(Id)?.isOver === false && clock.monotonic() < endMs) await sleep(clock, pollMs);
  // The pause may also have ended since the engine's response.
  if (Id === "" || !node.lastPause?.(Id)) return text;
  const { State } = (await inspect(Id, modules)) ?? {};
  if (!State?.Running || State.Paused) return text;
  return text.replace('"Paused":true', '"Paused":false').replace('"Status":"paused"', '"Status":"running"');
}

/** Whether nothing but a pause of Skep's makes the engine call the container unhealthy. */
function isOnlyResumed({ Id = "", Config, State = {} }: Inspected, { node }: Modules): boolean {
  const { Status, FailingStreak = 0, Log } = State.Health ?? {};
  const pause = State.Running && Status === "unhealthy" ? node.lastPause?.(Id) : undefined;
  if (pause === undefined) return false;
  const isPausedByOther = State.Paused && pause.isOver;
  if (isPausedByOther) return false;
  const checks = Log ?? [];
  const starts = [State.StartedAt, ...checks.map(({ Start }) => Start)].map((time) => Date.parse(time ?? ""));
  const wasHealthy =
    FailingStreak < (Config?.Healthcheck?.Retries || retriesDefault) && checks.some(({ ExitCode }) => ExitCode === 0);
  const hasNoNewsSince = starts.every((ms) => ms <= pause.atMs);
  return wasHealthy && hasNoNewsSince;
}

const healthy = (status: string): string => status.replace("unhealthy", "healthy");
const print = (json: Json): string => `${printJson(json)}\n`;

/** Changes the text at a path, and keeps the order of the fields. */
function set(json: Json, [field, ...rest]: readonly string[], change: (text: string) => string): Json {
  if (field === undefined) return typeof json === "string" ? change(json) : json;
  if (!(json instanceof JsonObject)) return json;
  return new JsonObject(json.entries.map(([name, value]) => [name, name === field ? set(value, rest, change) : value]));
}
