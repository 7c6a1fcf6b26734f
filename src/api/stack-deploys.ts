// Finds the deploy to which a create or an update belongs. Skep's CLI holds the stack's lock. Docker's CLI has no lock,
// but each of its deploys lists the stack's services, and then sends each service once.

import { getOrInsert } from "../base/index.js";
import { stackLabel } from "../docker/index.js";
import type { ServiceSpec } from "../gen/skep/v1/specs.js";
import { stackOf } from "../model/index.js";
import type { LeaderCall } from "./call.js";

/** Only a deploy gives a service this label. */
const imageLabel = "com.docker.stack.image";
const stacksMax = 1_000;

/** The version of the store at each stack's last listing. They end with the leadership, whose signal is the key. */
const listings = new WeakMap<AbortSignal, Map<string, number>>();

/** `labels`: the filters of a request for the list of services. */
export function noteListing({ control }: LeaderCall, labels: readonly string[] = []): void {
  const stack = labels.find((each) => each.startsWith(`${stackLabel}=`))?.slice(stackLabel.length + 1, 300);
  if (stack === undefined) return;
  const versions = getOrInsert(listings, control.signal, () => new Map<string, number>());
  versions.delete(stack);
  versions.set(stack, control.view.version);
  for (const oldest of versions.keys()) if (versions.size <= stacksMax || !versions.delete(oldest)) break;
}

/** Returns the version of the store at which the deploy began. Undefined: the request belongs to no known deploy. */
export function deploySinceOf({ control, query }: LeaderCall, spec: ServiceSpec): number | undefined {
  const stack = stackOf(spec) ?? "";
  const lock = control.view.table("stackLock").get(stack);
  if (lock?.since !== undefined && lock.token === query.get("lock")) return lock.since;
  return spec.annotations?.labels[imageLabel] === undefined ? undefined : listings.get(control.signal)?.get(stack);
}
