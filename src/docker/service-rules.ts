// Reads and edits a service spec in Docker's JSON, as clients have it. `modelOf` makes the rules of `model` apply to
// such a spec, so that no client needs a copy of them.

import { getOrInsert, SwarmError } from "../base/index.js";
import type { ServiceSpec as ServiceModel } from "../gen/skep/v1/specs.js";
import type { ContainerSpec } from "./container.js";
import { parseJson } from "./json/parse.js";
import { Reader } from "./json/reader.js";
import { toJson } from "./json/write.js";
import type { Mount } from "./mount.js";
import { decodeService, type ServiceSpec } from "./service-spec.js";

export const isJob = ({ Mode }: Pick<ServiceSpec, "Mode">): boolean => Boolean(Mode.ReplicatedJob ?? Mode.GlobalJob);
export const imageOf = (spec: ServiceSpec): string => spec.TaskTemplate.ContainerSpec?.Image ?? "";
export const mountsOf = (spec: ServiceSpec): readonly Mount[] => spec.TaskTemplate.ContainerSpec?.Mounts ?? [];

export function withTemplate(spec: ServiceSpec, changes: Partial<ServiceSpec["TaskTemplate"]>): ServiceSpec {
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...changes } };
}

export function withContainer(spec: ServiceSpec, changes: ContainerSpec): ServiceSpec {
  return withTemplate(spec, { ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, ...changes } });
}

const models = new WeakMap<ServiceSpec, ServiceModel>();

/**
 * Decodes the parts that decide placement and data: the name, labels, mode, resources, mounts and host access. They are
 * complete even before a deploy has created the spec's networks and secrets.
 */
export function modelOf(spec: ServiceSpec): ServiceModel {
  return getOrInsert(models, spec, () => {
    const { Name, Labels, Mode, TaskTemplate } = spec;
    const { Labels: own, Mounts, HostAccess } = TaskTemplate.ContainerSpec ?? {};
    const head = { Name, Labels, Mode: Mode.Replicated ? { Replicated: { Replicas: 1, ...Mode.Replicated } } : Mode };
    const task = { Resources: TaskTemplate.Resources, ContainerSpec: { Labels: own, Mounts, HostAccess } };
    try {
      return decode({ ...head, TaskTemplate: task });
    } catch (error) {
      // The leader refuses such a spec, and its error names the field.
      if (error instanceof SwarmError) return decode({ Name, Labels });
      throw error;
    }
  });
}

const decode = (json: object): ServiceModel => decodeService(Reader.of(parseJson(toJson(json)), "Spec"));
