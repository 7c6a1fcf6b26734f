// /distribution: asks a registry for the digest of an image, through this node's engine.

import { errorMessageIn, goQuote, parseImage, truncate } from "../../base/index.js";
import { delegated } from "../access/deployer-rules.js";
import { openEngine } from "../ask-engine.js";
import { type Call, type HandlerResult, passToEngine } from "../call.js";
import { withText } from "../collect.js";
import { decodeRegistryAuth } from "../decode/registry-auth.js";
import { errorResponse, jsonText } from "../http.js";
import { seesHost } from "../redact/sight.js";
import { here, type Route } from "../route.js";
import { invalid } from "../texts.js";

export const distributionRoutes: readonly Route[] = [
  here("GET", "/distribution/{id}/json", ["read", "engine", "deploy", delegated], inspect),
];

/** An admin's request gets the swarm's login on its way to the engine. A deployer asks with its own login, or none. */
async function inspect(call: Call): Promise<HandlerResult> {
  const { id: image, request, rights } = call;
  if (seesHost(rights)) return passToEngine;
  // A valid reference has no dot segment and no escape, so its path leads to no other handler of the engine.
  if (parseImage(image) === undefined) throw invalid(`invalid reference format: ${goQuote(truncate(image, 200))}`);
  const answer = await openEngine(call, {
    method: "GET",
    path: `/distribution/${encodeURI(image)}/json`,
    query: "",
    registryAuth: decodeRegistryAuth(request.headers["x-registry-auth"]),
    signal: request.closed(),
  });
  const { status, text } = await withText(answer);
  if (status === 200) return jsonText(text.trimEnd());
  return errorResponse(status < 400 ? 502 : status, errorMessageIn(text) ?? `the engine answered ${status}`);
}
