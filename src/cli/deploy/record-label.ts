// A project's record under a leader that does not store one. The client keeps the builds and the answers in the label of
// the project's config, from which a newer leader takes them over. @compat 0.7

import { isStoredImage } from "../../base/index.js";
import {
  type ImageBuild,
  type Payload,
  type ServiceSpec,
  type StackRecord,
  type StackRecordRequest,
  stackLabel,
} from "../../docker/index.js";
import {
  defaultsLabel,
  formatProjectLabel,
  type ProjectLabel,
  parseProjectLabel,
  projectConfigData,
  projectConfigName,
  projectLabel,
} from "../../model/index.js";
import type { Client } from "../client.js";
import { DaemonError, hasCode } from "../errors.js";
import { hasDigest } from "../registry/image-names.js";

const writeTries = 5;

interface Running {
  readonly spec: ServiceSpec;
  readonly build: ImageBuild;
}

export function recordIn(config: Payload | undefined): StackRecord {
  const { images, sent, accepted, hadDefaults = false } = labelOf(config);
  const Images = images.map(({ tag, image, platforms, replaces }) => ({
    Tag: tag,
    Image: image,
    Platforms: platforms,
    Replaces: replaces,
  }));
  return { Builds: [], Images, Sent: sent, Accepted: accepted, HadDefaults: hadDefaults, ExternalVolumes: [] };
}

export async function changeLabel(
  project: string,
  change: StackRecordRequest,
  running: readonly Running[],
  { client, find }: { readonly client: Client; readonly find: () => Promise<Payload | undefined> },
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const config = await find();
    const text = formatProjectLabel(withChange(labelOf(config), change, running));
    if (text === formatProjectLabel(labelOf(config))) return;
    const body = { Name: projectConfigName(project), Labels: { [stackLabel]: project, [projectLabel]: text } };
    try {
      return await (config
        ? client.post(`/configs/${config.ID}/update`, { body, query: { version: config.Version.Index } })
        : client.post("/configs/create", { body: { ...body, Data: btoa(projectConfigData) } }));
    } catch (error) {
      const isRace = hasCode(error, "stale-version") || (error instanceof DaemonError && error.status === 409);
      if (!isRace || attempt === writeTries) throw error;
    }
  }
}

function withChange(label: ProjectLabel, change: StackRecordRequest, running: readonly Running[]): ProjectLabel {
  const { Chosen = [], Sent = [], Accepted = [], Keep, Forget } = change;
  const builds = running.map(({ build }) => build);
  const isUpgraded = (Tag: string): boolean =>
    label.images.some(({ tag, replaces }) => builds.some((each) => tag === Tag && replaces.includes(each.Image)));
  const added = [...builds.filter(({ Tag }) => Keep && !isUpgraded(Tag)), ...Chosen].filter(({ Image }) =>
    hasDigest(Image),
  );
  const byTag = new Map(label.images.map((each) => [each.tag, each]));
  for (const { Tag, Image, Platforms } of added) {
    const replaces = builds.flatMap((each) => (each.Tag === Tag ? each.Image : []));
    byTag.delete(Tag);
    byTag.set(Tag, { tag: Tag, image: Image, platforms: Platforms, replaces });
  }
  const isNamed = (tag: string): boolean =>
    !Forget?.Services ||
    running.some(({ spec, build }) => build.Tag === tag && Forget.Services?.includes(spec.Name ?? ""));
  const hasDefaults = Keep && running.some(({ spec }) => spec.Labels?.[defaultsLabel] === "compose");
  return {
    images: [...byTag.values()].filter(
      ({ tag, image }) => !(Forget && isNamed(tag) && (!Forget.Local || isStoredImage(image))),
    ),
    sent: [...new Set([...label.sent, ...Sent])],
    accepted: [...new Set([...label.accepted, ...Accepted])],
    hadDefaults: hasDefaults || label.hadDefaults === true,
  };
}

const labelOf = (config: Payload | undefined): ProjectLabel => parseProjectLabel(config?.Spec.Labels?.[projectLabel]);
