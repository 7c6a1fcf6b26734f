// Gives each service its role in a deploy. This is the only place that decides what a command leaves alone. Pure.
import type { ServiceOutline, StackService } from "../../../compose/index.ts";
import type { Service } from "../../../docker/index.ts";
import type { ReadStack } from "../read/files.ts";
import { objectName } from "../read/members.ts";
import { type DeployRequest, isCompose } from "../request.ts";
import { closureOf, ownerKeyOf } from "./keys.ts";
import { type Receiver, receiversOf } from "./moved-keys.ts";

/**
 * - `deploy`: the service becomes what the file says.
 * - `run`: it is prepared for a one-off task, and keeps its spec.
 * - `receive`: it is not selected, but its spec holds settings of a service that is, and only those change. For
 *   example, a sidecar's ports are published by the service whose network it shares.
 * - `leave`: nothing about it changes.
 */
export type Role = "deploy" | "run" | "receive" | "leave";

export interface Selection {
  readonly file: ReadStack;
  /** By the name of each service of the file. */
  readonly roles: ReadonlyMap<string, Role>;
  /** The services with the roles `deploy` and `run`, and their networks. */
  readonly stack: ReadStack;
  readonly receivers: readonly Receiver[];
  /** The stack's services in the swarm that the file does not have, and that the command may therefore prune. */
  readonly orphans: readonly Service[];
}

/** Selects from the converted file, because the conversion moves keys between services. */
export function select(file: ReadStack, request: DeployRequest, members: readonly Service[]): Selection {
  // These keys are the services' names in the Compose file, such as `web` for `shop_web`.
  const keys = selectedKeys(request, file.outline.services);
  const ownRole = ({ key, precedes }: StackService): Role => {
    if (keys && !keys.includes(key)) return "leave";
    if (request.command !== "run" || !request.targets.includes(key)) return "deploy";
    // A `pre_start` step runs only before the service itself starts.
    return precedes ? "leave" : "run";
  };
  const roles = new Map(file.services.map((service) => [service.name, ownRole(service)]));
  const services = file.services
    .filter(({ name }) => roles.get(name) !== "leave")
    .map((each) =>
      request.command === "run" && roles.get(each.name) === "deploy" ? notScaledDown(each, members) : each,
    );
  // The deployed services, whose settings may have to be passed on to a service with the role `receive`.
  const givers = request.flags["no-recreate"] ? [] : services.filter(({ name }) => roles.get(name) === "deploy");
  const receivers = keys ? receiversOf(givers, file, members).filter(({ name }) => roles.get(name) === "leave") : [];
  for (const { name } of receivers) roles.set(name, "receive");
  const used = new Set(services.flatMap(({ spec }) => spec.TaskTemplate.Networks ?? []).map(({ Target }) => Target));
  const networks = file.networks.filter(({ name }) => !keys || request.flags["all-resources"] || used.has(name));
  // `stack deploy` also prunes the services of inactive profiles. A step that the file has dropped goes with its service.
  const isKept = ({ Spec }: Service): boolean => {
    const key = ownerKeyOf(Spec, file.outline.services);
    return isCompose(request) && file.outline.services.has(key) && !services.some((each) => each.key === key);
  };
  const orphans = members.filter((member) => !roles.has(objectName(member)) && !isKept(member));
  return { file, roles, stack: { ...file, services, networks }, receivers, orphans };
}

/** A one-off command must not take away the replicas that a user has given to its dependencies. */
function notScaledDown(service: StackService, members: readonly Service[]): StackService {
  const { name, spec } = service;
  const Replicas = members.find((each) => objectName(each) === name)?.Spec.Mode.Replicated?.Replicas ?? 0;
  const isLower = spec.Mode.Replicated && (spec.Mode.Replicated.Replicas ?? 1) < Replicas;
  return isLower ? { ...service, spec: { ...spec, Mode: { Replicated: { Replicas } } } } : service;
}

/** The keys that a command line names, with their dependencies unless it excludes those. Undefined: all keys. */
export function selectedKeys(
  { targets, flags }: Pick<DeployRequest, "targets" | "flags">,
  services: ReadonlyMap<string, ServiceOutline>,
): readonly string[] | undefined {
  if (targets.length === 0) return undefined;
  return flags["no-deps"] ? targets : closureOf(targets, (key) => services.get(key)?.dependencies);
}
