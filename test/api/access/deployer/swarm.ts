// A swarm in memory with two stacks, and callers with credentials.

import { expect, onTestFinished } from "vitest";
import { Api } from "../../../../src/api/index.ts";
import type { EngineRequest } from "../../../../src/api/modules.ts";
import { systemRandom } from "../../../../src/base/host/index.ts";
import { newId, SwarmError, silentLog, silentMetrics, singleChunk, wallTime } from "../../../../src/base/index.ts";
import { AccessRole, Credential, type Rights } from "../../../../src/gen/skep/v1/access.ts";
import { VolumeCopy } from "../../../../src/gen/skep/v1/copies.ts";
import { createInsight } from "../../../../src/manager/insight/index.ts";
import { type NodeCopies, stackLabel } from "../../../../src/model/index.ts";
import { FakeNode, fastClock, swarmOfTwo, workerId } from "../../fixture.ts";

export interface Answer {
  readonly status: number;
  readonly message: string;
  readonly json: Readonly<Record<string, unknown>>;
}

export type Client = (request: string, body?: unknown) => Promise<Answer>;

export const inStack = (stack: string) => ({ [stackLabel]: stack });
export const refused = (text: string) => ({ status: 403, message: expect.stringContaining(text) });
export const missing = { status: 404, message: expect.stringContaining("not found") };
export const accepted = { message: "" };

/** The stack is the part of the name before its last underscore. */
export function service(Name: string, container: object = {}, task: object = {}, rest: object = {}) {
  const Labels = Name.includes("_") ? inStack(Name.slice(0, Name.lastIndexOf("_"))) : {};
  return { Name, Labels, TaskTemplate: { ContainerSpec: { Image: "a", ...container }, ...task }, ...rest };
}

export const volume = (Source: string, VolumeOptions?: object) => ({
  Mounts: [{ Type: "volume", Source, Target: "/data", VolumeOptions }],
});

export const privileged = { HostAccess: { Privileged: true } };

export async function twoStacks() {
  const over = new AbortController();
  onTestFinished(() => over.abort(new Error("the test is over")));
  const { store, writer, control } = await swarmOfTwo(over.signal);
  const worker = {
    copies: [] as VolumeCopy[],
    unanswered: undefined as NodeCopies["unanswered"],
    onList: async () => {},
  };
  const node = new FakeNode();
  node.ownControl = control;
  node.parts.volumes = {
    async list({ names }) {
      await worker.onList();
      const row = store.table("node").get(workerId);
      const copies = worker.copies.filter(({ name }) => names?.includes(name) ?? true);
      if (row === undefined) return [];
      return [worker.unanswered ? { node: row, unanswered: worker.unanswered } : { node: row, copies }];
    },
    remove: async (_, removed) => ({ removed, errors: [] }),
    prune: async () => [],
  };
  const engineChanges: string[] = [];
  /** The engine's answers, by the path without its version. */
  const engine: { answer?: (path: string, request: EngineRequest) => readonly [number, unknown] | undefined } = {};
  const api = new Api(
    { version: "0.1.0" },
    {
      node,
      engine: {
        address: "none",
        async fetch(request) {
          const { method, path } = request;
          const [status, json] = engine.answer?.(path.replace(/^\/v[\d.]+/, ""), request) ?? [];
          if (status) return { status, headers: {}, body: singleChunk(Buffer.from(JSON.stringify(json))) };
          if (method !== "GET" && method !== "HEAD") engineChanges.push(`${method} ${path}`);
          throw new SwarmError("Unavailable", "no engine in this test");
        },
      },
      clock: fastClock,
      log: silentLog,
      metrics: silentMetrics,
      interfaces: () => [],
      status: () => Promise.reject(new SwarmError("Unavailable", "not in this test")),
      newId: () => newId(systemRandom),
      insight: async () => createInsight(async () => undefined),
    },
  );
  const clientOf =
    (credentialId?: string): Client =>
    async (line, body) => {
      const [method = "", path = "", query = ""] = line.split(/[ ?]/);
      const answer = await api.handle({
        id: newId(systemRandom),
        caller:
          credentialId === undefined
            ? { kind: "local" }
            : { kind: "remote", address: "10.0.0.9", name: "carol", credentialId },
        method,
        path: `/v1.52${path}`,
        query,
        headers: { "content-type": "application/json" },
        body: Buffer.from(body === undefined ? "" : JSON.stringify(body)),
        closed: () => over.signal,
      });
      if ("passToEngine" in answer) return { status: 0, message: "passed to the engine", json: {} };
      const pieces = answer.body.kind === "bytes" ? [answer.body.bytes] : [];
      if (answer.body.kind === "pieces") pieces.push(...answer.body.pieces);
      const json = JSON.parse(Buffer.concat(pieces).toString() || "{}");
      return { status: answer.status, message: json.message ?? "", json };
    };
  const admin = clientOf();

  const deployer = (stacks: readonly string[], ...grants: readonly string[]) =>
    holderOf({ role: AccessRole.DEPLOYER, stacks, grants });

  async function holderOf(rights: Rights): Promise<Client> {
    const id = newId(systemRandom);
    const row = Credential.fromPartial({ id, name: id, rights, expiresAt: wallTime(Date.now() + 3_600_000) });
    await writer.update((tx) => tx.put("credential", row));
    return clientOf(id);
  }

  /** Returns the id of the new object. */
  async function create(kind: string, body: object, client = admin): Promise<string> {
    const answer = await client(`POST /${kind}s/create`, body);
    expect(answer).toMatchObject(accepted);
    return String(answer.json["ID"] ?? answer.json["Id"]);
  }

  function update(client: Client, spec: { readonly Name: string }, query = ""): Promise<Answer> {
    const [row] = store.table("service").by("name", spec.Name);
    return client(`POST /services/${spec.Name}/update?version=${row?.meta?.version}${query}`, spec);
  }

  async function stack(name: string) {
    const Labels = inStack(name);
    const ids = {
      network: await create("network", { Name: `${name}_net`, Driver: "overlay", Labels }),
      secret: await create("secret", { Name: `${name}_key`, Data: btoa("key"), Labels }),
      config: await create("config", { Name: `${name}_conf`, Data: btoa("conf"), Labels }),
      service: await create("service", service(`${name}_web`)),
    };
    const uses = {
      secret: { Secrets: [{ SecretID: ids.secret, SecretName: `${name}_key`, File: { Name: "key" } }] },
      config: { Configs: [{ ConfigID: ids.config, ConfigName: `${name}_conf`, File: { Name: "conf" } }] },
    };
    return { ...ids, uses };
  }

  const shop = await stack("shop");
  const blog = await stack("blog");
  const addCopy = (copy: Partial<VolumeCopy>) =>
    worker.copies.push(VolumeCopy.fromPartial({ driver: "local", ...copy }));
  const ci = await deployer(["shop"]);
  return {
    api,
    store,
    writer,
    control,
    node,
    worker,
    engine,
    engineChanges,
    admin,
    ci,
    shop,
    blog,
    deployer,
    viewer: () => holderOf({ role: AccessRole.VIEWER, stacks: [], grants: [] }),
    create,
    update,
    addCopy,
  };
}
