// Where a file is silent, Docker Compose and Docker Swarm do different things. Each difference becomes an explicit
// setting of the spec here, so the control loops and workers never need to know which command created a service.
import { definedFields } from "../base/index.ts";
import {
  anonymousLabel,
  clientAddressLabel,
  defaultsLabel,
  dockerSocketPaths,
  hasOneSlot,
  hostRoutesLabel,
  isLoopbackOnly,
  placementGroup,
  socketRole,
  stoppedLabel,
  unhealthyAction,
} from "../model/index.ts";
import type { Labels } from "./fields.ts";
import type { Mount } from "./mount.ts";
import { modelOf } from "./service-model.ts";
import { isJob, withContainer, withTemplate } from "./service-rules.ts";
import type { ServiceSpec } from "./service-spec.ts";

export const applyComposeDefaults: Difference = (given, owner, fixedAddresses) =>
  Object.values(differences).reduce((spec, apply) => apply(spec, owner, fixedAddresses), given);

/** `owner`: the service that a `pre_start` step precedes, or else the service itself. */
type Difference = (spec: ServiceSpec, owner: ServiceSpec, fixedAddresses: readonly string[]) => ServiceSpec;

/**
 * Each key states what Compose does, and its function makes a service do the same. A value from the file always wins.
 */
const differences: Readonly<Record<string, Difference>> = {
  "later deploys apply this table too": (spec) => withLabels(spec, { [defaultsLabel]: "compose" }),

  "a project runs on one node": (spec, owner) =>
    hasOwnPlacement(owner) ? spec : withLabels(spec, { [placementGroup.name]: "default" }),

  "a published port sees its client": (spec) =>
    spec.EndpointSpec?.Ports?.some(({ HostIP }) => !isLoopbackOnly(HostIP))
      ? withLabels(spec, { [clientAddressLabel]: "strict" })
      : spec,

  // The condition is "on-failure", because with "none" a server would not return after the loss of its host. Many
  // servers exit with 0 on `docker stop`, so the label makes that count as a failure.
  "exit code 0 is final": (spec) =>
    spec.TaskTemplate.RestartPolicy || isJob(spec)
      ? spec
      : withTemplate(withLabels(spec, { [stoppedLabel]: "restart" }), {
          RestartPolicy: { Condition: "on-failure", MaxAttempts: 0 },
        }),

  // An unhealthy task keeps running and gets traffic. A job has no use for a check, so even the image's is turned off.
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

  // The next task reuses the volume. A `pre_start` step gets the label only if it has its service's image, which may
  // then fill the service's volumes after `down`.
  "an anonymous volume outlives its container": (spec, owner) =>
    spec.TaskTemplate.ContainerSpec?.Image === owner.TaskTemplate.ContainerSpec?.Image
      ? withLabels(spec, { [anonymousLabel]: "retain" })
      : spec,
};

/** Escapes `{{` in the values that are plain text, so that no node takes them for templates. */
export function escapeBraces(spec: ServiceSpec, isLiteral: (text: string) => boolean): ServiceSpec {
  const escaped = (text: string): string => (isLiteral(text) ? text.replaceAll("{{", '{{"{{"}}') : text);
  const escapedValues = (map: Labels): Labels =>
    Object.fromEntries(Object.entries(map).map(([key, value]) => [key, escaped(value)]));
  const escapedMount = (mount: Mount): Mount => {
    if (!mount.VolumeOptions) return mount;
    const { Labels, DriverConfig } = mount.VolumeOptions;
    const changes = definedFields({
      Labels: Labels && escapedValues(Labels),
      DriverConfig: DriverConfig?.Options && { ...DriverConfig, Options: escapedValues(DriverConfig.Options) },
    });
    return { ...mount, VolumeOptions: { ...mount.VolumeOptions, ...changes } };
  };
  const { Env, Mounts } = spec.TaskTemplate.ContainerSpec ?? {};
  return withContainer(
    spec,
    definedFields({ Env: Env?.map((line) => line.replace(/(?<==).*/s, escaped)), Mounts: Mounts?.map(escapedMount) }),
  );
}

function withLabels(spec: ServiceSpec, defaults: Labels): ServiceSpec {
  return { ...spec, Labels: { ...defaults, ...spec.Labels } };
}

/**
 * Whether the file decides where the service runs, or asks for several tasks. It then stays out of the project's group.
 */
function hasOwnPlacement(spec: ServiceSpec): boolean {
  const { Labels, TaskTemplate } = spec;
  const { Constraints, Preferences, MaxReplicas } = TaskTemplate.Placement ?? {};
  const hasRule = Object.keys(Labels ?? {}).some((name) =>
    /^skep\.((anti-)?affinity|placement|group|autoscale)\b/.test(name),
  );
  return Boolean(!hasOneSlot(modelOf(spec)) || Constraints?.length || Preferences?.length || MaxReplicas || hasRule);
}
