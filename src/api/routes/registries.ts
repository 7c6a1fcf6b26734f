// /skep/v1/registries: the swarm's logins to registries. Docker has no such calls.

import { type RegistryLogin, timeText } from "../../docker/index.js";
import type { Login } from "../../gen/skep/v1/login.js";
import { loginId } from "../../model/index.js";
import { atLeader, type LeaderCall, type RouteSpec } from "../call.js";
import { askerOf } from "../changes.js";
import { readBody } from "../decode/body.js";
import { decodeLogin } from "../decode/login.js";
import { verifyLogin } from "../engine-logins.js";
import { type ApiResponse, done, jsonText } from "../http.js";

export const registryRoutes: readonly RouteSpec[] = [
  atLeader("GET", "/skep/v1/registries", list),
  atLeader("POST", "/skep/v1/registries/login", logIn),
  atLeader("POST", "/skep/v1/registries/logout", logOut),
];

function list({ control }: LeaderCall): ApiResponse {
  return jsonText(JSON.stringify([...control.view.table("login").all()].map(encodeLogin)));
}

async function logIn(call: LeaderCall): Promise<ApiResponse> {
  const { control, request, shared } = call;
  const body = readBody(request, "RegistryLogin");
  const asked = decodeLogin(body);
  const login = { ...asked, ...(await control.logins.credentialsOf(asked, request.closed())) };
  if (!body.flag("NoVerify")) await verifyLogin(login, shared.modules);
  await control.logins.put(request.id, login);
  shared.modules.log.info("registry login stored", { registry: login.id, ...askerOf(call) });
  return done();
}

async function logOut(call: LeaderCall): Promise<ApiResponse> {
  const { control, request, shared } = call;
  const id = loginId(readBody(request, "RegistryLogin").text("Registry"));
  await control.logins.remove(request.id, id);
  shared.modules.log.info("registry login removed", { registry: id, ...askerOf(call) });
  return done();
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
