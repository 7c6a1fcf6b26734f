// Works out which deploy a service's create or update request belongs to. A deploy of Skep's CLI holds the stack's
// lock.
//
// Docker's CLI has no lock, so its deploy is recognized by its requests: it lists the stack's services, removes some if
// it has `--prune`, and then sends each service once without inspecting it. `stack rm` also lists and removes services,
// but it lists the stack's secrets too.

import { stackLabel } from "../docker/index.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { stackOf } from "../model/index.ts";
import type { LeaderCall } from "./call.ts";
import { isDockerCli } from "./update-defaults.ts";

/** Only a deploy gives a service this label. */
const imageLabel = "com.docker.stack.image";
const stacksMax = 1_000;
const sentMax = 1_000;

interface Listing {
  /** The version of the store. */
  readonly version: number;
  /**
   * The names of the services that were sent or inspected since. A further request for one of them is no part of the
   * deploy, although a later `service update` keeps the deploy's label.
   */
  readonly sent: Set<string>;
  /** The stack's secrets were listed too, so the command removes the stack. */
  isRemoval?: true;
}

/** Each stack's last listing. They end with the leadership, whose signal is the key. */
const listings = new WeakMap<AbortSignal, Map<string, Listing>>();

/** `labels`: the filters of a request for the list of services. */
export function noteListing({ control }: LeaderCall, labels: readonly string[] = []): void {
  const stack = stackAmong(labels);
  if (stack === undefined) return;
  const versions = listings.getOrInsertComputed(control.signal, () => new Map<string, Listing>());
  versions.delete(stack);
  versions.set(stack, { version: control.view.version, sent: new Set() });
  for (const oldest of versions.keys()) if (versions.size <= stacksMax || !versions.delete(oldest)) break;
}

/** `labels`: the filters of a request for the list of secrets. */
export function noteSecretListing({ control }: LeaderCall, labels: readonly string[] = []): void {
  const listing = listings.get(control.signal)?.get(stackAmong(labels) ?? "");
  if (listing) listing.isRemoval = true;
}

function stackAmong(labels: readonly string[]): string | undefined {
  return labels.find((each) => each.startsWith(`${stackLabel}=`))?.slice(stackLabel.length + 1, 300);
}

/** Whether this removal may be the `--prune` of a deploy: the stack was listed, and no service was sent since. */
export function isPrune({ control, request }: LeaderCall, spec: ServiceSpec): boolean {
  const listing = isDockerCli(request) ? listings.get(control.signal)?.get(stackOf(spec) ?? "") : undefined;
  return listing?.sent.size === 0 && !listing.isRemoval;
}

/** `docker service update` and `scale` begin with this request. They are no deploy, even after `docker stack services`. */
export function noteInspection({ control, request }: LeaderCall, spec: ServiceSpec): void {
  const listing = isDockerCli(request) ? listings.get(control.signal)?.get(stackOf(spec) ?? "") : undefined;
  if (listing && listing.sent.size < sentMax) listing.sent.add(spec.annotations?.name ?? "");
}

interface Deploy {
  /** The version of the store at which the deploy began. */
  readonly deploySince?: number;
  /** "plan": the deploy of Skep's CLI. "file": that of Docker's CLI. */
  readonly source?: "plan" | "file";
}

/** Returns no field if the request belongs to no known deploy. Call it once for a request. */
export function deployOf({ control, query, request }: LeaderCall, spec: ServiceSpec): Deploy {
  const stack = stackOf(spec) ?? "";
  const lock = control.view.table("stackLock").get(stack);
  if (lock?.since !== undefined && lock.token === query.get("lock")) return { deploySince: lock.since, source: "plan" };
  const { name = "", labels } = spec.annotations ?? {};
  const listing = labels?.[imageLabel] === undefined ? undefined : listings.get(control.signal)?.get(stack);
  if (listing === undefined || listing.sent.has(name) || listing.sent.size >= sentMax) return {};
  listing.sent.add(name.slice(0, 300));
  return { deploySince: listing.version, ...(isDockerCli(request) && { source: "file" }) };
}
