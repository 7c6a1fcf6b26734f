// Knows the services with affinity labels, and the services that they name. The labels of a service's current spec
// count for all its tasks, because a change of a label replaces no task.

import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { type DeclaredRule, declaredRulesOf, deepEqual, localDataOf, placementStrategy } from "../../model/index.ts";
import { derived, nameKey, servicesBy, specOf, type View } from "../../store/index.ts";
import type { Needs } from "../decide/needs.ts";
import { Affinity, type Rule } from "./affinity.ts";
import type { Census } from "./census.ts";

interface Declared {
  readonly name: string;
  readonly rules: readonly DeclaredRule[];
  /** Whether its placement strategy is `pack`: its tasks fill one node after the other. */
  readonly isPacked: boolean;
}

export class RuleIndex {
  readonly #view: View;
  /** By the service's id. Services without the labels have no entry. */
  readonly #declared = new Map<string, Declared>();
  /** By a service's lower-case name, the IDs of the services whose rules mention it. */
  readonly #namedBy = new Map<string, Set<string>>();

  constructor(view: View) {
    this.#view = view;
  }

  /** Reads the service's labels again. Returns whether they have changed. */
  sync(id: string): boolean {
    const service = this.#view.table("service").get(id);
    const before = this.#declared.get(id);
    const after = service && this.#declaredIn(specOf(this.#view, service));
    if (deepEqual(before, after)) return false;
    for (const { service: name } of before?.rules ?? []) {
      const ids = this.#namedBy.get(nameKey(name));
      if (ids?.delete(id) && ids.size === 0) this.#namedBy.delete(nameKey(name));
    }
    if (after === undefined) return this.#declared.delete(id);
    this.#declared.set(id, after);
    for (const { service: name } of after.rules)
      this.#namedBy.getOrInsertComputed(nameKey(name), () => new Set()).add(id);
    return true;
  }

  /** The needs of a revision, with the rules that hold for the service now. The same object if there are none. */
  apply(needs: Needs, serviceId: string, census: Census): Needs {
    const service = this.#declared.size === 0 ? undefined : this.#view.table("service").get(serviceId);
    if (service === undefined) return needs;
    const list = [...this.#ownRules(serviceId), ...this.#rulesOfOthers(serviceId, service.name)];
    const isPacked = this.#declared.get(serviceId)?.isPacked ?? false;
    if (list.length === 0) return isPacked ? { ...needs, isPacked } : needs;
    // Whether the service has a volume or a directory that ties it to one node.
    const hasHome = localDataOf(specOf(this.#view, service), serviceId, 1).some(({ isOnlyCopy }) => isOnlyCopy);
    const affinity = new Affinity({ serviceId, list, hasHome }, census);
    // Needs with equal class keys count as met by the same nodes. With rules, that only holds within one service.
    return { ...needs, isPacked, affinity, classKey: `${needs.classKey} ${serviceId}` };
  }

  /** The services whose rules depend on this service or on its tasks, with the service itself if it has rules. */
  concernedBy(id: string, name = this.#view.table("service").get(id)?.name ?? ""): readonly string[] {
    if (this.#declared.size === 0) return [];
    const namers = new Set(this.#namedBy.get(nameKey(name)));
    const named = this.#declared.get(id)?.rules.map(({ service }) => this.#idOf(service));
    if (namers.size === 0 && named === undefined) return [];
    return [...new Set([id, ...namers, ...(named ?? []), ...this.#requiring(id, name)])];
  }

  #declaredIn(spec: ServiceSpec): Declared | undefined {
    const rules = declaredRulesOf(spec);
    const isPacked = placementStrategy.of(spec) === "pack";
    if (rules.length === 0 && !isPacked) return undefined;
    return { name: spec.annotations?.name ?? "", rules, isPacked };
  }

  #ownRules(id: string): readonly Rule[] {
    return (this.#declared.get(id)?.rules ?? []).map((rule) => {
      const serviceId = this.#idOf(rule.service);
      return { ...rule, serviceId, isTheirs: false, cycle: isRequirement(rule) ? this.cycle(id, serviceId) : [] };
    });
  }

  /** The rules that other services declare about this one. Each is turned around, so that it names its author. */
  #rulesOfOthers(id: string, name: string): readonly Rule[] {
    const others = [...(this.#namedBy.get(nameKey(name)) ?? [])].filter((other) => other !== id);
    return others.flatMap((serviceId) => {
      const { name: service = "", rules = [] } = this.#declared.get(serviceId) ?? {};
      const naming = rules.filter((rule) => nameKey(rule.service) === nameKey(name));
      return naming.map((rule) => ({ ...rule, service, serviceId, isTheirs: true, cycle: [] }));
    });
  }

  /**
   * If `id` requires `target`, the services that require each other in a circle through that rule, as in a → b → c → a.
   * Empty: no chain of requirements leads from `target` back to `id`.
   */
  cycle(id: string, target: string): readonly string[] {
    const reached = new Set([target]);
    for (const each of reached) {
      for (const rule of this.#declared.get(each)?.rules ?? [])
        if (isRequirement(rule)) reached.add(this.#idOf(rule.service));
    }
    if (!reached.has(id)) return [];
    return [...this.#requiring(id, this.#declared.get(id)?.name ?? "")].filter((each) => reached.has(each));
  }

  /** The service, and all that must run with it, directly or through others. */
  #requiring(id: string, name: string): ReadonlySet<string> {
    const names = new Map([[id, nameKey(name)]]);
    for (const key of names.values()) {
      for (const other of this.#namedBy.get(key) ?? []) {
        const declared = this.#declared.get(other);
        if (declared?.rules.some((rule) => isRequirement(rule) && nameKey(rule.service) === key))
          names.set(other, nameKey(declared.name));
      }
    }
    return new Set(names.keys());
  }

  #idOf(name: string): string {
    const [service] = this.#view.table("service").by("name", nameKey(name));
    return service?.id ?? "";
  }
}

/** Whether the rule says that a service must run with another, and not merely that it should. */
export function isRequirement({ kind, isRequired }: DeclaredRule): boolean {
  return kind === "with" && isRequired;
}

/** The rule with its cycle computed again from the view. Only the services that were in the cycle before are read. */
export function withCurrentCycle(view: View, serviceId: string, rule: Rule): Rule {
  if (rule.cycle.length === 0) return rule;
  const index = new RuleIndex(view);
  for (const id of rule.cycle) index.sync(id);
  return { ...rule, cycle: index.cycle(serviceId, rule.serviceId) };
}

/** An index of the view as it is now, for callers that do not keep one up to date with `sync`. */
export const ruleIndexOf = derived((view) => {
  const index = new RuleIndex(view);
  for (const { id } of servicesBy(view, "trait", "rules")) index.sync(id);
  return index;
});
