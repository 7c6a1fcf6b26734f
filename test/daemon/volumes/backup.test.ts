import { describe, expect, test } from "vitest";
import { systemClock, systemRandom } from "../../../src/base/host/index.ts";
import { silentLog } from "../../../src/base/index.ts";
import { NodeState } from "../../../src/gen/skep/v1/objects.ts";
import { Quiesce } from "../../../src/gen/skep/v1/transfer.ts";
import { Archives } from "../../../src/manager/volumes/transfer/index.ts";
import { needs } from "../../support/programs.ts";
import { sh, transferRig } from "../../support/transfers.ts";
import { treePrograms } from "../../support/volume-tree.ts";

/** `afterPause` runs when the snapshot is complete. */
async function rig(afterPause: () => Promise<unknown>) {
  const { a, jobs, copier, signal } = await transferRig();
  sh(a.add("data"), "echo precious > file");
  const store = {
    table: () => ({
      all: () => [],
      by: () => [],
      get: (id: string) => ({ id, home: "a", status: { state: NodeState.READY } }),
    }),
  };
  const moves = { describe: () => ({ services: ["db"] }) };
  const run = jobs.run.bind(jobs);
  jobs.run = async (...args) => {
    const result = await run(...args);
    if ("quiesce" in args[1] && args[1].quiesce === Quiesce.PAUSE) await afterPause();
    return result;
  };
  const environment = { clock: systemClock, random: systemRandom, log: silentLog };
  const archives = new Archives({ ...environment, store, jobs, copier, moves, signal } as never);
  const backUp = async () => {
    const pieces: Uint8Array[] = [];
    for await (const event of await archives.backup({ volume: "data", nodeId: undefined }, "snapshot", signal))
      if (event.$case === "bytes") pieces.push(event.value);
    return Buffer.concat(pieces).toString("latin1");
  };
  return { engine: a, backUp };
}

describe.skipIf(process.geteuid?.() !== 0)(...needs(treePrograms, "a backup, as root"), () => {
  test("fails if its snapshot was pruned, and does not send an empty archive", async () => {
    const { engine, backUp } = await rig(async () => {
      for (const name of engine.all.keys()) if (name !== "data") await engine.removeVolume(name);
    });
    await expect(backUp()).rejects.toThrow("was removed");
  });

  test("refuses a second backup of the volume until it has ended", async () => {
    let second: Promise<unknown> | undefined;
    const { backUp } = await rig(async () => {
      if (second) return;
      second = backUp().catch((error: Error) => error.message);
      await second;
    });
    expect(await backUp()).toContain("precious");
    expect(await second).toContain("another backup or restore of volume data is in progress");
    expect(await backUp()).toContain("precious");
  });
});
