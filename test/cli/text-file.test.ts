// Files in the forms of Windows editors and shells, for every option of the command line that reads one.
import { describe, expect, it } from "vitest";
import { runCli } from "../../src/cli/index.ts";
import { textFileBytesMax } from "../../src/cli/text-file.ts";
import { answer, daemon, fakeIo } from "./support/io.ts";

const utf16 = (text: string) => Buffer.from(`\uFEFF${text}`, "utf16le");

async function bodyOf(argv: readonly string[], given: { files?: Record<string, string | Uint8Array>; stdin?: Buffer }) {
  const bodies: unknown[] = [];
  const auths: (string | undefined)[] = [];
  const io = fakeIo({
    ...given,
    transport: daemon(({ method, body, headers }, path) => {
      if (method === "POST") {
        bodies.push(body === undefined ? undefined : JSON.parse(body));
        auths.push(headers["X-Registry-Auth"]);
      }
      if (path.startsWith("/info")) return answer(200, { Swarm: { LocalNodeState: "locked" } });
      if (path === "/swarm") return answer(200, swarm);
      return answer(200, { ID: "id" });
    }),
  });
  const exit = await runCli(argv, io);
  return { exit, err: io.err(), body: bodies.at(-1), auth: auths.at(-1) };
}

const swarm = {
  Version: { Index: 1 },
  Spec: { Orchestration: {}, Raft: {}, Dispatcher: {}, CAConfig: {}, EncryptionConfig: {} },
  TLSInfo: { TrustRoot: "root" },
};

const create = ["service", "create", "-d", "--no-resolve-image"];

describe("a text file in UTF-16 is decoded", () => {
  it("--env-file", async () => {
    const { body } = await bodyOf([...create, "--env-file", "x.env", "img"], {
      files: { "x.env": utf16("A=1\r\n# Kommentar\r\n\tNAME=Zoë") },
    });
    expect(body).toMatchObject({ TaskTemplate: { ContainerSpec: { Env: ["A=1", "NAME=Zoë"] } } });
  });

  it("the logins of docker", async () => {
    const files = { "/nonexistent/.docker/config.json": utf16('{"auths":{"r.io":{"auth":"dTpw"}}}') };
    const { auth = "" } = await bodyOf([...create, "--with-registry-auth", "r.io/img"], { files });
    expect(JSON.parse(Buffer.from(auth, "base64url").toString())).toMatchObject({ username: "u", password: "p" });
  });

  it("swarm ca --ca-cert, --ca-key and --external-ca", async () => {
    const files = { "a.pem": utf16("cert\r\n"), "k.pem": utf16("key\n"), "e.pem": utf16("external") };
    const external = "protocol=cfssl,url=https://ca,cacert=e.pem";
    const argv = ["--ca-cert", "a.pem", "--ca-key", "k.pem", "--external-ca", external];
    const { body } = await bodyOf(["swarm", "ca", "--rotate", "-d", ...argv], { files });
    expect(body).toMatchObject({
      CAConfig: { SigningCACert: "cert\r\n", SigningCAKey: "key\n", ExternalCAs: [{ CACert: "external" }] },
    });
  });

  it("an unlock key on standard input", async () => {
    const { body } = await bodyOf(["swarm", "unlock"], { stdin: utf16("SWMKEY-1-x\r\n") });
    expect(body).toEqual({ UnlockKey: "SWMKEY-1-x" });
  });
});

describe("a byte of an old code page does no harm where nothing reads it", () => {
  it("in a comment of --env-file", async () => {
    const files = { "x.env": Buffer.concat([Buffer.from("# Grüße\n", "latin1"), Buffer.from("NAME=Zoë")]) };
    const { body } = await bodyOf([...create, "--env-file", "x.env", "img"], { files });
    expect(body).toMatchObject({ TaskTemplate: { ContainerSpec: { Env: ["NAME=Zoë"] } } });
  });

  it("beside the logins of docker", async () => {
    const config = Buffer.from('{"auths":{"r.io":{"auth":"dTpw","email":"zoë@r.io"}}}', "latin1");
    const files = { "/nonexistent/.docker/config.json": config };
    const { auth = "" } = await bodyOf([...create, "--with-registry-auth", "r.io/img"], { files });
    expect(JSON.parse(Buffer.from(auth, "base64url").toString())).toMatchObject({ username: "u", password: "p" });
  });

  it("in a comment of a seccomp profile", async () => {
    const files = { "p.json": Buffer.from('{"defaultAction":"SCMP_ACT_ALLOW","comment":"für alle"}', "latin1") };
    const answered = await bodyOf([...create, "--security-opt", "seccomp=p.json", "img"], { files });
    expect(answered).toMatchObject({ exit: 0, err: "" });
  });
});

describe("an error for an unreadable file names the file", () => {
  it.each([
    [
      "an old code page",
      Buffer.from("A=1\nB=é", "latin1"),
      "x.env: line 2 is not valid UTF-8: save the file as UTF-8\n",
    ],
    ["a file without an end", new Uint8Array(textFileBytesMax + 1), `x.env: longer than ${textFileBytesMax} bytes\n`],
  ])("%s", async (_, bytes, err) => {
    const answered = await bodyOf([...create, "--env-file", "x.env", "img"], { files: { "x.env": bytes } });
    expect(answered).toMatchObject({ exit: 1, err, body: undefined });
  });
});

it.each([
  ["PASSWORD: hunter2", "variable 'PASSWORD: …' contains whitespaces (line 2)"],
  ["PASSWORD hunter2==", "variable 'PASSWORD …' contains whitespaces (line 2)"],
  ["PASSWORD:hunter 2", "variable 'PASSWORD:…' contains whitespaces (line 2)"],
  ["PASSWORD = hunter2", "variable 'PASSWORD ' contains whitespaces (line 2)"],
  ["export PASSWORD=hunter2", "variable 'export PASSWORD' contains whitespaces (line 2)"],
  ["=hunter2", "no variable name on line '=…' (line 2)"],
])("the error for the line %j of --env-file quotes no value", async (line, fault) => {
  const answered = await bodyOf([...create, "--env-file", "x.env", "img"], { files: { "x.env": `A=1\n${line}\n` } });
  expect(answered).toMatchObject({ exit: 1, err: `invalid env file (x.env): ${fault}\n` });
});
