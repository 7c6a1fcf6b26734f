// What a swarm calls: a backup target that speaks restic's REST protocol, a webhook and a monitor, all on one port; and an ACME authority.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import path from "node:path";

export const outsideHost = "127.85.0.9";
const origin = `http://${outsideHost}:8000`;
export const hookUrl = `${origin}/hook/test-only?team=a%20b`;
export const monitorUrl = `${origin}/monitor/test-only`;
export const targetOf = (swarm) => `rest:${origin}/${swarm}`;
export const targetEnv = { RESTIC_REST_USERNAME: "fixture", RESTIC_REST_PASSWORD: "test-only" };
const login = `Basic ${Buffer.from(Object.values(targetEnv).join(":")).toString("base64")}`;

export class Outside {
  /** The bodies that the webhook got. */
  messages = [];
  monitorCalls = 0;

  /** The target's files are below `directory`, as restic keeps them on a disk. `archive` fills it. */
  static async start(directory, archive) {
    const outside = new Outside();
    outside.directory = path.join(directory, "target");
    fs.mkdirSync(outside.directory, { recursive: true });
    if (archive) execFileSync("tar", ["-C", outside.directory, "--no-same-owner", "-xzf", archive]);
    fs.writeFileSync(
      path.join(directory, "keys.env"),
      Object.entries(targetEnv)
        .map((pair) => `${pair.join("=")}\n`)
        .join(""),
    );
    const serve = async (request, response) => {
      const body = await request.toArray().then(
        (chunks) => Buffer.concat(chunks),
        () => undefined,
      );
      if (body === undefined) return response.destroy();
      const [status, content = "", headers] = outside.#answer(request, body);
      response.setHeader("content-length", Buffer.byteLength(content)).writeHead(status, headers).end(content);
    };
    outside.server = http.createServer((request, response) => void serve(request, response));
    await once(outside.server.listen(8000, outsideHost), "listening");
    return outside;
  }
  async stop() {
    if (!this.server.listening) return;
    this.server.closeAllConnections();
    await once(this.server.close(), "close");
  }
  #answer({ method, url, headers }, body) {
    if (origin + url === hookUrl) return (this.messages.push(JSON.parse(body)), [200]);
    if (origin + url === monitorUrl) return (this.monitorCalls++, [200]);
    if (headers.authorization !== login) return [401];
    const { pathname, search } = new URL(url, origin);
    const file = path.join(this.directory, pathname.replace(/\/data\/(..)(?=\w{62}$)/, "/data/$1/$1"));
    if (search === "?create=true") return [200];
    if (pathname.endsWith("/")) {
      const names = fs.existsSync(file)
        ? fs.readdirSync(file, { recursive: true }).filter((name) => /\w{64}$/.test(name))
        : [];
      const list = names.map((name) => ({ name: path.basename(name), size: fs.statSync(path.join(file, name)).size }));
      return [200, JSON.stringify(list), { "content-type": "application/vnd.x.restic.rest.v2" }];
    }
    if (method === "POST")
      return (fs.mkdirSync(path.dirname(file), { recursive: true }), fs.writeFileSync(file, body), [200]);
    if (!fs.existsSync(file)) return [404];
    if (method === "DELETE") return (fs.rmSync(file), [200]);
    const content = fs.readFileSync(file);
    const [, first, last] = /^bytes=(\d+)-(\d*)$/.exec(headers.range ?? "") ?? [];
    return first === undefined
      ? [200, content]
      : [206, content.subarray(Number(first), last === "" ? undefined : Number(last) + 1)];
  }
}

export const centuryMs = 100 * 365 * 86_400_000;
export const directoryUrl = `https://${outsideHost}:14000/dir`;
export const binding = { id: "fixture", key: Buffer.from("test-only".repeat(4)).toString("base64url") };

/** An authority that wants an external account and believes every proof. Its certificates last a century. `pem`: its server's certificate and key. */
export function startAuthority(directory, pem) {
  const account = { externalAccountBindingRequired: true, externalAccountMACKeys: { [binding.id]: binding.key } };
  const pebble = {
    ...account,
    listenAddress: `${outsideHost}:14000`,
    certificate: "authority.pem",
    privateKey: "authority.pem",
    httpPort: 80,
    tlsPort: 443,
    certificateValidityPeriod: centuryMs / 1000,
  };
  fs.writeFileSync(path.join(directory, "authority.pem"), pem);
  fs.writeFileSync(path.join(directory, "pebble.json"), JSON.stringify({ pebble }));
  const env = {
    PATH: process.env.PATH,
    PEBBLE_VA_ALWAYS_VALID: "1",
    PEBBLE_VA_NOSLEEP: "1",
    PEBBLE_WFE_NONCEREJECT: "0",
  };
  const child = spawn("pebble", ["-config", "pebble.json", "-dnsserver", `${outsideHost}:53`], {
    cwd: directory,
    env,
    stdio: "ignore",
  });
  process.once("exit", () => child.kill("SIGKILL"));
  child.unref();
}
