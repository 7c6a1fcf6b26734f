// The acceptance suite against a real Docker Engine, started for it in namespaces of its own.

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { systemClock } from "../../../src/base/host/index.ts";
import { type CreateContainer, DockerEngine, engineBounds, parseEngineAddress } from "../../../src/engine/index.ts";
import { engineAcceptance } from "../../engine/acceptance.ts";
import { busyboxImage, Dockerd, whyNoDockerd } from "../../support/dockerd.ts";
import { pruneAllVolumes } from "../support/engine-api.ts";

const why = whyNoDockerd();

if (why) {
  test.skip(`docker: engine acceptance (no real engine here: ${why})`, () => {});
} else {
  engineAcceptance("docker", async () => {
    const dockerd = await Dockerd.start();
    const engine = clientOf(dockerd);
    return {
      engine,
      clock: systemClock,
      image: busyboxImage,
      // A port on the engine's own loopback, where no registry listens.
      absentImage: "127.0.0.1:1/skep/missing:1",
      run: (body) => body(),
      crash: () => dockerd.crash(),
      recover: () => dockerd.up(),
      async close() {
        engine.close();
        await dockerd.close();
      },
    };
  });

  describe("docker: behaviour of a real engine", () => {
    let dockerd: Dockerd;
    let engine: DockerEngine;
    const signal = new AbortController().signal;

    beforeAll(async () => {
      dockerd = await Dockerd.start();
      engine = clientOf(dockerd);
    });
    afterAll(async () => {
      engine?.close();
      await dockerd?.close();
    });

    const start = async (name: string, command: readonly string[], more: Partial<CreateContainer> = {}) => {
      const config = { Image: busyboxImage, Labels: {}, Cmd: command, HostConfig: {}, ...more };
      const id = await engine.create(name, config, signal);
      await engine.start(id, signal);
      return id;
    };

    test("a missing command is reported with the engine's message", async () => {
      await expect(start("nowhere", ["/no/such/program"])).rejects.toThrow(/\/no\/such\/program.*no such file/);
    });

    test("a protected volume survives a prune, has no users, and can still be removed", async () => {
      const labels = { test: "protection" };
      const names = ["kept", "released", "removed"];
      for (const name of names) await engine.createVolume(name, labels, signal);
      await engine.protectVolumes("earlier", ["kept"], signal);
      await engine.protectVolumes("node", names, signal);
      await engine.protectVolumes("node", ["kept", "removed"], signal);
      await engine.removeVolume("removed", signal);
      expect(await pruneAllVolumes(dockerd.address.replace("unix://", ""))).toMatchObject({
        VolumesDeleted: ["released"],
      });
      expect(await engine.describeVolumes(signal)).toMatchObject([{ name: "kept", containers: [] }]);
      expect(await engine.describeVolumes(signal, ["kept", "removed"])).toMatchObject([{ name: "kept" }]);
      expect(await engine.describeVolumes(signal, ["kep"])).toEqual([]);
      expect(await engine.imageStore?.list(signal)).not.toEqual([]);
      await engine.protectVolumes("node", [], signal);
    });

    test("a line longer than the engine's log chunks arrives whole, with one timestamp", async () => {
      const id = await start("long", ["sh", "-c", "head -c 50000 /dev/zero | tr '\\0' x; echo; echo end"]);
      const lengths: number[] = [];
      for await (const { line } of engine.logs(id, { follow: true }, signal)) lengths.push(line.length);
      expect(lengths).toEqual([50_000, 3]);
    });

    test("a process that is killed for lack of memory is reported as such", async () => {
      const limit = { Memory: 8 * 1024 * 1024, MemorySwap: 8 * 1024 * 1024 };
      // An engine drops the flag if it hears of the exit first, so the container outlives the process.
      const script = "(x=a; while true; do x=$x$x; done); code=$?; sleep 2; exit $code";
      const id = await start("hungry", ["sh", "-c", script], { HostConfig: limit });
      for await (const _ of engine.logs(id, { follow: true }, signal));
      const container = await engine.inspect(id, signal);
      expect(container?.state).toMatchObject({ kind: "exited", exitCode: 137, oomKilled: true });
    });

    test("calls to a frozen engine time out, and work again afterwards", async () => {
      dockerd.freeze();
      const startMs = performance.now();
      await expect(engine.info(signal)).rejects.toMatchObject({ kind: "Unavailable" });
      expect(performance.now() - startMs).toBeLessThan(engineBounds.answerMs + 2_000);
      dockerd.thaw();
      await engine.info(signal);
    });

    test("ten containers start, four at a time", async () => {
      const names = Array.from({ length: 10 }, (_, n) => `rate-${n}`);
      const startMs = performance.now();
      const lane = async (): Promise<void> => {
        for (let name = names.pop(); name; name = names.pop()) await start(name, ["sleep", "600"]);
      };
      await Promise.all([lane(), lane(), lane(), lane()]);
      const perSecond = 10_000 / (performance.now() - startMs);
      console.log(`created and started ${perSecond.toFixed(1)} containers a second`);
      expect(perSecond).toBeGreaterThan(0.5);
    });
  });
}

function clientOf(dockerd: Dockerd): DockerEngine {
  const address = parseEngineAddress(dockerd.address);
  if (address.kind === "embedded") throw new Error("not a real engine");
  return new DockerEngine({ address }, { clock: systemClock });
}
