// What a project remembers between commands. Docker Compose relies on the engine's image tags for this, but a swarm has
// no shared tags. The record is a label of a config in the stack, so it has the stack's permissions and backups.
import { isRecord, tryParseJson } from "../../../base/index.js";
import { type Payload, type Placement, stackLabel } from "../../../docker/index.js";
import type { Client } from "../../client.js";
import { DaemonError, hasCode } from "../../errors.js";
import { listStackObjects } from "../stack/members.js";

export interface ProjectRecord {
  readonly images: readonly RecordedImage[];
  /** The absolute paths whose untracked files the user has agreed to send. */
  readonly sent: readonly string[];
  /** The unsent files and unsupported keys that the user has accepted. */
  readonly accepted: readonly string[];
  /** Whether the services that `down` removed had Compose's defaults. A later `stack deploy` restores them. */
  readonly hadDefaults?: boolean;
}

export interface RecordedImage {
  /** The image as the Compose file names it. */
  readonly tag: string;
  readonly image: string;
  readonly platforms: Placement["Platforms"];
  /** What the services ran at the time. A service with any other build got it later, and keeps it. */
  readonly replaces: readonly string[];
}

const recordLabel = "skep.stack.record";
/** @limit Stacks: images, and answers of each kind, that a Compose project remembers */
const entriesMax = 200;
const writeTries = 5;

export async function readRecord(project: string, client: Client): Promise<ProjectRecord> {
  return parseRecord(await findConfig(project, client));
}

export async function updateRecord(
  project: string,
  change: (record: ProjectRecord) => ProjectRecord,
  client: Client,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const config = await findConfig(project, client);
    const before = parseRecord(config);
    const text = JSON.stringify(change(before), (_, value: unknown) =>
      Array.isArray(value) ? value.slice(-entriesMax) : value,
    );
    if (text === JSON.stringify(before)) return;
    const body = { Name: `${project}_skep-compose`, Labels: { [stackLabel]: project, [recordLabel]: text } };
    try {
      return await (config
        ? client.post(`/configs/${config.ID}/update`, { body, query: { version: config.Version.Index } })
        : client.post("/configs/create", { body: { ...body, Data: btoa("Managed by skep compose\n") } }));
    } catch (error) {
      const isRace = hasCode(error, "stale-version") || (error instanceof DaemonError && error.status === 409);
      if (!isRace || attempt === writeTries) throw error;
    }
  }
}

export async function findConfig(project: string, client: Client): Promise<Payload | undefined> {
  return (await listStackObjects(project, "configs", client, { filters: { label: [recordLabel] } }))[0];
}

function parseRecord(config: Payload | undefined): ProjectRecord {
  const json = tryParseJson(config?.Spec.Labels?.[recordLabel] ?? "");
  return { images: [], sent: [], accepted: [], ...(isRecord(json) && json) };
}
