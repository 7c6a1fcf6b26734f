// Lists the services, sites or nodes that have a history, and the gaps of a period.

import type { Node, PastObjects, Service, SiteRoute } from "../../docker/index.ts";
import { type Client, filtersParam, type Query } from "../client.ts";
import { hasCode } from "../errors.ts";

/** Without names, it lists all. */
export async function pastObjects(client: Client, type: string, period: Query, names: readonly string[]) {
  const filters = filtersParam(names.length > 0 ? { name: names } : {});
  try {
    return await client.get<PastObjects>("/skep/v1/usage/history", { query: { type, ...period, filters } });
  } catch (error) {
    if (!hasCode(error, "unknown-route")) throw error;
    // @compat 0.10: its managers lack the route. They know no gaps, and a removed service only by its name.
    const all = new Map(await presentObjects(client, type));
    const idOf = (name: string) => [...all].find((each) => each.includes(name))?.[0] ?? name;
    const ids = names.length > 0 ? names.map(idOf) : [...all.keys()];
    return { Objects: ids.map((ID) => ({ ID, Name: all.get(ID) ?? ID, Removed: false })), Incomplete: [] };
  }
}

async function presentObjects(client: Client, type: string): Promise<readonly (readonly [id: string, name: string])[]> {
  if (type === "node")
    return (await client.get<Node[]>("/nodes")).map((each) => [each.ID, each.Description.Hostname ?? each.ID]);
  if (type === "site")
    return (await client.get<SiteRoute[]>("/skep/v1/sites")).map((each) => [each.ServiceID, each.ServiceName]);
  return (await client.get<Service[]>("/services")).map(({ ID, Spec }) => [ID, Spec.Name ?? ID]);
}
