// Stands before a real engine and pretends that its containers run, so that a small machine can have hundreds of tasks.
// All other requests reach the engine. Usage: pretend-engine.mjs SOCKET ENGINE-SOCKET
import { randomBytes } from "node:crypto";
import { createServer, request } from "node:http";
import process from "node:process";
import { json } from "node:stream/consumers";

const [socket, socketPath] = process.argv.slice(2);
const containers = [];

async function pretend(req, { pathname, searchParams }) {
  const [, key, verb] = /\/containers\/([^/]+)\/?(.*)/.exec(pathname);
  if (key === "json") {
    return [
      200,
      containers.map(({ Id, Name, Config, State }) => ({
        Id,
        Names: [Name],
        Labels: Config.Labels,
        State: State.Status,
      })),
    ];
  }
  if (key === "create") {
    const Id = randomBytes(32).toString("hex");
    const Name = `/${searchParams.get("name")}`;
    containers.push({ Id, Name, Config: await json(req), State: { Status: "created" } });
    return [201, { Id }];
  }
  const container = containers.find(({ Id, Name }) => Id === key || Name === `/${key}`);
  if (container && verb === "json") return [200, container];
  if (!container || verb !== "start") return [404, { message: `No such container: ${key}` }];
  container.State = { Status: "running", Running: true, StartedAt: new Date().toISOString() };
  return [204];
}

async function serve(req, res) {
  const url = new URL(req.url, "http://engine");
  if (url.pathname.includes("/containers/")) {
    const [status, body] = await pretend(req, url);
    res.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
    return;
  }
  const passed = request({ socketPath, path: req.url, method: req.method, headers: req.headers }, (answer) => {
    res.writeHead(answer.statusCode, answer.headers).flushHeaders();
    answer.pipe(res);
  });
  req.pipe(passed.on("error", () => res.destroy()));
}

createServer((req, res) => void serve(req, res)).listen(socket);
