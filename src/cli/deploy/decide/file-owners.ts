// Gives secrets and configs to the container's user, where Docker Compose does. Pure.
import type { StackService } from "../../../compose/index.js";
import { type FileTarget, type ServiceSpec, withContainer } from "../../../docker/index.js";
import { deepEqual } from "../../../model/index.js";

/** Only a numeric `user` is known without the image. A file that root owns keeps its owner until it or `user` changes. */
export function withFileOwners(
  spec: ServiceSpec,
  { userFiles = [] }: StackService,
  present: ServiceSpec | undefined,
): ServiceSpec {
  const { User, Secrets, Configs } = spec.TaskTemplate.ContainerSpec ?? {};
  const [, UID, GID = "0"] = /^(\d+)(?::(\d+))?$/.exec(User ?? "") ?? [];
  if (UID === undefined || userFiles.length === 0) return spec;
  const before = present?.TaskTemplate.ContainerSpec;
  const kept = before?.User === User ? [...(before?.Secrets ?? []), ...(before?.Configs ?? [])] : [];
  const withOwner = <T extends { readonly File?: FileTarget | null }>(each: T): T =>
    each.File && userFiles.includes(each.File.Name ?? "") && !kept.some(({ File }) => deepEqual(File, each.File))
      ? { ...each, File: { ...each.File, UID, GID } }
      : each;
  return withContainer(spec, { Secrets: Secrets?.map(withOwner) ?? [], Configs: Configs?.map(withOwner) ?? [] });
}
