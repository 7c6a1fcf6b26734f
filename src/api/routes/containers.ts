// Filters the engine's containers by whether they are tasks, by their project, by the swarm's networks, and by their health
// before a backup. The engine cannot, because it is in no swarm.

import { type Call, type HandlerResult, passToEngine } from "../call.ts";
import { fetchText } from "../collect.ts";
import { engineIdFilter, engineLabelFilter, engineNameFilter, findReplaced } from "../container-names.ts";
import { engineNetworkFilter, withSwarmNames } from "../container-networks.ts";
import { taskLabel } from "../engine-networks.ts";
import { enginePath } from "../engine-path.ts";
import { readFilters } from "../filters.ts";
import { errorResponse, jsonText } from "../http.ts";
import { forCaller } from "../redact/engine-reads.ts";
import { listedContainers } from "../redact/engine-rules.ts";
import { healthsOf } from "../resumed-health.ts";
import { here, type Route } from "../route.ts";

export const containerRoutes: readonly Route[] = [
  { ...here("GET", "/containers/json", ["read", "container", "view"], list), redact: listedContainers },
];

type Filters = ReturnType<typeof readFilters>;

async function list(call: Call): Promise<HandlerResult> {
  const requested = call.query.get("filters");
  // Only these filters need Skep's help.
  if (!/is-task|"network"|"name"|"id"|"health"|swarm\.task\.|com\.docker\.compose\./.test(requested))
    return passToEngine;
  const given = readFilters(requested);
  const { network, name, id, label } = given;
  const filters: Filters = {
    ...given,
    ...(network && { network: await engineNetworkFilter(network, call.shared.aliases) }),
    ...(name && { name: await engineNameFilter(name, call.shared.modules) }),
    ...(id && { id: engineIdFilter(id, call.shared.modules) }),
    ...(label && { label: await engineLabelFilter(label, call.shared.modules) }),
  };
  const { "is-task": words = [], ...others } = filters;
  const [word, ...more] = words;
  const byEngine = { passToEngine: true, query: queryWith(call, filters) } as const;
  // `is-task` with several values is passed on, so that the engine refuses it, as it does an unknown value.
  if (more.length > 0) return byEngine;
  if (word === "false" || word === "0")
    return listWhere(call, others, ({ Labels }) => !Object.hasOwn(Labels ?? {}, taskLabel));
  const isTask = word === "true" || word === "1";
  const sent = isTask ? { ...others, label: [...(others["label"] ?? []), taskLabel] } : filters;
  const isByProject = label?.some((each) => each.startsWith("com.docker.compose."));
  // A node keeps a replica's earlier containers for their logs. Docker Compose would have removed them.
  const replaced = isByProject ? await findReplaced(call.shared.modules) : undefined;
  if (replaced?.size || tellsHealthApart(sent)) return listWhere(call, sent, ({ Id }) => !replaced?.has(Id));
  return { passToEngine: true, query: queryWith(call, sent) };
}

interface Row {
  readonly Id: string;
  readonly Status?: string;
  readonly Labels: Readonly<Record<string, string>> | null;
}

/** The engine has no filter that leaves containers out, so its list is filtered here. */
async function listWhere(call: Call, filters: Filters, isListed: (row: Row) => boolean): Promise<HandlerResult> {
  const { request, query, shared } = call;
  const limit = Number(query.get("limit") || 0);
  const path = enginePath(request.path, shared.engineProbe.facts.apiVersion);
  // `limit` counts the remaining containers, and includes stopped ones.
  const all = limit > 0 ? { all: "1", limit: undefined } : {};
  const { health = [] } = filters;
  // The engine has the containers that a backup has paused among the unhealthy ones.
  const sent = tellsHealthApart(filters) ? { ...filters, health: [...health, "unhealthy"] } : filters;
  const requested = { method: "GET", path, query: queryWith(call, sent, all), signal: request.closed() };
  const { status, text } = await fetchText(shared.modules.engine, requested);
  if (status !== 200) return errorResponse(status, (JSON.parse(text) as { readonly message: string }).message);
  const rows = (JSON.parse(await withSwarmNames(text, shared)) as readonly Row[]).filter(isListed);
  const left = tellsHealthApart(filters) ? await withHealth(rows, health, call) : rows;
  const shown = JSON.stringify(limit > 0 ? left.slice(0, limit) : left);
  return jsonText(forCaller(call, listedContainers, shown));
}

/** Whether the filter selects only one of healthy and unhealthy, so that the engine's wrong "unhealthy" matters. */
function tellsHealthApart({ health = [] }: Filters): boolean {
  return health.includes("healthy") !== health.includes("unhealthy");
}

/** `rows` have the corrected health in their status, unless they are paused or have ended. */
async function withHealth(rows: readonly Row[], wanted: readonly string[], { shared }: Call): Promise<readonly Row[]> {
  const shown = ({ Status = "" }: Row) => /\((healthy|unhealthy)\)$/.exec(Status)?.[1];
  const others = await healthsOf(
    rows.filter((row) => !shown(row)),
    shared.modules,
  );
  return rows.filter((row) => wanted.includes(shown(row) ?? others.get(row.Id) ?? ""));
}

function queryWith(
  { request }: Call,
  filters: Filters,
  changes: Readonly<Record<string, string | undefined>> = {},
): string {
  const query = new URLSearchParams(request.query);
  const sets = Object.entries(filters).map(([key, values]) => [key, Object.fromEntries(values.map((v) => [v, true]))]);
  query.set("filters", JSON.stringify(Object.fromEntries(sets)));
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) query.delete(name);
    else query.set(name, value);
  }
  return query.toString();
}
