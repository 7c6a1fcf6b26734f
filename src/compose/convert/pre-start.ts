// `pre_start`: each step becomes a job of the stack, and the service depends on these jobs. So the service itself
// changes only once, after the last step, and a deploy that fails or is interrupted leaves it as it was.

import { definedFields } from "../../base/index.ts";
import {
  type ContainerSpec,
  capabilitiesToCreate,
  type Labels,
  type ServiceSpec,
  stackImageLabel,
  stackLabel,
} from "../../docker/index.ts";
import { preStartOfLabel, sharingLabelsIn } from "../../model/index.ts";
import { placeText } from "../messages.ts";
import { scalarText } from "../tree.ts";
import { convertCommand, convertConfigs, convertHosts, convertSecrets } from "./container.ts";
import type { Dependency } from "./dependencies.ts";
import { isNodeVolume, staysTogether } from "./locality.ts";
import { convertMounts } from "./mounts.ts";
import { serviceNameOf } from "./names.ts";
import type { Scope } from "./scope.ts";
import type { StackService } from "./service.ts";
import type { Value } from "./value.ts";

/** @limit Stacks: `pre_start` steps of a service */
const stepsMax = 20;
/** These labels apply to the inherited mounts: a move of the data, its restore point, and the rights of Docker's socket. */
const mountLabels: readonly string[] = ["skep.data", "skep.restore-point", "skep.socket"];

/** The jobs of the service's steps in their order, and then the service. */
export function withPreStart(key: string, owner: StackService, scope: Scope): readonly StackService[] {
  const service = scope.root.at("services").at(key);
  const steps = service.at("pre_start").items;
  if (steps.length === 0) return [owner];
  if (steps.length > stepsMax) service.at("pre_start").refuse(`a service can have at most ${stepsMax} pre_start steps`);
  checkMounts(service.at("pre_start"), owner.spec, scope);
  // A step that a deploy skips does not wait for the step before it. So each job depends on all earlier ones.
  const earlier: Dependency[] = [];
  const jobs = steps.map((step, at): StackService => {
    const name = serviceNameOf(`${key}-pre-start-${at + 1}`, scope);
    const dependencies = [...owner.dependencies.map((each) => ({ ...each, restarts: false })), ...earlier];
    earlier.push({ service: name, condition: "service_completed_successfully", isRequired: true, restarts: false });
    const spec = jobSpec(name, step, owner.spec, scope);
    const sharesImage = spec.TaskTemplate.ContainerSpec?.Image === owner.spec.TaskTemplate.ContainerSpec?.Image;
    const precedes = { service: owner.name, sharesImage };
    const pullPolicy = sharesImage ? owner.pullPolicy : undefined;
    return {
      name,
      key,
      origin: placeText(step.place),
      spec,
      dependencies,
      precedes,
      pullPolicy,
      platform: owner.platform,
    };
  });
  return [...jobs, { ...owner, dependencies: [...owner.dependencies, ...earlier] }];
}

function checkMounts(steps: Value, spec: ServiceSpec, { defaults }: Scope): void {
  const { TaskTemplate, Mode } = spec;
  const mounts = TaskTemplate.ContainerSpec?.Mounts ?? [];
  const template = mounts.find(({ Source }) => Source?.includes("{{"));
  if (template) {
    steps.refuse(
      `a pre_start step cannot mount ${template.Source}, because that name is a per-task template. Move the step into the entrypoint.`,
    );
  }
  const written = mounts.find((mount) => !mount.ReadOnly && isNodeVolume(mount));
  const spreads = (Mode.Replicated?.Replicas ?? 1) > 1 && !staysTogether(spec, defaults);
  if (written?.Source && (Mode.Global || spreads))
    steps.warn(
      `pre_start steps run on only one node, but tasks on other nodes have their own volume ${written.Source}`,
      "one node",
    );
}

/** The spec of a step. The job gets no port, alias, healthcheck or label, so no client takes it for the service. */
function jobSpec(Name: string, step: Value, service: ServiceSpec, scope: Scope): ServiceSpec {
  const { Name: owner = "", Labels, TaskTemplate } = service;
  const perReplica = step.at("per_replica");
  if (perReplica.flag) perReplica.ignore("the step runs once for the whole service");
  const { Resources, Placement, Networks, LogDriver } = TaskTemplate;
  const own = { [stackLabel]: scope.name };
  const container = stepContainer(step, withOwnKeys(step, TaskTemplate.ContainerSpec ?? {}, scope), {
    ...own,
    ...sharingLabelsIn(TaskTemplate.ContainerSpec?.Labels ?? {}),
  });
  // Loading has merged the env files into `environment`. Any key that is still unread gets a warning.
  step.at("env_file").accept();
  step.ignoreRest("a step has the value of its service");
  const inherited = Object.entries(Labels ?? {}).filter(([name]) => mountLabels.includes(name));
  // The job's name usually tells its service, as in `shop_web-pre-start-1`. If it was shortened, a label does.
  const link = Name.replace(/-pre-start-\d+$/, "") === owner ? {} : { [preStartOfLabel]: owner };
  return {
    Name,
    Labels: { ...Object.fromEntries(inherited), ...own, ...link, [stackImageLabel]: container.Image ?? "" },
    TaskTemplate: {
      ForceUpdate: 0,
      ...definedFields({
        ContainerSpec: container,
        // The old tasks still hold their reservations, so a step that reserved as much might never get a node.
        Resources: Resources?.Limits ? { Limits: Resources.Limits } : undefined,
        RestartPolicy: { Condition: "none", MaxAttempts: 0 },
        Placement: definedFields({ Constraints: Placement?.Constraints, Platforms: Placement?.Platforms }),
        Networks: Networks?.map(({ Target, DriverOpts }) => definedFields({ Target, DriverOpts })),
        LogDriver,
      }),
    },
    Mode: { ReplicatedJob: {} },
    EndpointSpec: {},
  };
}

/** Adds the step's lists to those of its service. At the same target, the step wins. */
function withOwnKeys(step: Value, service: ContainerSpec, scope: Scope): ContainerSpec {
  const joined = <T>(
    base: readonly T[] | null | undefined,
    own: readonly T[] = [],
    idOf = (each: T): unknown => each,
  ) =>
    own.length > 0 ? [...new Map([...(base ?? []), ...own].map((each) => [idOf(each), each])).values()] : undefined;
  const { added, dropped } = capabilitiesToCreate(step.at("cap_add").texts ?? [], step.at("cap_drop").texts ?? []);
  const own = definedFields({
    Mounts: joined(service.Mounts, convertMounts(step, scope), ({ Target }) => Target),
    Secrets: joined(service.Secrets, convertSecrets(step, scope), ({ File }) => File?.Name),
    Configs: joined(service.Configs, convertConfigs(step, scope), ({ File }) => File?.Name),
    Hosts: joined(service.Hosts, convertHosts(step)),
    CapabilityAdd: joined(service.CapabilityAdd, added),
    CapabilityDrop: joined(service.CapabilityDrop, dropped),
    Init: step.at("init").flag,
    ReadOnly: step.at("read_only").flag,
  });
  return { ...service, ...own };
}

function stepContainer(step: Value, service: ContainerSpec, Labels: Labels): ContainerSpec {
  const { Command: _, Args: __, Hooks: _hooks, Dir, ...inherited } = service;
  const Image = step.at("image").text ?? service.Image;
  const { Command, Args } = step.at("entrypoint").exists
    ? convertCommand(step)
    : { Command: undefined, Args: step.at("command").texts };
  if (!Args?.length && !Command?.length && Image === service.Image)
    step.refuse('needs the key "command", or an image of its own');
  const variables = new Map((service.Env ?? []).map((line) => [line.split("=", 1)[0], line]));
  for (const [name, { tree }] of step.at("environment").entries)
    variables.set(name, scalarText(tree) === undefined ? name : `${name}=${scalarText(tree)}`);
  const Privileged = step.at("privileged").flag;
  return {
    ...inherited,
    ...definedFields({
      Image,
      Command,
      Args,
      Labels,
      Env: [...variables.values()].sort(),
      Dir: step.at("working_dir").text ?? (Image === service.Image ? Dir : undefined),
      User: step.at("user").text,
      Healthcheck: { Test: ["NONE"] },
      HostAccess: Privileged === undefined ? undefined : { ...service.HostAccess, Privileged },
    }),
  };
}
