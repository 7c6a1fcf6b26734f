// Decides for each mount of a deploy whether the CLI uploads its files, and gives the reason that `stack plan` prints.
// Pure.
//
// For example, a project mounts `./conf:ro` and `./www`, and both have files in Git:
//
// 1. Deployed from a laptop, no node has either path. `./conf` becomes a `copy`, which is stored with the release.
//    Tasks may write `./www`, so it is `synced`: a directory on the node, into which the project's files are merged.
// 2. Deployed from a checkout on the only node, both paths are there already. Each stays a `bind`, and nothing is sent.
// 3. With `--auto`, `./conf` is a `copy` even there, so that a `git pull` cannot change a running release.
//
// In `resolveReadOnly` and `resolveWritable`, the first rule that applies decides.

import type { Mount, PathPresence } from "../../../../docker/index.ts";
import { isSynced, type ProjectPath } from "./project-paths.ts";

export interface MountPlan {
  /**
   * `copy`: a read-only copy of project files that belongs to the release. `synced`: a bind mount into which the node
   * syncs project files. `bind`: a path of the node, as it is.
   */
  readonly kind: "copy" | "synced" | "bind" | "volume" | "anonymous" | "tmpfs" | "image";
  readonly source: string;
  readonly reason: string;
  /** Whether a node may lack files that the checkout has. */
  readonly isLeftBehind?: boolean;
}

/** What a deploy knows about a path of its project. */
export interface PathState {
  readonly path: ProjectPath;
  /**
   * One answer for each set of constraints among the path's services. Each counts the nodes that have files there
   * (`Having`), have none (`Lacking`) or did not respond (`Unknown`). `Laid`: a deploy has synced files into the path.
   */
  readonly found: readonly PathPresence[];
  /** What the checkout has there. `nothing` includes an empty directory. */
  readonly local: "file" | "directory" | "nothing";
  /** Whether a node's directory is this very directory, and not just one with the same path. */
  readonly isOnNode: boolean;
  /** Whether the nodes' files are from an earlier deploy, and have changed there. Only for a path that is not written. */
  readonly isLeftOver: boolean;
  readonly stack: string;
  readonly isAuto: boolean;
  readonly isPreview: boolean;
  /** Whether `--send-untracked` covers it. */
  readonly isRequested: boolean;
  /** The directories inside it that are mounted without `:ro`. */
  readonly dataInside: readonly string[];
}

export const readOnlyFix = "If no task writes it, mount it with :ro";

/** `state`: present for a path of the project. */
export function resolveMount({ Type, Source: source = "" }: Mount, state?: PathState): MountPlan {
  if (state) return needsDirectory(state) ? resolveWritable(state) : resolveReadOnly(state);
  if (Type === "tmpfs") return { kind: "tmpfs", source, reason: "each task starts with an empty one" };
  if (Type === "image") return { kind: "image", source, reason: "the Compose file names it" };
  if (Type === "bind") return { kind: "bind", source, reason: "the path is outside the project" };
  if (source !== "") return { kind: "volume", source, reason: "the Compose file names it" };
  return { kind: "anonymous", source, reason: "the mount has no source" };
}

/** Whether the plan depends on what the nodes have. */
export const needsPresence = (path: ProjectPath): boolean =>
  path.isWritten ? !isSynced(path) : path.hasOtherWriter || path.present?.Type !== "image";

/**
 * Whether tasks need a directory on the node, because a service writes the path. A writer in another profile counts
 * only once it has written there. Until then a copy lacks nothing, needs no grant, and has the untracked files too.
 */
function needsDirectory({ path, found, isOnNode, isPreview }: PathState): boolean {
  return path.isWritten || (path.hasOtherWriter && !isOnNode && !isPreview && found.some(({ Having }) => Having > 0));
}

function resolveReadOnly(state: PathState): MountPlan {
  const { path, found, local } = state;
  const { copy, synced, bind, leftBehind } = plansFor(state);
  // `path.present` is the mount through which the services get the path's project files now.
  if (path.present?.Type === "image") return copy("an earlier deploy sent it");
  if (state.isPreview) return copy("a preview gets its own files");
  const isSomewhere = found.some(({ Having }) => Having > 0);
  // A copy would hide what tasks have written beside the project files.
  if (isSynced(path) && isSomewhere) return synced("tasks have written there");
  if (isSynced(path) && found.some(({ Unknown }) => Unknown > 0)) return synced(noResponse);
  if (path.present && !isSomewhere) return copy("no task has written it");
  if (local === "nothing") return bind("the checkout has no files there");
  if (state.isRequested) return copy("--send-untracked names it");
  const isEverywhere = found.every(({ Having, Lacking }) => Having > 0 && Lacking === 0);
  // The nodes have an earlier deploy's files, which a plain bind mount would never update. `showsWrites`: a service may
  // write this path, a parent or a child.
  if (state.isLeftOver && !state.isAuto && (isEverywhere || path.role.showsWrites))
    return synced("an earlier deploy sent it, and tasks have written there");
  if (isSomewhere && found.some(({ Written }) => Written))
    return state.isAuto
      ? leftBehind(
          "another service writes there, so tasks mount the node's path. --send-untracked PATH sends a copy instead",
        )
      : bind("a service writes it");
  if (state.isAuto) return copy("an automatic deploy never mounts its checkout");
  // Every eligible node has the path, as when the deploy runs from a checkout on the only node.
  if (path.present || isEverywhere) return bind("the nodes have it");
  // `isBound`: a service mounts the node's own path now, without project files.
  if (!path.isBound || !isSomewhere) return isUnknown(state) ? leftBehind(noResponse) : copy("a node lacks it");
  if (local === "file") return copy("a node lacks it");
  // Someone may edit the files on the node, and expects the running tasks to see that.
  return leftBehind(
    `only some nodes have ${path.source}. Use a placement constraint, or deploy from another directory`,
  );
}

function resolveWritable(state: PathState): MountPlan {
  const { path, found, local } = state;
  const { synced, bind, leftBehind } = plansFor(state);
  if (isSynced(path)) return synced("an earlier deploy sent it");
  if (local === "nothing" && !path.present) return bind("the checkout has no files there");
  const other = found.flatMap(({ Stacks }) => Stacks).find((name) => name !== state.stack);
  if (other !== undefined) return leftBehind(`${path.source} has the files of the stack ${other}. ${readOnlyFix}`);
  if (found.some(({ Laid }) => Laid)) {
    // A new source would restart the service, whose files are up to date already.
    const isServed = path.isBound && path.hasSyncedParent && !path.present && local === "directory";
    return isServed && !state.isRequested ? bind("its parent gets the files") : synced("an earlier deploy sent it");
  }
  if (found.every(({ Having }) => Having === 0)) {
    if (!isUnknown(state)) return synced("a node lacks it, and tasks may write it");
    // Tasks that have project files must not get an empty directory instead. A sync overwrites none of the node's
    // files.
    return path.present ? synced("an earlier deploy sent it") : leftBehind(noResponse);
  }
  // The service still mounts an earlier checkout's directory (`source`), so the new files must be sent there.
  if (state.isAuto && path.source !== path.path && local === "directory" && !state.isOnNode)
    return synced("tasks write the directory of an earlier checkout");
  // Live data must never become project files, because a rollback would revert it.
  if (state.isRequested && local === "directory" && !state.isOnNode) return synced("--send-untracked names it");
  // A service with several tasks may run on a node that lacks the path.
  const spreads = path.services.some(({ spec: { Mode } }) => Mode.Global ?? (Mode.Replicated?.Replicas ?? 1) > 1);
  if (!spreads || found.every(({ Lacking }) => Lacking === 0))
    return bind(path.source === path.path ? "the node has it" : "the directory of an earlier checkout has the data");
  return leftBehind(`only some nodes have ${path.source}. ${readOnlyFix}`);
}

const noResponse = "a node that may have it did not respond";

/**
 * Whether it is unsafe to assume that the path is missing: no node says so, or it is in use and a node did not respond.
 */
function isUnknown({ path, found }: PathState): boolean {
  return found.every(({ Lacking }) => Lacking === 0) || (path.isBound && found.some(({ Unknown }) => Unknown > 0));
}

function plansFor({ path: { source, shown } }: PathState) {
  const bind = (reason: string): MountPlan => ({ kind: "bind", source, reason });
  return {
    bind,
    leftBehind: (reason: string): MountPlan => ({ ...bind(reason), isLeftBehind: true }),
    copy: (reason: string): MountPlan => ({ kind: "copy", source: shown, reason }),
    synced: (reason: string): MountPlan => ({ kind: "synced", source, reason }),
  };
}
