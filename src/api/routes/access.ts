// /skep/v1/access: credentials, and the caller's own rights. Docker has no such calls.

import { goQuote, joinAddress, millis, splitHostPort } from "../../base/index.ts";
import {
  type AccessCredential,
  type AccessRights,
  type CreatedCredential,
  type Identity,
  timeText,
} from "../../docker/index.ts";
import type { Credential, Rights } from "../../gen/skep/v1/access.ts";
import { creatorsOf, credentialValidDefaultMs, roleName, roleNamed } from "../../model/index.ts";
import { authOf, userOf } from "../audit/record.ts";
import type { Call, LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { type ApiResponse, done, jsonText } from "../http.ts";
import { atLeader, here, type Route } from "../route.ts";
import { invalid } from "../texts.ts";

export const accessRoutes: readonly Route[] = [
  here("GET", "/skep/v1/access/whoami", ["read", "credential", "view"], whoami),
  atLeader("GET", "/skep/v1/access", ["read", "credential", "admin"], list),
  atLeader("POST", "/skep/v1/access/create", ["create", "credential", "admin"], create),
  atLeader("POST", "/skep/v1/access/{id}/update", ["update", "credential", "admin"], update),
  atLeader("DELETE", "/skep/v1/access/{id}", ["revoke", "credential", "admin"], revoke),
];

/** @limit Access: addresses in `--address` of one credential */
const addressesMax = 16;

function whoami({ request: { caller }, rights, shared }: Call): ApiResponse {
  const id = caller.kind === "remote" ? caller.credentialId : undefined;
  const credential =
    id === undefined ? undefined : shared.modules.node.localControl()?.view.table("credential").get(id);
  const identity: Identity = {
    Name: ("name" in caller && caller.name) || "",
    Kind: authOf(caller),
    ...encodeRights(rights),
    ...(credential && { ExpiresAt: timeText(credential.expiresAt) }),
  };
  return jsonText(JSON.stringify(identity));
}

function list({ control, shared }: LeaderCall): ApiResponse {
  const nowMs = shared.modules.clock.now();
  return jsonText(JSON.stringify([...control.view.table("credential").all()].map((each) => encode(each, nowMs))));
}

async function create(call: LeaderCall): Promise<ApiResponse> {
  const { control, request, shared } = call;
  const body = readBody(request, "Credential");
  const role = roleNamed(body.text("Role"));
  if (role === undefined) throw invalid("Role must be viewer, deployer or admin");
  const expiresIn = body.optionalDuration("ExpiresIn");
  const managers = managerAddresses(call);
  const addresses = parseAddresses(body.texts("Addresses"), splitHostPort(managers[0] ?? "", 0)?.port ?? 0);
  const { caller } = request;
  const own = control.view.table("credential").get((caller.kind === "remote" && caller.credentialId) || "");
  const { credential, certificate, authority } = await control.credentials.create(request.id, {
    name: body.text("Name"),
    rights: { role, stacks: [...new Set(body.texts("Stacks"))], grants: [...new Set(body.texts("Grants"))] },
    validMs: expiresIn === undefined ? credentialValidDefaultMs : millis(expiresIn),
    publicKey: body.text("PublicKey"),
    serverNames: addresses.map(({ host }) => host),
    creators: creatorsOf(userOf(caller), own?.creators),
  });
  const hosts = addresses.length > 0 ? addresses.map(({ host, port }) => joinAddress(host, port)) : managers;
  const created: CreatedCredential = {
    ...encode(credential, shared.modules.clock.now()),
    Certificate: certificate,
    CACertificate: authority,
    Hosts: hosts.map((each) => `tcp://${each}`),
  };
  return jsonText(JSON.stringify(created), 201);
}

async function update({ control, request, id, shared }: LeaderCall): Promise<ApiResponse> {
  const body = readBody(request, "CredentialUpdate");
  const change = {
    addGrants: body.texts("AddGrants"),
    removeGrants: body.texts("RemoveGrants"),
    addStacks: body.texts("AddStacks"),
    removeStacks: body.texts("RemoveStacks"),
  };
  const resumes = body.flag("Resume");
  const expiresIn = body.optionalDuration("ExpiresIn");
  if (!resumes && !expiresIn && Object.values(change).every(({ length }) => length === 0))
    throw invalid("one of AddGrants, RemoveGrants, AddStacks, RemoveStacks, ExpiresIn and Resume is required");
  const validMs = expiresIn && millis(expiresIn);
  const credential = await control.credentials.update(request.id, id, { ...change, resumes, validMs });
  return jsonText(JSON.stringify(encode(credential, shared.modules.clock.now())));
}

async function revoke({ control, request, id }: LeaderCall): Promise<ApiResponse> {
  await control.credentials.revoke(request.id, id);
  return done(204);
}

/** The managers' addresses. The manager that got the request comes first, because the user has chosen it. */
function managerAddresses({ control, request, shared }: LeaderCall): readonly string[] {
  const state = shared.modules.node.state();
  const askedId = request.caller.via ?? ("nodeId" in state ? state.nodeId : "");
  const managers = [...control.managerStatuses.all()];
  return managers.toSorted(([a], [b]) => Number(b === askedId) - Number(a === askedId)).map(([, { addr }]) => addr);
}

function parseAddresses(texts: readonly string[], defaultPort: number): readonly { host: string; port: number }[] {
  if (texts.length > addressesMax) throw invalid(`a credential can have at most ${addressesMax} Addresses`);
  return texts.map((text) => {
    const address = splitHostPort(text, defaultPort);
    if (!address?.port) throw invalid(`the address ${goQuote(text)} must have the form HOST or HOST:PORT`);
    return address;
  });
}

function encode(
  { id, name, meta, rights, expiresAt, creators, isSuspended }: Credential,
  nowMs: number,
): AccessCredential {
  return {
    ID: id,
    Name: name,
    ...encodeRights(rights),
    CreatedAt: timeText(meta?.createdAt),
    ...(creators.length > 0 && { CreatedBy: creators }),
    ExpiresAt: timeText(expiresAt),
    Expired: nowMs >= millis(expiresAt),
    ...(isSuspended && { Suspended: true }),
  };
}

function encodeRights(rights: Rights | undefined): AccessRights {
  return { Role: rights ? roleName(rights.role) : "none", Stacks: rights?.stacks ?? [], Grants: rights?.grants ?? [] };
}
