// `--defaults`: whole clusters on virtual time. What each row does is tested with its feature.

import { describe, expect, test } from "vitest";
import { Client } from "../../src/cli/client.js";
import { readSettings } from "../../src/cli/defaults.js";
import type { SwarmDefaults } from "../../src/docker/index.js";
import { type DefaultRow, defaultRows, type SettingName, settingOf } from "../../src/model/index.js";
import { SimCluster } from "../../src/sim/cluster/index.js";
import { commandLineOf, transportOf } from "./support/cluster.js";
import { fakeIo } from "./support/io.js";

const rows = Object.entries<DefaultRow>(defaultRows) as [SettingName, DefaultRow][];

function clientOf(cluster: SimCluster): Client {
  const io = fakeIo({ transport: transportOf(cluster, false) });
  return new Client({ address: { kind: "unix", path: "/skep.sock" }, host: "unix:///skep.sock" }, io);
}

test.each(rows)("%s follows the version, unless it is explicit", (name, { values }) => {
  const under = (defaults: string | undefined, explicit?: string) => settingOf(name, { spec: { defaults } }, explicit);
  expect([settingOf(name, undefined), under(undefined), under("0.9")]).toEqual(Array(3).fill(values["0.9"]));
  expect(under("0.10")).toBe(values["0.10"]);
  expect(under("0.10")).not.toBe(values["0.9"]);
  // A newer swarm, seen by this CLI.
  expect(under("0.11")).toBe(values["0.10"]);
  expect([under("0.10", values["0.9"]), under("0.9", values["0.10"])]).toEqual([values["0.9"], values["0.10"]]);
});

describe("the version", () => {
  test("is stored in place of latest, and survives wrong values, other updates, a restart and a forced new cluster", async () => {
    const cluster = await SimCluster.start({ hosts: 1 });
    const skep = commandLineOf(cluster);
    expect((await skep("info")).out).not.toContain("Defaults:");
    expect(await skep("swarm update --defaults latest")).toMatchObject({ exit: 0 });
    expect(cluster.store.cluster?.spec?.defaults).toBe("0.10");
    for (const wrong of ["", "0.1", "0.11", "0.10.0", "v0.10", "Latest"]) {
      const { exit, err } = await skep(`swarm update --defaults=${wrong}`);
      expect([exit, err]).toEqual([1, expect.stringMatching(/0\.10,? or latest/)]);
    }
    expect(await skep("swarm update --task-history-limit 3")).toMatchObject({ exit: 0 });
    await cluster.restartManager();
    await cluster.do(cluster.manager.force());
    await cluster.eventually("a leader", () => cluster.leading !== undefined);
    expect((await skep("info")).out).toContain("  Defaults: 0.10\n");
  });

  test.each(["0.10", "latest"])(
    "%s is refused, with the rest of its command, while a manager runs 0.9",
    async (version) => {
      const cluster = await SimCluster.start({ hosts: 1, areManagersHosts: true, level: 9 });
      const before = cluster.store.cluster?.spec;
      const { exit, err } = await commandLineOf(cluster)(`swarm update --task-history-limit 3 --defaults ${version}`);
      expect([exit, err]).toEqual([
        1,
        expect.stringContaining(`--defaults ${version} needs a newer Skep version on every manager: upgrade m1`),
      ]);
      expect(cluster.store.cluster?.spec).toEqual(before);
    },
  );

  test("gives the CLI each setting, with the swarm's explicit values", async () => {
    const cluster = await SimCluster.start({ hosts: 1, defaults: "0.10" });
    await commandLineOf(cluster)("swarm update --pull-backoff off");
    const setting = await cluster.do(readSettings(clientOf(cluster)));
    expect([setting("site-connections"), setting("pull-backoff"), setting("pull-backoff", "on")]).toEqual([
      "auto",
      "off",
      "on",
    ]);
    const { Version, Latest } = await cluster.do(clientOf(cluster).get<SwarmDefaults>("/skep/v1/defaults"));
    expect([Version, Latest]).toEqual(["0.10", "0.10"]);
  });
});
