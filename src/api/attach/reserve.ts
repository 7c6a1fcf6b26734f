// Finds the overlay network that a client names for a standalone container, and reserves an address in it.

import { SwarmError } from "../../base/index.ts";
import type { JsonObject } from "../../docker/index.ts";
import { notAttachable } from "../../model/index.ts";
import type { Call } from "../call.ts";
import { engineNetwork, findBridge, namedBridge } from "../engine-networks.ts";
import { overlayIdOf } from "../swarm-ids.ts";
import { swarmNetwork } from "../swarm-network.ts";
import { type ReservedAddress, toAddressRequest } from "./bodies.ts";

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
  // An overlay network appears in the engine as a bridge with a label. Any other network there is the engine's own.
  const local = await engineNetwork(call, input);
  const network = "found" in local ? overlayIdOf(local.found) : await idOfName(call, input);
  if (network === undefined) return undefined;
  const known = swarmNetwork(call, network);
  // Each node creates such a network by itself, with a driver such as macvlan.
  if (known?.nodeLocal) {
    const why = `a node has a ${known.driver} network only while it runs a task of that network`;
    throw new SwarmError("PermissionDenied", `Could not attach to network ${known.name}: ${why}`);
  }
  if (known?.spec && !known.spec.attachable) throw notAttachable(known.name);
  const attacher = node.attacher();
  if (!attacher) {
    // Neither the swarm nor the engine is known to have the network, so the engine's own error is the best one.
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
