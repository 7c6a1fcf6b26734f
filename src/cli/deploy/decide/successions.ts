// Decides when a deploy removes a service that has left the Compose file, an *orphan*, if other services take over its
// HTTP routes. Pure.
//
// For example, `web` is renamed to `front`, and the deploy has `--remove-orphans`:
//
// 1. `web` keeps serving the site until `front` is running, and is removed then.
// 2. If both need the same volume or published port, `web` is removed when `front` is created instead. The proxy holds
//    the requests until `front` has a task. `front` is then a *rival*: a service that must not exist beside the orphan.

import { containerNameOf, modelOf, type Service, type ServiceSpec } from "../../../docker/index.ts";
import { httpRoutes, parseRoutes, pathsOverlap, routeKey, writtenDataOf } from "../../../model/index.ts";
import type { ServiceOperation, Succession } from "./operations.ts";

type Change = Pick<ServiceOperation, "name" | "spec" | "action" | "goal">;

/** By the orphan's ID. An orphan without an entry is removed first. */
export function successionsOf(pruned: readonly Service[], all: readonly Change[]): ReadonlyMap<string, Succession> {
  const running = all.filter(({ goal }) => goal === "running");
  const owners = new Map(running.flatMap(({ name, spec }) => routesIn(spec).map((route) => [route, name] as const)));
  const passing = pruned.flatMap((orphan) => {
    const successors = [...new Set(routesIn(orphan.Spec).flatMap((route) => owners.get(route) ?? []))];
    return successors.length > 0 ? { orphan, successors } : [];
  });
  // An orphan that passes on no route is removed first. The other orphans may depend on it, for example as its
  // sidecars, so they cannot be trusted to keep serving while their successors start.
  const mayOverlap = passing.length === pruned.length;
  const sent = all.filter(({ action }) => action !== "keep");
  return new Map(
    passing.map(({ orphan, successors }) => {
      // If a password is added to `example.com` while the orphan still has `example.com/api`, that route stays public.
      // So an orphan with a route that nobody takes over must be gone before the deploy sends any route.
      const dropsRoute = routesIn(orphan.Spec).some((route) => !owners.has(route));
      const isRival = ({ name, spec }: Change): boolean =>
        competes(orphan.Spec, spec) ||
        (dropsRoute && routesIn(spec).length > 0) ||
        (successors.includes(name) && (!mayOverlap || spec.UpdateConfig?.Order === "stop-first"));
      return [orphan.ID, { successors, rivals: sent.filter(isRival).map(({ name }) => name) }];
    }),
  );
}

export function routesIn(spec: ServiceSpec | undefined): readonly string[] {
  const routes = parseRoutes(spec?.Labels?.[httpRoutes.name] ?? "");
  return typeof routes === "string" ? [] : routes.map(routeKey);
}

/** Whether the service may need the orphan's data, reservations, published ports or container name. */
function competes(orphan: ServiceSpec, spec: ServiceSpec): boolean {
  const dataOf = (each: ServiceSpec) => writtenDataOf(modelOf(each)).map(({ id }) => id);
  const reserves = ({ TaskTemplate }: ServiceSpec) =>
    Object.keys(TaskTemplate.Resources?.Reservations ?? {}).length > 0;
  const namesOf = ({ EndpointSpec, TaskTemplate }: ServiceSpec) =>
    [
      containerNameOf(TaskTemplate.ContainerSpec?.Labels, 1),
      ...(EndpointSpec?.Ports ?? []).map(({ PublishedPort }) => PublishedPort),
    ].filter(Boolean);
  return (
    (reserves(orphan) && reserves(spec)) ||
    !new Set(namesOf(orphan)).isDisjointFrom(new Set(namesOf(spec))) ||
    dataOf(orphan).some((own) => dataOf(spec).some((other) => own === other || pathsOverlap(own, other)))
  );
}
