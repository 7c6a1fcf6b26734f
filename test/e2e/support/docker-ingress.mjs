// Stands in for the ingress of Docker's swarm on one manager, because that needs a kernel with IPVS.
//   docker-ingress.mjs ENGINE-SOCKET SERVICE PORT
// Like Docker, it has the port's socket while the service has tasks, and tries only once to get it. It forwards to the
// tasks on its own host, and ends after 20 minutes.

import { get } from "node:http";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const [socketPath, service, port] = process.argv.slice(2);
let backends = [];
let server;

async function ask(path) {
  const answer = await new Promise((resolve, reject) => {
    get({ socketPath, path }, resolve).on("error", reject);
  });
  return JSON.parse(Buffer.concat(await answer.toArray()));
}

function forward(client) {
  const task = connect(80, backends[0]);
  for (const socket of [client, task]) socket.on("error", () => client.destroy() && task.destroy());
  client.pipe(task).pipe(client);
}

const filters = encodeURIComponent(JSON.stringify({ service: [service], "desired-state": ["running"] }));
for (const endMs = Date.now() + 1_200_000; Date.now() < endMs; await sleep(200)) {
  const running = (await ask(`/tasks?filters=${filters}`)).filter(({ Status }) => Status.State === "running");
  const { Containers = {} } = running.length > 0 ? await ask("/networks/docker_gwbridge") : {};
  backends = running.flatMap(
    ({ Status }) => Containers[Status.ContainerStatus.ContainerID]?.IPv4Address.split("/")[0] ?? [],
  );
  if (backends.length === 0) server = void server?.close();
  else server ??= createServer({ allowHalfOpen: true }, forward).on("error", console.log).listen(Number(port));
}
process.exit(0);
