// What a transfer of project files shows while it runs, and what it leaves on the managers.

import { expect, test, vi } from "vitest";
import { sleep } from "../../../src/base/index.js";
import { newFolder, writeTree } from "../../support/project-files.js";
import { commandLineOf } from "../support/cluster.js";
import { startServer } from "../volumes/server.js";

const web = ["web: {image: 'app:1', volumes: ['./site:/www:ro'], deploy: {update_config: {monitor: 1ms}}}"];

test("a slow upload and a slow download show their progress", async () => {
  const { cluster, host } = await startServer();
  const wait = () => sleep(cluster.clock, 11_000, new AbortController().signal);
  vi.spyOn(host.projectFiles?.sentCopies ?? expect.unreachable(), "provide").mockImplementation(async (...args) => {
    for (const done of [1, 2, 3]) await wait().then(() => args[3]?.onProgress?.(`${done} MiB of 3 MiB`));
    return "/sent/1/folder";
  });
  const project = writeTree(newFolder(), { "site/index": "version 1", "site/vendor": "v".repeat(3 * 1024 ** 2) });
  const onRequest = async (path: string) => (path.includes("/images/missing") ? wait() : undefined);
  const file = `${project}/compose.yaml`;
  const files = { [file]: `services:\n  ${web[0]?.replace("volumes: [", "volumes: [{type: tmpfs, target: /t}, ")}` };
  const skep = commandLineOf(cluster, { onRequest });
  const { out } = await skep(`stack deploy --resolve-image=never -c ${file} shop`, { files, isMerged: true });
  expect(out).toMatch(/sending .+ of 3 MiB.*2 MiB of 3 MiB/s);
});

test("the managers need only the files of the last releases, however often they change", async () => {
  const { cluster, sent, deploy, skep } = await startServer();
  const project = newFolder();
  const counts: number[] = [];
  for (let version = 1; version <= 16; version++) {
    await deploy(writeTree(project, { "site/index": `version ${version}` }), web);
    await skep("image prune --force");
    await cluster.advance(1_000);
    counts.push((await sent.imageFiles.blobs.list()).size);
  }
  expect(counts.slice(-3)).toEqual([20, 20, 20]);
});
