// The calls with which deployment tools on Node use dockerode. The argument is the socket of a manager.

import assert from "node:assert/strict";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import Docker from "dockerode";

const docker = new Docker({ socketPath: process.argv[2] });
const service = docker.getService("app");

assert.equal((await docker.info()).Swarm.Cluster.ID, (await docker.swarmInspect()).ID);
const [node] = await docker.listNodes({ filters: { name: ["h3"] } });
await docker.getNode(node.ID).update({ ...node.Spec, version: node.Version.Index, Labels: { by: "node" } });

const network = await docker.createNetwork({ Name: "app", Driver: "overlay", Attachable: true });
const secret = await docker.createSecret({ Name: "app", Data: btoa("hidden") });
const config = await docker.createConfig({ Name: "app", Data: btoa("shown") });
for (const object of [secret, config]) {
  const { Spec, Version } = await object.inspect();
  await object.update({ ...Spec, version: Version.Index, Labels: { by: "node" } });
}
const labelled = { filters: { label: ["by=node"] } };
assert.equal([...(await docker.listSecrets(labelled)), ...(await docker.listConfigs(labelled))].length, 2);

await assert.rejects(service.inspect(), { statusCode: 404 });
await docker.createService({
  name: "app",
  TaskTemplate: {
    ContainerSpec: {
      Image: "busybox",
      Command: ["sh", "-c", "echo $(cat /run/secrets/app); exec sleep 600"],
      // dockerode repeats the whole spec in a header or in the query.
      Env: [`LARGE=${"x".repeat(50_000)}`],
      Secrets: [{ SecretID: secret.id, SecretName: "app", File: { Name: "app", UID: "0", GID: "0", Mode: 0o444 } }],
      StopGracePeriod: 0,
    },
    Networks: [{ Target: "app" }],
    Placement: { Constraints: ["node.labels.by == node"] },
  },
  EndpointSpec: { Ports: [{ TargetPort: 80 }] },
});
const first = await runningTask(0);
assert.equal((await docker.getTask(first.ID).inspect()).NodeID, node.ID);
await until(async () => String(await service.logs({ stdout: true, tail: 10 })).includes("hidden"));

const { Spec, Version, Endpoint } = await service.inspect();
assert.ok(Endpoint.Ports[0].PublishedPort >= 30_000);
await service.update({ ...Spec, version: Version.Index, TaskTemplate: { ...Spec.TaskTemplate, ForceUpdate: 1 } });
await runningTask(1);
const [listed] = await docker.listServices({ filters: { name: ["app"] }, status: true });
assert.equal(listed.ServiceStatus.RunningTasks, 1);

for (const object of [service, secret, config, network]) await object.remove();
await assert.rejects(secret.inspect(), { statusCode: 404 });
process.stdout.write("done\n");

function runningTask(forced) {
  return until(async () => {
    const tasks = await docker.listTasks({ filters: { service: ["app"], "desired-state": ["running"] } });
    return tasks.find((task) => task.Status.State === "running" && task.Spec.ForceUpdate === forced);
  });
}

async function until(look) {
  for (let tries = 0; tries < 900; tries++) {
    const value = await look();
    if (value) return value;
    await setTimeout(100);
  }
  throw new Error(`waited too long for ${look}`);
}
