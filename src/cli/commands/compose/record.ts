// What a project remembers between commands. Docker Compose relies on the engine's image tags for this, but a swarm has
// no shared tags. The record is a label of a config in the stack, so it has the stack's permissions and backups.

import { isRecord, isStoredImage, shortestImageName, tryParseJson } from "../../../base/index.js";
import {
  imageOf,
  type Payload,
  type Placement,
  type Service,
  type ServiceSpec,
  stackImageLabel,
  stackLabel,
  withContainer,
  withTemplate,
} from "../../../docker/index.js";
import { defaultsLabel } from "../../../model/index.js";
import type { Client } from "../../client.js";
import { listStackObjects } from "../../deploy/read/members.js";
import { DaemonError, hasCode } from "../../errors.js";
import { hasDigest } from "../images/names.js";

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

export interface RecordChange {
  /** Specs whose images become the current builds of their tags. */
  readonly chosen?: readonly ServiceSpec[];
  readonly sent?: readonly string[];
  readonly accepted?: readonly string[];
  /** Records what the members run, before they are removed. */
  readonly keep?: true;
  /** `services`: their names in the swarm. Undefined: all. */
  readonly forget?: { readonly services: readonly string[] | undefined; readonly images: "all" | "local" };
}

export function changeRecord(
  project: string,
  { chosen = [], sent = [], accepted = [], keep, forget }: RecordChange,
  members: readonly Service[],
  client: Client,
): Promise<void> {
  const tags = members.flatMap(({ Spec }) => (forget?.services?.includes(Spec.Name ?? "") ? tagOf(Spec) : []));
  const isForgotten = ({ tag, image }: RecordedImage): boolean =>
    forget !== undefined &&
    (!forget.services || tags.includes(tag)) &&
    (forget.images === "all" || isStoredImage(image));
  const change = (record: ProjectRecord): ProjectRecord => {
    const kept = keep ? members.flatMap(({ Spec }) => currentBuildOf(Spec, members, record) ?? []) : [];
    return {
      ...record,
      ...(keep && members.some(({ Spec }) => Spec.Labels?.[defaultsLabel] === "compose") && { hadDefaults: true }),
      images: withImages(record, [...kept, ...chosen], members).images.filter((each) => !isForgotten(each)),
      sent: [...new Set([...record.sent, ...sent])],
      accepted: [...new Set([...record.accepted, ...accepted])],
    };
  };
  return updateRecord(project, change, client);
}

/** Records the images of these specs as the current builds of their tags. */
function withImages(record: ProjectRecord, specs: readonly ServiceSpec[], members: readonly Service[]): ProjectRecord {
  const byTag = new Map(specs.filter((spec) => hasDigest(imageOf(spec))).map((spec) => [tagOf(spec), spec]));
  const added = [...byTag].map(([tag, spec]) => ({
    tag,
    image: imageOf(spec),
    platforms: spec.TaskTemplate.Placement?.Platforms,
    replaces: members.flatMap(({ Spec }) => (tagOf(Spec) === tag ? imageOf(Spec) : [])),
  }));
  return { ...record, images: [...record.images.filter(({ tag }) => !byTag.has(tag)), ...added] };
}

/** Returns a spec with the project's current build of this spec's tag. Undefined: the project has none. */
export function currentBuildOf(
  spec: ServiceSpec,
  members: readonly Service[],
  { images }: ProjectRecord,
): ServiceSpec | undefined {
  const users = members.map(({ Spec }) => Spec).filter((each) => tagOf(each) === tagOf(spec));
  const running = users.find(({ Name }) => Name === spec.Name) ?? users[0];
  const recorded = images.find(({ tag }) => tag === tagOf(spec));
  if (!recorded || (running && !recorded.replaces.includes(imageOf(running)))) return running;
  return withTemplate(withContainer(spec, { Image: recorded.image }), {
    Placement: { Platforms: recorded.platforms ?? [] },
  });
}

const tagOf = ({ Labels }: ServiceSpec): string => shortestImageName(Labels?.[stackImageLabel] ?? "");

async function updateRecord(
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
