// A healthy server closes its connections when it reloads, or replaces a worker. That must fail no request to a busy
// site. Put another `haproxy` first on the PATH to test that version.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../scripts/free-ports.js";
import { needs } from "../../support/programs.js";
import { startProxy } from "../../worker/sites/host/support.js";
import { route, site } from "../../worker/sites/support.js";

const requestsMin = 50_000;
const restartsMin = 60;
/** Each batch has one reload. */
const batch = 850;

interface Server {
  readonly command: (directory: string, port: number) => readonly string[];
  /** Absent: the server replaces its workers by itself. */
  readonly reloadSignal?: NodeJS.Signals;
  /** The server logs this for each new worker. */
  readonly newWorker: RegExp;
}

const nginx: Server = {
  command(directory, port) {
    const server = `server { listen 127.0.0.1:${port} backlog=4096; return 200 "ok"; }`;
    const config = `daemon off; pid ${directory}/pid; error_log ${directory}/log notice; events {} http { access_log off; ${server} }`;
    writeFileSync(join(directory, "nginx.conf"), config);
    return ["nginx", "-c", join(directory, "nginx.conf")];
  },
  reloadSignal: "SIGHUP",
  newWorker: /start worker process \d/g,
};

/** Only its threaded workers keep connections open: https://github.com/benoitc/gunicorn/issues/3038 */
const gunicorn: Server = {
  command(directory, port) {
    const app = 'def app(environ, respond):\n  respond("200 OK", [("Content-Length", "2")])\n  return [b"ok"]\n';
    writeFileSync(join(directory, "app.py"), app);
    const flags = [`--chdir=${directory}`, `--bind=127.0.0.1:${port}`, "--threads=2", `--log-file=${directory}/log`];
    return ["gunicorn", ...flags, `--max-requests=${batch}`, "app:app"];
  },
  newWorker: /Booting worker/g,
};

async function start({ command, newWorker }: Server) {
  const directory = mkdtempSync(join(tmpdir(), "skep-server-"));
  const [port = 0] = await freePorts(1);
  const [program = "", ...words] = command(directory, port);
  const child: ChildProcess = spawn(program, words, { stdio: "ignore" });
  onTestFinished(async () => {
    child.kill();
    await once(child, "exit");
    rmSync(directory, { recursive: true });
  });
  const { serve, get, httpPort } = await startProxy({ reuseRate: 0 });
  await serve([site("a.test", [route(port)])]);
  await get("a.test");
  const workers = (): number => readFileSync(join(directory, "log"), "utf8").match(newWorker)?.length ?? 0;
  return { child, httpPort, workers };
}

describe.for([
  { name: "nginx", server: nginx },
  { name: "gunicorn", server: gunicorn },
] as const)("$name", ({ name, server }) => {
  describe(...needs(["haproxy", "openssl", "h2load", name], "fails no request while it reloads"), () => {
    test.for([
      { protocol: "HTTP/1.1", clients: ["--h1", "-c64"] },
      { protocol: "HTTP/2", clients: ["-c16", "-m4"] },
    ])("over $protocol", { timeout: 900_000 }, async ({ clients }) => {
      const { child, httpPort, workers } = await start(server);
      const load = ["h2load", ...clients, `-n${batch}`, `--connect-to=127.0.0.1:${httpPort}`, "http://a.test/"];
      let sent = 0;
      let succeeded = 0;
      while (sent < requestsMin || workers() <= restartsMin) {
        const running = promisify(execFile)("stdbuf", ["-oL", ...load]);
        // The first line of progress comes while all clients are busy.
        const onProgress = (text: string) =>
          text.includes("progress: 10%") && server.reloadSignal && child.kill(server.reloadSignal);
        running.child.stdout?.on("data", onProgress);
        succeeded += Number(/(\d+) 2xx/.exec((await running).stdout)?.[1]);
        sent += batch;
      }
      console.info(`${sent} GETs, ${workers() - 1} new workers, ${sent - succeeded} failures`);
      expect(succeeded).toBe(sent);
    });
  });
});
