// Types the numbered examples of the backup and recovery guides, and finds their output.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { blocksOf, exampleOf } from "../../support/manual.ts";
import { needs } from "../../support/programs.ts";
import { BackupSwarm } from "../support/backup-swarm.ts";
import type { Target } from "../support/bucket.ts";
import { Checkout } from "../support/checkout.ts";
import { postgresWithClients } from "../support/dump-images.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

const timeout = 600_000;
const dumps = "dumps";
const pages = ["backups", "restore", dumps];
const [stack = ""] = blocksOf(exampleOf("dumps#postgresql").text, "yaml");

/** Returns the lines without their ids, sizes and times. */
function shapesOf(text: string): string[] {
  const masked = text.replace(/(About|Less|\d+ [sm])[\w ]*? ago|\b[a-f]{8}\b|[\w.]*\d[\w.]*/g, "#");
  return masked
    .trim()
    .split("\n")
    .map((line) => line.trim().replace(/ +/g, " "));
}

onRealHosts(...needs(["restic", "weed", "postgres", "rsync"], "the example", { timeout }), () => {
  let swarm: BackupSwarm;
  let s3: Target;
  let project: Checkout;

  async function deploy(file: string): Promise<void> {
    // The test's image reads its password from a secret.
    const withSecret = `${file.replace("    image:", "    secrets: [password]\n$&")}secrets: { password: { file: password } }`;
    await project.write({
      "compose.yaml": withSecret,
      password: "example",
      "keys.env": readFileSync(s3.envFile, "utf8"),
    });
    await project.run("skep compose up -d --pull never");
    await swarm.until("PostgreSQL answers", () => swarm.skep("service exec shop_db pg_isready -h 127.0.0.1"));
  }

  /** A new name stands for the other swarm, which does not know the volume. */
  async function handOver(): Promise<void> {
    const { text } = exampleOf("restore#restore-in-another-swarm");
    for (const block of blocksOf(text, "sh")) await project.run(block);
    const [, restore = "false"] = /`(skep volume restore .+?)`/.exec(text) ?? [];
    await project.run(restore.replace("shop_data", "received").replace("NODE", swarm.manager.name));
    expect(await project.run("skep volume backup received | tar -t")).toContain("PG_VERSION");
    await project.run("skep volume rm handover received");
  }

  beforeAll(async () => {
    swarm = await BackupSwarm.start([postgresWithClients]);
    s3 = await swarm.server.startS3();
    project = new Checkout(swarm.manager, join(swarm.manager.directory, "shop"));
    await deploy(stack.replace(/ +deploy:.*(?=^volumes:)/ms, ""));
  }, timeout);

  afterAll(() => swarm?.hosts.end());

  test.each(pages)("of %s prints what it shows", async (page) => {
    if (page === dumps) await deploy(stack);
    const example = exampleOf(page).text.replaceAll("s3:https://s3.example.com/acme", s3.url);
    const steps = [...example.matchAll(/\$ (.*)\n([^`]+)```/g)];
    expect(steps).toHaveLength(2);
    for (const [, command = "", shown = ""] of steps) {
      const run = () => project.run(command);
      const output = await (shown.includes("paused for")
        ? swarm.whileWriting("shop_db", "/var/lib/postgresql/data/busy", run)
        : run());
      console.info(`$ ${command}\n${output}`);
      expect.soft(shapesOf(output)).toEqual(expect.arrayContaining(shapesOf(shown)));
    }
    if (page === "restore") await handOver();
  });
});
