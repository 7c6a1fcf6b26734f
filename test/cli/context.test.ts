import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import { chooseClient } from "../../src/cli/context.ts";
import { answer, fakeIo } from "./support/io.ts";

const idOf = (name: string) => createHash("sha256").update(name).digest("hex");
const context = (name: string, Host: string, SkipTLSVerify = false) => ({
  [`/d/contexts/meta/${idOf(name)}/meta.json`]: JSON.stringify({
    Name: name,
    Endpoints: { docker: { Host, SkipTLSVerify } },
  }),
});
const current = (name: string) => ({ "/d/config.json": JSON.stringify({ currentContext: name }) });
const local = "/run/skep/skep.sock";
const daemonHere = { [local]: "" };

function ioWith(env: Record<string, string>, files: Record<string, string>) {
  return fakeIo({
    env: { DOCKER_CONFIG: "/d", ...env },
    isTerminal: true,
    files: {
      ...context("a", "ssh://a"),
      ...context("b", "ssh://b"),
      ...context("rootless", "unix:///rootless"),
      ...context("second", "unix:///second"),
      ...files,
    },
    transport: async (address) =>
      answer(200, undefined, "path" in address && address.path === "/second" ? { "skep-version": "1" } : {}),
  });
}

describe("Docker's contexts", () => {
  it.each([
    ["--context comes before the variables", { context: "a" }, { SKEP_HOST: "ssh://x", DOCKER_CONTEXT: "b" }, {}, "a"],
    ["-H comes before DOCKER_CONTEXT", { host: ["ssh://x"] }, { DOCKER_CONTEXT: "b" }, {}, "x"],
    ["DOCKER_HOST comes before DOCKER_CONTEXT", {}, { DOCKER_HOST: "ssh://x", DOCKER_CONTEXT: "b" }, {}, "x"],
    ["DOCKER_CONTEXT comes before the current context", {}, { DOCKER_CONTEXT: "b" }, current("a"), "b"],
    ["DOCKER_CONTEXT comes before this host's daemon", {}, { DOCKER_CONTEXT: "b" }, daemonHere, "b"],
    ["DOCKER_CONTEXT may name a second Skep of this host", {}, { DOCKER_CONTEXT: "second" }, daemonHere, "/second"],
    ["a second engine does not hide this host's daemon", {}, { DOCKER_CONTEXT: "rootless" }, daemonHere, local],
    ["a laptop uses the current context", {}, {}, current("a"), "a"],
    ["a host with a daemon ignores the current context", {}, {}, { ...current("a"), ...daemonHere }, local],
    ["a host with a daemon ignores a removed context", {}, {}, { ...current("gone"), ...daemonHere }, local],
    ["the default context is this host's daemon", { context: "default" }, {}, current("a"), local],
    ["a damaged config.json counts as empty", {}, {}, { "/d/config.json": "{" }, local],
    ["config.json may have a byte order mark", {}, {}, { "/d/config.json": '\ufeff{"currentContext":"a"}' }, "a"],
  ])("%s", async (_, flags, env, files, chosen) => {
    const { address } = await chooseClient(flags, ioWith(env, files));
    expect(address).toMatchObject(
      chosen.startsWith("/") ? { kind: "unix", path: chosen } : { target: { host: chosen } },
    );
  });

  it("says on a terminal that it ignores a context of another host", async () => {
    const io = ioWith({}, { ...current("a"), ...daemonHere });
    await chooseClient({}, io);
    expect(io.err()).toBe("Using this host's daemon. For Docker's current context, add --context a.\n");
  });

  it.each([
    ['{"currentContext": "a",}', "/d/config.json is not valid JSON"],
    ["{\0}\0", "/d/config.json: line 1 has a NUL character: if the file is text, save it as UTF-8"],
  ])("warns that it cannot read the current context from %j", async (text, why) => {
    const io = ioWith({}, { "/d/config.json": text });
    await chooseClient({}, io);
    expect(io.err()).toBe(`WARNING: Error loading config file: ${why}; its current context is ignored\n`);
  });

  it.each([{}, { "/d/config.json": "\n" }, { "/d/config.json": "{", ...daemonHere }])(
    "does not warn if config.json cannot change the choice: %j",
    async (files) => {
      const io = ioWith({}, files);
      await chooseClient({}, io);
      expect(io.err()).toBe("");
    },
  );

  it("needs the current context only when the daemon is called", async () => {
    const client = await chooseClient({}, ioWith({}, current("gone")));
    await expect(client.get("/nodes")).rejects.toThrow(/^context "gone": context not found/);
  });

  it("takes the context's TLS files", async () => {
    const ca = `/d/contexts/tls/${idOf("t")}/docker/ca.pem`;
    const addressWith = async (files: Record<string, string>) =>
      (await chooseClient({ context: "t" }, ioWith({}, files))).address;
    expect(await addressWith({ ...context("t", "tcp://h:1"), [ca]: "" })).toMatchObject({ tls: { verify: true, ca } });
    expect(await addressWith(context("t", "tcp://h:1", true))).toMatchObject({ tls: { verify: false } });
    expect(await addressWith(context("t", "tcp://h:1"))).not.toHaveProperty("tls");
  });

  it.each([
    [{ context: "a", host: ["ssh://x"] }, {}, "cannot specify both --host and --context"],
    [{ context: "gone" }, {}, 'context "gone": context not found'],
    [{ context: "a" }, { [`/d/contexts/meta/${idOf("a")}/meta.json`]: "[]" }, "does not define a Docker endpoint"],
    [{ context: "a" }, { [`/d/contexts/meta/${idOf("a")}/meta.json`]: '{"Name": "a",}' }, "is not valid JSON"],
  ])("refuses %j", async (flags, files, text) => {
    await expect(chooseClient(flags, ioWith({}, files))).rejects.toThrow(text);
  });
});
