// Each route declares its action, its object and its permission.

import { expect, test } from "vitest";
import { type Caller, decodeCaller, encodeCaller } from "../../src/api/caller.ts";
import { Router } from "../../src/api/router.ts";
import { routes } from "../../src/api/routes/index.ts";

const router = new Router(routes);

test.each(routes)("$method $path is reachable, and a viewer could not change or reveal anything with it", (route) => {
  const { method, path, action, permission } = route;
  expect(router.find(method, path.replace("{id}", "x"))?.route).toBe(route);
  if (permission === "view" || permission === "logs") expect(["read", "plan"]).toContain(action);
  if (action === "read") expect(["GET", "HEAD"]).toContain(method);
  if (["reveal", "backup", "restore", "init", "join", "leave", "unlock"].includes(action))
    // A deployer reads and restores the backups of its own stacks.
    expect(permission).toBe(path.startsWith("/skep/v1/backups/{id}/") ? "deploy" : "admin");
});

test.each([
  ["POST", "/containers/x/stop"],
  ["GET", "/containers/x/archive"],
  ["GET", "/containers/x/top"],
  ["POST", "/build"],
  ["GET", "/a/path/of/a/later/engine"],
])("%s %s passes to the engine, and needs an administrator", (method, path) => {
  expect(router.find(method, path)?.route).toMatchObject({ where: "engine", permission: "admin" });
});

test.each<Caller>([
  { kind: "remote", address: "10.0.0.9", name: "ci", credentialId: "c1", via: "n1" },
  { kind: "task", taskId: "t1", name: "proxy.1.t1", via: "n2" },
])("the caller %j reaches the leader with its id", (caller) => {
  expect(decodeCaller(encodeCaller(caller))).toEqual(caller);
});

test("an unknown path of the cluster has no route", () => {
  expect(router.find("POST", "/services/x/unknown")).toBeUndefined();
});

test.each<[Caller, string | undefined]>([
  [{ kind: "local", via: "n1" }, "a local socket"],
  [{ kind: "remote", address: "fd00::9" }, "fd00::9"],
  [{ kind: "remote", address: "10.0.0.9", name: "alice (ops)", via: "n1" }, "alice (ops) (10.0.0.9)"],
  [{ kind: "remote", address: "10.0.0.9", name: "a local socket" }, "a local socket (10.0.0.9)"],
  [{ kind: "unknown" }, undefined],
])("the caller %j travels in the headers that managers exchange", (caller, text) => {
  expect(encodeCaller(caller)).toEqual({ "skep-asked-by": text, "skep-asked-at": caller.via });
  expect(decodeCaller(encodeCaller(caller))).toEqual(caller);
});
