// Changes one part of a converted spec.
import type { ContainerSpec, ServiceSpec } from "../../docker/index.js";

export function withTemplate(spec: ServiceSpec, changes: Partial<ServiceSpec["TaskTemplate"]>): ServiceSpec {
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...changes } };
}

export function withContainer(spec: ServiceSpec, changes: ContainerSpec): ServiceSpec {
  return withTemplate(spec, { ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, ...changes } });
}
