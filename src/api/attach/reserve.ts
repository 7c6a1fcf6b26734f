// Finds the overlay network that a client names for a plain container, and reserves an address in it.

import { SwarmError } from "../../base/index.js";
import type { JsonObject } from "../../docker/index.js";
import { notAttachable } from "../../model/index.js";
import type { Call } from "../call.js";
import { engineNetwork, findBridge, namedBridge } from "../engine-networks.js";
import { overlayIdOf } from "../swarm-ids.js";
import { swarmNetwork } from "../swarm-network.js";
import { type ReservedAddress, toAddressRequest } from "./bodies.js";

/** No network has a longer name. */
const nameLengthMax = 255;

/** The network's id if this node has its bridge. Containers share a fixed address only under the id. */
async function idOfName(call: Call, input: string): Promise<string> {
  const bridge = await namedBridge(call, input);
  return (bridge && overlayIdOf(bridge)) ?? input;
}

/** Undefined: the swarm has no such network, so the engine decides. The caller releases the address. */
export async function reserveAddress(
  call: Call,
  input: string,
  endpoint: JsonObject,
): Promise<ReservedAddress | undefined> {
  const { node } = call.shared.modules;
  if (node.state().local === "inactive" || input.length > nameLengthMax) return undefined;
  const local = await engineNetwork(call, input);
  const network = "found" in local ? overlayIdOf(local.found) : await idOfName(call, input);
  if (network === undefined) return undefined;
  const known = swarmNetwork(call, network);
  if (known?.nodeLocal) {
    const why = `a node has a ${known.driver} network only while it runs a task of that network`;
    throw new SwarmError("PermissionDenied", `Could not attach to network ${known.name}: ${why}`);
  }
  if (known?.spec && !known.spec.attachable) throw notAttachable(known.name);
  const attacher = node.attacher();
  if (!attacher) {
    if (!known?.spec && "refusal" in local) return undefined;
    const why = "this node needs a Docker Engine and a session with a manager";
    throw new SwarmError("Unavailable", `Could not attach to network ${input}: ${why}`);
  }
  const reserved = await attacher
    .reserve(toAddressRequest(network, endpoint), call.request.closed())
    .catch((error: unknown) => {
      if (error instanceof SwarmError && error.kind === "NotFound") return undefined;
      throw error;
    });
  if (!reserved) return undefined;
  try {
    const bridge = await findBridge(call, reserved.networkId);
    if (!bridge) throw new SwarmError("Unavailable", `the bridge of network ${input} has not been created yet`);
    return { ...reserved, bridge: bridge.Name };
  } catch (error) {
    reserved.release();
    throw error;
  }
}
