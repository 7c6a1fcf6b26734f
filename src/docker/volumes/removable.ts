// Decides which copies of a volume `volume rm` and `volume prune` may delete. Neither may delete the last copy of a
// write by accident. The copy that the tasks use is on the volume's *home* node.
//
// For example, `shop_data` has moved from h1 to h2:
//
// 1. `prune` deletes the stale copy on h1, because h2 has all of its writes.
// 2. While h2 is down, `prune` keeps that copy, and `rm --node h1` needs `--force`. It may be the last one.
// 3. If a replica had written files of its own on h1, both would spare the copy until the user runs `volume dismiss`.

import { SwarmError } from "../../base/index.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  anonymousCopyLabels,
  type Copy,
  isAnonymousCopy,
  isBindDirectory,
  namedCopyOn,
  setAsideCopyOn,
} from "../../model/index.ts";
import type { SwarmVolume, SwarmVolumeCopy } from "./volume.ts";

/** A file system or an archive may round the times of files. */
const mtimeToleranceMs = 1_000;

export interface RemovalRequest {
  /** The name of the volume, or of one of its set-aside copies. */
  readonly name: string;
  /** Empty: all nodes. */
  readonly nodeId: string;
  /** Also removes an older copy while the home's copy cannot be seen. */
  readonly force: boolean;
}

/** The copies to remove. Refuses the whole request if one of them must stay. */
export function copiesToRemove(
  volume: SwarmVolume,
  row: Volume,
  { name, nodeId, force }: RemovalRequest,
): readonly SwarmVolumeCopy[] {
  const copies = volume.Copies.filter(({ Name, Node }) => Name === name && (nodeId === "" || Node.ID === nodeId));
  const refuse = (text: string) => new SwarmError("FailedPrecondition", `remove ${name}: ${text}`);
  if (volume.Move) throw refuse(`volume ${volume.Name} is being moved, backed up or restored`);
  const isWhole = nodeId === "" && name === volume.Name;
  if (volume.Services.length > 0 && (isWhole || !copies.every(isSpare))) {
    const stale = copies.find(({ Role }) => Role === "stale");
    const hint = stale ? `. 'skep volume rm --node ${stale.Node.Hostname} ${name}' removes only a stale copy` : "";
    throw refuse(`volume is in use by service ${volume.Services.join(", ")}${hint}`);
  }
  const used = copies.find(({ Containers }) => Containers.length > 0);
  if (used) throw refuse(`volume is in use by container ${used.Containers.join(", ")} on ${used.Node.Hostname}`);
  const home = copies.find(({ Role }) => Role === "home");
  if (home && !isReachable(home) && !isBindDirectory(name)) {
    const { Hostname } = home.Node;
    throw refuse(
      `its home node ${Hostname} is not responding. If that node is permanently lost, run 'skep node rm ${Hostname}'`,
    );
  }
  const risk = volume.Home && !home && !force && copies.some(isOlderCopy) ? homeProblem(volume) : undefined;
  const states = force ? [] : copies.flatMap((copy) => stateOf(row, copy) ?? []);
  if (states.some(({ state }) => state === "unexamined"))
    throw refuse(`${unexamined}. Use --force to remove it anyway`);
  // `causes` says why a copy has writes that the home lacks: a `replica` wrote there, or its node was given up as lost.
  // They do not matter if the home's copy is removed too, because the user then asks for all the data to be deleted.
  const causes = home ? [] : states.flatMap((each) => each.causes);
  if (causes.some((cause) => cause !== "replica"))
    throw refuse(
      `${volume.Warning?.Message ?? lossText}. Run 'skep volume dismiss ${volume.Name}' to dismiss this warning, or use --force to remove the volume anyway`,
    );
  if (causes.length > 0) throw refuse(`${splitText}. Use --force to remove it anyway`);
  if (risk) throw refuse(`${risk}, so this may be the last copy. Use --force to remove it anyway`);
  return copies;
}

export interface PruneResult {
  readonly copies: readonly SwarmVolumeCopy[];
  /** Why older copies stay. */
  readonly kept: readonly string[];
}

/** `all`: also every copy of a volume that nothing uses. */
export function copiesToPrune(volume: SwarmVolume, row: Volume, all: boolean): PruneResult {
  if (volume.Move || isBindDirectory(volume.Name)) return { copies: [], kept: [] };
  const free = volume.Copies.filter(
    (copy) => isReachable(copy) && copy.Containers.length === 0 && copy.Role !== "remote",
  );
  // The user asks for unused data to be deleted, but may not know yet what a lost host has brought back.
  const mayBeNewer = free
    .flatMap((copy) => stateOf(row, copy) ?? [])
    .some(({ state, causes }) => state === "unexamined" || causes.includes("loss"));
  if (all && !mayBeNewer && volume.Services.length === 0 && free.length === volume.Copies.length)
    return { copies: free, kept: [] };
  const evaluated = free.filter(isSpare).map((copy) => ({ copy, reason: reasonToKeep(volume, row, copy) }));
  return {
    copies: evaluated.filter(({ reason }) => reason === undefined).map(({ copy }) => copy),
    kept: evaluated.flatMap(({ copy, reason }) =>
      reason ? `${copy.Name} on ${copy.Node.Hostname} was not removed: ${reason}` : [],
    ),
  };
}

function reasonToKeep(volume: SwarmVolume, row: Volume, copy: SwarmVolumeCopy): string | undefined {
  if (copy.Presence !== "present") return undefined;
  // Files from a task's anonymous volume stay only while the service's next task is still to take them over.
  if (isAnonymousCopy(copy.Name, copy.Labels)) {
    const { [anonymousCopyLabels.isAwaited]: isAwaited, [anonymousCopyLabels.service]: service } = copy.Labels;
    const text = `the next task of ${service} takes its files over. To discard them, run 'skep volume rm ${copy.Name}'`;
    return isAwaited && !isEmpty(copy) ? text : undefined;
  }
  const problem = homeProblem(volume);
  if (problem !== undefined || !isOlderCopy(copy)) return problem;
  const { state, causes = [] } = stateOf(row, copy) ?? {};
  const dismiss = `'skep volume dismiss ${volume.Name}'`;
  if (state === "unexamined") return unexamined;
  if (causes.includes("replica") && !isEmpty(copy)) return `${splitText}. Run ${dismiss} to discard them`;
  if (causes.some((cause) => cause !== "replica"))
    return volume.Newer
      ? `${lossText}; run ${dismiss} to discard them`
      : `a task started without its data; run ${dismiss} to dismiss this warning`;
  // A program on the host may have written a superseded copy.
  const own = copy.Usage;
  const home = volume.Copies[0]?.Usage;
  if (own?.LastWrite === undefined || home === undefined) return undefined;
  if (home.LastWrite === undefined) return "the copy on the home node is empty";
  return Date.parse(own.LastWrite) - Date.parse(home.LastWrite) >= mtimeToleranceMs
    ? "it was written after the copy on the home node"
    : undefined;
}

/** Undefined: the home has just reported its copy. */
function homeProblem({ Home, Loss, Copies }: SwarmVolume): string | undefined {
  if (Home === undefined) return "the volume has no home node";
  if (Loss === "replaced") return `its home node ${Home.Hostname} has a different volume with the same name`;
  const presence = Copies.find(({ Role }) => Role === "home")?.Presence;
  if (presence === "present") return undefined;
  if (Home.State === "removed") return "its home node was removed from the swarm";
  return `its home node ${Home.Hostname} ${presence === "missing" ? "has no such volume" : "is not responding"}`;
}

const unexamined = "its node was abandoned as lost, and may have written newer data since then";
const splitText = "a replica wrote to this copy, so it may have files that are missing on the home node";
const lossText = "it may have writes that the home node lacks";

/** Undefined: a staging copy, or one that the row does not know. */
function stateOf(row: Volume, { Name, Node, Role }: SwarmVolumeCopy): Copy | undefined {
  if (Role === "set aside") return setAsideCopyOn(row, Node.ID, Name);
  return Name === row.id ? namedCopyOn(row, Node.ID) : undefined;
}

function isEmpty({ Usage }: SwarmVolumeCopy): boolean {
  return Usage?.Files === 0 && !Usage.Partial;
}

function isSpare(copy: SwarmVolumeCopy): boolean {
  return isOlderCopy(copy) || copy.Role === "unfinished";
}

function isOlderCopy({ Role }: SwarmVolumeCopy): boolean {
  return Role === "set aside" || Role === "stale";
}

/** Only the row knows a copy on a removed node, so its removal needs no response. */
export function isReachable({ Presence, Node }: SwarmVolumeCopy): boolean {
  return Presence !== "unknown" || Node.State === "removed";
}
