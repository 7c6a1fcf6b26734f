// Keeps a service's secrets and configs in their stored order. The Docker CLI sends several targets of one secret or
// config in a random order, which would otherwise count as a change.

import type { PayloadReference, ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { deepEqual } from "../../../model/index.ts";

type References = readonly PayloadReference[];

export function withStoredOrder(asked: ServiceSpec, current: ServiceSpec): ServiceSpec {
  const { task } = asked;
  const stored = current.task?.container;
  if (task?.container === undefined || stored === undefined) return asked;
  const secrets = storedIfSame(task.container.secrets, stored.secrets);
  const configs = storedIfSame(task.container.configs, stored.configs);
  return { ...asked, task: { ...task, container: { ...task.container, secrets, configs } } };
}

function storedIfSame(asked: References, stored: References): References {
  const hasSameSources = asked.every(({ id }, at) => id === stored[at]?.id);
  return hasSameSources && deepEqual(byTarget(asked), byTarget(stored)) ? stored : asked;
}

function byTarget(references: References): References {
  return references.toSorted((a, b) => ((a.file?.name ?? "") < (b.file?.name ?? "") ? -1 : 1));
}
