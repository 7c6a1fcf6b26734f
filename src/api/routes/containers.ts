// Filters the engine's containers by whether they are tasks, and by the swarm's networks. The engine cannot, because it
// is in no swarm.

import { type Call, type HandlerResult, passToEngine } from "../call.js";
import { fetchText } from "../collect.js";
import { engineIdFilter, engineLabelFilter, engineNameFilter } from "../container-names.js";
import { engineNetworkFilter, withSwarmNetworks } from "../container-networks.js";
import { taskLabel } from "../engine-networks.js";
import { enginePath } from "../engine-path.js";
import { readFilters } from "../filters.js";
import { errorResponse, jsonText } from "../http.js";
import { forCaller } from "../redact/engine-reads.js";
import { listedContainers } from "../redact/engine-rules.js";
import { here, type Route } from "../route.js";

export const containerRoutes: readonly Route[] = [
  { ...here("GET", "/containers/json", ["read", "container", "view"], list), redact: listedContainers },
];

type Filters = ReturnType<typeof readFilters>;

async function list(call: Call): Promise<HandlerResult> {
  const requested = call.query.get("filters");
  if (!/is-task|"network"|"name"|"id"|swarm\.task\./.test(requested)) return passToEngine;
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
  // The engine refuses values that are not a single clear word.
  if (more.length > 0) return byEngine;
  if (word === "true" || word === "1") {
    return {
      passToEngine: true,
      query: queryWith(call, { ...others, label: [...(others["label"] ?? []), taskLabel] }),
    };
  }
  return word === "false" || word === "0" ? withoutTasks(call, others) : byEngine;
}

/** Lists the plain containers. The engine has no filter that leaves out a label. So its list is filtered here. */
async function withoutTasks(call: Call, filters: Filters): Promise<HandlerResult> {
  const { request, query, shared } = call;
  const limit = Number(query.get("limit") || 0);
  const path = enginePath(request.path, shared.engineProbe.facts.apiVersion);
  // `limit` counts the remaining containers, and includes stopped ones.
  const all = limit > 0 ? { all: "1", limit: undefined } : {};
  const requested = { method: "GET", path, query: queryWith(call, filters, all), signal: request.closed() };
  const { status, text } = await fetchText(shared.modules.engine, requested);
  if (status !== 200) return errorResponse(status, (JSON.parse(text) as { readonly message: string }).message);
  const rows = JSON.parse(await withSwarmNetworks(text, shared.aliases)) as readonly {
    readonly Labels: Readonly<Record<string, string>> | null;
  }[];
  const left = rows.filter(({ Labels: labels }) => !Object.hasOwn(labels ?? {}, taskLabel));
  const shown = JSON.stringify(limit > 0 ? left.slice(0, limit) : left);
  return jsonText(forCaller(call, listedContainers, shown));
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
