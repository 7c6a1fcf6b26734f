// /distribution: asks a registry for the digest of an image, through this node's engine.

import { errorMessageIn, goQuote, isStoredImage, parseImage, SwarmError, truncate } from "../../base/index.js";
import { findImage } from "../../manager/control/index.js";
import { delegated } from "../access/deployer-rules.js";
import { openEngine } from "../ask-engine.js";
import { type Call, type HandlerResult, passToEngine } from "../call.js";
import { withText } from "../collect.js";
import { Query } from "../decode/query.js";
import { decodeRegistryAuth } from "../decode/registry-auth.js";
import { encodeDistribution } from "../encode/image.js";
import { errorResponse, jsonText } from "../http.js";
import { seesHost } from "../redact/sight.js";
import { atLeader, here, type Route } from "../route.js";
import { invalid } from "../texts.js";
import { callLeader } from "../to-leader.js";

const storedDistributionRoute = atLeader(
  "GET",
  "/skep/v1/images/distribution",
  ["read", "image", "view"],
  ({ control, query }) => {
    const image = findImage(control.view, query.get("name"));
    if (image) return jsonText(JSON.stringify(encodeDistribution(image)));
    throw new SwarmError(
      "NotFound",
      `the managers do not store the image ${goQuote(truncate(query.get("name"), 200))}`,
    );
  },
);

export const distributionRoutes: readonly Route[] = [
  storedDistributionRoute,
  here("GET", "/distribution/{id}/json", ["read", "engine", "deploy", delegated], inspect),
];

/** Looks up an image's digest. */
async function inspect(call: Call): Promise<HandlerResult> {
  // An admin's request gets the swarm's login on its way to the engine. A deployer asks with its own login, or none.
  const { id: image, request, rights } = call;
  if (isStoredImage(image)) return inspectStored(call);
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
  return errorResponse(status < 400 ? 502 : status, errorMessageIn(text) ?? `the engine returned status ${status}`);
}

/** Looks up a stored image. The leader answers, because a tag may just have moved. */
function inspectStored(call: Call): Promise<HandlerResult> {
  const query = new URLSearchParams({ name: call.id }).toString();
  const request = { ...call.request, path: storedDistributionRoute.path, query };
  return callLeader({ ...call, request, query: new Query(query) }, storedDistributionRoute);
}
