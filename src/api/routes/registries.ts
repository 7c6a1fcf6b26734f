// /skep/v1/registries: the swarm's logins to registries. Docker has no such calls.

import { type RegistryLogin, timeText } from "../../docker/index.js";
import type { Login } from "../../gen/skep/v1/login.js";
import { hiddenValue, loginId } from "../../model/index.js";
import { type LeaderCall } from "../call.js";
import { readBody } from "../decode/body.js";
import { decodeLogin } from "../decode/login.js";
import { verifyLogin } from "../engine-logins.js";
import { type ApiResponse, done, jsonText } from "../http.js";
import { seesHost } from "../redact/sight.js";
import { atLeader, type Route } from "../route.js";

export const registryRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/registries", ["read", "registry", "view"], list),
  atLeader("POST", "/skep/v1/registries/login", ["login", "registry", "admin"], logIn),
  atLeader("POST", "/skep/v1/registries/logout", ["logout", "registry", "admin"], logOut),
];

/** Lists the logins, redacted for the caller. A failure may quote the output of a credential helper. */
function list({ control, rights }: LeaderCall): ApiResponse {
  const shown = (login: Login): Login =>
    seesHost(rights) ? login : { ...login, failure: login.failure && hiddenValue };
  return jsonText(JSON.stringify([...control.view.table("login").all()].map(shown).map(encodeLogin)));
}

async function logIn({ control, request, shared }: LeaderCall): Promise<ApiResponse> {
  const body = readBody(request, "RegistryLogin");
  const requested = decodeLogin(body);
  const login = { ...requested, ...(await control.logins.credentialsOf(requested, request.closed())) };
  if (!body.flag("NoVerify")) await verifyLogin(login, shared.modules);
  await control.logins.put(request.id, login);
  return { ...done(), logFields: [{ registry: login.id }] };
}

async function logOut({ control, request }: LeaderCall): Promise<ApiResponse> {
  const id = loginId(readBody(request, "RegistryLogin").text("Registry"));
  await control.logins.remove(request.id, id);
  return { ...done(), logFields: [{ registry: id }] };
}

function encodeLogin({ id, helper, refreshMs, meta, failure }: Login): RegistryLogin {
  return {
    Registry: id,
    Helper: helper,
    Refresh: refreshMs * 1_000_000,
    UpdatedAt: timeText(meta?.updatedAt),
    Error: failure,
  };
}
