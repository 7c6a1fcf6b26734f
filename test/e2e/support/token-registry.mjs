// Puts token authentication in front of an open registry, as ghcr.io and Docker Hub have it.
//   node token-registry.mjs PORT REGISTRY_PORT FOLDER
// FOLDER/passwords lists the valid passwords. Anyone may read `public/`, but a wrong password is rejected even there.
// Each GET of a manifest adds a line to FOLDER/pulls, or gets status 429 while FOLDER/limited exists.
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { createServer, request as forward } from "node:http";
import { join } from "node:path";
import process from "node:process";

const [port, registryPort, directory] = process.argv.slice(2);
const isValid = (password) => readFileSync(join(directory, "passwords"), "utf8").split(" ").includes(password);

createServer((request, response) => {
  const { method, url, headers } = request;
  const [, credentials = ""] = (headers.authorization ?? "").split(" ");
  const send = (status, body) =>
    response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(body));
  const refuse = (status, code, message) => send(status, { errors: [{ code, message }] });
  if (url.startsWith("/token")) {
    if (method !== "GET") return send(404, {});
    const [, password] = atob(credentials).split(":");
    return password && !isValid(password)
      ? refuse(403, "DENIED", "denied")
      : send(200, { token: password ?? "anonymous" });
  }
  if (!isValid(credentials) && !(credentials === "anonymous" && url.startsWith("/v2/public/"))) {
    response.setHeader("WWW-Authenticate", `Bearer realm="http://127.0.0.1:${port}/token",service="test"`);
    return refuse(401, "UNAUTHORIZED", "authentication required");
  }
  if (method === "GET" && url.includes("/manifests/")) {
    if (existsSync(join(directory, "limited")))
      return refuse(429, "TOOMANYREQUESTS", "You have reached your unauthenticated pull rate limit.");
    appendFileSync(join(directory, "pulls"), `${url}\n`);
  }
  const upstream = forward({ host: "127.0.0.1", port: registryPort, method, path: url, headers }, (answer) =>
    answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
  );
  request.pipe(upstream.on("error", () => response.destroy()));
}).listen(Number(port), "127.0.0.1");
