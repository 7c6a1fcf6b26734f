// Reads the labels and the name of an engine network, to tell which swarm network it belongs to. Pure.

import { type Network, standInLabel } from "../docker/index.ts";
import { nodeLocalLabel } from "../model/index.ts";

/** The label that the worker puts on the bridge of an overlay network; its value is that network's id. */
export const overlayLabel = "skep.network";

/** The id of the overlay network to which a bridge of the engine belongs. */
export function overlayIdOf({ Labels: labels }: Network): string | undefined {
  return labels?.[overlayLabel] || undefined;
}

/** The id of the overlay or node-local network for which the worker made this network of the engine. */
export function swarmIdOf(network: Network): string | undefined {
  return overlayIdOf(network) ?? network.Labels?.[nodeLocalLabel];
}

/** If the engine has another network of an overlay network's name, the bridge's name ends in the id. */
export function withoutIdSuffix(name: string, id: string): string {
  return name.endsWith(`.${id}`) ? name.slice(0, -id.length - 1) : name;
}

/**
 * Whether the network belongs to Docker's swarm. During a migration the engine also has the networks of Docker's swarm,
 * and afterwards their stand-ins. They have the names of Skep's networks, so Skep does not show them.
 */
export function isOfDockerSwarm({ Scope, Labels }: Network): boolean {
  return Scope === "swarm" || Labels?.[standInLabel] !== undefined;
}
