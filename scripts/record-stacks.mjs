// Records the requests that `docker stack deploy` sends for each file in test/compose/stacks, as NAME.json.
//   node scripts/record-stacks.mjs
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";

const stacks = "test/compose/stacks";
const directory = mkdtempSync(join(tmpdir(), "skep-stacks-"));
const socket = join(directory, "docker.sock");
let created;

/** Answers as an empty swarm that keeps what it is sent. */
async function answer(request) {
  const [, kind, rest] = /^(?:\/v[\d.]+)?\/(\w+)([^?]*)/.exec(request.url);
  if (kind === "_ping") return [200, "OK"];
  if (kind === "info") return [200, { Swarm: { LocalNodeState: "active", ControlAvailable: true } }];
  if (rest === "/create") return [201, { ID: String(created[kind].push(await json(request))) }];
  if (rest !== "") return [404, { message: "not found" }];
  return [200, kind === "services" ? [] : created[kind].map((Spec) => ({ ID: Spec.Name, Name: Spec.Name, Spec }))];
}

const headers = { "content-type": "application/json", "api-version": "1.47" };
const server = createServer((request, response) => {
  void answer(request).then(([status, body]) => response.writeHead(status, headers).end(JSON.stringify(body)));
}).listen(socket);
try {
  await once(server, "listening");
  for (const file of readdirSync(stacks).filter((name) => name.endsWith(".yml"))) {
    created = { networks: [], secrets: [], configs: [], services: [] };
    const deploy = ["stack", "deploy", "--resolve-image", "never", "--compose-file", join(stacks, file), "demo"];
    await promisify(execFile)("docker", ["--host", `unix://${socket}`, ...deploy]);
    for (const objects of Object.values(created)) objects.sort((a, b) => a.Name.localeCompare(b.Name));
    writeFileSync(join(stacks, file.replace(/yml$/, "json")), `${JSON.stringify(created, undefined, 2)}\n`);
  }
} finally {
  server.close();
  rmSync(directory, { recursive: true });
}
