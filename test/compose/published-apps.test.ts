// Installs and upgrades published applications on three nodes in memory. Without SKEP_APPS, only one of them runs.
import { describe, expect, test } from "vitest";
import { SimCluster } from "../../src/sim/cluster/index.js";
import { commandLineOf } from "../cli/support/cluster.js";
import { answer } from "../cli/support/io.js";
import { publishedApps } from "../support/published-apps.js";
import { load, whereAbsent } from "./support.js";

// The labels stand in for the programs of the images.
const finishing = { labels: { "skep.sim": "exit=0@1s" } };
const healthy = { labels: { "skep.sim": "health=good" }, healthcheck: { start_period: "1m", start_interval: "100ms" } };

const apps = publishedApps.filter(({ name }) => process.env["SKEP_APPS"] ?? name === "chatwoot");

describe.skipIf(publishedApps.length === 0)(`a published application ${whereAbsent}`, () => {
  test.each(apps)("$name runs on one node, and only a pull upgrades it", async ({ name, texts, finishes = [] }) => {
    const cluster = await SimCluster.start({ hosts: 3, isSilent: true });
    let build = "1";
    const registry = () => answer(200, { Descriptor: { digest: `sha256:${build.repeat(64)}` } });
    const skep = commandLineOf(cluster, { registry });
    for (const host of cluster.hosts) await skep(`node update --allow privileged,devices ${host.name}`);
    const { model } = await load(texts);
    const keys = Object.keys(model.services);
    // The simulated kernel has no IPv6.
    const networks = Object.fromEntries(Object.keys(model.networks ?? {}).map((key) => [key, { enable_ipv6: false }]));
    const behaviours = keys.map((key) => [
      key,
      finishes.includes(key) ? finishing : "test" in Object(model.services[key]?.["healthcheck"]) ? healthy : {},
    ]);
    const files = {
      ...texts,
      "compose.override.yaml": JSON.stringify({ services: Object.fromEntries(behaviours), networks }),
    };
    const compose = async (words: string) => {
      const { exit, err } = await skep(`compose -p ${name} ${words}`, { files });
      expect(exit, err).toBe(0);
      return err.match(/^WARNING: (?!the director|.*bridge driver options).*/gm) ?? [];
    };
    const servers = keys.filter((key) => !finishes.includes(key));
    const running = () => servers.flatMap((key) => cluster.running(`${name}_${key}`));
    expect(await compose("up --wait")).toEqual([]);
    const first = running().map(({ taskId }) => taskId);
    build = "2";
    await compose("up -d");
    expect(running().map(({ taskId }) => taskId)).toEqual(first);
    await compose("pull");
    await compose("up -d");
    expect(running().map(({ image }) => image.at(-1))).toEqual(servers.map(() => "2"));
    expect(new Set(running().map(({ host }) => host)).size).toBe(1);
  });
});
