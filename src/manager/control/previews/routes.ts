// Finds the HTTP requests that a preview would take from a regular stack, in Skep's proxy or in another.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { reaches, routeKey, siteClaimsOf, stackOf } from "../../../model/index.ts";
import { previewOf, specOf, type View } from "../../../store/index.ts";
import { otherProxyClaimsOf } from "./other-proxies.ts";

/**
 * Each text follows "the preview cannot". `spec` must have its sites. A *claim* is what a service asks a proxy for: a
 * name and a path in Skep's, a router or a rule in Traefik, or a domain name in the others.
 */
export function takenRouteErrors(view: View, spec: ServiceSpec, stack: string): readonly string[] {
  const claims = siteClaimsOf(spec);
  const traefik = traefikClaimsOf(spec);
  const others = otherProxyClaimsOf(spec);
  if (claims.length + traefik.length + others.length === 0) return [];
  return [...view.table("service").all()].flatMap((service) => {
    const other = specOf(view, service);
    if (previewOf(view, stackOf(other))) return [];
    // Finds a path below the other service's route, such as example.com/api below example.com. An equal route needs no
    // check here, because it is rejected for every stack.
    const foreign = claims.filter(({ path }) => !namesPreview(path, stack, stackOf(other) ?? ""));
    const taken = foreign.find((claim) =>
      siteClaimsOf(other).some((each) => each.name === claim.name && each.path !== claim.path && reaches(each, claim)),
    );
    if (taken)
      return `serve ${routeKey(taken)}, which ${service.name} serves now: use a separate domain name, or put the preview's name in the path`;
    const merged = otherProxyClaimsOf(other).find((each) => others.includes(each));
    // Without a network in common, the setting may be left over from an earlier proxy.
    if (merged && sharesNetwork(view, spec, other))
      return `share the ${merged} with ${service.name}: use \${COMPOSE_PROJECT_NAME} in that domain name`;
    const shared = traefikClaimsOf(other).find((each) => traefik.includes(each));
    return shared
      ? `share the Traefik ${shared} with ${service.name}: use \${COMPOSE_PROJECT_NAME} in that label, or set traefik.enable=false`
      : [];
  });
}

/** `asked` may still refer to its networks by name. */
function sharesNetwork(view: View, asked: ServiceSpec, stored: ServiceSpec): boolean {
  const references = stored.task?.networks.flatMap(({ target }) => [target, view.table("network").get(target)?.name]);
  return asked.task?.networks.some(({ target }) => references?.includes(target)) ?? false;
}

/**
 * Whether the path names the preview: in full, by the words that the other stack lacks, or by number. Nobody requests
 * such a path by accident: beside `shop`, the preview `shop-pr-42` may serve `/pr-42`, `/pr/42` and `/preview/42`.
 */
function namesPreview(path: string, preview: string, other: string): boolean {
  const wordsOf = (text: string): readonly string[] => text.toLowerCase().match(/[a-z]+|\d+/g) ?? [];
  const own = wordsOf(preview).filter((word) => !wordsOf(other).includes(word));
  const number = preview.split(/[-_.]/).findLast((part) => /\d/.test(part) && !other.includes(part));
  const hasOwnWords = own.length > 0 && ` ${wordsOf(path).join(" ")} `.includes(` ${own.join(" ")} `);
  const hasNumber = number !== undefined && path.split(/[-_./]/).includes(number);
  return path.includes(preview) || hasOwnWords || hasNumber;
}

/** Traefik balances across all services of one name, and drops a router that has two definitions. */
function traefikClaimsOf({ annotations, task }: ServiceSpec): readonly string[] {
  const labels = { ...task?.container?.labels, ...annotations?.labels };
  if (labels["traefik.enable"] === "false") return [];
  return Object.entries(labels).flatMap(([key, value]) => {
    const [, protocol, kind, name, option] =
      /^traefik\.(http|tcp|udp)\.(router|service)s\.([^.]+)\.(.*)/.exec(key) ?? [];
    if (name === undefined) return [];
    const claim = `${protocol} ${kind} ${name}`;
    const isHttpRule = protocol === "http" && option === "rule";
    return isHttpRule ? [claim, `rule ${value}`] : [claim];
  });
}
