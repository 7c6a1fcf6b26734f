// Tells which stacks and services a user with the role `deployer` may manage, in one state of the swarm.

import type { Rights } from "../../../../gen/skep/v1/access.ts";
import type { ServiceSpec } from "../../../../gen/skep/v1/specs.ts";
import {
  defaultDataPathPort,
  isStackPattern,
  managesStack,
  patternsFor,
  payloadKinds,
  permissionDenied,
  type SwarmFacts,
  serviceNeeds,
  stackIn,
  stackOf,
  unmetNeeds,
} from "../../../../model/index.ts";
import { specOf, type View, withPreviews } from "../../../../store/index.ts";

/** The engine's API, the managers, Skep's name server, and the gossip of a Docker swarm that still runs. */
const usualPorts = [2375, 2376, 2377, 5300, 7946];

export class Reach {
  readonly view: View;
  readonly rights: Rights;
  readonly facts: SwarmFacts;
  #specs: readonly ServiceSpec[] | undefined;
  #otherStacks: readonly string[] | undefined;

  constructor(view: View, rights: Rights) {
    this.view = view;
    this.rights = withPreviews(view, rights);
    this.facts = { isSwarmPort: (port) => isSwarmPort(view, port), network: (id) => view.table("network").get(id) };
  }

  get isLimited(): boolean {
    return !managesStack(this.rights, undefined);
  }

  /** `the stack shop`, `the stacks shop, blog` */
  get stacksText(): string {
    const stacks = this.rights.stacks.filter((stack) => patternsFor(this.rights.stacks, stack).length === 0);
    return `the stack${stacks.length === 1 ? "" : "s"} ${stacks.join(", ")}`;
  }

  manages(stack: string | undefined): boolean {
    return managesStack(this.rights, stack);
  }

  /** For a request about a stack as a whole. */
  requireOwnStack(stack: string): void {
    if (this.manages(stack)) return;
    this.#refuseByPattern(`you may not deploy or change the stack ${stack}`, stack);
    throw permissionDenied(
      `you may not deploy or change the stack ${stack}: you need the role deployer for that stack, but have it only for ${this.stacksText}`,
      "outside-stacks",
    );
  }

  #refuseByPattern(fact: string, stack = ""): void {
    const [pattern] = patternsFor(this.rights.stacks, stack);
    if (pattern === undefined) return;
    const rule = `${pattern} covers only stacks created with 'skep stack deploy --expires'`;
    throw permissionDenied(`${fact}, which is not a preview: ${rule}`, "outside-stacks");
  }

  requireStack(subject: string, stack: string | undefined): void {
    if (this.manages(stack)) return;
    this.#refuseByPattern(`${subject} belongs to the stack ${stack}`, stack);
    const [place, needed] = stack === undefined ? ["no stack", "all stacks"] : [`the stack ${stack}`, "that stack"];
    throw permissionDenied(
      `${subject} belongs to ${place}: you need the role deployer for ${needed}, but have it only for ${this.stacksText}`,
      "outside-stacks",
    );
  }

  /** The current specs of the services that match. */
  usersOf(uses: (spec: ServiceSpec) => boolean): readonly ServiceSpec[] {
    this.#specs ??= [...this.view.table("service").all()].map((service) => specOf(this.view, service));
    return this.#specs.filter(uses);
  }

  /**
   * Says so if an object serves a service with more access to its host, and no service of the deployer. Such a secret,
   * volume or network is often a way into that service. A backup service takes no object away from the deployer.
   * `uses` may be true by mistake, and `surelyUses` may not.
   */
  strongerOwner(uses: (spec: ServiceSpec) => boolean, surelyUses = uses): string | undefined {
    const users = this.usersOf(uses);
    const isStronger = (spec: ServiceSpec): boolean =>
      unmetNeeds(serviceNeeds(spec, this.facts), this.rights).length > 0;
    if (users.some((spec) => surelyUses(spec) && managesStack(this.rights, stackOf(spec)) && !isStronger(spec)))
      return undefined;
    const stronger = users.find(isStronger);
    return stronger && `of the service ${stronger.annotations?.name}, which has more permissions than you,`;
  }

  /** The stacks of others that have an object, a backup or a credential. */
  get otherStacks(): readonly string[] {
    const { view } = this;
    this.#otherStacks ??= [
      ...new Set([
        ...this.usersOf(() => true).map(stackOf),
        ...[...view.table("network").all()].map(({ labels }) => stackIn(labels)),
        ...payloadKinds.flatMap((kind) => [...view.table(kind).all()].map(({ spec }) => stackOf(spec))),
        ...[...view.table("backup").all()].map(({ stack }) => stack || undefined),
        ...[...view.table("credential").all()].flatMap(({ rights }) => rights?.stacks ?? []),
      ]),
    ].flatMap((stack) => (stack === undefined || isStackPattern(stack) || this.manages(stack) ? [] : stack));
    return this.#otherStacks;
  }
}

/** Follows the name of an object. */
export function ownerText(stack: string | undefined): string {
  return stack === undefined ? "outside your stacks" : `of the stack ${stack}`;
}

function isSwarmPort(view: View, port: number): boolean {
  const vxlan = view.cluster?.dataPathPort || defaultDataPathPort;
  // WireGuard uses the port after VXLAN's.
  if (port === vxlan || port === vxlan + 1 || usualPorts.includes(port)) return true;
  return [...view.table("node").all()].some(({ manager }) => manager?.addr.endsWith(`:${port}`));
}
