// Applies the checks of the managers that need no swarm.
import { SwarmError } from "../base/index.ts";
import {
  decodeNetwork,
  decodePayloadSpec,
  decodeService,
  parseJson,
  Reader,
  type ServiceSpec,
  withoutCleared,
} from "../docker/index.ts";
import {
  checkPortConflicts,
  checkServiceLimits,
  claimsCollide,
  httpRoutes,
  type PortHolder,
  routeKey,
  type SiteClaim,
  siteClaimsOf,
  validateHealthTest,
  validateLabels,
  validateNetwork,
  validatePayload,
  validateService,
} from "../model/index.ts";
import type { Stack } from "./convert/stack.ts";
import { ComposeError } from "./messages.ts";

/** @throws ComposeError for the first object that every swarm would refuse */
export function checkStack({ networks, payloads, services }: Stack): void {
  for (const { origin, request } of networks) {
    if (request) withOrigin(origin, () => validateNetwork(decodeNetwork(jsonReader(request))));
  }
  for (const { origin, kind, name: Name, spec } of payloads) {
    if (spec) withOrigin(origin, () => validatePayload(kind, decodePayloadSpec(kind, jsonReader({ Name, ...spec }))));
  }
  const holders: PortHolder[] = [];
  for (const { origin, name, spec } of services) {
    withOrigin(origin, () => {
      const model = toModelSpec(withNamesAsIds(spec));
      validateService(model);
      validateHealthTest(model);
      validateLabels(model);
      checkServiceLimits(model);
      const ports = model.endpoint?.ports ?? [];
      checkPortConflicts(ports, holders);
      holders.push({ id: origin, name, ports });
    });
  }
  checkRoutes(services);
}

/**
 * Refuses a route that two services claim. The control API lets two services of a stack have one route, because a
 * deploy may be moving it. So only the file shows a slip.
 * @throws ComposeError
 */
export function checkRoutes(services: Stack["services"]): void {
  const claimed: (SiteClaim & { readonly service: string })[] = [];
  for (const { origin, name, spec } of services.filter(({ spec }) => spec.Labels?.[httpRoutes.name])) {
    withOrigin(origin, () => {
      const claims = siteClaimsOf({ ...toModelSpec(withNamesAsIds(spec)), sites: { certificate: "" } });
      for (const claim of claims) {
        const conflict = claimed.find((other) => claimsCollide(claim, other));
        if (conflict)
          throw new SwarmError("InvalidArgument", `${routeKey(claim)} is already routed to ${conflict.service}`);
      }
      claimed.push(...claims.map((claim) => ({ ...claim, service: name })));
    });
  }
}

export const toModelSpec = (spec: ServiceSpec): ReturnType<typeof decodeService> =>
  withoutCleared(decodeService(jsonReader(spec)));

const jsonReader = (value: object): Reader => Reader.of(parseJson(JSON.stringify(value)), "request");

function withNamesAsIds(spec: ServiceSpec): ServiceSpec {
  const { ContainerSpec: given } = spec.TaskTemplate;
  const Secrets = (given?.Secrets ?? []).map((each) => ({ ...each, SecretID: each.SecretName }));
  const Configs = (given?.Configs ?? []).map((each) => ({ ...each, ConfigID: each.ConfigName }));
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...given, Secrets, Configs } } };
}

function withOrigin(origin: string, check: () => void): void {
  try {
    check();
  } catch (error) {
    throw error instanceof SwarmError ? new ComposeError(`${origin}: ${error.message}`) : error;
  }
}
