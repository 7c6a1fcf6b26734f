// Sends the example requests of docs/reference/api.md and openapi.json to an in-memory cluster.
// After an intended change to a response, run this file with `-u`, and then `npm run docs`.

import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { exampleRequests, responsesPath } from "../../scripts/docs/api-examples.ts";
import { newId } from "../../src/base/index.ts";
import { commandLineOf, transportOf } from "../cli/support/cluster.ts";
import { SimCluster } from "../simulator/cluster/index.ts";
import { SeededRandom } from "../simulator/index.ts";

const composeFile = (image: string) => `
services:
  web:
    image: ${image}
    deploy: {labels: {skep.http: "http://shop.example.com:80"}}
  db:
    image: postgres:17
    volumes: ["data:/var/lib/postgresql/data"]
volumes:
  data:
`;

test("the example requests of the API reference get the documented responses", async () => {
  const cluster = await startExampleCluster();
  const transport = transportOf(cluster, false);
  const responses: string[] = [];
  for (const { route, url, body } of exampleRequests) {
    const [method = "", path = ""] = route.split(" ");
    expect(url).toMatch(new RegExp(`^${path.replace("{id}", "[^/]+")}(\\?|$)`));
    const request = {
      method,
      path: `/skep/v1${url}`,
      headers: { "Content-Type": "application/json" },
      body: body ? JSON.stringify(body) : "",
    };
    const response = await cluster.do(transport({ kind: "unix", path: "/run/skep/skep.sock" }, request));
    const json = await cluster.do(text(response.body));
    expect(response.status, `${route}: ${json}`).toBe(200);
    responses.push(`${json.trim()}\n`);
  }
  await expect(normalize(responses.join(""))).toMatchFileSnapshot(resolve(responsesPath));
});

async function startExampleCluster(): Promise<SimCluster> {
  const cluster = await SimCluster.start({ hosts: 0, areManagersHosts: true, isSilent: true, hasData: true });
  const run = commandLineOf(cluster);
  const skep = async (...args: Parameters<typeof run>) => expect(await run(...args)).toMatchObject({ exit: 0 });
  for (const image of ["nginx:1.28", "nginx:1.29"])
    await skep("stack deploy --resolve-image=never shop", { files: { "compose.yaml": composeFile(image) } });
  await skep("secret create token -", { stdin: "old-token" });
  const create = "service create --detach --no-resolve-image";
  await skep(`${create} --name mailer --secret token mailer:1`);
  await skep(`${create} --name trainer --constraint node.labels.gpu==true trainer:1`);
  await skep(`${create} --name report --mode replicated-job --cron @yearly report:1`);
  await cluster.advance(120_000);
  return cluster;
}

/** Replaces IDs, timestamps and elapsed times, which shift with any change to the simulation. Equal IDs stay equal. */
function normalize(json: string): string {
  const random = new SeededRandom(1);
  const ids = new Map<string, string>();
  return json
    .replace(/\b[0-9a-z]{25}\b/g, (id) => ids.getOrInsertComputed(id, () => newId(random)))
    .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, "2026-01-15T09:30:00Z")
    .replace(/("(?:Idle|Age|Stable)Ms":)[\d.]+/g, "$1120000");
}
