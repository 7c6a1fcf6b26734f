// /volumes: cluster volumes are refused here, because they are not built yet. All other requests go to the engine.

import { SwarmError } from "../../base/index.js";
import { changesVolume } from "../access/deployer-rules.js";
import { type Call, type HandlerResult, passToEngine } from "../call.js";
import { readBody } from "../decode/body.js";
import { atLeader, delegating, type Route } from "../route.js";

export const volumeRoutes: readonly Route[] = [
  delegating("POST", "/volumes/create", ["create", "volume", "admin"], create),
  atLeader("PUT", "/volumes/{id}", ["update", "volume", "deploy", changesVolume], ({ id }) => {
    throw new SwarmError("NotFound", `volume ${id} not found: there are no cluster volumes`);
  }),
];

function create({ request }: Call): HandlerResult {
  if (!readBody(request, "CreateOptions").has("ClusterVolumeSpec")) return passToEngine;
  throw new SwarmError("Unimplemented", "cluster volumes are not built yet: use a mount of type volume or bind");
}
