// Keeps a Compose project's defaults when `docker stack deploy` updates it. That command replaces each spec, and knows
// only Swarm's defaults. Refusing it would come too late, because it prunes services before it sends a spec.

import {
  applyComposeDefaults,
  decodeService,
  encodeServiceSpec,
  escapeBraces,
  parseJson,
  Reader,
  stackImageLabel,
  toJson,
  withContainer,
} from "../docker/index.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { hasComposeDefaults, type View } from "../manager/control/index.ts";
import {
  composeProjectLabel,
  composeServiceLabel,
  containerNameLabel,
  defaultsLabel,
  hostRoutesLabel,
  stackOf,
} from "../model/index.ts";

/** The container labels that Docker's CLI cannot derive from the file. */
const inheritedLabels = [composeServiceLabel, containerNameLabel, hostRoutesLabel];

/** `stored`: the service's present spec, unless the request creates it. */
export function withProjectDefaults(view: View, asked: ServiceSpec, stored?: ServiceSpec): ServiceSpec {
  const { name = "", labels: given = {} } = asked.annotations ?? {};
  const { [defaultsLabel]: choice, ...labels } = given;
  const stack = stackOf(asked);
  // A spec from Skep's CLI has `skep.stack.` labels, and so has one that a client has read, edited and sent back.
  // One that comes straight from `docker stack deploy` has only Docker's image label.
  const isFromFile = stackImageLabel in labels && !Object.keys(labels).some((key) => key.startsWith("skep.stack."));
  if (stack === undefined || !isFromFile) return asked;
  // The user has chosen Swarm's defaults. A stored spec says that by having no such label, so it is dropped.
  if (choice === "swarm") return { ...asked, annotations: { name, labels } };
  if (choice !== undefined) return asked;
  const hadDefaults = stored
    ? stored.annotations?.labels[defaultsLabel] === "compose"
    : hasComposeDefaults(view, stack);
  return hadDefaults ? asProjectService(asked, stack, stored) : asked;
}

function asProjectService(asked: ServiceSpec, stack: string, stored: ServiceSpec | undefined): ServiceSpec {
  const { task } = asked;
  if (!task?.container) return asked;
  const inherited = Object.entries(stored?.task?.container?.labels ?? {}).filter(([key]) =>
    inheritedLabels.includes(key),
  );
  const json = withContainer(encodeServiceSpec(asked), {
    Labels: {
      [composeProjectLabel]: stack,
      [composeServiceLabel]: asked.annotations?.name.replace(`${stack}_`, "") ?? "",
      [containerNameLabel]: "",
      ...Object.fromEntries(inherited),
      ...task.container.labels,
    },
  });
  // Swarm takes `{{` for the start of a template, but for Docker Compose it is plain text.
  const converted = escapeBraces(applyComposeDefaults(json, json, []), () => true);
  const spec = decodeService(Reader.of(parseJson(toJson(converted)), "ServiceSpec"));
  // The JSON lacks some of the request, such as its registry login, so only the parts with defaults come from there.
  const { labels, env, mounts, healthcheck } = spec.task?.container ?? task.container;
  const container = { ...task.container, labels, env, mounts, healthcheck };
  return { ...asked, annotations: spec.annotations, task: { ...task, restart: spec.task?.restart, container } };
}
