// The ServiceSpec of a service.

import { definedFields } from "../../base/index.ts";
import {
  isJob,
  type Placement,
  type PortConfig,
  type RestartPolicy,
  type ServiceMode,
  type ServiceSpec,
  stackImageLabel,
  type UpdateConfig,
} from "../../docker/index.ts";
import { restartConditions } from "../schema/deploy.ts";
import { convertContainer } from "./container.ts";
import type { Dependency } from "./dependencies.ts";
import { serviceNameOf, withComposeLabels } from "./names.ts";
import { convertAttachments } from "./networks.ts";
import type { OmittedFile } from "./payloads.ts";
import { convertPorts, type TakenPorts } from "./ports.ts";
import type { PullPolicy } from "./pull-policy.ts";
import { convertResources } from "./resources.ts";
import { type Scope, stackLabels } from "./scope.ts";
import { namesAnother } from "./sharing.ts";
import { checkTemplates } from "./templates.ts";
import { definedFieldsIfAny, type Value } from "./value.ts";

export interface StackService {
  readonly name: string;
  /** In the file. A `pre_start` step has the key of its service. */
  readonly key: string;
  /** File, line and key, for messages. */
  readonly origin: string;
  /** It refers to networks, secrets and configs by name. */
  readonly spec: ServiceSpec;
  readonly dependencies: readonly Dependency[];
  /** The network aliases that its keys ask for: its own, and those that `links` gives to other services. */
  readonly aliases?: readonly { readonly service: string; readonly alias: string }[];
  /** The ports and the names of the labels that it has taken over from each sidecar that shares its network. */
  readonly movedKeys?: readonly {
    readonly service: string;
    readonly ports: readonly PortConfig[];
    readonly labels: readonly string[];
  }[];
  /** In a Compose project: the secrets and configs whose variable is empty. */
  readonly omittedFiles?: readonly OmittedFile[];
  /** In a Compose project: each `interface_name`, with its network and its place in the file. */
  readonly interfaces?: readonly Readonly<Record<"network" | "name" | "origin", string>>[];
  /** The targets of the mounts that the command line has added. */
  readonly flagMounts?: readonly string[];
  /** The group on whose node it runs. */
  readonly group?: string | undefined;
  readonly pullPolicy?: PullPolicy | undefined;
  /** The key `platform`, with its operating system. */
  readonly platform?: string | undefined;
  /** In a Compose project: a spec with the exact image that the project has chosen for the service's tag. */
  readonly currentBuild?: ServiceSpec;
  /** Set when a build has decided the image, so that no registry is asked. */
  readonly isPinned?: boolean;
  /** For each image mount, a spec that has the chosen image as its own. */
  readonly mountedImages?: readonly ServiceSpec[];
  /** Present if no node can get the source of an image mount: why. */
  readonly missingMount?: string | undefined;
  /** Its image is chosen again, because the user has removed or replaced it in the engine. */
  readonly isChosenAgain?: boolean;
  /** The tags that now name other images than its containers have, although its spec stays the same. */
  readonly movedTags?: readonly string[];
  /** A node that runs it did not tell whether its tag has moved. */
  readonly isTagUnchecked?: boolean;
  /** Only for the job of a `pre_start` step: the service that waits for it. */
  readonly precedes?: { readonly service: string; readonly sharesImage: boolean };
}

/** The properties of a service that depend on the other services of the stack. */
export interface Role {
  /** Its names in its networks. */
  readonly names: readonly string[];
  /** Whether the services on the engine's bridge move to the default network. */
  readonly leavesBridge: boolean;
  /** Another service waits for its completion, so it becomes a job. */
  readonly mustComplete: boolean;
  readonly takenPorts: TakenPorts;
}

export async function convertService(key: string, role: Role, scope: Scope): Promise<ServiceSpec> {
  const service = scope.root.at("services").at(key);
  const deploy = service.at("deploy");
  const logging = service.at("logging");
  const container = withComposeLabels(await convertContainer(key, service, scope), key, scope);
  const Mode = convertMode(service, role);
  const Networks = convertAttachments(service, role, scope);
  // The network `host` or `none`, if the service uses it. With `network_mode: service:NAME`, the ports are kept.
  const portless =
    !namesAnother(service.at("network_mode")) && Networks.find(({ Target }) => Target === "host" || Target === "none");
  // Reading a key marks it as known, so that it gets no warning. Loading has applied the profiles already.
  service.at("profiles");
  const Name = serviceNameOf(key, scope);
  const Labels = { ...stackLabels(deploy, scope), [stackImageLabel]: container.Image ?? "" };
  checkTemplates(service.tree, { name: Name, labels: Labels }, scope);
  return {
    Name,
    Labels,
    TaskTemplate: {
      ForceUpdate: 0,
      ...definedFields({
        ContainerSpec: container,
        Resources: convertResources(service),
        RestartPolicy:
          convertRestartPolicy(service) ?? (role.mustComplete ? { Condition: "none", MaxAttempts: 0 } : undefined),
        Placement: convertPlacement(service),
        Networks,
        LogDriver: definedFieldsIfAny({ Name: logging.at("driver").text, Options: logging.at("options").record }),
      }),
    },
    Mode,
    ...(!isJob({ Mode }) &&
      definedFields({
        UpdateConfig: convertRollout(deploy.at("update_config")),
        RollbackConfig: convertRollout(deploy.at("rollback_config")),
      })),
    EndpointSpec: definedFields({
      Mode: deploy.at("endpoint_mode").word<"vip" | "dnsrr">(),
      Ports: portless
        ? service.at("ports").ignore(`the network ${portless.Target} does not support port mappings`, "no ports")
        : convertPorts(service, role.takenPorts, scope),
    }),
  };
}

function convertMode(service: Value, { mustComplete }: Role): ServiceMode {
  const mode = service.at("deploy").at("mode").text ?? "replicated";
  const replicas = service.at("deploy").at("replicas").or(service.at("scale"));
  const completes = mode.endsWith("-job") || mustComplete;
  if (mode.startsWith("global")) {
    replicas.ignore("a global service has one task on each node");
    return completes ? { GlobalJob: {} } : { Global: {} };
  }
  const count = replicas.number;
  return completes
    ? { ReplicatedJob: definedFields({ MaxConcurrent: count, TotalCompletions: count }) }
    : { Replicated: definedFields({ Replicas: count }) };
}

function convertRestartPolicy(service: Value): RestartPolicy | undefined {
  const policy = service.at("deploy").at("restart_policy");
  const restart = service.at("restart");
  const [word, attempts] = restart.text?.split(":") ?? [];
  const requested = restartConditions.get(word);
  if (!policy.exists) return requested && { Condition: requested, MaxAttempts: Number(attempts ?? 0) };
  const Condition = policy.at("condition").word<"any" | "none" | "on-failure">();
  // Both keys are set, and `deploy.restart_policy` wins. The user is warned only if `restart` asks for something else.
  if (requested !== (Condition ?? "any") || attempts !== undefined) restart.ignore("deploy.restart_policy applies");
  return {
    MaxAttempts: policy.at("max_attempts").number ?? 0,
    ...definedFields({ Condition, Delay: policy.at("delay").nanoseconds, Window: policy.at("window").nanoseconds }),
  };
}

function convertPlacement(service: Value): Placement {
  const placement = service.at("deploy").at("placement");
  const [OS, Architecture] = convertPlatform(service.at("platform").text);
  return definedFields({
    Constraints: placement.at("constraints").texts,
    Preferences: placement
      .at("preferences")
      .items.map((each) => ({ Spread: { SpreadDescriptor: each.at("spread").text ?? "" } })),
    MaxReplicas: placement.at("max_replicas_per_node").number,
    // Nodes name the variants of 32-bit ARM in many ways. Docker leaves this architecture out, too.
    Platforms:
      OS === undefined
        ? undefined
        : [definedFields({ OS, Architecture: Architecture === "arm" ? undefined : Architecture })],
  });
}

export function platformOf(service: Value): string | undefined {
  return convertPlatform(service.at("platform").text).join("/") || undefined;
}

/** Converts a platform. Compose also takes an architecture alone, as `amd64`. */
function convertPlatform(typed: string | undefined): readonly string[] {
  const parts = typed?.toLowerCase().split("/") ?? [];
  return parts.length === 1 && !["linux", "windows"].includes(parts[0] ?? "") ? ["linux", ...parts] : parts;
}

function convertRollout(config: Value): UpdateConfig | undefined {
  if (!config.exists) return undefined;
  return {
    Parallelism: config.at("parallelism").number ?? 1,
    MaxFailureRatio: config.at("max_failure_ratio").number ?? 0,
    ...definedFields({
      Delay: config.at("delay").nanoseconds,
      FailureAction: config.at("failure_action").word<"pause" | "continue" | "rollback">(),
      Monitor: config.at("monitor").nanoseconds,
      Order: config.at("order").word<"stop-first" | "start-first">(),
    }),
  };
}
