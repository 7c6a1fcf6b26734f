import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { systemClock as clock } from "../../../src/base/host/index.ts";
import { Node, type RootCa } from "../../../src/gen/skep/v1/objects.ts";
import { CaConfig, ClusterSpec, ExternalCa, NodeRole } from "../../../src/gen/skep/v1/specs.ts";
import { type CertificateProfile, createCluster, type KeyPair, nodeProfile } from "../../../src/manager/ca/index.ts";
import { afterStep, dueStep, withWantedRoot } from "../../../src/manager/ca/rotation.ts";
import { type CaSettings, settingsFor } from "../../../src/manager/ca/settings.ts";
import { certificatesIn, trustedRoots } from "../../../src/model/index.ts";
import { SeededRandom, VirtualClock } from "../../simulator/index.ts";
import { aCluster, memoryStore } from "../../support/memory.ts";
import { pki } from "../../support/pki.ts";
import { has, needs } from "../../support/programs.ts";
import { ecKey, opensslCertificate, serverCertificate } from "../../support/roots.ts";
import { freshSeed } from "../../support/seeds.ts";

if (has("openssl")) {
  const directory = mkdtempSync(join(tmpdir(), "skep-roots-"));
  afterAll(() => rmSync(directory, { recursive: true }));

  const modules = { clock, pki, random: new SeededRandom(1) };
  const first = opensslCertificate(directory, "first");
  const own = opensslCertificate(directory, "own", ecKey("P-384"));
  const server = serverCertificate(directory, own, "127.0.0.1");
  const given = ({ certificate, key }: KeyPair) => ({ signingCaCert: certificate, signingCaKey: key });
  const madeWith = (...flags: string[]) => given(opensslCertificate(directory, "bad", flags));
  const created = await createCluster({ ca: CaConfig.fromPartial(given(first)) }, modules);
  const start = { rootCa: created.rootCa, config: CaConfig.fromPartial({ forceRotate: 3 }) };

  async function update(asked: Partial<CaConfig>, { rootCa, config }: CaSettings = start): Promise<CaSettings> {
    const { store, writer } = memoryStore(new VirtualClock());
    await writer.update((tx) =>
      tx.put("cluster", { ...aCluster({}), level: 2, rootCa, spec: ClusterSpec.fromPartial({ ca: config }) }),
    );
    return settingsFor(store, CaConfig.fromPartial(asked), modules);
  }

  describe("a user's root", () => {
    test("is the root of a new swarm, and its key stays out of the spec", () => {
      expect(created.credentials.root).toBe(first.certificate);
      expect(created.ca).toEqual(CaConfig.fromPartial({}));
    });

    test("waits while 16 former roots are still trusted", async () => {
      const rotation = { nextCertificate: "", nextKey: "", retired: Array<string>(16).fill(server.certificate) };
      const unfinished = { ...start, rootCa: { ...start.rootCa, rotation } };
      await expect(update(given(own), unfinished)).rejects.toThrow("16 rotations of the root CA are unfinished");
    });

    test("is read from a file with comments and Windows line ends", async () => {
      const saved = (pem: string) => `Bag Attributes\n${pem}\n`.replaceAll("\n", "\r\n");
      const { rootCa, config } = await update({ signingCaCert: saved(own.certificate), signingCaKey: saved(own.key) });
      expect(rootCa.rotation).toEqual({ nextCertificate: own.certificate, nextKey: own.key, retired: [] });
      expect(config).toEqual(start.config);
    });

    test.each<[string, () => Partial<CaConfig>]>([
      ["not a PEM certificate", () => ({ signingCaCert: own.key })],
      ["multiple certificates", () => ({ signingCaCert: own.certificate + first.certificate })],
      ["key mismatch", () => given({ ...own, key: first.key })],
      ["PEM private key", () => given({ ...own, key: own.certificate })],
      ["the swarm has no key", () => given({ ...own, key: "" })],
      ["corresponding to the current CA", () => given({ ...first, key: "" })],
      ["CA:TRUE", () => given(server)],
      ["expires too soon", () => madeWith(...ecKey(), "-days", "300")],
      ["needs an RSA key", () => madeWith("-newkey", "ed25519")],
      ["identical key", () => madeWith("-key", first.keyFile)],
      ["self-signed", () => madeWith(...ecKey(), "-CA", own.certificateFile, "-CAkey", own.keyFile)],
      ["fail the TLS handshake", () => madeWith(...ecKey(), "-addext", "nameConstraints=permitted;DNS:example.com")],
      ["as a client", () => madeWith(...ecKey(), "-addext", "extendedKeyUsage=serverAuth")],
    ])("is refused: %s", async (text, asked) => {
      await expect(update(asked())).rejects.toMatchObject({
        kind: "InvalidArgument",
        message: expect.stringContaining(text),
      });
    });

    test("that equals the current root cancels a rotation", async () => {
      expect((await update(given(first), await update({ forceRotate: 4 }))).rootCa).toEqual(start.rootCa);
    });
  });

  test.each([0, 3])("ForceRotate %i after 3 starts no rotation", async (forceRotate) => {
    expect(await update({ forceRotate })).toEqual(start);
  });

  describe("an external CA", () => {
    const trial = { nodeId: "skep-trial", clusterId: "skep-trial", role: NodeRole.MANAGER };
    const profile = nodeProfile({ ...trial, nowMs: clock.now(), expiryMs: 0 });
    const signing =
      (change: Partial<CertificateProfile>, root: KeyPair = own) =>
      async (csr: string) =>
        JSON.stringify({ result: await pki.issue(root, csr, { ...profile, ...change }) });

    async function serve(answer: (csr: string) => Promise<string>): Promise<ExternalCa> {
      const https = createServer({ cert: server.certificate, key: server.key }, (request, response) => {
        void json(request).then(async (body) =>
          response.end(await answer((body as Record<string, string>)["certificate_request"] ?? "")),
        );
      });
      onTestFinished(() => void https.close());
      await new Promise<void>((resolve) => https.listen(0, "127.0.0.1", resolve));
      return ExternalCa.fromPartial({ url: `https://127.0.0.1:${(https.address() as AddressInfo).port}/sign` });
    }

    test.each([
      ["subject and hosts", signing({ commonName: "another" })],
      ["subject and hosts", signing({ dnsNames: [...profile.dnsNames, "more"] })],
      ["not issued by", signing({}, first)],
      ["was issued for a different key", async () => signing({})((await pki.createRequest()).csr)],
      ["no such profile", async () => '{"result":null,"errors":[{"message":"no such profile"}]}'],
      ["/api/v1/cfssl/sign", async () => "<html>"],
      ["longer than", async () => " ".repeat(300_000)],
    ])("is refused: %s", async (text, answer) => {
      await expect(update({ signingCaCert: own.certificate, externalCas: [await serve(answer)] })).rejects.toThrow(
        text,
      );
    });

    test("follows another external CA, which is not asked and stays listed until the switch", async () => {
      const broken = await serve(async () => "null");
      const old = { ...broken, caCert: first.certificate };
      const before = { rootCa: { ...start.rootCa, key: "" }, config: { ...start.config, externalCas: [old] } };
      const { config } = await update(
        { signingCaCert: own.certificate, externalCas: [broken, await serve(signing({}))] },
        before,
      );
      expect(config.externalCas.map(({ caCert }) => caCert)).toEqual([
        own.certificate,
        own.certificate,
        first.certificate,
      ]);
    });
  });

  test("in any order of rotations, reports and renewals, every node trusts every other node (CA6)", () => {
    const random = new SeededRandom(freshSeed(7));
    const pick = <T>(items: readonly T[]) => items[Math.floor(random.next() * items.length)] as T;
    const plain = { ...pki, issuerOf: (pem: string) => ({ subject: Buffer.of(), publicKey: Buffer.from(pem) }) };
    const nodes = [1, 2, 3].map(() => ({ roots: first.certificate, issuer: first.certificate }));
    const rowOf = ({ roots, issuer }: (typeof nodes)[number]) =>
      Node.fromPartial({ description: { tlsInfo: { trustRoot: roots, certIssuerPublicKey: Buffer.from(issuer) } } });
    let rootCa: RootCa = start.rootCa;
    let ended = 0;
    for (let turn = 0; turn < 2_000; turn++) {
      const node = pick(nodes);
      const chance = random.next();
      if (chance < 0.05) rootCa = withWantedRoot(rootCa, pick([first, own, server]));
      else if (chance < 0.6) node.roots = trustedRoots(rootCa);
      else node.issuer = rootCa.certificate;
      const step = dueStep(rootCa, nodes.map(rowOf), plain);
      if (step) rootCa = afterStep(rootCa, step, modules);
      if (step && certificatesIn(trustedRoots(rootCa)).length === 1) ended += 1;
      expect(
        nodes.every(({ roots }) => nodes.every(({ issuer }) => roots.includes(issuer))),
        `turn ${turn}`,
      ).toBe(true);
    }
    expect(ended).toBeGreaterThan(10);
  });
} else {
  test(...needs(["openssl"], "the rotation of root certificates"));
}
