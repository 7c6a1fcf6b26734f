// Credentials against whole managers in this process, over real TLS on their ports.

import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import { Agent, createServer as createTlsServer, request } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type ConnectionOptions, connect } from "node:tls";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { readAccessVariable } from "../../../src/cli/access.ts";
import { createSecretFile, exists, openFile, writeSecretFile } from "../../../src/cli/host/files.ts";
import { httpTransport } from "../../../src/cli/host/transport.ts";
import { runCli } from "../../../src/cli/index.ts";
import { splitAddress } from "../../../src/daemon/connection/address.ts";
import { accessPki } from "../../../src/manager/ca/host/index.ts";
import { adminRights } from "../../../src/model/index.ts";
import { leaveMembers } from "../../../src/rpc/index.ts";
import { fakeIo } from "../../cli/support/io.ts";
import { LocalNodes, type TestNode } from "../../support/local-nodes.ts";

let nodes: LocalNodes;
let first: TestNode;

beforeEach(async () => {
  nodes = new LocalNodes();
  first = await nodes.start();
  await first.init();
});
afterEach(() => nodes.close());

/** Runs a command at a node's socket, or with a value of SKEP_ACCESS. */
async function skep(at: TestNode | string, line: string, more: Readonly<Record<string, string>> = {}) {
  const env = typeof at === "string" ? { SKEP_ACCESS: at, ...more } : { SKEP_HOST: `unix://${at.directory}/api.sock` };
  const io = fakeIo({ env: { ...env, SKEP_ALLOW_ENGINE: "" }, transport: httpTransport(), nowMs: Date.now() });
  const exit = await runCli(line.split(" "), { ...io, exists, openFile, createSecretFile, writeSecretFile });
  return { exit, out: io.out(), err: io.err() };
}

async function credential(line: string, at = first) {
  const { exit, out, err } = await skep(at, `access create --env ${line}`);
  expect(exit, err).toBe(0);
  const { texts } = readAccessVariable(out);
  // A follower accepts no client before it has applied the authority.
  await expect
    .poll(() => nodes.all.every((each) => viewOf(each)?.cluster?.accessCa?.certificate === texts.ca))
    .toBe(true);
  return { variable: out, ...texts };
}

type Tls = Pick<ConnectionOptions, "ca" | "cert" | "key" | "servername" | "rejectUnauthorized"> & { agent?: Agent };

async function open(at: TestNode, tls: Tls, path: string, headers = {}): Promise<IncomingMessage> {
  const sent = request({ ...splitAddress(at.addr), path, headers, agent: false, ...tls }).end();
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return response;
}

async function get(at: TestNode, tls: Tls, path = "/services", headers = {}): Promise<string> {
  const response = await open(at, tls, path, headers);
  return `${response.statusCode} ${(await text(response)).trim()}`;
}

const swarmEvents = `/events?filters=${encodeURIComponent(JSON.stringify({ scope: ["swarm"] }))}`;
const ended = (stream: IncomingMessage) => new Promise((resolve) => stream.on("error", resolve).resume());
const viewOf = ({ node }: TestNode) => node.localControl()?.view;

const newKey = (namedCurve = "P-256") =>
  generateKeyPairSync("ec", {
    namedCurve,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });

/** The two followers. */
async function threeManagers(): Promise<[TestNode, TestNode]> {
  const second = await nodes.start();
  const third = await nodes.start();
  await second.join(first, "manager");
  await third.join(first, "manager");
  return [second, third];
}

describe("access create", () => {
  test("writes a file that only its owner reads, and the swarm keeps no key or certificate", async () => {
    const file = join(first.directory, "ci.dockercontext");
    const made = await skep(first, `access create --role deployer --stack shop --expires 30d -o ${file} ci`);
    expect(made.out).toContain(`docker context import ci ${file}`);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    const variable = readFileSync(file).toString("base64");
    expect((await skep(variable, "access whoami")).out).toMatch(/credential +ci +deployer +shop +20/);
    expect((await skep(first, "access ls")).out).toMatch(/ ci +deployer +shop +.* ago +in 4 weeks\n/);
    const stored = JSON.stringify(
      (["credential", "request"] as const).map((t) => [...(viewOf(first)?.table(t).all() ?? [])]),
    );
    expect(stored).toContain('"name":"ci"');
    expect(stored).not.toContain("BEGIN");
  });

  test("replaces no file, and keeps no credential whose file cannot be written", async () => {
    const file = join(first.directory, "taken");
    writeFileSync(file, "mine");
    expect((await skep(first, `access create --role admin -o ${file} a`)).err).toContain("already exists");
    await expect(createSecretFile(file, Buffer.from("other"))).rejects.toThrow("EEXIST");
    expect(readFileSync(file, "utf8")).toBe("mine");
    expect((await skep(first, `access create --role admin -o ${file}.d/x a`)).err).toContain(
      "the new credential was revoked",
    );
    expect((await skep(first, "access ls -q")).out).toBe("");
  });

  test("refuses bad input with a sentence, and stores nothing", async () => {
    await credential("--role viewer taken");
    for (const [line, sentence] of [
      ["a", "--role is required"],
      ["--role root a", "Role must be viewer, deployer or admin"],
      ["--role viewer Taken", "credential taken already exists"],
      ["--role viewer a/b", "Name must start with"],
      ["--role admin --stack shop a", "neither stacks nor grants"],
      ["--role deployer --grant logs a", "only a viewer needs the grant logs"],
      ["--role deployer --stack= a", '"" is neither a stack name'],
      ["--role deployer --grant everything a", 'invalid grant "everything"'],
      ["--role viewer --expires 0 a", "must be between 1s and 3650d"],
      ["--role viewer --expires -1h a", "must be between 1s and 3650d"],
      ["--role viewer --expires 3651d a", "must be between 1s and 3650d"],
      ["--role viewer --address *.example.org a", "is not a host name"],
      ["--role viewer --address tcp://m1 a", "must have the form HOST or HOST:PORT"],
    ] as const)
      expect((await skep(first, `access create --env ${line}`)).err, line).toContain(sentence);
    expect(viewOf(first)?.table("credential").size).toBe(1);
  });

  test("works at a new address in SKEP_ACCESS_HOST, where it accepts only a manager of its swarm", async () => {
    const { variable, ca, cert, key } = await credential("--role viewer --address 127.0.0.1:1 skep-manager");
    const whoami = (host: string) => skep(variable, "access whoami", { SKEP_ACCESS_HOST: host });
    expect((await whoami("")).err).toContain("set SKEP_ACCESS_HOST=tcp://ADDRESS");
    // The manager's certificate lacks this spelling of its address, as it lacks a public address behind NAT.
    const { port } = splitAddress(first.addr);
    expect(await whoami(`tcp://[::ffff:127.0.0.1]:${port}`)).toMatchObject({ exit: 0, err: "" });

    const other = await nodes.start();
    await other.init();
    const own = await skep(other, "access create --env --role admin ci");
    const requests: unknown[] = [];
    const client = createTlsServer({ ca, cert, key }, ({ url }, response) => response.end(String(requests.push(url))));
    await once(client.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void client.close());
    for (const address of [other.addr, `127.0.0.1:${(client.address() as AddressInfo).port}`])
      expect((await whoami(`tcp://${address}`)).exit).toBe(1);
    expect(requests).toEqual([]);
    // A variable that names another daemon leaves a working credential as it was.
    const elsewhere = { SKEP_ACCESS_HOST: `tcp://${first.addr}` };
    expect((await skep(own.out, "access create --env --role viewer b", elsewhere)).exit).toBe(0);
    expect([first, other].map((each) => viewOf(each)?.table("credential").size)).toEqual([1, 2]);
  });

  test("ignores SKEP_HOST, which may name a restored copy of its swarm", async () => {
    const { variable } = await credential("--role viewer --address 127.0.0.1:1 ana");
    const { exit, err } = await skep(variable, "access whoami", { SKEP_HOST: `tcp://${first.addr}` });
    expect([exit, err]).toEqual([1, expect.not.stringContaining(first.addr)]);
  });

  test("bounds the addresses of all credentials", async () => {
    const addresses = (name: string) => Array.from({ length: 16 }, (_, at) => `--address ${name}${at}`).join(" ");
    for (const name of ["a", "b"]) await credential(`--role viewer ${addresses(name)} ${name}`);
    expect((await skep(first, "access create --env --role viewer --address c c")).err).toContain(
      "can list at most 32 addresses",
    );
    await credential("--role viewer --address a1 c");
  });

  test("gives a repeated request the same credential, and refuses keys that it does not accept", async () => {
    const { credentials } = first.node.control() ?? expect.unreachable();
    const wish = { name: "ci", rights: adminRights, validMs: 60_000, serverNames: [], ...newKey() };
    const made = await credentials.create("request", wish);
    expect((await credentials.create("request", wish)).credential.id).toBe(made.credential.id);
    for (const publicKey of ["", wish.privateKey, newKey("P-384").publicKey, wish.publicKey.replace("MF", "AA")])
      await expect(credentials.create("other", { ...wish, name: "b", publicKey })).rejects.toThrow("PublicKey must be");
  });

  test("warns of a grant that equals root", async () => {
    const { err } = await skep(first, "access create --env --role deployer --grant privileged --grant port=80 ci");
    expect(err).toContain("WARNING: ci can gain root access to the nodes through these grants: privileged\n");
  });

  test("needs the role admin, as do ls and revoke", async () => {
    const { variable } = await credential("--role deployer ci");
    for (const line of ["access create --env --role admin b", "access ls", "access revoke ci"])
      expect((await skep(variable, line)).err).toContain("needs the role admin");
  });

  test("puts the manager's host name and the given addresses into its certificate", async () => {
    const ci = await credential("--role viewer --address swarm.example.org --address [fd00::1]:443 ci");
    const { port } = splitAddress(first.addr);
    expect(readAccessVariable(ci.variable).hosts).toEqual([`tcp://swarm.example.org:${port}`, "tcp://[fd00::1]:443"]);
    for (const servername of ["swarm.example.org", first.directory.slice(-6)])
      expect(await get(first, { ...ci, servername })).toBe("200 []");
    await expect(get(first, { ...ci, servername: "other.example.org" })).rejects.toThrow("altnames");
  });
});

describe("the managers' port", () => {
  test("speaks no HTTP before the first credential", async () => {
    await expect(get(first, { rejectUnauthorized: false })).rejects.toThrow();
  });

  test("refuses a missing certificate, a node's, and another key under a credential's id", async () => {
    const { ca } = await credential("--role admin ci");
    const { certificate: cert, key } = first.node.member?.identity.current ?? {};
    const [{ id = "" } = {}] = viewOf(first)?.table("credential").all() ?? [];
    const other = newKey();
    const subject = { id, name: "ci", nowMs: Date.now(), expiresAtMs: Date.now() + 3_600_000 };
    const authority = viewOf(first)?.cluster?.accessCa ?? expect.unreachable();
    const signed = await accessPki.issue(authority, other.publicKey, subject);
    expect(cert).toContain("BEGIN");
    for (const tls of [{}, { cert, key }, { cert: signed, key: other.privateKey }])
      expect(await get(first, { ca, ...tls })).toMatch(/^401 .*requires a credential for this swarm/);
  });

  test("takes no credential for a node's certificate", async () => {
    const { cert, key } = await credential("--role admin ci");
    const own = first.node.member?.identity.current ?? expect.unreachable();
    const leaving = leaveMembers(first.addr, { ...own, certificate: cert, key }, AbortSignal.timeout(30_000));
    await expect(leaving).rejects.toThrow(/certificate/);
  });

  test("ends the connections of an address that keeps failing before their handshake, and recovers", async () => {
    const ci = await credential("--role viewer ci");
    const attempts = () => Promise.allSettled(Array.from({ length: 15 }, () => get(first, { ca: ci.ca })));
    await expect.poll(async () => (await attempts()).some(({ status }) => status === "rejected")).toBe(true);
    await expect.poll(() => get(first, ci)).toBe("200 []");
  });

  test("carries an admin's upgraded connection past the end of its input, until the revocation", async () => {
    const engine = createServer().on("upgrade", (_, socket) => {
      socket
        .on("error", () => {})
        .on("end", () => socket.write("after the end"))
        .resume();
      onTestFinished(() => void socket.destroy());
    });
    await once(engine.listen(join(first.directory, "engine.sock")), "listening");
    onTestFinished(() => void engine.close());
    const socket = connect({ ...splitAddress(first.addr), ...(await credential("--role admin root")) });
    socket.end("POST /containers/c/attach HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n");
    expect(String(await once(socket, "data"))).toBe("after the end");
    const closed = once(socket, "close");
    await skep(first, "access revoke root");
    await closed;
  });
});

describe("access update", () => {
  const create =
    "service create -d --no-resolve-image --replicas 0 --label com.docker.stack.namespace=shop --network host --name";

  test("changes the rights at once, ends streams only after a loss, and is audited", async () => {
    const [second] = await threeManagers();
    const ci = await credential("--role deployer --stack shop ci", second);
    const events = await open(second, ci, swarmEvents);
    const end = ended(events);
    expect((await skep(ci.variable, `${create} shop_a a`)).err).toContain("needs the grant host-network");
    expect(await skep(first, "access update --grant-add host-network --stack-add blog ci")).toEqual({
      exit: 0,
      out: "ci\n",
      err: "WARNING: ci can gain root access to the nodes through these grants: host-network\n",
    });
    expect(await skep(ci.variable, `${create} shop_a a`)).toMatchObject({ exit: 0 });
    expect(events.destroyed).toBe(false);
    await skep(first, "access update --grant-rm host-network --stack-rm blog ci");
    await end;
    expect((await skep(ci.variable, `${create} shop_b a`)).err).toContain("needs the grant host-network");
    const trail = (await skep(first, "audit")).out;
    expect(trail).toMatch(/update +credential +ci +ok +added grant host-network, added stack blog\n/);
    expect(trail).toMatch(/update +credential +ci +ok +removed grant host-network, removed stack blog\n/);
  });

  test("refuses bad input and a deployer, and changes nothing", async () => {
    const ci = await credential("--role deployer --stack shop --grant bind=/srv ci");
    await credential("--role viewer ana");
    const before = (await skep(first, "access ls --format {{.Stacks}}{{.Grants}}")).out;
    for (const [line, text] of [
      ["ci", "one of --expires"],
      ["--grant-add root ci", 'invalid grant "root"'],
      ["--grant-add bind=/srv/www ci", "could replace this path with a symlink"],
      ["--grant-rm bind=/srv:ro ci", "it has bind=/srv"],
      ["--grant-rm bind=/srv --grant-add bind=/srv ci", "both added and removed"],
      ["--stack-rm shop ci", "would have access to all stacks"],
      ["--grant-add gpus ana", "only a deployer"],
      ["--grant-add gpus nobody", "credential nobody not found"],
    ] as const)
      expect(await skep(first, `access update ${line}`)).toMatchObject({ exit: 1, err: expect.stringContaining(text) });
    expect((await skep(ci.variable, "access update --grant-add gpus ci")).err).toContain("needs the role admin");
    expect((await skep(first, "access ls --format {{.Stacks}}{{.Grants}}")).out).toBe(before);
  });
});

describe("a revocation", () => {
  test("ends streams and idle connections at a follower, and leaves other credentials alone", async () => {
    const [second] = await threeManagers();
    const ci = await credential("--role viewer ci", second);
    const other = await credential("--role viewer other");
    expect(readAccessVariable(ci.variable).hosts[0]).toBe(`tcp://${second.addr}`);
    const agent = new Agent({ keepAlive: true });
    expect(await get(second, { ...ci, agent })).toBe("200 []");
    expect(Object.keys(agent.freeSockets)).toHaveLength(1);
    const events = await open(second, ci, swarmEvents);
    const kept = await open(second, other, swarmEvents);
    expect(events.statusCode).toBe(200);
    const end = ended(events);
    void ended(kept);
    expect((await skep(first, "access revoke ci")).out).toBe("ci\n");
    await end;
    await expect.poll(() => Object.keys(agent.freeSockets)).toEqual([]);
    expect(await get(second, ci)).toMatch(/^401 .*was revoked/);
    expect((await skep(ci.variable, "service ls")).err).toContain("this credential was revoked");
    expect(kept.destroyed).toBe(false);
  });

  test("holds during an election, which only delays a valid credential", async () => {
    const [second, third] = await threeManagers();
    const ci = await credential("--role viewer ci");
    const other = await credential("--role viewer other");
    await skep(first, "access revoke ci");
    const stopped = first.stop();
    const answers = await Promise.all([second, third].flatMap((at) => [get(at, ci), get(at, other)]));
    expect(answers.map((each) => each.slice(0, 3))).toEqual(["401", "200", "401", "200"]);
    await stopped;
    // The first host in the credential is the stopped one.
    expect(await skep(other.variable, "node ls -q")).toMatchObject({ exit: 0, err: "" });
  });

  test("of one's own credential is answered, and a new credential of that name revives nothing", async () => {
    await credential("--role viewer other");
    const root = await credential("--role admin root");
    expect(await skep(root.variable, "access revoke root")).toMatchObject({ exit: 0, out: "root\n" });
    await credential("--role admin root");
    expect(await get(first, root)).toMatch(/^401 .*was revoked/);
  });

  test("of all credentials makes the next one bring a new authority", async () => {
    const before = await credential("--role viewer a");
    await skep(first, "access revoke a");
    const after = await credential("--role viewer a");
    expect(after.ca).not.toBe(before.ca);
    expect(await get(first, after)).toBe("200 []");
  });

  test("outlasts a restore from a file, which suspends all credentials and changes the join tokens", async () => {
    const ci = await credential("--role viewer ci");
    const ana = await credential("--role admin ana");
    const file = join(first.directory, "backup");
    await skep(first, `system backup ${file}`);
    await skep(first, "access revoke ci");
    const next = await nodes.start();
    const { err } = await skep(next, `system restore --advertise-addr ${next.addr} --listen-addr ${next.addr} ${file}`);
    expect(err).toMatch(/are suspended.*: ana, ci\n.*skep access update --resume NAME/);
    for (const each of [ci, ana]) expect(await get(next, each)).toMatch(/^401 .*suspended/);
    expect((await skep(next, "access ls --format {{.Expires}}")).out).toBe("suspended\nsuspended\n");
    expect(await skep(next, "access update --resume ana")).toMatchObject({ exit: 0, out: "ana\n" });
    expect([await get(next, ana), await get(next, ci)]).toEqual(["200 []", expect.stringMatching(/^401 .*suspended/)]);
    const stranger = await nodes.start();
    for (const role of ["worker", "manager"] as const)
      await expect(stranger.join(first, role, { remoteAddrs: [next.addr] })).rejects.toThrow(/valid join token/);
    await stranger.join(next, "worker");
  });
});

test("the audit trail tells a credential's life, and each attempt at the port", async () => {
  const ci = await credential("--role deployer --stack shop --grant port=80 ci");
  await skep(ci.variable, "node rm h9");
  await skep(first, "access revoke ci");
  await get(first, ci);
  await get(first, { ca: ci.ca });
  const format = "{{.User}}|{{.Address}}|{{.Action}}|{{.Name}}|{{.Result}}|{{.Details}}";
  await expect
    .poll(async () => (await skep(first, `audit --format ${format}`)).out.split("\n"))
    .toEqual([
      "local||create|ci|ok|role deployer, stacks shop, grants port=80",
      "ci|127.0.0.1|remove|h9|refused|needs the role admin",
      "local||revoke|ci|ok|",
      "ci|127.0.0.1|connect||refused|revoked credential",
      "anonymous|127.0.0.1|connect||refused|unknown certificate",
      "",
    ]);
});

test("a follower's client cannot choose another identity through headers", async () => {
  const [second] = await threeManagers();
  const ci = await credential("--role viewer ci");
  const headers = { "Skep-Asked-By": "a local socket", "Skep-Credential": "" };
  expect(await get(second, ci, "/skep/v1/access", headers)).toMatch(/^403 /);
});

test("a follower shows a limited viewer only its stack, and neither the metrics nor another identity's view", async () => {
  const [second] = await threeManagers();
  const client = await credential("--role viewer --stack shop client");
  // A new manager keeps events from its first request on.
  await get(second, client);
  for (const stack of ["shop", "blog"]) {
    const label = `--label com.docker.stack.namespace=${stack}`;
    await skep(first, `network create -d overlay ${label} ${stack}_net`);
    await skep(first, `service create -d --no-resolve-image --replicas 0 ${label} --name ${stack}_web a`);
  }
  await expect.poll(() => viewOf(second)?.table("service").size).toBe(2);
  const past = `${swarmEvents}&since=1&until=${Math.ceil(Date.now() / 1000)}`;
  for (const path of ["/services", "/networks", "/skep/v1/journal", past]) {
    const answer = await get(second, client, path, { "Skep-Credential": "" });
    expect([path, answer.includes("shop_"), answer.includes("blog")]).toEqual([path, true, false]);
  }
  expect(await get(second, client, "/metrics")).toMatch(/^403 /);
});

test("expiry ends a stream and is refused at a follower, and the name is free again", async () => {
  const [second] = await threeManagers();
  await get(second, await credential("--role viewer other"));
  const ci = await credential("--role viewer --expires 4s ci");
  const events = await open(second, ci, swarmEvents);
  expect(events.statusCode).toBe(200);
  await ended(events);
  expect(await get(second, ci)).toMatch(/^401 .*has expired/);
  expect((await skep(first, "access ls")).out).toMatch(/ ci .* expired\n/);
  expect(await get(second, await credential("--role viewer ci"))).toBe("200 []");
});

test("a manager without a majority ends the connections of credentials, while its socket still answers", async () => {
  const [second, third] = await threeManagers();
  const ci = await credential("--role viewer ci");
  const idle = connect({ ...splitAddress(second.addr), ...ci }).resume();
  expect(await get(second, ci, "/skep/v1/access/whoami")).toMatch(/^200 /);
  await Promise.all([once(idle, "close"), third.stop().then(() => first.stop())]);
  expect(await get(second, ci, "/skep/v1/access/whoami")).toMatch(/^503 .*cannot reach a leader/);
  expect((await skep(second, "node ls -q")).exit).toBe(0);
});

test("a rotation of the swarm's root leaves credentials valid", async () => {
  const ci = await credential("--role viewer ci");
  const rootOf = () => viewOf(first)?.cluster?.rootCa;
  const before = rootOf()?.certificate;
  expect((await skep(first, "swarm ca --rotate --detach")).exit).toBe(0);
  await expect.poll(() => rootOf()?.rotation === undefined && rootOf()?.certificate !== before).toBe(true);
  expect(await get(first, ci)).toBe("200 []");
});
