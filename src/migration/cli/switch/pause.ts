// Keeps Docker's nodes paused while Skep has migrated data. Running tasks stay, and no deploy can start a second writer.
// All nodes are paused, because data can be on shared storage or move in Skep. Also, Docker would restart a task of a
// paused node on an active node, with an empty volume.

import { listSome, mapAtMost } from "../../../base/index.ts";
import { filtersParam } from "../../../cli/client.ts";
import { CliError } from "../../../cli/errors.ts";
import { retryDuringOutage } from "../../../cli/progress/wait.ts";
import { type Service, type Task } from "../../../docker/index.ts";
import { type MigrationStatus, parkedSpec } from "../../docker/index.ts";
import { type GroupRecord, readJournal, type ServiceRecord } from "../journal.ts";
import { shown } from "../plan-text.ts";
import { pollUntil } from "../poll.ts";
import type { RunFlags } from "../run-flags.ts";
import { hasExclusiveData } from "../survey/services.ts";
import { overwriteService } from "./docker-writes.ts";
import { callsAtOnce, type Migration } from "./migration.ts";
import { secondWriters } from "./second-writers.ts";
import { isWanted } from "./steps.ts";

/** Docker's orchestrator needs a fraction of a second to give up the tasks of a parked service. */
const giveUpMaxMs = 30_000;

export function pauseNodes(migration: Migration): Promise<void> {
  return migration.inTurn(async () => {
    if (!migration.needsActiveNodes)
      await migration.changeNodes((_, __, current) => (current === "active" ? "pause" : current));
  });
}

/**
 * Runs `work` while Docker's nodes take tasks. They stay active until `pauseNodes` or `settleNodes`.
 * @throws CliError if a service in Docker would then write Skep's data
 */
export function withActiveNodes<T>(migration: Migration, work: () => Promise<T>): Promise<T> {
  return migration.needingActiveNodes(async () => {
    await activateNodes(migration);
    return work();
  });
}

/** Leaves the nodes as the journal's groups need them, and says so if they are paused. */
export async function settleNodes(migration: Migration, flags: RunFlags): Promise<void> {
  const groups = (await readJournal(migration.skep))?.groups ?? [];
  // A group that is not back yet waits for Docker to start its tasks.
  if (groups.some(({ state }) => state === "returning")) return;
  if (flags["keep-active"] || !needsPause(groups)) return activateNodes(migration);
  await pauseNodes(migration);
  migration.io.stdout.write(`${pausedText}\n`);
}

export function activateNodes(migration: Migration): Promise<void> {
  const activate = async (): Promise<void> => {
    if (!migration.swarm.hasChangedNodes) return;
    await migration.journal.check();
    const { revived, others } = await findSecondWriters(migration);
    const texts = others.map(({ name, owner }) => `${name} in Docker would write to the data of ${owner} in Skep`);
    if (texts.length > 0)
      throw new CliError(
        shown(
          `${listSome(texts, 5)}, so the Docker Swarm nodes must stay paused: ` +
            "remove the conflicting services with docker service rm",
        ),
      );
    await parkAgain(revived, migration);
    await migration.restoreNodes();
  };
  return migration.inTurn(() => retryDuringOutage(activate, migration.io));
}

export function needsPause(groups: readonly GroupRecord[]): boolean {
  return groups.some(({ state, services }) => state !== "docker" && services.some(hasExclusiveData));
}

export const pausedText =
  "The Docker Swarm nodes are paused, so that a deploy there cannot write to migrated data. " +
  "Docker will not restart or update any task while they are paused. " +
  "To allow that, pass --keep-active to 'skep move start' or 'skep move back'.";

/**
 * Scales migrated services to zero again (*parks* them) after somebody redeployed them in Docker. It waits until Docker
 * has given up their tasks, because a pending task would start on the next active node.
 */
export async function parkAgain(revived: readonly ServiceRecord[], { hosts, io }: Migration): Promise<void> {
  const { engine } = hosts.first;
  await mapAtMost(revived, callsAtOnce, async ({ id, name, spec }) => {
    // The second write makes the previous spec a parked one too, so that a rollback in Docker cannot revive it.
    for (const round of [1, 2] as const) await overwriteService(engine, id, parkedSpec(spec, round));
    io.stderr.write(`WARNING: ${shown(revivedText(name))}.\n`);
    const query = { filters: filtersParam({ service: [id] }) };
    const hasGivenUp = async () => !(await engine.get<Task[]>("/tasks", { query })).some(isWanted);
    if (!(await pollUntil(hasGivenUp, Boolean, { io, timeoutMs: giveUpMaxMs })))
      throw new CliError(shown(`timed out waiting for Docker to shut down the tasks of ${name}`));
  });
}

export function revivedText(name: string): string {
  return (
    `${name} was changed in Docker after its migration. ` +
    "The change was discarded and the service was scaled to zero again. Stop deploying to the Docker swarm"
  );
}

async function findSecondWriters({ hosts, skep }: Migration) {
  const { engine } = hosts.first;
  const [journal, status, inSkep, services, tasks] = await Promise.all([
    readJournal(skep),
    skep.get<MigrationStatus>("/skep/v1/move"),
    skep.get<Service[]>("/services"),
    engine.get<Service[]>("/services"),
    engine.get<Task[]>("/tasks"),
  ]);
  const isIdle = ({ Held, Desired, Running, Stopping }: MigrationStatus["Services"][number]) =>
    (Held || Desired === 0) && Running + Stopping === 0;
  const idle = new Set(status.Services.filter(isIdle).map(({ ID }) => ID));
  const writing = new Set(inSkep.flatMap(({ ID, Spec }) => (idle.has(ID) ? [] : (Spec.Name ?? []))));
  return secondWriters(journal?.groups ?? [], writing, { services, tasks });
}
