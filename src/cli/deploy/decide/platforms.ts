// Decides what a Compose command does with a service whose platform no node has.

import { imageOf, type Node, type ServiceSpec, withContainer } from "../../../docker/index.ts";
import { buildPlatformOf, supportsAnyPlatform } from "../../../model/index.ts";
import type { Candidate } from "./facts.ts";

/** Whether the answer for this service depends on the nodes. */
export function needsPlatform({ spec }: Candidate): boolean {
  return platformsOf(spec).length > 0;
}

/**
 * Turns on emulation if the file sets `platform` and no node has that platform. A service stays emulated when a
 * matching node joins later, because its data and the rest of its project may be on another node. If `nodes` is empty,
 * only a service that is emulated already stays so.
 */
export function withEmulation(candidate: Candidate, nodes: readonly Node[]): Candidate {
  const { platform, spec, present } = candidate;
  if (!platform?.startsWith("linux/")) return candidate;
  const isEmulated = present?.Spec.TaskTemplate.ContainerSpec?.Platform === platform || lacksNode(spec, nodes);
  return isEmulated ? { ...candidate, spec: withContainer(spec, { Platform: platform }) } : candidate;
}

/** Undefined: each service can run on some node. */
export function platformError(candidates: readonly Candidate[], nodes: readonly Node[]): string | undefined {
  const offered = [...new Set(nodes.map((node) => buildPlatformOf(platformOf(node))))].join(" and ");
  // Two cases need no error of their own: a `pre_start` step with its service's image, and an emulated service.
  const lines = candidates.flatMap(({ origin, spec, platform, precedes }) => {
    if (
      !needsNode(spec) ||
      precedes?.sharesImage ||
      spec.TaskTemplate.ContainerSpec?.Platform ||
      !lacksNode(spec, nodes)
    )
      return [];
    const names = [...new Set(platformsOf(spec).map(({ os, architecture }) => `${os}/${architecture}`))];
    const emulated = platform === undefined ? names.find((name) => name.startsWith("linux/")) : undefined;
    const fix = emulated ? `, or set 'platform: ${emulated}' to run it under emulation` : "";
    const cause = platform
      ? `the key platform asks for ${platform}`
      : `${imageOf(spec).split("@")[0]} is built for ${names.join(" and ")}`;
    return `${origin}: no matching manifest for ${offered}: ${cause}, which no node has. Use an image for ${offered}${fix}.`;
  });
  return lines.length === 0 ? undefined : [...lines, "Nothing was changed."].join("\n");
}

/** The constraints of a global service may be meant to select no node, so its image decides nothing. */
function needsNode({ Mode, TaskTemplate }: ServiceSpec): boolean {
  const isGlobal = Mode.Global ?? Mode.GlobalJob;
  return isGlobal ? !TaskTemplate.Placement?.Constraints?.length : Mode.Replicated?.Replicas !== 0;
}

function lacksNode(spec: ServiceSpec, nodes: readonly Node[]): boolean {
  const wanted = platformsOf(spec);
  const fits = (node: Node) => supportsAnyPlatform(platformOf(node), wanted);
  return wanted.length > 0 && nodes.length > 0 && !nodes.some(fits);
}

function platformsOf({ TaskTemplate }: ServiceSpec) {
  return (TaskTemplate.Placement?.Platforms ?? []).map(({ OS = "", Architecture = "" }) => ({
    os: OS,
    architecture: Architecture,
  }));
}

function platformOf({ Description }: Node) {
  return { os: Description.Platform.OS ?? "", architecture: Description.Platform.Architecture ?? "" };
}
