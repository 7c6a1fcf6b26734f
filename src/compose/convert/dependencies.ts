// `depends_on`: the order in which the services of a stack start.
import { quoted, suggestion } from "../messages.ts";
import { volumeSourceOf } from "./mounts.ts";
import { serviceNameOf } from "./names.ts";
import type { Scope } from "./scope.ts";
import { sharingOf } from "./sharing.ts";
import type { Value } from "./value.ts";

export interface Dependency {
  /** The name of the service in the swarm. */
  readonly service: string;
  readonly condition: "service_started" | "service_healthy" | "service_completed_successfully";
  readonly isRequired: boolean;
  /** Whether new tasks of the dependency also replace the tasks of the dependent service. */
  readonly restarts: boolean;
  /**
   * The dependent service is a sidecar of this dependency, and waits for it on the node. The deploy must not wait for
   * this owner first, because it may not get ready without its sidecar.
   */
  readonly isOwner?: boolean;
}

/**
 * The maximum number of services in a stack.
 * @limit Stacks: services in a stack
 */
export const stackServicesMax = 1_000;

/** The dependencies of each service, by its key. A service comes after its dependencies. */
export function startOrder(scope: Scope): ReadonlyMap<string, readonly Dependency[]> {
  const services = new Map(scope.root.at("services").entries);
  if (services.size > stackServicesMax)
    scope.root.at("services").refuse(`a stack can have at most ${stackServicesMax} services`);
  const order = new Map<string, readonly Dependency[]>();
  const visit = (key: string, path: readonly string[]): void => {
    if (order.has(key)) return;
    const chain = [...path, key];
    const dependencies = (services.get(key)?.at("depends_on").entries ?? []).flatMap(([other, entry]) => {
      const dependency = convertDependency(serviceNameOf(other, scope), entry);
      const fault = services.has(other)
        ? cycleText(other, chain)
        : missingServiceText(other, [...services.keys()], scope);
      if (fault === undefined) {
        visit(other, chain);
        return [dependency];
      }
      // The Docker CLI ignores a plain `depends_on` list, so working stacks have cycles and unknown names in it. That
      // is an error only if the dependency is required to be healthy or complete.
      if (dependency.isRequired && dependency.condition !== "service_started") entry.refuse(fault);
      const instead = `${key} starts without waiting: ${fault}`;
      // `links` and `volumes_from` imply a dependency, and still have their own effect.
      if (!entry.place.key.includes(".depends_on")) entry.warn(instead, "no waiting");
      else entry.ignore(instead, "no waiting");
      return entry.accept() ?? [];
    });
    const service = scope.root.at("services").at(key);
    // A service also waits for those whose namespaces or volumes it shares. `depends_on` lacks them if the file names
    // them as `container:NAME`.
    const owners = sharingOf(service, scope)?.named ?? [];
    const sources = service.at("volumes_from").items.flatMap((line) => volumeSourceOf(line, scope)?.key ?? []);
    const all = new Map(dependencies.map((each) => [each.service, each]));
    for (const other of [...owners, ...sources].filter((each) => services.has(each) && !chain.includes(each))) {
      visit(other, chain);
      const name = serviceNameOf(other, scope);
      const started = { service: name, condition: "service_started", isRequired: true, restarts: false } as const;
      const isOwner = owners.includes(other) && all.get(name)?.condition !== "service_completed_successfully";
      all.set(name, isOwner ? { ...started, isOwner } : (all.get(name) ?? started));
    }
    order.set(key, [...all.values()]);
  };
  for (const key of services.keys()) visit(key, []);
  return order;
}

function convertDependency(service: string, entry: Value): Dependency {
  return {
    service,
    condition: entry.at("condition").word<Dependency["condition"]>() ?? "service_started",
    isRequired: entry.at("required").flag ?? true,
    restarts: entry.at("restart").flag ?? false,
  };
}

function cycleText(key: string, chain: readonly string[]): string | undefined {
  const at = chain.indexOf(key);
  return at < 0
    ? undefined
    : `dependency cycle ${[...chain.slice(at), key].join(" → ")}. Remove one of these dependencies.`;
}

function missingServiceText(key: string, known: readonly string[], { inactive }: Scope): string {
  if (inactive.includes(key)) return `the profile of ${key} is not enabled. Enable it with --profile.`;
  return `undefined service ${quoted(key)}.${suggestion(key, known)}`;
}
