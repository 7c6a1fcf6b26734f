// What format 9 adds to ../e0a68b79/lib.mjs, and the stand-ins that make.mjs and check.mjs both run.
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import { containerOf, read as readFormat8 } from "../e0a68b79/lib.mjs";
import { outsideHost } from "../lib/outside.mjs";

export const dnsToken = "test-only-".repeat(4);
process.env.SKEP_CLOUDFLARE_API = `http://${outsideHost}:8001`;

/** Also the setting for checkouts. */
export async function read(hosts, name) {
  const [state, { Checkouts }] = await Promise.all([
    readFormat8(hosts, name),
    hosts.ask(name, "GET", "/skep/v1/backups"),
  ]);
  return { ...state, backups: { ...state.backups, Checkouts } };
}

/** Each problem about data, as its kind and the name of its object. */
export async function problemsOf(hosts) {
  const { Problems } = await hosts.ask("m1", "GET", "/skep/v1/problems");
  return Problems.map(({ Kind, Object: { Type, Name } }) => (Type === "swarm" ? Kind : `${Kind} ${Name}`))
    .filter((line) => /^(volume-|backup-(of|check|restore)|file-)/.test(line))
    .sort();
}

/** The target refuses the data of `notes_capped` with a reason, and that of `notes_stuck` without, once each is among the `saved`. */
export function refuseDownloads({ server }, saved = new Set()) {
  const [answer] = server.listeners("request");
  server.removeAllListeners("request").on("request", (request, response) => {
    const [, name, kind] = /notes_(\w+)\/(\w+)\/\w/.exec(request.url) ?? [];
    if (request.method === "POST" && kind === "snapshots") saved.add(name);
    return request.headers.range && kind === "data" && saved.has(name)
      ? response.writeHead(403, name === "capped" ? "download cap exceeded" : "Forbidden").end()
      : answer(request, response);
  });
}

/** Cloudflare's API for any zone below `.test`. It notes the zones that it was asked about. */
export async function startDnsProvider(records, { refusesDeletes = false } = {}) {
  const provider = { records, zones: new Set() };
  const answer = ({ method, url, headers }, body) => {
    const { pathname, searchParams: query } = new URL(url, "http://provider");
    if (headers.authorization !== `Bearer ${dnsToken}`) return undefined;
    if (pathname === "/zones")
      return /^\w+\.test$/.test(query.get("name"))
        ? (provider.zones.add(query.get("name")), [{ id: "zone", name: query.get("name"), status: "active" }])
        : [];
    if (method === "GET") return provider.records;
    if (method === "POST") return provider.records.push({ id: `${provider.records.length}`, ...JSON.parse(body) });
    return refusesDeletes
      ? undefined
      : (provider.records = provider.records.filter(({ id }) => !pathname.endsWith(`/${id}`)));
  };
  const serve = async (request, response) => {
    const result = answer(request, Buffer.concat(await request.toArray()));
    response
      .writeHead(result ? 200 : 403, { "content-type": "application/json" })
      .end(JSON.stringify({ success: Boolean(result), result }));
  };
  const server = http.createServer((request, response) => void serve(request, response));
  await once(server.listen(8001, outsideHost).unref(), "listening");
  return provider;
}

/** The image has no TLS, so this serves in the network of each container of `login_app`: a sign-in address on 8081, and TLS on 8443. */
export function serveLogin(hosts, pem) {
  const script = `const [pem] = process.argv.slice(1);
    http.createServer(({ headers }, answer) => answer.writeHead(headers.cookie === "user=ann" ? 202 : 401, { "remote-user": "ann" }).end()).listen(8081);
    https.createServer({ cert: pem, key: pem }, (_, answer) => answer.end("fixture tls")).listen(8443);`;
  let served;
  const follow = ({ State: { Pid } }) => {
    if (!Pid || Pid === served) return;
    served = Pid;
    hosts.children.get("login")?.kill("SIGKILL");
    hosts.children.set(
      "login",
      spawn("nsenter", ["-t", `${Pid}`, "-n", process.execPath, "-e", script, "--", pem], {
        stdio: ["ignore", "ignore", fs.openSync(hosts.log("login"), "a")],
      }),
    );
  };
  return setInterval(() => void containerOf(hosts, "login_app").then(follow, () => {}), 1000);
}

/** The status, the target of a redirect, the first line of a task's page, and the certificate. That is compared, not verified. */
export async function visit(address, cookie = "") {
  const { hostname: host, pathname, search } = new URL(`https://${address}`);
  const options = { host: "127.0.0.1", servername: host, path: pathname + search, headers: { host, cookie } };
  const answer = await new Promise((done) => {
    const request = https.get({ ...options, rejectUnauthorized: false, agent: false, timeout: 10_000 }, done);
    request.on("timeout", () => request.destroy(new Error("no answer"))).on("error", done);
  });
  if (answer instanceof Error) return { message: answer.message };
  const certificate = answer.socket.getPeerCertificate().fingerprint256;
  const [text] = /^fixture.*/.exec(Buffer.concat(await answer.toArray().catch(() => [])).toString()) ?? [];
  return { status: answer.statusCode, location: answer.headers.location, text, certificate };
}

export async function pages() {
  const visits = [
    ["wiki.shop.test"],
    ["wiki.shop.test", "user=ann"],
    ["secure.shop.test"],
    ["www.shop.test"],
    ["www.shop.test/old?a=1"],
    ["www.shop.test/docs"],
  ];
  return Object.fromEntries(await Promise.all(visits.map(async (each) => [each.join(" "), await visit(...each)])));
}
