// /skep/v1/backup and /skep/v1/restore: writes a swarm's state to a file, and makes a swarm from one. Docker has no
// such calls.

import { childController, messageOf, SwarmError } from "../../base/index.ts";
import { encodeSnapshot, type RestoredSwarm } from "../../docker/index.ts";
import {
  type BackupTarget,
  checkedRecoveryKey,
  chooseSnapshot,
  managerRepository,
  parseBackupTarget,
  stateRepositoryName,
  statesWithRevocations,
  volumeRepositoryName,
} from "../../model/index.ts";
import { advertiseAddress, dataPathAddress, listenAddress, parseTcpAddress } from "../addresses.ts";
import type { Call } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { decodeSnapshotChoice } from "../decode/snapshot-choice.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import type { RestoreOptions } from "../modules.ts";
import { here, type Route } from "../route.ts";
import { alreadyInSwarm, checkedUnlockKey, invalid, unavailable } from "../texts.ts";
import { refuseNonManager } from "../to-leader.ts";

const defaultListenAddr = "0.0.0.0:2377";

export const backupRoutes: readonly Route[] = [
  here("GET", "/skep/v1/backup", ["backup", "swarm", "admin"], backup),
  { ...here("POST", "/skep/v1/restore", ["restore", "swarm", "admin"], restore), upload: true },
  here("POST", "/skep/v1/restore-from-target", ["restore", "swarm", "admin"], restoreFromTarget),
];

/** Works on any manager, with or without a leader, because it reads the manager's own store. */
async function backup({ request, shared }: Call): Promise<ApiResponse> {
  const { node } = shared.modules;
  refuseNonManager(node);
  const key = unlockKeyIn(request.headers[unlockKeyHeader]);
  const stream = await node.backup(request.closed(), key);
  // The CLI of 0.10 writes no backup without this confirmation. @compat 0.10
  const headers = { "Content-Type": "application/octet-stream", ...(key && { "Skep-Key-Used": "true" }) };
  return { status: 200, headers, body: { kind: "stream", stream } };
}

async function restore(call: Call): Promise<ApiResponse> {
  const { node } = call.shared.modules;
  requireRestorable(call);
  const { upload } = call.request;
  if (upload === undefined) throw invalid("the request contains no backup file");
  return jsonText(JSON.stringify(await node.restore(restoreOptions(call), upload)));
}

/** Writes to the target only if it replaces the original swarm. */
async function restoreFromTarget(call: Call): Promise<ApiResponse> {
  const { node, restic } = call.shared.modules;
  requireRestorable(call);
  const options = restoreOptions(call);
  // A drill restores a harmless copy as a rehearsal. A replacement tells the original swarm that it is obsolete.
  if (options.isDrill && call.query.flag("replace"))
    throw invalid("a drill cannot replace the original swarm: use either --drill or --replace");
  // A restore on a worker always replaces the original, because it takes that worker's real tasks away from it.
  const replaces = call.query.flag("replace") || node.state().local === "active";
  const choice = decodeSnapshotChoice(call.query);
  const body = readBody(call.request, "restore");
  const target = parseBackupTarget(body.text("Target"), body.textMap("Env"));
  const key = checkedRecoveryKey(body.text("RecoveryKey"));
  const repository = managerRepository(target, stateRepositoryName, key);
  if (restic === undefined) throw new SwarmError("Unimplemented", "this daemon cannot run restic");
  const reading = childController(call.request.closed());
  try {
    const snapshots = await restic.snapshots(repository, reading.signal);
    const snapshot = chooseSnapshot(snapshots, choice, { subject: "the swarm's state" });
    requireRestorable(call);
    // A volume without a readable backup must not keep the swarm from coming back.
    const lastSnapshot = (volume: string) =>
      restic.snapshots(managerRepository(target, volumeRepositoryName(volume), key), reading.signal).then(
        (all) => all.findLast(({ isUnconfirmed }) => !isUnconfirmed),
        () => undefined,
      );
    const state = restic.readStream(repository, snapshot.id, reading.signal);
    // What was revoked after the chosen snapshot must stay revoked, so the restore also reads these later states.
    const laterStates = statesWithRevocations(snapshots, snapshot).map(
      ({ id }) =>
        () =>
          restic.readStream(repository, id, reading.signal),
    );
    const NodeID = await node.restore({ ...options, lastSnapshot, laterStates }, state);
    const recovery = node.leading()?.recovery;
    const UnmetConstraints = recovery?.unmetConstraints(NodeID) ?? [];
    const Warnings = recovery?.secretWarnings() ?? [];
    const replacement = replaces && (await replaceOriginal(call, target));
    return jsonText(
      JSON.stringify({
        NodeID,
        Snapshot: encodeSnapshot(snapshot),
        UnmetConstraints,
        ...(Warnings.length > 0 && { Warnings }),
        ...replacement,
      } satisfies RestoredSwarm),
    );
  } finally {
    reading.abort();
  }
}

/** The swarm is restored by now, so a failure is part of the response. */
async function replaceOriginal(
  { shared }: Call,
  target: BackupTarget,
): Promise<Pick<RestoredSwarm, "Replaced" | "ReplaceError" | "BackupsResumed" | "ResumeError">> {
  const claimCheck = shared.modules.node.leading()?.claimCheck;
  if (claimCheck === undefined) return { ReplaceError: "this node is not the leader yet" };
  return claimCheck.replaceOriginal(target).then(
    () =>
      claimCheck.resumeBackups(target).then(
        () => ({ Replaced: true, BackupsResumed: true }),
        (error: unknown) => ({ Replaced: true, ResumeError: messageOf(error) }),
      ),
    (error: unknown) => ({ ReplaceError: messageOf(error) }),
  );
}

/** A worker that has lost its managers may restore its own swarm. A drill would take over its real tasks. */
function requireRestorable({ shared, query }: Call): void {
  const { node } = shared.modules;
  const state = node.state();
  if (state.local === "inactive") return;
  if (state.local !== "active" || state.manager !== "no" || query.flag("drill")) throw unavailable(alreadyInSwarm);
  // Stranded: the worker has no session with any manager.
  if (node.isStranded?.()) return;
  throw unavailable(
    `${alreadyInSwarm} If every manager is lost, restore again once 'skep system status' shows that this worker is not connected.`,
  );
}

/** The key travels in a header, because a query may end up in a log. */
const unlockKeyHeader = "skep-unlock-key";

function restoreOptions({ query, request, shared }: Call): RestoreOptions {
  const interfaces = shared.modules.interfaces();
  const requested = parseTcpAddress(query.get("listenAddr") || defaultListenAddr, "ListenAddr");
  const listenAddr = listenAddress(requested, interfaces);
  return {
    listenAddr,
    advertiseAddr: advertiseAddress(query.get("advertiseAddr"), listenAddr, interfaces),
    dataPathAddr: dataPathAddress(query.get("dataPathAddr"), interfaces),
    unlockKey: unlockKeyIn(request.headers[unlockKeyHeader]),
    ...(query.flag("drill") && { isDrill: true }),
  };
}

function unlockKeyIn(header: string | undefined): string | undefined {
  return header === undefined ? undefined : checkedUnlockKey(header);
}
