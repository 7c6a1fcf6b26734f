// The commands that only read succeed for a healthy project, whatever its services' keys, as those of Docker Compose do.
// test/e2e/clients/compose-reading.long.test.ts compares the two, and adds the commands that need a real engine.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { startSwarm, succeeded } from "../../scenarios/previews/support.ts";
import { projectWithKeys, readingCommands, serviceKeys } from "../../support/service-keys.ts";

const file = `name: shop\n${projectWithKeys("app")}`;

test("the project has every key of a service", () => {
  const unknownToCompose = ["cgroupns_mode", "pre_start", "volume_driver"];
  const needMoreThanTheFile = ["label_file", "models", "provider"];
  const schema = readFileSync(new URL("../../../src/compose/schema/service.ts", import.meta.url), "utf8");
  const all = schema.slice(schema.indexOf("export const service =")).match(/(?<=^ {2})[a-z_]+(?=[:,])/gm) ?? [];
  const keys = all.filter((key) => !new RegExp(`[{ ]${key}:`).test(file));
  expect(new Set(keys)).toEqual(new Set([...unknownToCompose, ...needMoreThanTheFile]));
});

// https://github.com/docker/compose/issues/8136
test("no key makes a reading command fail", async () => {
  const swarm = await startSwarm({ hosts: 1 });
  const run = (line: string) => swarm.skep(line, { files: { "compose.yaml": file }, env: { KEY: "k" } });
  succeeded(await run("compose up -d -y"));
  const names = Object.keys(serviceKeys).join(" ");
  const lines = [...readingCommands, "events --until 0s"].flatMap((line) => [line, `${line} ${names}`]);
  const failures: string[] = [];
  for (const line of [...lines, "ls -a", "port ports 80", "logs logging"]) {
    const { exit, err } = await run(`compose ${line}`);
    if (exit !== 0) failures.push(`${line.replace(names, "ALL")}: ${err}`);
  }
  expect(failures).toEqual([]);
  expect(await swarm.skep("stack logs shop")).toMatchObject({
    exit: 0,
    err: expect.stringContaining("WARNING: cannot read the logs of shop_logging: configured logging driver"),
  });
  // As in Docker Swarm, this command has nothing else to show.
  expect((await swarm.skep("service logs shop_logging")).exit).toBe(1);

  swarm.cluster.host("w1").powerOff();
  await swarm.cluster.advance(10_000);
  expect(await run("compose logs")).toMatchObject({ exit: 1, err: expect.stringContaining("is not available") });
});
