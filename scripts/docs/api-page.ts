// The reference page of the API: Skep's routes grouped by resource, with examples, and then Docker's.

import { type Example, readExamples } from "./api-examples.ts";
import { code, page, table } from "./markdown.ts";
import { apiPrefix, type Operation, type Operations, routeKey } from "./read-operations.ts";
import { lowestRole, recordOf, sortedRoutes } from "./routes.ts";

export const introduction =
  "Skep extends the Docker Engine API with these routes, and serves both on the same socket. " +
  '`{id}` is the ID or the name of an object. An error has a status of 400 or above and the body `{"message": "…"}`. ' +
  "Some errors also have a machine-readable code in the `Skep-Error` header.";

export const streamFormats = [
  "Exec streams and progress streams are multiplexed like Docker's attach stream. Each frame has an 8-byte header: " +
    "the frame type, three zero bytes, and the payload length as a big-endian 32-bit integer. " +
    "An error that occurs after the response has started arrives as a frame, so status 200 alone does not mean success.",
  table(
    ["frame type", "exec stream", "progress stream"],
    [
      ["1", "stdout", "downloaded data"],
      ["2", "stderr", "progress, as JSON"],
      ["3", "error message", "error message"],
      ["4", "exit code", "result, as JSON"],
    ],
  ),
].join("\n\n");

/** The sections of the page, each with the first path segments of its routes. */
const resources: Readonly<Record<string, readonly string[]>> = {
  "Cluster status": ["status", "cluster", "defaults", "problems", "journal", "overview", "usage", "notify"],
  "Services and tasks": ["services", "tasks", "convergence", "labels", "format", "rebalance"],
  "Stacks and releases": ["stacks", "releases"],
  "Scheduled jobs": ["jobs"],
  "Exec and one-off jobs": ["exec", "runs"],
  Sites: ["sites"],
  Nodes: ["nodes"],
  Networks: ["networks"],
  "Secrets and configs": ["secrets", "configs"],
  "Volumes and bind mounts": ["volumes", "volume-records", "restores", "folders"],
  Backups: ["backups", "kept-backups"],
  "Disaster recovery": ["backup", "restore", "restore-from-target", "lost-volumes", "drill"],
  "Images and registries": ["images", "uploads", "registries"],
  "Access control": ["access", "audit"],
  "Migration from Docker Swarm": ["move"],
};

const handlers = { leader: "the leader", here: "the receiving node", engine: "the node's engine" };

export function apiPage({ operations }: Operations): string {
  const examples = readExamples().filter(({ title }) => title !== undefined);
  const titles = Object.keys(resources);
  return page(
    "API",
    introduction,
    `The paths in the tables are relative to ${code(apiPrefix)}. [openapi.json](openapi.json) explains the parameters ` +
      "and fields of all requests and responses, and has more examples. [Access](../guides/access.md) explains the roles, and how to connect from another host. " +
      "The leader handles a request, unless its description says otherwise. In openapi.json, `x-log-line` has the line " +
      "that the daemon logs for a successful change, and the action that `skep audit` shows.",
    "## Streaming responses",
    streamFormats,
    ...titles.flatMap((title) => [
      `## ${title}`,
      routesTable(operations.filter(({ route }) => resourceOf(routeKey(route)) === title)),
      ...examples.filter(({ route }) => resourceOf(route) === title).flatMap(exampleBlocks),
    ]),
    "## Docker Engine API",
    "These paths have no prefix. Any other request is proxied to the node's engine, for admins only.",
    ...Object.entries(handlers).flatMap(([where, handler]) => [`### Handled by ${handler}`, dockerTable(where)]),
  );
}

/** Routes with the same role and log line share a row. */
function dockerTable(where: string): string {
  const routes = sortedRoutes.filter((route) => route.where === where && !route.path.startsWith(apiPrefix));
  const rows = [...Map.groupBy(routes, (route) => `${lowestRole(route)}\n${recordOf(route)}`)].map(([cells, same]) => [
    same.map(({ method, path }) => code(`${method} ${path}`)).join(", "),
    ...cells.split("\n"),
  ]);
  return table(["routes", "minimum role", "log line (audit action)"], rows);
}

function resourceOf(route: string): string {
  const [, segment = ""] = route.split("/");
  const title = Object.keys(resources).find((each) => resources[each]?.includes(segment));
  if (title === undefined) throw new Error(`add "${segment}" to a resource in scripts/docs/api-page.ts`);
  return title;
}

function routesTable(operations: readonly Operation[]): string {
  const rows = operations.map((each) => [code(routeKey(each.route)), describe(each), lowestRole(each.route)]);
  return table(["route", "description", "minimum role"], rows);
}

/** The first sentence of the summary. The others explain parameters and fields, so only openapi.json has them. */
function describe({ route, summary }: Operation): string {
  const [purpose] = summary.split(/(?<=\.) /);
  const [stream] = /(exec|progress) stream/.exec(summary) ?? [];
  return [
    purpose,
    ...(stream ? [`Returns ${stream === "exec stream" ? "an" : "a"} [${stream}](#streaming-responses).`] : []),
    ...(route.where === "leader" ? [] : [`Handled by ${handlers[route.where]}.`]),
  ].join(" ");
}

function exampleBlocks({ title, route, url, body, response }: Example): readonly string[] {
  const [method] = route.split(" ");
  const command = [
    `curl --unix-socket /run/skep/skep.sock ${method === "GET" ? "" : `-X ${method} `}'http://localhost${apiPrefix}${url}'`,
    ...(body ? ["-H 'Content-Type: application/json'", `-d '${JSON.stringify(body)}'`] : []),
  ].join(" \\\n  ");
  return [
    `### Example: ${title}`,
    `\`\`\`sh\n${command}\n\`\`\``,
    `\`\`\`json\n${JSON.stringify(response, undefined, 2)}\n\`\`\``,
  ];
}
