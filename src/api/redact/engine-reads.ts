// Answers the few reads of the engine that need no admin. The client's request never reaches the engine. This node
// asks with a path of its own making, without the client's headers or body, and hides parts of the response.

import { errorMessageIn } from "../../base/index.ts";
import { parseJson, printJson } from "../../docker/index.ts";
import { missingPermission } from "../access/authorize.ts";
import { openEngine } from "../ask-engine.ts";
import type { Call } from "../call.ts";
import { withText } from "../collect.ts";
import { describesContainers, withSwarmNames } from "../container-networks.ts";
import { Query } from "../decode/query.ts";
import { type ApiResponse, errorResponse, jsonHeaders, jsonText } from "../http.ts";
import type { EngineRoute, LocalRoute } from "../route.ts";
import type { Rule } from "./json-rules.ts";
import { seesHost } from "./sight.ts";
import { refuseImageIdFilters } from "./stored-images.ts";

/** The engine decodes a path before it chooses the handler. So a slash or a dot segment could reach another handler. */
const plainName = /^\w[\w.-]*$/;

export async function readEngine(
  call: Call,
  route: EngineRoute | LocalRoute,
  query = call.request.query,
): Promise<ApiResponse> {
  const { redact } = route;
  // `redact` is the route's rule for hiding values. Without one, or with an unsafe ID, only an admin may ask.
  if (redact === undefined || (call.id !== "" && !plainName.test(call.id)))
    throw missingPermission({ ...route, path: "*", permission: "admin" }, call.rights);
  const path = route.path.replace("{id}", call.id);
  refuseImageIdFilters(path, new Query(query));
  const answer = await openEngine(call, { method: "GET", path, query, signal: call.request.closed() });
  if (answer.status === 200 && redact === "nothing")
    return { status: 200, headers: jsonHeaders, body: { kind: "stream", stream: answer.body } };
  const { status, text } = await withText(answer);
  if (status !== 200 || redact === "nothing")
    return errorResponse(status < 400 ? 502 : status, errorMessageIn(text) ?? `the engine returned status ${status}`);
  const named = describesContainers("GET", path) ? await withSwarmNames(text, call.shared) : text;
  return jsonText(printJson(redact(parseJson(named))));
}

/** Hides the same parts from all but admins, in JSON of the engine that a handler has read itself. */
export function forCaller({ rights }: Call, redact: Rule, json: string): string {
  return seesHost(rights) ? json : printJson(redact(parseJson(json)));
}
