import { expect, test } from "vitest";
import { registryAuth } from "../../src/cli/commands/service/registry.js";
import { fakeWorld } from "./support/world.js";

const sentFor = async (files: Readonly<Record<string, string>>) => {
  const world = fakeWorld({
    transport: () => Promise.reject(new Error("not asked")),
    env: { DOCKER_CONFIG: "/c" },
    files,
  });
  const auth = JSON.parse(Buffer.from(await registryAuth("r.example:5000/a", world), "base64url").toString()) as object;
  return { auth, err: world.err() };
};

test("a login file that cannot be read is told, and nothing of it is shown; none at all is no login", async () => {
  expect(await sentFor({})).toEqual({ auth: {}, err: "" });
  expect(await sentFor({ "/c/config.json": '{"auths":{"r.example:5000":{"auth":"YTpzZWNyZXQ="' })).toEqual({
    auth: {},
    err: "WARNING: Error loading config file: /c/config.json is not valid JSON; no login is sent\n",
  });
});

test("the registry's own credential helper comes before the general store", async () => {
  const config = JSON.stringify({ credsStore: "general", credHelpers: { "r.example": "own" } });
  const world = {
    ...fakeWorld({
      transport: () => Promise.reject(new Error("not asked")),
      env: { DOCKER_CONFIG: "/c" },
      files: { "/c/config.json": config },
    }),
    askCredentialHelper: async (helper: string) => ({ username: "<token>", secret: helper }),
  };
  const sent = async (image: string): Promise<unknown> =>
    JSON.parse(Buffer.from(await registryAuth(image, world), "base64url").toString());
  expect(await sent("r.example/a")).toEqual({ identitytoken: "own", serveraddress: "r.example" });
  expect(await sent("a")).toEqual({ identitytoken: "general", serveraddress: "https://index.docker.io/v1/" });
});
