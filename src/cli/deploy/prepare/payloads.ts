// Finds the networks, secrets and configs that a deploy must provide. Only the leader can compare a secret's content.

import { mapAtMost } from "../../../base/index.ts";
import type { StackPayload } from "../../../compose/index.ts";
import { type Payload, type Rotation, stackLabel } from "../../../docker/index.ts";
import { type Client, type Query, segment } from "../../client.ts";
import { CliError } from "../../errors.ts";
import { requestsAtOnce } from "../../parallel.ts";
import { type PayloadChange, type Resources, type Snapshot } from "../decide/facts.ts";
import { hasPairs, missingNetworks } from "../decide/networks.ts";
import type { Selection } from "../decide/select.ts";
import { payloadKey } from "../decide/specs.ts";
import { withErrorOrigin } from "../origin.ts";
import { refuseUnseen } from "./unseen.ts";

type Rotated = StackPayload & Pick<PayloadChange, "except">;

export async function compareResources(
  { stack, receivers }: Selection,
  snapshot: Snapshot,
  client: Client,
): Promise<Resources> {
  // A rotation updates the services that use the secret or config, except those that this deploy sends anyway.
  const except = [...stack.services, ...receivers].map(({ name }) => name);
  const changes = await mapAtMost(stack.payloads, requestsAtOnce, (payload) =>
    payloadChange(
      { ...payload, except },
      snapshot.payloads.get(payloadKey(payload.kind, payload.name)),
      stack.name,
      client,
    ),
  );
  return {
    newNetworks: missingNetworks(stack, snapshot.networks),
    payloads: changes.filter((change) => change !== undefined),
    ids: new Map([...snapshot.payloads].map(([key, { ID }]) => [key, ID])),
  };
}

async function payloadChange(
  payload: Rotated,
  present: Payload | undefined,
  stack: string,
  client: Client,
): Promise<PayloadChange | undefined> {
  const { kind, name, origin, spec } = payload;
  // An external secret or config has no spec. If it seems to be missing, it may only be hidden from this user.
  if (!present && !spec) {
    await refuseUnseen(payload, stack, client);
    throw new CliError(`${origin}: ${kind} not found: ${name}. Create it with 'skep ${kind} create ${name} FILE'.`);
  }
  if (!present) return { ...payload, action: "create", others: [] };
  if (!spec) return undefined;
  const {
    Changed,
    Services,
    RotatedBy: rotatedBy,
    Revoked: isRevoked,
  } = await rotate(payload, client, { dryRun: true });
  const { Labels } = present.Spec;
  // A secret or config that is not this stack's may be used if its content is the same, but is never changed.
  if (Labels?.[stackLabel] !== stack) {
    if (!Changed) return undefined;
    throw new CliError(
      `${origin}: the ${kind} ${name} already exists with different content and is not part of this stack. ` +
        "Rename it, or mark it as external.",
    );
  }
  // Sending the same content again tells the leader that the file has caught up with a manual rotation.
  if (!Changed && !rotatedBy && hasPairs(spec.Labels, Labels) && hasPairs(Labels, spec.Labels)) return undefined;
  return {
    ...payload,
    action: Changed ? "rotate" : "relabel",
    others: Services.map(({ Name }) => Name),
    rotatedBy,
    isRevoked,
  };
}

export function rotate(payload: Rotated, client: Client, query: Query = {}): Promise<Rotation> {
  const path = `/skep/v1/${payload.kind}s/${segment(payload.name)}/rotate`;
  const request = { query: { ...query, except: payload.except.join(",") }, body: { Templating: {}, ...payload.spec } };
  return withErrorOrigin(payload, client.post(path, request));
}
