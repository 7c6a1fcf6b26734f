// The /skep/v1 API as an OpenAPI document, and as a page that lists its routes.

import { actions } from "../../src/api/route.js";
import { bytesType, type Schema } from "./json-schema.js";
import { code, compareText, page, table } from "./markdown.js";
import { apiPrefix, type Operation, type Operations } from "./read-operations.js";
import { lowestRole } from "./routes.js";

const introduction =
  "Skep adds these routes to Docker's Engine API, on the same socket. `{id}` is the id or the name of an object. " +
  'A failure has a status of 400 or more, and the body `{"message": "…"}`.';

/** Every change at the leader reads this parameter. */
const lock = {
  name: "lock",
  in: "query",
  description: "The token of a stack's lock. The change is refused if the deploy has lost that lock.",
  required: false,
  schema: { type: "string" },
};

export function openApiDocument({ operations, schemas }: Operations): string {
  const paths: Record<string, Record<string, object>> = {};
  for (const operation of operations) {
    const { method, path } = operation.route;
    paths[path] = { ...paths[path], [method.toLowerCase()]: encodeOperation(operation) };
  }
  const message: Schema = { type: "object", properties: { message: { type: "string" } }, required: ["message"] };
  const failure = {
    description: "The request failed.",
    headers: { "Skep-Error": { description: "Names a failure that a client reacts to.", schema: { type: "string" } } },
    content: contentOf(message),
  };
  const document = {
    openapi: "3.1.0",
    info: { title: "Skep's API", version: "1", description: `${introduction} \`npm run docs\` writes this document.` },
    paths,
    components: {
      responses: { Failure: failure },
      schemas: Object.fromEntries(Object.entries(schemas).sort(([a], [b]) => compareText(a, b))),
    },
  };
  return `${JSON.stringify(document, undefined, 2)}\n`;
}

export function apiPage({ operations }: Operations): string {
  const rows = operations.map(({ route, summary, query }) => [
    code(`${route.method} ${route.path.slice(apiPrefix.length)}`),
    summary,
    Object.keys(query?.properties ?? {})
      .map(code)
      .join(", "),
    lowestRole(route),
  ]);
  return page(
    "The /skep/v1 API",
    `${introduction} [openapi.json](openapi.json) has the schemas of all requests and answers.`,
    `\`\`\`sh\ncurl --unix-socket /run/skep/skep.sock http://localhost${apiPrefix}/status\n\`\`\``,
    table([`route below ${code(apiPrefix)}`, "purpose", "query", "lowest role"], rows),
  );
}

function encodeOperation({ route, summary, query, headers, body, answer, lines, status }: Operation): object {
  const id = { name: "id", in: "path", required: true, schema: { type: "string" } };
  const isChange = route.where === "leader" && actions[route.action] !== undefined;
  const content = lines ? { "application/x-ndjson": { schema: lines } } : answer && contentOf(answer);
  return {
    operationId: operationId(route),
    summary,
    description: `Needs the permission \`${route.permission}\`. The lowest role with it is \`${lowestRole(route)}\`.`,
    tags: [route.object],
    "x-permission": route.permission,
    parameters: [
      ...(route.path.includes("{id}") ? [id] : []),
      ...parameters("query", query),
      ...(isChange && !query?.properties?.["lock"] ? [lock] : []),
      ...parameters("header", headers),
    ],
    requestBody: body && { content: contentOf(body) },
    responses: {
      [status]: { description: lines ? "A stream with one JSON value on each line." : "Success.", content },
      default: { $ref: "#/components/responses/Failure" },
    },
  };
}

/** `GET /skep/v1/jobs/{id}` is `getJobsId`. */
function operationId({ method, path }: Operation["route"]): string {
  const words = path.slice(apiPrefix.length).match(/[a-z]+/g) ?? [];
  return method.toLowerCase() + words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join("");
}

function parameters(place: "query" | "header", all: Schema | undefined): readonly object[] {
  return Object.entries(all?.properties ?? {}).map(([name, { description, ...schema }]) => ({
    name,
    in: place,
    description,
    required: all?.required?.includes(name) ?? false,
    schema: schema.type === "number" ? { ...schema, type: "integer" } : schema,
  }));
}

function contentOf(schema: Schema): object {
  return schema.contentMediaType === bytesType ? { [bytesType]: {} } : { "application/json": { schema } };
}
