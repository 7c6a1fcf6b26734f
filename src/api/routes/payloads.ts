// /secrets and /configs

import { listSome } from "../../base/index.ts";
import { decodePayloadSpec, encodePayload, isBelow, type Reader, toJson } from "../../docker/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import type { Payload } from "../../gen/skep/v1/objects.ts";
import { currentPayloads, findPayload } from "../../manager/control/index.ts";
import { type PayloadKind, payloadKinds, payloadName, redactPayload } from "../../model/index.ts";
import { changesPayload, checkedInWrite } from "../access/deployer-rules.ts";
import { type LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { Filters } from "../filters.ts";
import { type ApiRequest, type ApiResponse, bytesOf, done, jsonText } from "../http.ts";
import { listResponse } from "../list.ts";
import { seesLabelled } from "../redact/sight.ts";
import { atLeader, type Route } from "../route.ts";
import { noteSecretListing } from "../stack-deploys.ts";
import { invalid } from "../texts.ts";

const filterKeys = { secret: ["id", "label", "name", "names"], config: ["id", "label", "name"] };

export const payloadRoutes: readonly Route[] = payloadKinds.flatMap((kind) => [
  atLeader("GET", `/${kind}s`, ["read", kind, "view"], (call) => list(kind, call)),
  atLeader("POST", `/${kind}s/create`, ["create", kind, "deploy", checkedInWrite], (call) => create(kind, call)),
  atLeader("GET", `/${kind}s/{id}`, ["read", kind, "view"], (call) => inspect(kind, call)),
  atLeader("POST", `/${kind}s/{id}/update`, ["update", kind, "deploy", changesPayload(kind)], (call) =>
    update(kind, call),
  ),
  atLeader("DELETE", `/${kind}s/{id}`, ["remove", kind, "deploy", changesPayload(kind)], (call) => remove(kind, call)),
]);

function list(kind: PayloadKind, call: LeaderCall): ApiResponse {
  const { control, query, rights } = call;
  const filters = Filters.parse(query.get("filters"), filterKeys[kind]);
  // Listing a stack's secrets is what tells Docker's removal of a stack from its deploy.
  if (kind === "secret") noteSecretListing(call, filters.get("label"));
  const rows = currentPayloads(control.view, kind).filter((row) => matches(row, filters));
  return listResponse(rows, (row) => [bytesOf(payloadJson(kind, row, rights))]);
}

async function create(kind: PayloadKind, { control, request, version }: LeaderCall): Promise<ApiResponse> {
  const spec = decodePayloadSpec(kind, specBody(kind, request));
  const templating = spec.templating?.name ? spec.templating : undefined;
  if (templating && isBelow(version, "1.37")) {
    throw invalid(`${kind} templating is not supported on the specified API version: ${version}`);
  }
  return jsonText(toJson({ ID: await control.payloads.create(request.id, kind, { ...spec, templating }) }), 201);
}

function inspect(kind: PayloadKind, { control, id, rights }: LeaderCall): ApiResponse {
  return jsonText(payloadJson(kind, findPayload(control.view, kind, id), rights));
}

function payloadJson(kind: PayloadKind, row: Payload, rights: Rights): string {
  return toJson(encodePayload(kind, seesLabelled(rights, row.spec?.annotations?.labels) ? row : redactPayload(row)));
}

async function update(kind: PayloadKind, { control, id, query, request }: LeaderCall): Promise<ApiResponse> {
  const spec = decodePayloadSpec(kind, specBody(kind, request));
  await control.payloads.update(request.id, kind, id, query.version(kind), spec);
  return done();
}

async function remove(kind: PayloadKind, { control, id, request }: LeaderCall): Promise<ApiResponse> {
  // The names of the services whose unfinished update still needs the value, which stays for them.
  const keepers = await control.payloads.remove(request.id, kind, id);
  // Docker's response has no body.
  return keepers.length === 0 ? done(204) : { ...done(204), headers: { "Skep-Kept-For": listSome(keepers, 3) } };
}

export function specBody(kind: PayloadKind, request: ApiRequest): Reader {
  return readBody(request, kind === "secret" ? "SecretSpec" : "ConfigSpec");
}

function matches(row: Payload, filters: Filters): boolean {
  return (
    filters.some("id", (value) => row.id.startsWith(value)) &&
    filters.some("name", (value) => payloadName(row).toLowerCase().startsWith(value.toLowerCase())) &&
    filters.some("names", (value) => payloadName(row) === value) &&
    filters.labels("label", row.spec?.annotations?.labels)
  );
}
