// Grants the lock that a deploy holds on a stack. It is denied while another deploy has it, to a CI run that is older
// than the last one, and to an automatic deploy while a manual change has put the stack on hold.

import { SwarmError } from "../../../base/index.ts";
import type { ProjectDeclaration } from "../../../gen/skep/v1/projects.ts";
import { type ReleaseOrigin, StackLock } from "../../../gen/skep/v1/releases.ts";
import { previewOf, releasesOf, type Transaction, type View } from "../../../store/index.ts";
import { deployerOf } from "../access/confinement/guard.ts";
import { lookAgainAtSites } from "../certificates/look-again.ts";
import { openPreview, type PreviewRequest } from "../previews/open.ts";
import { refuseErased } from "../previews/rules.ts";
import { hasManualSpecs, heldText } from "./hold.ts";
import { noteRefusal, noteRun, supersededText } from "./order.ts";
import { confirmRelease } from "./record.ts";
import { Stack } from "./stack.ts";

/** @limit Stacks: concurrent deploys and rollbacks */
const locksMax = 1_000;

export interface LockRequest {
  readonly origin: ReleaseOrigin;
  readonly isRemoval: boolean;
  readonly isPartial?: boolean;
  readonly isRun?: boolean;
  readonly declared?: ProjectDeclaration | undefined;
  readonly preview?: PreviewRequest | undefined;
  /** The number of the newest release, if it has failed and works now. */
  readonly recovered?: number | undefined;
}

/** Why a request gets no lock. It is returned and not thrown, so that the transaction's other writes are kept. */
export type Denial = { readonly skipped: string } | { readonly held: string };

export function takeLock(
  tx: Transaction,
  id: string,
  request: LockRequest,
  token: string,
  nowMs: number,
): Denial | undefined {
  const { origin, isRemoval, preview } = request;
  const present = previewOf(tx, id);
  // The caller's rights cover this name only as a preview (the temporary stack of a pull request).
  const isOnlyCovered = deployerOf(tx)?.manages(id) === false;
  const run = { ...origin, isOfPreview: (preview ?? present) !== undefined || isOnlyCovered, isRemoval };
  // A CI run with a higher number has deployed already.
  const skipped = supersededText(tx, id, run, nowMs);
  if (skipped) return { skipped };
  // There is nothing to remove. The run's number is still noted, so that an older run cannot recreate the preview.
  if (isRemoval && (present?.removal || isOnlyCovered)) {
    noteRun(tx, id, run, nowMs);
    return { skipped: present ? `the preview ${id} is already being removed` : `there is no preview ${id}` };
  }
  requireUnlocked(tx, id);
  if (!isRemoval) openPreview(tx, id, preview, nowMs);
  const stack = new Stack(tx, id);
  const held = heldText(stack, origin, nowMs, isRemoval);
  if (held) {
    noteRefusal(tx, id);
    return { held };
  }
  noteRun(tx, id, run, nowMs);
  // A *release* is the record of one deploy. If the last one failed but its services work now, it counts as a success.
  confirmRelease(tx, stack, request.recovered);
  if (isRemoval && !present) keepPointsForAdmin(tx, id);
  // A deploy of only some services records the others as they are. If those were changed manually, the release no
  // longer matches its commit, and is marked as dirty like one from a checkout with uncommitted changes.
  const isDirty = origin.isDirty || (request.isPartial === true && hasManualSpecs(stack));
  tx.put(
    "stackLock",
    StackLock.fromPartial({
      id,
      token,
      origin: { ...origin, isDirty },
      since: tx.version,
      declared: request.declared,
      ...(isRemoval && { isRemoval }),
      ...(request.isRun && { isRun: true }),
    }),
  );
  // Ends the backoff of sites that still lack a certificate, as the user may have fixed their DNS. It happens here,
  // because a deploy that changes no service makes no other write.
  for (const service of stack.services.values()) lookAgainAtSites(tx, service.id, nowMs);
  return undefined;
}

/**
 * A removed stack loses its releases, and with them the backups that were taken before its deploys. Only an admin may
 * cause that, so the releases are marked as kept if a deployer removes the stack.
 */
function keepPointsForAdmin(tx: Transaction, stack: string): void {
  const releases = releasesOf(tx, stack);
  const isKept = (deployerOf(tx) !== undefined && releases.some(({ points }) => points.length > 0)) || undefined;
  for (const release of releases) if (release.isKept !== isKept) tx.put("release", { ...release, isKept });
}

export const heldError = (text: string) => new SwarmError("FailedPrecondition", text, { code: "stack-held" });

/** The removal of a preview counts as a lock. A caller waits for it, unless the removal itself waits. */
export function requireUnlocked(view: View, stack: string): void {
  refuseErased(view, stack);
  const lock = view.table("stackLock").get(stack);
  const removal = previewOf(view, stack)?.removal;
  if (removal?.obstacle)
    throw new SwarmError(
      "FailedPrecondition",
      `the removal of the preview ${stack} is still blocked: ${removal.obstacle}`,
    );
  if (removal) throw new SwarmError("AlreadyExists", `the preview ${stack} is being removed`, { code: "stack-busy" });
  if (lock === undefined && view.table("stackLock").size < locksMax) return;
  const text = lock
    ? `stack ${stack} is locked for ${holderText(lock)}`
    : `${locksMax} deploys are already in progress, which is the limit: try again later`;
  throw new SwarmError("AlreadyExists", text, { code: "stack-locked" });
}

/** `the deploy of 9f3c2ab by alice` */
export function holderText({ origin, rollback, isRemoval }: StackLock): string {
  const commit = origin?.commit && !rollback ? ` of ${origin.commit.slice(0, 7)}` : "";
  return `the ${rollback ? "rollback" : isRemoval ? "removal" : "deploy"}${commit} by ${origin?.author}`;
}
