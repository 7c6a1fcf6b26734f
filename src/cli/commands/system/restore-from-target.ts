// `skep system restore TARGET`: the daemon fetches the swarm's state from a backup target.

import { listSome } from "../../../base/index.ts";
import type { RestoredSwarm, UnmetConstraint } from "../../../docker/index.ts";
import type { Client, Query } from "../../client.ts";
import { CliError } from "../../errors.ts";
import { type Io, warn } from "../../io.ts";
import { withSlowNotice } from "../../slow-notice.ts";
import { checkedAddress, readRecoveryKey, readTargetEnv } from "../backups/keys.ts";
import { snapshotText } from "../backups/snapshot-flags.ts";

const namesMax = 5;

const survivorsText =
  "\n   A surviving worker reconnects only to a former manager's address." +
  "\n   Otherwise run 'skep swarm leave --force' there first, which keeps its volumes.";
const newAddressText =
  "If the addresses have changed, point your DNS records to the current nodes only.\n" +
  "   Credentials contain the old managers' addresses: " +
  "replace them with 'skep access revoke' and 'skep access create'.";

export interface TargetOptions {
  readonly isDrill: boolean;
  readonly target: string;
  readonly envFile: string | undefined;
  readonly recoveryKeyFile: string | undefined;
  readonly query: Query;
}

/** Whether the argument is a backup target: an address such as `s3:…`, or a directory. A file of that name wins. */
export async function isBackupTarget(text: string, io: Io): Promise<boolean> {
  if (!(await io.exists(text))) return /^(s3|sftp|rest|local):/.test(text);
  return io.exists(`${text}/.`);
}

/** Reads the keys once. `address`: the target as a swarm stores it. */
export async function prepareRestoreFromTarget({ target, envFile, recoveryKeyFile, query }: TargetOptions, io: Io) {
  const { env, recoveryKey } = await readTargetEnv(envFile, io);
  const fromEnv = recoveryKey ?? (io.env["SKEP_RECOVERY_KEY"]?.trim() || undefined);
  const RecoveryKey = await readRecoveryKey({ file: recoveryKeyFile, fromEnv }, io).catch((error: unknown) => {
    throw error instanceof CliError ? new CliError(error.message.replace("--key-file", "--recovery-key-file")) : error;
  });
  const body = { Target: target, Env: env, RecoveryKey };
  return {
    address: () => checkedAddress(target, env),
    send: (client: Client, headers: Readonly<Record<string, string>>, more: Query): Promise<RestoredSwarm> => {
      const request = { body, query: { ...query, ...more }, headers };
      const restored = client.post<RestoredSwarm>("/skep/v1/restore-from-target", request);
      return withSlowNotice("the state to download and the swarm to start", restored, io);
    },
  };
}

export function restoredText({ NodeID, Snapshot, BackupsResumed }: RestoredSwarm, nowMs: number): string {
  const resumed = BackupsResumed ? "It has taken over the backup target, and continues the backups.\n" : "";
  return `Swarm restored from the ${snapshotText(Snapshot, nowMs)}: current node (${NodeID}) is now its only manager.\n${resumed}`;
}

export function constraintSteps(unmet: readonly UnmetConstraint[]): readonly string[] {
  if (unmet.length === 0) return [];
  return [["Satisfy the services' placement constraints:", ...unmet.map(needText)].join("\n     ")];
}

export function nextStepsText(restored: RestoredSwarm, target: TargetOptions, nowMs: number): string {
  const { UnmetConstraints, Replaced, BackupsResumed } = restored;
  const init = ["skep backup init", target.target, ...(target.envFile ? ["--env-file", target.envFile] : [])];
  const resume =
    `Resume the backups with '${init.join(" ")}'${Replaced ? "" : ", unless this is a drill"}.\n` +
    (Replaced
      ? ""
      : "   Until then, this swarm writes nothing to the target, and the old manager serves its stale data if it boots.\n") +
    "   The command asks for confirmation before it takes over the target from the lost swarm: " +
    "answer y, or add --yes.";
  const steps = [
    `Join the other hosts. 'skep swarm join-token worker' prints the command, with a new token.${target.isDrill ? "" : survivorsText}`,
    ...constraintSteps(UnmetConstraints),
    "Run 'skep backup restore --all'. Until then, tasks wait for their data.",
    ...(BackupsResumed ? [] : [target.isDrill ? "Check your services and their data." : resume]),
    "Remove the lost nodes with 'skep node rm ID', if 'skep node ls' lists any.",
    ...(target.isDrill ? [] : [newAddressText]),
  ];
  return [restoredText(restored, nowMs), "Next steps:", ...steps.map((step, at) => `${at + 1}. ${step}`), ""].join(
    "\n",
  );
}

/** Reports that the original swarm could not be marked as replaced, or that its backup target was not taken over. */
export function checkReplaced({ ReplaceError, ResumeError }: RestoredSwarm, isRequired: boolean, io: Io): void {
  if ((ReplaceError ?? ResumeError) === undefined) return;
  const text =
    ReplaceError === undefined
      ? `the swarm was restored, but its backups are suspended: ${ResumeError}. 'skep backup init' resumes them`
      : `the swarm was restored, but the original is not marked as replaced: ${ReplaceError}. ` +
        "Keep its manager powered off until 'skep backup init' has succeeded";
  if (isRequired) throw new CliError(text);
  warn([text], io);
}

function needText({ Constraint, Services, FormerNodes }: UnmetConstraint): string {
  const [, key, value] = /^node\.labels\.(.+?)==(.*)$/i.exec(Constraint) ?? [];
  const label = /^[\w.:/-]+$/.test(value ?? "") ? `${key}=${value}` : `'${key}=${value}'`;
  const need = key === undefined ? `a node with ${Constraint}` : `skep node update --label-add ${label} NODE`;
  const before =
    FormerNodes.length === 0 ? "" : `, previously on ${listSome(FormerNodes, namesMax, FormerNodes.length)}`;
  return `${need}    # for ${listSome(Services, namesMax, Services.length)}${before}`;
}
