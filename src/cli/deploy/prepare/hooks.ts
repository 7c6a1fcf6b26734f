// Leaves out the `post_start` and `pre_stop` hooks that a project has chosen to ignore.

import { withContainer } from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import { warn } from "../../io.ts";
import type { Snapshot } from "../decide/facts.ts";
import type { ReadStack } from "../read/files.ts";
import { objectName } from "../read/members.ts";
import { readRecord } from "../record.ts";

const fields = [
  ["post_start", "PostStart"],
  ["pre_stop", "PreStop"],
] as const;

export async function withUsableHooks(
  file: ReadStack,
  { members, record }: Snapshot,
  { client, io }: CommandContext,
): Promise<ReadStack> {
  const hooked = members.filter(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Hooks).map(objectName);
  if (hooked.length === 0 && !file.services.some(({ spec }) => spec.TaskTemplate.ContainerSpec?.Hooks)) return file;
  // `accepted` lists the Compose keys that the user has agreed to do without, such as `services.web.post_start`.
  const { accepted } = record ?? (await readRecord(file.name, client));
  const ignored: string[] = [];
  const services = file.services.map((service) => {
    const { Hooks } = service.spec.TaskTemplate.ContainerSpec ?? {};
    if (!Hooks && !hooked.includes(service.name)) return service;
    const kept = fields.flatMap(([key, field]) => {
      const path = `services.${service.key}.${key}`;
      if (!Hooks?.[field]) return [];
      if (!accepted.includes(path)) return [[field, Hooks[field]]];
      ignored.push(`${file.name}: ${path}: ignored: the project was created without this hook`);
      return [];
    });
    // `Hooks` is sent even if it is empty, because an update without the field would keep the stored hooks.
    return { ...service, spec: withContainer(service.spec, { Hooks: Object.fromEntries(kept) }) };
  });
  warn(ignored, io);
  return { ...file, services, unsupported: [...file.unsupported, ...ignored] };
}
