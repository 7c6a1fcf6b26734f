// Keeps a deployer of some stacks from taking the names of others: as an object's name, in DNS, and in placement rules.
// Only new names are validated, so that a later stack cannot lock a deployer out of its own services.

import type { ServiceSpec } from "../../../../gen/skep/v1/specs.ts";
import {
  claims,
  declaredRulesOf,
  exactly,
  hasPlainTemplates,
  managesStack,
  type NamePattern,
  type Need,
  needIf,
  patternOf,
  patternText,
  permissionDenied,
  stackIn,
  stackLabel,
  stackOf,
} from "../../../../model/index.ts";
import { nameKey, specOf } from "../../../../store/index.ts";
import type { Reach } from "./reach.ts";

/**
 * Checks the name of a new service, network, secret or config. `reach` has the deployer's rights and the other stacks.
 */
export function requireOwnName(reach: Reach, kind: string, name: string, stack: string | undefined): void {
  const subject = `${kind} ${name}`;
  if (stack === undefined) {
    throw permissionDenied(
      `${subject} needs the label ${stackLabel}=${reach.rights.stacks[0]}, because you have the role deployer only for ${reach.stacksText}`,
      "outside-stacks",
    );
  }
  reach.requireStack(subject, stack);
  if (!name.startsWith(`${stack}_`)) {
    throw permissionDenied(
      `the name of ${subject} must start with ${stack}_, because you have the role deployer only for ${reach.stacksText}`,
      "outside-stacks",
    );
  }
  const conflict = conflictingStackFor(reach, exactly(name));
  if (conflict !== undefined) reach.requireStack(`the name ${name}`, conflict);
}

/**
 * The longest of the deployer's stacks with which the name starts. A name may have a template, and `head` is its fixed
 * start: `shop_db-` in `shop_db-{{.Task.Slot}}`.
 */
export function ownStackOf({ rights }: Reach, { head }: NamePattern): string | undefined {
  return rights.stacks.filter((stack) => head.startsWith(`${stack}_`)).sort((a, b) => b.length - a.length)[0];
}

/** Another stack that has the better claim to the name. `shop_x_db` belongs to `shop_x`, if that stack exists. */
export function conflictingStackFor(reach: Reach, name: NamePattern): string | undefined {
  const ownLength = ownStackOf(reach, name)?.length ?? 0;
  return reach.otherStacks.find((stack) => stack.length >= ownLength && claims(stack, name));
}

/** Lists the new aliases, hostnames and anti-affinities that affect other stacks. No grant allows these. */
export function nameNeeds(reach: Reach, spec: ServiceSpec, stored: ServiceSpec | undefined): readonly Need[] {
  if (!reach.isLimited) return [];
  const before = new Set(stored && needsOf(reach, stored).map(({ key }) => key));
  return needsOf(reach, spec).filter(({ key }) => !before.has(key));
}

function needsOf(reach: Reach, spec: ServiceSpec): readonly (Need & { readonly key: string })[] {
  const hostname = spec.task?.container?.hostname ?? "";
  const inDns = (spec.task?.networks ?? []).flatMap(({ target, aliases }) => {
    const names = [...aliases.map(exactly), ...(hostname === "" ? [] : [patternOf(hostname, spec)])];
    const needs = [
      ...needIf(!hasPlainTemplates(hostname), `the template in the hostname ${hostname}`, undefined),
      ...names.flatMap((name) => {
        const conflict = dnsConflict(reach, spec, target, name);
        return needIf(conflict !== undefined, `the alias or hostname ${patternText(name)}, ${conflict},`, undefined);
      }),
    ];
    return needs.map((need) => ({ ...need, key: `${target} ${need.what}` }));
  });
  // A required anti-affinity also keeps the other service away.
  const avoided = declaredRulesOf(spec)
    .filter(({ kind, isRequired, service }) => kind === "away" && isRequired && !isOwnService(reach, service))
    .map(({ service }) => ({ key: service, what: `an anti-affinity to the service ${service} outside your stacks` }));
  return [...inDns, ...avoided];
}

/**
 * Says why an alias or a hostname would take a DNS name from another stack. Even the deployer's own networks count,
 * because a proxy may join any network, and then gets that network's answers for all names.
 */
function dnsConflict(reach: Reach, spec: ServiceSpec, networkId: string, name: NamePattern): string | undefined {
  const head = name.head.toLowerCase().replace(/^((tasks|canary)\.)+/, "");
  const service = head.split(".", 1)[0] ?? "";
  const network = reach.view.table("network").get(networkId);
  const isShared = network !== undefined && !managesStack(reach.rights, stackIn(network.labels));
  // Docker gives each service its name in the Compose file as an alias. Containers prefer their own stack's service.
  const isShortName = spec.annotations?.name.startsWith(`${stackOf(spec)}_${name.head}`);
  const named = specNamed(reach, service);
  // The name of another stack's service is allowed only as such a short name, and only in the deployer's own network.
  if (named && !managesStack(reach.rights, stackOf(named)) && (isShared || !isShortName))
    return `which refers to the service ${service} outside your stacks`;
  // The rest of a pattern is the name of a node, an id or a number. So only its head can name a stack.
  const isOwn = ownStackOf(reach, name) !== undefined;
  const conflict = conflictingStackFor(reach, exactly(isOwn ? name.head : head));
  if (conflict !== undefined) return `which belongs to the stack ${conflict}`;
  if (!isShared || isOwn) return undefined;
  if (patternText(name).includes(".")) return `which could shadow a domain in the shared network ${network.name}`;
  // Many stacks have a `web`, but clients address a `container_name` as if it were unique.
  const isTaken = (other: ServiceSpec): boolean =>
    namesIn(other, networkId).includes(head) && (!isShortName || containerNameIn(other) === head);
  const [holder] = reach.usersOf((other) => !managesStack(reach.rights, stackOf(other)) && isTaken(other));
  return holder && `which ${holder.annotations?.name} already uses in the shared network ${network.name}`;
}

function containerNameIn({ task }: ServiceSpec): string | undefined {
  return task?.container?.labels["skep.stack.container-name"]?.toLowerCase();
}

function namesIn({ task }: ServiceSpec, networkId: string): readonly string[] {
  const attachments = task?.networks.filter(({ target }) => target === networkId) ?? [];
  return attachments
    .flatMap(({ aliases }) => [...aliases, task?.container?.hostname ?? ""])
    .flatMap((name) => name.toLowerCase() || []);
}

function isOwnService(reach: Reach, name: string): boolean {
  const spec = specNamed(reach, name);
  if (spec !== undefined) return managesStack(reach.rights, stackOf(spec));
  return ownStackOf(reach, exactly(name)) !== undefined && conflictingStackFor(reach, exactly(name)) === undefined;
}

function specNamed({ view }: Reach, name: string): ServiceSpec | undefined {
  const [service] = view.table("service").by("name", nameKey(name));
  return service && specOf(view, service);
}
