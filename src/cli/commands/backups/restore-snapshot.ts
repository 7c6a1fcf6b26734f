// Restores a volume or a group of volumes as the leader has planned it. If the data's old node does not respond, it
// first asks the user to confirm that the host is off.

import { invariant } from "../../../base/index.ts";
import type { ArchiveOutcome, RestorePlan } from "../../../docker/index.ts";
import type { Query } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { CliError } from "../../errors.ts";
import { type Io, warn } from "../../io.ts";
import { ConnectionLost } from "../volumes/archive-stream.ts";
import { previousDataText } from "../volumes/words.ts";
import { snapshotText } from "./snapshot-flags.ts";
import { askTarget, backupPath } from "./target-request.ts";

export interface PlannedVolume {
  readonly name: string;
  readonly plan: RestorePlan;
}

/** Keeps the URL of a large group short. */
const idLength = 16;

/** Restores the volumes together, so that no task starts on a part of them. Call `requireHomesOff` first. */
export async function restoreSnapshots(
  volumes: readonly PlannedVolume[],
  { query: given, quiet }: { readonly query: Query; readonly quiet: boolean },
  context: CommandContext,
): Promise<void> {
  const { io } = context;
  const [first, ...others] = volumes;
  if (first === undefined) return;
  const companions = others.map(({ name, plan }) => `${plan.Snapshot.ID.slice(0, idLength)}:${name}`);
  const query = {
    ...given,
    snapshot: first.plan.Snapshot.ID,
    standby: first.plan.Snapshot.Kind === "standby" || undefined,
    homeIsOff: volumes.some(({ plan }) => plan.SilentHome !== undefined),
    with: others.length > 0 ? JSON.stringify(companions) : undefined,
  };
  const result = await askTarget<ArchiveOutcome>(
    { method: "POST", path: backupPath(first.name, "restore"), query, quiet },
    context,
  ).catch((error: unknown) => {
    if (!(error instanceof ConnectionLost)) throw error;
    const start =
      others.length > 0 && given["replace"] ? ", and then 'skep stack start' if the project is stopped" : "";
    throw new CliError(`${error.message}: the restore may or may not have happened, so run it again${start}`);
  });
  const outcomes = [result, ...(result.With ?? [])];
  for (const [at, { name, plan }] of volumes.entries()) {
    const outcome = outcomes[at];
    invariant(outcome, "each volume of a restore has an outcome");
    warn(
      outcome.Warnings.filter((warning) => !plan.Warnings.includes(warning)),
      io,
    );
    io.stdout.write(`${typeof given["as"] === "string" ? given["as"] : name}\n`);
    const place = query.standby ? "" : ` on ${outcome.Hostname}`;
    if (!quiet) io.stderr.write(`restored the ${snapshotText(plan.Snapshot, io.now())}${place}\n`);
    if (outcome.Previous) io.stderr.write(previousDataText(outcome.Previous, outcome.Hostname));
  }
}

/** Throws unless the user says that the hosts of the silent homes are off. */
export async function requireHomesOff(plans: readonly RestorePlan[], yes: boolean, io: Io): Promise<void> {
  const names = [...new Set(plans.flatMap(({ SilentHome }) => SilentHome ?? []))];
  if (names.length === 0 || yes) return;
  const hosts = names.join(", ");
  const question =
    "WARNING! A node that is down may still be running behind a network partition. " +
    "If so, its task keeps accepting writes that will be missing from the restored volume.\n" +
    `${names.length === 1 ? "Is" : "Are"} ${hosts} powered off?`;
  if (await confirm(question, io)) return;
  throw new CliError(`Nothing was restored. Power off ${hosts}, then confirm with --yes.`);
}
