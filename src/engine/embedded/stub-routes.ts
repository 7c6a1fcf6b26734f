// Answers for things that an embedded engine does not have: volumes, plugins, and networks other than the three default
// ones. Docker's clients ask for them, and an empty response is correct.

import { SwarmError } from "../../base/index.ts";
import { type Network, networkFilter, parseFilters } from "./filters.ts";

const networks: readonly Network[] = ["bridge", "host", "none"].map((name) => ({
  name,
  driver: name === "none" ? "null" : name,
  id: Buffer.from(name).toString("hex").padEnd(64, "0"),
}));

/** By path: the responses for the list and for a single object. */
export const stubRoutes: readonly (readonly [
  path: RegExp,
  answer: (name: string, filters: string | null) => object,
])[] = [
  [/^\/volumes$/, () => ({ Volumes: [], Warnings: null })],
  [/^\/volumes\/([^/]+)$/, (name) => throwNotFound(`get ${name}: no such volume`)],
  [/^\/plugins$/, () => []],
  [/^\/plugins\/(.+)\/json$/, (name) => throwNotFound(`plugin "${name}" not found`)],
  [/^\/networks$/, (_, filters) => networks.filter(networkFilter(parseFilters(filters))).map(networkJson)],
  [/^\/networks\/([^/]+)$/, (name) => networkJson(findNetwork(name))],
];

function findNetwork(name: string): Network {
  const exact = networks.find((network) => network.id === name || network.name === name);
  return exact ?? networks.find(({ id }) => id.startsWith(name)) ?? throwNotFound(`network ${name} not found`);
}

function throwNotFound(why: string): never {
  throw new SwarmError("NotFound", why);
}

function networkJson({ name, driver, id }: Network): object {
  return {
    Name: name,
    Id: id,
    Created: "0001-01-01T00:00:00Z",
    Scope: "local",
    Driver: driver,
    EnableIPv6: false,
    IPAM: { Driver: "default", Options: null, Config: [] },
    Internal: false,
    Attachable: false,
    Ingress: false,
    ConfigFrom: { Network: "" },
    ConfigOnly: false,
    Containers: {},
    Options: {},
    Labels: {},
  };
}
