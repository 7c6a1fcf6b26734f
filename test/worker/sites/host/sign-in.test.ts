// The real HAProxy admits only whom the sign-in service admits.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type IncomingMessage, type RequestListener, request, type ServerResponse } from "node:http";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../../scripts/free-ports.ts";
import { signInRecipes } from "../../../e2e/support/front-door.ts";
import { needs, programPath } from "../../../support/programs.ts";
import { login as basicLogin, route, rulesOf, site, users } from "../support.ts";
import { startOauth2Proxy } from "./path-servers.ts";
import { listen, never, startProxy, startTask } from "./support.ts";

const signIn = "login.test/verify?group=staff";
const rules = [rulesOf("web", { signIn })];
const ann = { headers: { cookie: "session=ann" } };
const hasSignIn = { hasSignIn: true };

const strict: RequestListener = ({ headers }, response) => {
  if (headers.cookie === "session=ann") response.writeHead(200, { "remote-user": "ann" }).end();
  else response.writeHead(302, { location: "https://login.test/" }).end("Found");
};

async function start(options?: Parameters<typeof startProxy>[0]) {
  const service = { answer: strict, asked: [] as IncomingMessage[] };
  const reached: IncomingMessage[] = [];
  const [proxy, web, login, other] = await Promise.all([
    startProxy(options),
    startTask("", (asked, response) => {
      reached.push(asked);
      void text(asked).then(({ length }) => response.end(`web ${length}`));
    }),
    startTask("", (asked, response) => {
      // The node's own checks have this name.
      if (asked.headers["user-agent"] !== "skep") service.asked.push(asked);
      service.answer(asked, response);
    }),
    startTask("", (_, response) => response.writeHead(200, { "remote-user": "anyone" }).end()),
  ]);
  const wiki = site("a.test", [route(web.port), route(web.port, { path: "/open", serviceId: "open" })], hasSignIn);
  const sites = [wiki, site("login.test", [route(login.port, { serviceId: "login" })])];
  const wildcard = site("*.test", [route(other.port, { serviceId: "other" })]);
  const status = async (...asked: Parameters<typeof proxy.get>) => (await proxy.get(...asked)).status;
  return { ...proxy, service, reached, web, login, wiki, sites, wildcard, status };
}

describe(...needs(["haproxy"], "single sign-on", { timeout: 90_000 }), () => {
  test("relays refusals, and gives the task only the sign-in service's identity headers", async () => {
    const { serve, sites, get, service, reached } = await start();
    expect(await serve(sites, { rules })).toEqual({});
    const names = "Remote-User Remote_Groups remote.email X-Authentik-Uid X_Auth_Request_User X-Forwarded-User";
    const forged = Object.fromEntries(names.split(" ").map((name) => [name, "forged"]));
    const refused = await get("a.test", "/", { headers: { ...forged, "skep-hop": "tls:@login.test/verify:-" } });
    expect([refused, reached]).toMatchObject([{ status: 302, headers: { location: "https://login.test/" } }, []]);
    const cookies = ["a=1; Path=/", `b=${"x".repeat(4_000)}`];
    service.answer = (asked, response) =>
      strict(asked, response.setHeader("set-cookie", cookies).setHeader("x-a", "a"));
    const admitted = await get("A.test.:80", "/a%20b?c=d", { headers: { ...forged, ...ann.headers } });
    expect(admitted).toMatchObject({ status: 200, body: "web 0", headers: { "set-cookie": cookies } });
    expect(service.asked.at(-1)?.headers).toMatchObject({
      "x-forwarded-host": "a.test",
      "x-forwarded-uri": "/a%20b?c=d",
    });
    await get("a.test", "/open", { headers: forged });
    expect(reached.map(({ headers }) => [headers["remote-user"], headers["x-a"]])).toEqual([
      ["ann", undefined],
      [undefined, undefined],
    ]);
    expect([...reached, ...service.asked].flatMap(({ rawHeaders }) => rawHeaders)).not.toContain("forged");
    const pages: readonly [write: (response: ServerResponse) => unknown, body: string][] = [
      [(response) => response.end("x".repeat(32_768)), "x".repeat(32_768)],
      [(response) => response.write("in ", () => response.end("chunks")), "in chunks"],
      [(response) => response.end("x".repeat(100_000)), ""],
    ];
    for (const [write, body] of pages) {
      service.answer = (_, response) => {
        response.statusCode = 401;
        write(response.setHeader("set-cookie", cookies).setHeader("www-authenticate", "Basic"));
      };
      const headers = { "set-cookie": cookies, "www-authenticate": "Basic" };
      expect(await get("a.test")).toMatchObject({ status: 401, headers, body });
    }
    expect([(await get("a.test", "/", { method: "HEAD" })).status, reached.length]).toEqual([401, 2]);
  });

  test("stays closed while the sign-in service fails, hangs or is gone", async () => {
    const { serve, sites, status, service, reached, login } = await start();
    await serve(sites, { rules });
    const named = { "remote-user": "ann" };
    const failures: readonly RequestListener[] = [
      (_, response) => response.writeHead(500, named).end(),
      (_, response) => response.writeHead(404, named).end(),
      (_, response) => response.writeHead(200, { ...named, "content-type": "Text/HTML" }).end("<p>"),
      (_, response) => response.end("a health check"),
      ({ socket }) => socket.destroy(),
      ({ socket }) => socket.end("HTTP/1.1 200 OK\r\nremote-user: ann\r\n"),
      ({ socket }) => socket.end("no HTTP\r\n\r\n"),
    ];
    for (const [at, failure] of failures.entries()) {
      service.answer = failure;
      expect([at, await status("a.test", "/", ann)]).toEqual([at, 503]);
    }
    service.answer = () => undefined;
    const impatient = () => status("a.test", "/", { ...ann, signal: AbortSignal.timeout(300) });
    await expect(impatient()).rejects.toThrow("aborted");
    login.server.close().closeAllConnections();
    await expect(impatient()).rejects.toThrow("aborted");
    // A request waits for the sign-in service as it would for a task.
    const held = status("a.test");
    service.answer = strict;
    await listen(login.server, login.port);
    expect([await held, reached]).toEqual([302, []]);
  });

  test("names an address that admits everyone or does not exist, but accepts a policy with open paths", async () => {
    const { serve, sites, status, service } = await start();
    service.answer = (asked, response) => {
      if (asked.url === "/typo") response.writeHead(404).end();
      else if (asked.url === "/ping" || asked.headers["x-forwarded-host"] === "a.test") response.end("OK");
      else strict(asked, response);
    };
    for (const [path, cause] of Object.entries({ "/ping": "admits everyone", "/typo": "responds with 404" })) {
      const wrong = { rules: [rulesOf("web", { signIn: `login.test${path}` })] };
      await expect.poll(() => serve(sites, wrong)).toEqual({ "a.test": expect.stringContaining(`${path} ${cause}`) });
      expect(await status("a.test", "/", ann)).toBe(503);
    }
    expect([await serve(sites, { rules }), await status("a.test")]).toEqual([{}, 200]);
  });

  test("reports a site as open or closed exactly when a stranger finds it so", async () => {
    const { serve, web, login, status, service } = await start();
    const heads = [{}, { "remote-user": "" }, { "Remote-User": "guest" }, { "x-forwarded-user": "guest" }].flatMap(
      (named) => [named, { ...named, "content-type": "text/html" }],
    );
    const cases = heads.flatMap((headers) => [200, 401, 404].map((foreign) => ({ headers, foreign })));
    service.answer = ({ url = "", headers: asked }, response) => {
      const { headers, foreign = 500 } = cases[Number(url.slice(1))] ?? {};
      response.writeHead(asked["x-forwarded-host"] === "skep-check.invalid" ? foreign : 200, headers).end();
    };
    const sites = [
      site("login.test", [route(login.port, { serviceId: "login" })]),
      ...cases.map((_, at) => site(`s${at}.test`, [route(web.port, { serviceId: `s${at}` })], hasSignIn)),
    ];
    const set = { rules: cases.map((_, at) => rulesOf(`s${at}`, { signIn: `login.test/${at}` })) };
    await serve(sites, set);
    const expected: Record<string, unknown> = {};
    for (const [at, { foreign }] of cases.entries()) {
      const got = await status(`s${at}.test`);
      if (got === 200 && foreign !== 200) continue;
      expected[`s${at}.test`] = expect.stringContaining(got === 200 ? "is open to the public" : `returns ${got}`);
    }
    expect(Object.keys(expected)).toHaveLength(16);
    await expect.poll(() => serve(sites, set)).toEqual(expected);
  });

  test("only the node can have the proxy check an address", async () => {
    const { serve, sites, get } = await start();
    await serve(sites, { rules });
    const headers = { "skep-hop": "tls:@:-", "skep-address": signIn };
    for (const host of ["@", "a.test", "login.test"])
      expect((await get(host, "/", { headers })).headers).not.toHaveProperty("skep-finding");
  });

  test("responds to a CORS preflight that the sign-in service refuses", async () => {
    const { serve, sites, get, service, reached } = await start();
    const asked = { origin: "https://app.test", "access-control-request-method": "PUT" };
    const preflight = async () => {
      const { status, body, headers } = await get("a.test", "/", { method: "OPTIONS", headers: asked });
      return [
        status,
        body,
        ...["origin", "credentials", "methods"].map((each) => headers[`access-control-allow-${each}`]),
      ];
    };
    await serve(sites, { rules });
    expect(await preflight()).toEqual([200, "ok\n", "*", undefined, "PUT"]);
    const headers = "Access-Control-Allow-Origin: https://app.test\nAccess-Control-Allow-Credentials: true";
    await serve(sites, { rules: [rulesOf("web", { signIn, headers })] });
    expect(await preflight()).toEqual([200, "ok\n", "https://app.test", "true", "PUT"]);
    for (const other of [{ method: "OPTIONS" }, { method: "PUT", headers: asked }])
      expect((await get("a.test", "/", other)).status).toBe(302);
    service.answer = (_, response) => response.writeHead(500).end();
    expect([(await preflight())[0], reached]).toEqual([503, []]);
    service.answer = (question, response) =>
      question.headers["x-forwarded-method"] === "OPTIONS" ? response.end() : strict(question, response);
    expect((await preflight()).slice(0, 2)).toEqual([200, "web 0"]);
  });

  test("asks once about an ordinary path, and once about each reading of another", async () => {
    const { serve, sites, status, service } = await start();
    await serve(sites, { rules });
    const questions = async (path: string) => {
      expect(await status("a.test", path, ann)).toBe(200);
      return service.asked.splice(0).map(({ headers }) => headers["x-forwarded-uri"]);
    };
    for (const path of ["/", "/A/b.c?d=//;%2f", "/caf%C3%A9%20a", "/.well-known/a"])
      expect(await questions(path)).toEqual([path]);
    expect(await questions("/a%2Fb?c")).toEqual(["/a%2Fb?c", "/a!b?c", "/a/b?c"]);
    for (const path of [`/a/%${"25".repeat(64)}41`, `/a/%252525252541${"a".repeat(50_000)}`])
      expect([await status("a.test", path, ann), service.asked.splice(0).length]).toEqual([400, 1]);
  });

  test("never asks a wildcard or itself, and runs between the allowlist and the maintenance page", async () => {
    const { serve, wiki, wildcard, login, status, service, reached } = await start();
    const unsound = site("login.test", [route(login.port, { serviceId: "login", path: "/a b" })]);
    const circular = site("login.test", [route(login.port)], hasSignIn);
    for (const others of [[], [unsound], [circular]]) {
      await serve([wildcard, wiki, ...others], { rules });
      expect(await status("a.test", "/", ann)).toBe(503);
    }
    const routes = [...wiki.routes, route(login.port, { path: "/oauth2", serviceId: "login" })];
    const own = rulesOf("web", { signIn: "a.test/oauth2/auth", allowed: ["127.0.0.1"] });
    await serve([{ ...wiki, routes, isInMaintenance: true }], { rules: [own] });
    expect([await status("a.test", "/", { from: "127.0.0.2" }), service.asked]).toEqual([403, []]);
    expect([await status("a.test"), await status("a.test", "/", ann), reached]).toEqual([302, 503, []]);
  });

  test("passes a WebSocket, and an upload with large identity headers", async () => {
    const { serve, sites, httpPort, service, reached, web } = await start();
    await serve(sites, { rules });
    const send = (headers: object, method = "GET") =>
      request({ host: "127.0.0.1", port: httpPort, method, headers: { host: "a.test", ...headers }, agent: false });
    web.server.on("upgrade", ({ headers }, socket) =>
      socket.end(
        `HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: websocket\r\nsec-websocket-accept: a\r\nuser: ${String(headers["remote-user"])}\r\n\r\n`,
      ),
    );
    const upgrade = { connection: "upgrade", upgrade: "websocket", "sec-websocket-key": btoa("0123456789abcdef") };
    expect(await once(send(upgrade).end(), "response")).toMatchObject([{ statusCode: 302 }]);
    const [switched, socket] = await once(send({ ...upgrade, ...ann.headers }).end(), "upgrade");
    socket.destroy();
    expect(switched.headers.user).toBe("ann");
    const token = "j".repeat(12_000);
    service.answer = (asked, response) => strict(asked, response.setHeader("x-authentik-jwt", token));
    const [answer] = await once(send(ann.headers, "POST").end(Buffer.alloc(5_000_000, "x")), "response");
    expect([await text(answer), reached[0]?.headers["x-authentik-jwt"]]).toEqual(["web 5000000", token]);
    // A sign-in service would wait for the body, or switch protocols itself.
    expect(service.asked.flatMap(({ rawHeaders }) => rawHeaders).join()).not.toMatch(/upgrade|content-length/i);
  });

  test("admits no stranger during reloads, and closes the site if the reload that adds it fails", async () => {
    const { serve, sites, wiki, status, reached, httpsPort, web } = await start();
    await serve(sites, { rules });
    const seen = new Set<string>();
    let isReloading = true;
    const visitors = [{}, {}, ann].map(async (visitor) => {
      while (isReloading) seen.add(`${visitor === ann ? "ann" : "stranger"} ${await status("a.test", "/", visitor)}`);
    });
    for (let at = 0; at < 4; at++) await serve([...sites, site(`b${at}.test`, [route(web.port)])], { rules });
    isReloading = false;
    await Promise.all(visitors);
    expect([...seen].sort()).toEqual(["ann 200", "stranger 302"]);
    expect(reached.filter(({ headers }) => headers["remote-user"] !== "ann")).toEqual([]);
    await serve([{ ...wiki, hasSignIn: undefined }]);
    await listen(createServer(), httpsPort);
    const next = [...sites, site("c.test", [route(web.port, { isPlain: false, serviceId: "other" })])];
    await expect(serve(next, { rules })).rejects.toThrow("is using port");
    expect(await status("a.test")).toBe(404);
  });

  test("stays closed without Lua, and after an error in the script", async () => {
    const programDirectories: string[] = [];
    const { serve, sites, status, root, reached, newDaemon } = await start({ programDirectories });
    const haproxy = programPath("haproxy");
    const install = (line: string) =>
      writeFileSync(join(dirname(root), "haproxy"), `#!/bin/sh\n${line}\nexec ${haproxy} "$@"\n`, { mode: 0o755 });
    programDirectories.push(dirname(root));
    install(`[ "$1" = -vv ] && { ${haproxy} -vv | sed s/+LUA/-LUA/; exit; }`);
    expect(await serve(sites, { rules })).toEqual({ "a.test": expect.stringContaining("has no Lua") });
    expect([await status("a.test", "/", ann), await status("login.test")]).toEqual([404, 302]);
    install(`[ "$1" = -D ] && sed -i s/req_add_header/missing/ sign-in.lua`);
    await serve(sites, { rules });
    expect([await status("a.test", "/", ann), await status("a.test")]).toEqual([503, 302]);
    expect((await newDaemon().recall())?.rules).toEqual(rules);
    expect(reached).toEqual([]);
  });

  test(...needs(["oauth2-proxy"], "admits only the group of the guide's recipe"), async () => {
    const { serve, wiki, status } = await start();
    const port = await startOauth2Proxy(users.ann, ["--htpasswd-user-group=admins"]);
    const sites = [wiki, site("login.example.com", [route(port, { serviceId: "login" })])];
    for (const [group, expected] of Object.entries({ admins: 200, others: 403 })) {
      await serve(sites, {
        rules: [rulesOf("web", { signIn: signInRecipes().groupAddress.replace("admins", group) })],
      });
      expect(await status("a.test", "/", { headers: basicLogin("ann:sesame") })).toBe(expected);
    }
  });

  test(...needs(["oauth2-proxy"], "takes no exempt path from a header or a query"), async () => {
    const { serve, wiki, status, reached } = await start();
    const port = await startOauth2Proxy(users.ann, ["--skip-auth-route=^/hooks/|css$"]);
    const sites = [wiki, site("login.test", [route(port, { serviceId: "login" })])];
    await serve(sites, { rules: [rulesOf("web", { signIn: "login.test/" })] });
    expect(await status("a.test", "/hooks/a")).toBe(200);
    const names = ["x-forwarded-uri", "x_forwarded_uri", "x-original-url", "x-forwarded-prefix"];
    for (const headers of names.map((name) => ({ [name]: "/hooks/a" })))
      for (const path of ["/", "/?a.css", "/a?/hooks/"]) await status("a.test", path, { headers });
    expect(reached.map(({ url }) => url)).toEqual(["/hooks/a"]);
  });

  test(...needs(["traefik"], "asks what Traefik's forwardAuth asks"), async () => {
    const { proxy, sites, httpPort, root, service, login, web } = await start();
    await proxy.serve({ sites, certificates: [], rules }, never);
    const [port = 0] = await freePorts(1);
    const file = join(dirname(root), "traefik.yaml");
    const http = {
      routers: { a: { rule: "Host(`a.test`)", service: "a", middlewares: ["a"] } },
      middlewares: { a: { forwardAuth: { address: `http://127.0.0.1:${login.port}/verify?group=staff` } } },
      services: { a: { loadBalancer: { servers: [{ url: `http://127.0.0.1:${web.port}` }] } } },
    };
    writeFileSync(file, JSON.stringify({ http }));
    const offline = ["--global.checkNewVersion=false", "--global.sendAnonymousUsage=false"];
    const flags = [`--entryPoints.web.address=127.0.0.1:${port}`, `--providers.file.filename=${file}`, ...offline];
    const traefik = spawn(programPath("traefik"), flags, { env: {}, stdio: "ignore" });
    onTestFinished(() => void traefik.kill("SIGKILL"));
    const headers = {
      ...ann.headers,
      host: "a.test",
      authorization: "Bearer a",
      accept: "text/html, */*",
      "user-agent": "Gecko",
      "x-requested-with": "XMLHttpRequest",
      "x-forwarded-for": "203.0.113.1",
      "x-forwarded-uri": "/open",
      "x-forwarded-method": "OPTIONS",
    };
    const send = async (to: number, method: string, path: string) => {
      const sent = request({ host: "127.0.0.1", port: to, method, path, headers, agent: false });
      const [answer] = await once(sent.end(method === "GET" ? "" : "body"), "response");
      return answer.resume().statusCode;
    };
    await expect.poll(() => send(port, "GET", "/"), { timeout: 60_000 }).toBe(200);
    // These describe the connection, or Traefik itself.
    const own = /^(host|connection|content-length|accept-encoding|x-forwarded-server|x-real-ip)$/;
    const question = async (...asked: Parameters<typeof send>) => {
      service.asked.length = 0;
      await send(...asked);
      const { method, url, headers: all = {} } = service.asked[0] ?? {};
      return { method, url, ...Object.fromEntries(Object.entries(all).filter(([name]) => !own.test(name))) };
    };
    for (const [method, path] of Object.entries({ GET: "/", POST: "/a%2Fb/c?d=e%26&f", DELETE: "/a?" }))
      expect(await question(httpPort, method, path)).toEqual(await question(port, method, path));
  });
});
