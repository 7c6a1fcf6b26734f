// /distribution: asks a registry for the digest of an image, through this node's engine.

import { goQuote, isStoredImage, parseImage, SwarmError, truncate } from "../../base/index.ts";
import { findImage } from "../../manager/control/index.ts";
import { loginAuthFor } from "../../model/index.ts";
import { delegated } from "../access/deployer-rules.ts";
import { requestEngine } from "../ask-engine.ts";
import { type Call, type HandlerResult, passToEngine } from "../call.ts";
import { Query } from "../decode/query.ts";
import { decodeRegistryAuth } from "../decode/registry-auth.ts";
import { encodeDistribution } from "../encode/image.ts";
import { errorResponse, jsonText } from "../http.ts";
import { seesHost } from "../redact/sight.ts";
import { atLeader, here, type Route } from "../route.ts";
import { invalid } from "../texts.ts";
import { callLeader } from "../to-leader.ts";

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

/** Looks up an image's digest. A deployer gets the swarm's login too, because its tasks can pull with it. */
async function inspect(call: Call): Promise<HandlerResult> {
  const { id: image, request, rights, shared } = call;
  if (isStoredImage(image)) return inspectStored(call);
  const control = shared.modules.node.localControl() ?? shared.modules.node.control();
  const isValid = parseImage(image) !== undefined;
  // An admin's request goes to the engine unchanged if no login of the swarm can be added: the name is invalid, or this
  // node has no access to the swarm's state.
  if (seesHost(rights) && !(isValid && control)) return passToEngine;
  // A valid reference has no dot segment and no escape, so its path leads to no other handler of the engine.
  if (!isValid) throw invalid(`invalid reference format: ${goQuote(truncate(image, 200))}`);
  const logins = [
    control && loginAuthFor(control.view.table("login"), image),
    decodeRegistryAuth(request.headers["x-registry-auth"]),
  ].flatMap((auth) => auth || []);
  const signal = request.closed();
  const path = `/distribution/${encodeURI(image)}/json`;
  const askEngine = (registryAuth: string) =>
    requestEngine(call, { method: "GET", path, query: "", registryAuth, signal });
  const { status, text } = await shared.registryLookups.find(image, logins, askEngine, signal);
  return status === 200 ? jsonText(text.trimEnd()) : errorResponse(status, text);
}

/** Looks up a stored image. The leader answers, because a tag may just have moved. */
function inspectStored(call: Call): Promise<HandlerResult> {
  const query = new URLSearchParams({ name: call.id }).toString();
  const request = { ...call.request, path: storedDistributionRoute.path, query };
  return callLeader({ ...call, request, query: new Query(query) }, storedDistributionRoute);
}
