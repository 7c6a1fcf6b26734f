// Where a file is silent, Docker Compose and Docker Swarm do different things. Each difference becomes an explicit
// setting of the spec here, so managers and workers never need to know which command created a service.
import type { Labels, ServiceSpec } from "../../docker/index.js";
import { anonymousLabel, clientAddressLabel, defaultsLabel, unhealthyAction } from "../../model/index.js";
import { isPublic } from "./ports.js";
import type { StackService } from "./service.js";
import { withContainer, withTemplate } from "./spec.js";

export type Defaults = "swarm" | "compose";

export function withComposeDefaults(service: StackService): StackService {
  return {
    ...service,
    pullPolicy: service.pullPolicy ?? { kind: "missing" },
    spec: Object.values(differences).reduce((spec, apply) => apply(spec), service.spec),
  };
}

/** A value from the file always wins. Literal braces are in templates.ts, because they also skip its validation. */
const differences: Readonly<Record<string, (spec: ServiceSpec) => ServiceSpec>> = {
  "later deploys apply this table too": (spec) => withLabels(spec, { [defaultsLabel]: "compose" }),

  "a published port sees its client": (spec) =>
    spec.EndpointSpec?.Ports?.some(isPublic) ? withLabels(spec, { [clientAddressLabel]: "strict" }) : spec,

  // With "none", a server would not return after the loss of its host.
  "exit code 0 is final": (spec) =>
    spec.TaskTemplate.RestartPolicy || isJob(spec)
      ? spec
      : withTemplate(spec, { RestartPolicy: { Condition: "on-failure", MaxAttempts: 0 } }),

  // The check may come from the image. A job has no use for its result.
  "a health check only reports": (spec) =>
    withContainer(
      spec,
      isJob(spec)
        ? { Healthcheck: { Test: ["NONE"] } }
        : { Labels: { [unhealthyAction.name]: "serve", ...spec.TaskTemplate.ContainerSpec?.Labels } },
    ),

  "an anonymous volume outlives its container": (spec) => withLabels(spec, { [anonymousLabel]: "retain" }),
};

function withLabels(spec: ServiceSpec, defaults: Labels): ServiceSpec {
  return { ...spec, Labels: { ...defaults, ...spec.Labels } };
}

function isJob({ Mode }: ServiceSpec): boolean {
  return Boolean(Mode.ReplicatedJob ?? Mode.GlobalJob);
}
