// Maps between a stack's services in the swarm, its *members*, and their names in the Compose file, their *keys*. For
// example, the member `shop_web` has the key `web`. Pure.

import type { ServiceOutline, VolumeOutline } from "../../../compose/index.ts";
import { composeServiceLabel, type Service, type ServiceSpec, stackLabel } from "../../../docker/index.ts";
import { preStartOfLabel } from "../../../model/index.ts";
import { CliError } from "../../errors.ts";

/** What a command knows about a project without converting its file. The parts are undefined if it has only the name. */
export interface Outline {
  readonly name: string;
  /** By key, including those of inactive profiles. */
  readonly services: ReadonlyMap<string, ServiceOutline> | undefined;
  readonly volumes: readonly VolumeOutline[] | undefined;
  /** Such as `network proxy`. */
  readonly externalObjects?: readonly string[];
}

/** For a command that has only the name. */
export const outlineByName = (name: string): Outline => ({ name, services: undefined, volumes: undefined });

/** The service's name in the Compose file. */
export function keyOf({ Name = "", Labels, TaskTemplate }: ServiceSpec): string {
  return TaskTemplate.ContainerSpec?.Labels?.[composeServiceLabel] ?? Name.slice(`${Labels?.[stackLabel]}_`.length);
}

/** The members with these keys, or else those that the file and its active profiles have. */
export function chooseMembers<T extends Pick<Service, "Spec">>(
  { services }: Outline,
  members: readonly T[],
  keys: readonly string[],
) {
  const unknown = keys.find((key) => !services?.has(key) && !members.some(({ Spec }) => keyOf(Spec) === key));
  if (unknown !== undefined) throw new CliError(`no such service: ${unknown}`);
  const isChosen = (key: string) => (keys.length > 0 ? keys.includes(key) : !services || services.get(key)?.isActive);
  return members.filter(({ Spec }) => isChosen(keyOf(Spec)) || isChosen(ownerKeyOf(Spec, services, members)));
}

/**
 * The key of the service or, for a `pre_start` step, of the service that it precedes: `web` for both `shop_web` and
 * `shop_web-pre-start-1`. The file is consulted first, because a name in the swarm may be an altered form of the key.
 */
export function ownerKeyOf(
  spec: ServiceSpec,
  services?: Outline["services"],
  members: readonly Pick<Service, "Spec">[] = [],
): string {
  const owner = spec.Labels?.[preStartOfLabel] ?? spec.Name?.replace(stepSuffix, "");
  const [key] = [...(services ?? [])].find(([, { name }]) => name === spec.Name || name === owner) ?? [];
  // If the file does not have the service, a step takes its key from its owner in the swarm.
  const { Spec = spec } = (key === undefined && isStep(spec) && members.find((each) => each.Spec.Name === owner)) || {};
  return key ?? keyOf(Spec).replace(stepSuffix, "");
}

/**
 * Whether it is the job of a `pre_start` step. A long name loses its suffix when it is shortened, so a label marks that
 * step.
 */
export function isStep(spec: ServiceSpec): boolean {
  return spec.Labels?.[preStartOfLabel] !== undefined || stepSuffix.test(keyOf(spec));
}

const stepSuffix = /-pre-start-\d+$/;

/** Adds every key that `next` reaches from them. */
export function closureOf(
  keys: readonly string[],
  next: (key: string) => readonly string[] | undefined,
): readonly string[] {
  const all = new Set(keys);
  for (const key of all) for (const other of next(key) ?? []) all.add(other);
  return [...all];
}
