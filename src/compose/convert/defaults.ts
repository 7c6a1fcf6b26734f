// Where a file is silent, Docker Compose and Docker Swarm do different things. Each difference becomes an explicit
// setting of the spec here, so managers and workers never need to know which command created a service.
import { isJob, type Labels, modelOf, type ServiceSpec, withContainer, withTemplate } from "../../docker/index.js";
import {
  anonymousLabel,
  clientAddressLabel,
  defaultsLabel,
  dockerSocketPaths,
  hasOneSlot,
  hostRoutesLabel,
  placementGroup,
  socketRole,
  stoppedLabel,
  unhealthyAction,
} from "../../model/index.js";
import type { StackNetwork } from "./networks.js";
import { isPublic } from "./ports.js";
import type { StackService } from "./service.js";

export function withComposeDefaults(
  services: readonly StackService[],
  fixedAddresses: readonly string[],
): readonly StackService[] {
  const byName = new Map(services.map((service) => [service.name, service]));
  return services.map((service) => {
    const owner = byName.get(service.precedes?.service ?? "") ?? service;
    return {
      ...service,
      pullPolicy: service.pullPolicy ?? { kind: "missing", isDefault: true },
      spec: Object.values(differences).reduce((spec, apply) => apply(spec, owner.spec, fixedAddresses), service.spec),
    };
  });
}

/** `owner`: the service that a `pre_start` step precedes, or else the service itself. */
type Difference = (spec: ServiceSpec, owner: ServiceSpec, fixedAddresses: readonly string[]) => ServiceSpec;

/** A value from the file always wins. Literal braces are in templates.ts, because they also skip its validation. */
const differences: Readonly<Record<string, Difference>> = {
  "later deploys apply this table too": (spec) => withLabels(spec, { [defaultsLabel]: "compose" }),

  "a project runs on one node": (spec, owner) =>
    hasOwnPlacement(owner) ? spec : withLabels(spec, { [placementGroup.name]: "default" }),

  "a published port sees its client": (spec) =>
    spec.EndpointSpec?.Ports?.some(isPublic) ? withLabels(spec, { [clientAddressLabel]: "strict" }) : spec,

  // With "none", a server would not return after the loss of its host. Many servers also exit with 0 on `docker stop`.
  "exit code 0 is final": (spec) =>
    spec.TaskTemplate.RestartPolicy || isJob(spec)
      ? spec
      : withTemplate(withLabels(spec, { [stoppedLabel]: "restart" }), {
          RestartPolicy: { Condition: "on-failure", MaxAttempts: 0 },
        }),

  // The check may come from the image. A job has no use for its result.
  "a health check only reports": (spec) =>
    withContainer(
      spec,
      isJob(spec)
        ? { Healthcheck: { Test: ["NONE"] } }
        : { Labels: { [unhealthyAction.name]: "serve", ...spec.TaskTemplate.ContainerSpec?.Labels } },
    ),

  // The mount gives this access anyway. Without the label it would be reported as a problem for ever.
  "a mounted Docker socket is intended": (spec) =>
    spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Source = "" }) => dockerSocketPaths.includes(Source))
      ? withLabels(spec, { [socketRole.name]: "admin" })
      : spec,

  "the host's network reaches fixed addresses": (spec, _owner, fixedAddresses) =>
    spec.TaskTemplate.Networks?.[0]?.Target === "host" && fixedAddresses.length > 0
      ? withContainer(spec, {
          Labels: { [hostRoutesLabel]: fixedAddresses.join(), ...spec.TaskTemplate.ContainerSpec?.Labels },
        })
      : spec,

  // On a step, the label says that its image may fill the service's volumes after `down`.
  "an anonymous volume outlives its container": (spec, owner) =>
    spec.TaskTemplate.ContainerSpec?.Image === owner.TaskTemplate.ContainerSpec?.Image
      ? withLabels(spec, { [anonymousLabel]: "retain" })
      : spec,
};

/** Any container can join a bridge network. Backup scripts rely on that, with `docker run --network`. */
export function withNetworkDefaults(network: StackNetwork): StackNetwork {
  const { request } = network;
  return request?.Driver === "overlay" && request.Attachable === undefined
    ? { ...network, request: { ...request, Attachable: true }, isAttachableByDefault: true }
    : network;
}

function withLabels(spec: ServiceSpec, defaults: Labels): ServiceSpec {
  return { ...spec, Labels: { ...defaults, ...spec.Labels } };
}

function hasOwnPlacement(spec: ServiceSpec): boolean {
  const { Labels, TaskTemplate } = spec;
  const { Constraints, Preferences, MaxReplicas } = TaskTemplate.Placement ?? {};
  const hasRule = Object.keys(Labels ?? {}).some((name) =>
    /^skep\.((anti-)?affinity|placement|group|autoscale)\b/.test(name),
  );
  return Boolean(!hasOneSlot(modelOf(spec)) || Constraints?.length || Preferences?.length || MaxReplicas || hasRule);
}
