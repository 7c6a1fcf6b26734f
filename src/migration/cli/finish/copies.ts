// Backs up Docker's swarm directory on each node before `skep move finish`, so that the migration can still be undone.
// A manager's copy also has the migration's journal.

import type { Client } from "../../../cli/client.ts";
import { CliError } from "../../../cli/errors.ts";
import { toJson } from "../../../docker/index.ts";
import { type JournalEntry, type MigrationStatus } from "../../docker/index.ts";
import type { MigrationHost } from "../hosts.ts";
import type { NodeHost } from "./nodes.ts";

export interface SavedMigration {
  /** The field's name is part of the `move.json` files on the hosts, so it must not change. */
  readonly move: MigrationStatus;
  readonly entries: readonly JournalEntry[];
}

/**
 * The journal entry that says that all copies exist. They are never made again after that, because engines may have
 * left the swarm by then.
 */
export const copiedKey = "copied";
const suffix = "swarm.before-skep";

/**
 * The engine replaces files while they are copied, so a copy that fails is made again. An earlier copy stays until the
 * new copy is complete.
 */
const copyScript = `set -e; umask 077; cd "\${1%/*}"
for try in 1 2 3; do
  rm -rf "$1.new"; mkdir "$1.new"
  if cp -aL swarm "$1.new/swarm"; then break; fi
  [ "$try" != 3 ]
done
cat > "$1.new/move.json"
sync -f "$1.new"; rm -rf "$1"; mv "$1.new" "$1"; sync -f "$1"`;

export async function copyDirectoryOf(engine: Client): Promise<string> {
  const { DockerRootDir = "" } = await engine.get<{ readonly DockerRootDir?: string }>("/info");
  if (!DockerRootDir.startsWith("/")) throw new CliError("the Docker Engine did not report its data directory");
  return `${DockerRootDir}/${suffix}`;
}

/** An engine that has left has nothing to copy. The journal has the services' environments, so workers do not get it. */
export async function copySwarmDirectory({ machine, engine, swarm }: NodeHost, saved: SavedMigration): Promise<void> {
  if (swarm.LocalNodeState === "inactive") return;
  await machine.run(["sh", "-c", copyScript, "sh", await copyDirectoryOf(engine)], {
    name: "backing up Docker's swarm directory",
    asRoot: true,
    input: swarm.ControlAvailable ? toJson(saved) : "{}",
  });
}

export async function readSavedMigration({ machine, engine }: MigrationHost): Promise<SavedMigration> {
  const path = `${await copyDirectoryOf(engine)}/move.json`;
  const { stdout } = await machine.run(["cat", path], {
    name: "reading the backup of the Docker Swarm state",
    asRoot: true,
  });
  try {
    const saved = JSON.parse(stdout) as Partial<SavedMigration>;
    if (saved.move?.Services && saved.entries) return saved as SavedMigration;
  } catch {
    throw new CliError(`${path} on ${machine.name} is corrupt: specify another manager of the old swarm`);
  }
  throw new CliError(`${machine.name} was not a manager of the old swarm: specify a manager`);
}
