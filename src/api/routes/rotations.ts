// /skep/v1/secrets and /skep/v1/configs: the versions of a secret or config. Docker has no such calls.

import { decodePayloadSpec, type PayloadVersion, type Rotation, timeText, toJson } from "../../docker/index.ts";
import {
  findPayload,
  isRevoked as isRevokedValue,
  type RotationResult,
  servicesUsing,
  versionsOf,
} from "../../manager/control/index.ts";
import { type PayloadKind, payloadKinds, payloadName } from "../../model/index.ts";
import { changesPayload, rotatesPayload } from "../access/deployer-rules.ts";
import { type LeaderCall } from "../call.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { atLeader, type Route } from "../route.ts";
import { specBody } from "./payloads.ts";

export const rotationRoutes: readonly Route[] = payloadKinds.flatMap((kind) => [
  atLeader("GET", `/skep/v1/${kind}s/{id}/history`, ["read", kind, "view"], (call) => history(kind, call)),
  atLeader("POST", `/skep/v1/${kind}s/{id}/rotate`, ["rotate", kind, "deploy", rotatesPayload(kind)], (call) =>
    rotate(kind, call),
  ),
  atLeader("POST", `/skep/v1/${kind}s/{id}/rollback`, ["rollback", kind, "deploy", rotatesPayload(kind)], (call) =>
    rollback(kind, call),
  ),
  atLeader("POST", `/skep/v1/${kind}s/{id}/prune`, ["prune", kind, "deploy", changesPayload(kind)], (call) =>
    prune(kind, call),
  ),
]);

function history(kind: PayloadKind, { control: { view }, id }: LeaderCall): ApiResponse {
  const versions = versionsOf(view, kind, payloadName(findPayload(view, kind, id))).map(
    (row): PayloadVersion => ({
      ID: row.id,
      Number: row.number,
      CreatedAt: timeText(row.meta?.createdAt),
      Services: servicesUsing(view, kind, [row]).map(({ name }) => name),
      ...(kind === "secret" && isRevokedValue(view, payloadName(row), row.spec?.data) && { Revoked: true }),
    }),
  );
  return jsonText(toJson(versions));
}

/** `?dryRun=true` writes nothing. `?except=a,b` names services that the caller updates itself. */
async function rotate(kind: PayloadKind, { control, id, query, request }: LeaderCall): Promise<ApiResponse> {
  const body = specBody(kind, request);
  const { data, annotations, templating } = decodePayloadSpec(kind, body);
  const labels = body.has("Labels") ? annotations?.labels : undefined;
  const rotationRequest = {
    data,
    labels,
    templating,
    except: new Set(query.get("except").split(",")),
    // Only a deploy sends the token of a stack's lock.
    isDeploy: query.get("lock") !== "",
  };
  if (query.flag("dryRun")) return { ...answer(control.rotations.dryRun(kind, id, rotationRequest)), logFields: [] };
  return answer(await control.rotations.rotate(request.id, kind, id, rotationRequest));
}

async function rollback(kind: PayloadKind, { control, id, request }: LeaderCall): Promise<ApiResponse> {
  return answer(await control.rotations.rollBack(request.id, kind, id));
}

async function prune(kind: PayloadKind, { control, id, request }: LeaderCall): Promise<ApiResponse> {
  return jsonText(toJson({ VersionsDeleted: await control.payloads.prune(request.id, kind, id) }));
}

function answer({ current, isChanged, isRevoked, services }: RotationResult): ApiResponse {
  const rotation: Rotation = {
    ID: current.id,
    Number: current.number,
    Changed: isChanged,
    ...(current.rotatedBy && { RotatedBy: current.rotatedBy }),
    ...(isRevoked && { Revoked: true }),
    Services: services.map(({ id, name, jobStatus }) => ({ ID: id, Name: name, ...(jobStatus && { Job: true }) })),
  };
  return jsonText(toJson(rotation));
}
