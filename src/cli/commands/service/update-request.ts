// Makes the request of `service update` from its flags and the current service. `service plan` uses the same request.
import { definedFields } from "../../../base/index.ts";
import {
  type ConfigReference,
  imageOf,
  isJob,
  type SecretReference,
  type Service,
  type ServiceSpec,
  type ServiceUpdateResponse,
} from "../../../docker/index.ts";
import { deepEqual } from "../../../model/index.ts";
import { type Client, segment } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { requireKnownLabels } from "../../flags/labels.ts";
import { parseNetwork } from "../../flags/references.ts";
import { warn } from "../../io.ts";
import { withResolvedImage } from "../../registry/digest.ts";
import { hasDigest } from "../../registry/image-names.ts";
import { registryAuth } from "../../registry/login.ts";
import { isLocalImage, lookupFix, uncheckedText } from "../../registry/unchecked-image.ts";
import { parseEnvironment } from "./env.ts";
import { changedHostAccess } from "./host-access.ts";
import { attachments, configReferences, networkId, secretReferences, sortedByTarget } from "./references.ts";
import { type Change, checkRemovals, withStoredNames } from "./removals.ts";
import type { UpdateValues } from "./update-flags.ts";
import { type UpdateResolved, updatedSpec } from "./update-spec.ts";

export interface UpdateRequest {
  /** The current service. */
  readonly service: Service;
  readonly spec: ServiceSpec;
  /** The X-Registry-Auth header. Secret. */
  readonly auth: string | undefined;
  /** The registry gave no answer about the image of `--image`. */
  readonly isUnchecked?: boolean;
}

export async function updateRequest(
  given: UpdateValues,
  name: string,
  { client, io }: CommandContext,
): Promise<UpdateRequest> {
  const service = await client.get<Service>(`/services/${segment(name)}`, { query: { insertDefaults: false } });
  if (given.rollback === true) refuseOtherFlags(given);
  const environment = given["env-add"] && { "env-add": parseEnvironment(given["env-add"], io) };
  const flags = withStoredNames({ ...given, ...environment }, service.Spec);
  const networkIds = new Map<string, string>();
  for (const each of given["network-rm"] ?? [])
    networkIds.set(each, await networkId(client, parseNetwork(each).target));
  const hostAccess = await changedHostAccess(service.Spec.TaskTemplate.ContainerSpec?.HostAccess, flags, io);
  const spec = updatedSpec(service.Spec, flags, {
    ...(await resolve(service.Spec, flags, networkIds, client)),
    hostAccess,
  });
  warn(checkRemovals(given, { before: service.Spec, after: spec, networkIds }), io);
  await requireKnownLabels(client, [{ spec, before: service.Spec }]);
  const image = spec.TaskTemplate.ContainerSpec?.Image ?? "";
  const auth = flags["with-registry-auth"] === true ? await registryAuth(image, io) : undefined;
  if (flags.image === undefined) return { service, spec, auth };
  const resolves = flags["no-resolve-image"] !== true;
  const reasons: string[] = [];
  const onFailure = (reason: string): number => reasons.push(reason);
  const resolved = await withResolvedImage(spec, { resolves, auth, onFailure }, { client, io });
  for (const reason of reasons) await refuseUncheckedImage(service.Spec, resolved, reason, client);
  return { service, spec: resolved, auth, isUnchecked: reasons.length > 0 };
}

/** Refuses an unchecked tag if no new task pulls it, because the update would succeed while the old image runs. */
async function refuseUncheckedImage(
  stored: ServiceSpec,
  spec: ServiceSpec,
  reason: string,
  client: Client,
): Promise<void> {
  const image = imageOf(spec);
  const getsNewTasks =
    isJob(spec) ||
    image !== imageOf(stored) ||
    spec.TaskTemplate.ForceUpdate !== stored.TaskTemplate.ForceUpdate ||
    !deepEqual(spec.TaskTemplate.ContainerSpec, stored.TaskTemplate.ContainerSpec);
  if (getsNewTasks || hasDigest(image) || (await isLocalImage(image, reason, client))) return;
  const text = uncheckedText(stored.Name ?? "the service", { image, reason, isLocal: false });
  throw new CliError(
    `${text}\n${lookupFix({ image, reason })} Or use --force to replace the tasks anyway, so that their nodes pull the tag.`,
  );
}

export function sendUpdate(
  client: Client,
  { service, spec, auth }: UpdateRequest,
  isRollback: boolean,
): Promise<ServiceUpdateResponse> {
  return client.post(`/services/${service.ID}/update`, {
    query: {
      registryAuthFrom: auth === undefined ? "spec" : undefined,
      rollback: isRollback ? "previous" : undefined,
      version: service.Version.Index,
    },
    headers: auth === undefined ? {} : { "X-Registry-Auth": auth },
    body: spec,
  });
}

function refuseOtherFlags(flags: UpdateValues): void {
  const others = Object.keys(flags).filter((flag) => !["rollback", "detach", "quiet"].includes(flag));
  if (others.length > 0) throw new CliError("other flags may not be combined with --rollback");
}

/** Fetches only the objects that the flags refer to. */
async function resolve(
  spec: ServiceSpec,
  flags: UpdateValues,
  removedNetworks: Change["networkIds"],
  client: Client,
): Promise<UpdateResolved> {
  const container = spec.TaskTemplate.ContainerSpec ?? {};
  const secrets = await changedSecrets(container.Secrets ?? [], flags, client);
  const configs = await changedConfigs(container.Configs ?? [], flags, client);
  const networks = await changedNetworks(spec, flags, new Set(removedNetworks.values()), client);
  return definedFields({ secrets, configs, networks });
}

async function changedSecrets(
  before: readonly SecretReference[],
  { "secret-add": add, "secret-rm": rm = [] }: UpdateValues,
  client: Client,
): Promise<readonly SecretReference[] | undefined> {
  if (add === undefined && rm.length === 0) return undefined;
  const kept = before.filter(({ SecretName }) => !rm.includes(SecretName));
  return [...kept, ...(await secretReferences(add ?? [], client))];
}

async function changedConfigs(
  before: readonly ConfigReference[],
  { "config-add": add, "config-rm": rm = [], "credential-spec": credential }: UpdateValues,
  client: Client,
): Promise<readonly ConfigReference[] | undefined> {
  if (add === undefined && rm.length === 0 && credential === undefined) return undefined;
  const kept = before.filter(
    ({ ConfigName, Runtime }) => !rm.includes(ConfigName) && !(credential !== undefined && Runtime),
  );
  return [...kept, ...(await configReferences(add ?? [], credential, client))];
}

async function changedNetworks(
  spec: ServiceSpec,
  { "network-add": add = [] }: UpdateValues,
  removed: ReadonlySet<string>,
  client: Client,
): Promise<UpdateResolved["networks"]> {
  if (add.length === 0 && removed.size === 0) return undefined;
  const kept = (spec.TaskTemplate.Networks ?? spec.Networks ?? []).filter(({ Target = "" }) => !removed.has(Target));
  const added = await attachments(add, client);
  const twice = added.find(({ Target }) => kept.some((network) => network.Target === Target));
  if (twice !== undefined) throw new CliError(`service is already attached to network ${twice.Target}`);
  return sortedByTarget([...kept, ...added]);
}
