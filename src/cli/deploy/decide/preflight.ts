// Finds the reasons to refuse a deploy, and its warnings, before anything is built or uploaded. Pure.

import { resolveImageModes } from "../flags.ts";
import { defaultsOf } from "../read/defaults.ts";
import { type DeployRequest, isCompose } from "../request.ts";
import { type Snapshot } from "./facts.ts";
import { handoverFindings, takenNameRefusal } from "./handover.ts";
import { networkFindings } from "./networks.ts";
import { omittedFileRefusals } from "./omitted-files.ts";
import type { Findings } from "./operations.ts";
import { previewNetworkRefusal } from "./preview-names.ts";
import type { Selection } from "./select.ts";
import { changedVolumeWarnings, externalVolumeRefusal, silentVolumeRefusal, silentVolumes } from "./volumes.ts";

export function preflight({ stack }: Selection, request: DeployRequest, snapshot: Snapshot): Findings {
  const { flags } = request;
  const { members, record, volumes } = snapshot;
  const { "resolve-image": resolve = "always" } = flags;
  // What stands in the way of taking over from containers that Docker Compose runs for this project.
  const handover = handoverFindings(stack.name, snapshot.composeContainers);
  const networks = networkFindings(stack, request, snapshot.networks);
  // External volumes that seem to be missing, but may be on a node that did not respond.
  const silent = isCompose(request) ? [] : silentVolumes(stack, members, volumes);
  const refusals = [
    !resolveImageModes.includes(resolve) &&
      `Invalid option ${resolve} for flag --resolve-image: use always, changed or never`,
    request.command === "create" &&
      stack.defaults !== "compose" &&
      `${stack.name} has Swarm's defaults, so it can be created only as a whole: name no service`,
    ...handover.refusals,
    ...omittedFileRefusals(stack, snapshot),
    takenNameRefusal(stack, members, snapshot.composeServices),
    isCompose(request) && externalVolumeRefusal(stack, members, volumes),
    silent.length > 0 && silentVolumeRefusal(silent, volumes),
    // The file was converted before the deploy had the stack's lock.
    stack.defaults === "swarm" &&
      defaultsOf(members, record) === "compose" &&
      `the stack ${stack.name} has Compose's defaults, which was not known when the file was read. Nothing was changed: run the command again`,
    ...networks.refusals,
    flags.expires !== undefined && previewNetworkRefusal(stack, snapshot.networks),
  ];
  const names = `--compatibility is ignored: containers have names such as ${stack.name}-web-1, not ${stack.name}_web_1`;
  return {
    warnings: [
      ...handover.warnings,
      ...networks.warnings,
      ...changedVolumeWarnings(stack, volumes.Volumes),
      ...(flags.compatibility ? [names] : []),
    ],
    refusals: refusals.flatMap((text) => text || []),
  };
}
