// The /skep/v1 API as an OpenAPI document.

import { actions } from "../../src/api/route.ts";
import { type Example, readExamples } from "./api-examples.ts";
import { introduction, streamFormats } from "./api-page.ts";
import { bytesType, type Schema } from "./json-schema.ts";
import { compareText } from "./markdown.ts";
import { apiPrefix, type Operation, type Operations, routeKey } from "./read-operations.ts";
import { lowestRole, recordOf } from "./routes.ts";

/** Every change at the leader reads this parameter. */
const lock = {
  name: "lock",
  in: "query",
  description: "The token of a stack's lock. The request is rejected if the deploy no longer holds that lock.",
  required: false,
  schema: { type: "string" },
};

export function openApiDocument({ operations, schemas }: Operations): string {
  const paths: Record<string, Record<string, object>> = {};
  const examples = readExamples();
  for (const operation of operations) {
    const { method, path } = operation.route;
    const example = examples.find(({ route }) => route === routeKey(operation.route));
    paths[path] = { ...paths[path], [method.toLowerCase()]: encodeOperation(operation, example) };
  }
  const message: Schema = { type: "object", properties: { message: { type: "string" } }, required: ["message"] };
  const failure = {
    description: "The request failed.",
    headers: { "Skep-Error": { description: "A machine-readable error code.", schema: { type: "string" } } },
    content: contentOf(message),
  };
  const document = {
    openapi: "3.1.0",
    info: {
      title: "Skep's API",
      version: "1",
      description: [introduction, streamFormats, "`npm run docs` generates this document."].join("\n\n"),
    },
    paths,
    components: {
      responses: { Failure: failure },
      schemas: Object.fromEntries(Object.entries(schemas).sort(([a], [b]) => compareText(a, b))),
    },
  };
  return `${JSON.stringify(document, undefined, 2)}\n`;
}

function encodeOperation(
  { route, summary, query, headers, body, answer, lines, status }: Operation,
  example?: Example,
): object {
  const id = { name: "id", in: "path", required: true, schema: { type: "string" } };
  const isChange = route.where === "leader" && actions[route.action] !== undefined;
  const content = lines
    ? { "application/x-ndjson": { schema: lines } }
    : answer && contentOf(answer, example?.response);
  return {
    operationId: operationId(route),
    summary,
    description: `Requires the \`${route.permission}\` permission. The minimum role is \`${lowestRole(route)}\`.`,
    tags: [route.object],
    "x-permission": route.permission,
    "x-log-line": recordOf(route) || undefined,
    parameters: [
      ...(route.path.includes("{id}") ? [id] : []),
      ...parameters("query", query),
      ...(isChange && !query?.properties?.["lock"] ? [lock] : []),
      ...parameters("header", headers),
    ],
    requestBody: body && { content: contentOf(body, example?.body) },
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

function contentOf(schema: Schema, example?: unknown): object {
  return schema.contentMediaType === bytesType ? { [bytesType]: {} } : { "application/json": { schema, example } };
}
