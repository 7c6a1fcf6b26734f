// The CLI needs no Linux, no daemon and no root. ssh.long.test.ts has the other cases of ssh://.

import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { sshdLog, startSsh } from "../support/sshd.ts";

test("no command's code loads a package or an addon", () => {
  const source = readFileSync("dist/cli.js", "utf8");
  const names = [...source.matchAll(/\b(?:require|import)\(["'`]([^"'`]+)["'`]\)/g)].map(([, name = ""]) => name);
  expect(names).toContain("node:http");
  expect(names.filter((name) => !isBuiltin(name) && !/^\.\/[\w.-]+\.c?js$/.test(name))).toEqual([]);
  expect(source).not.toMatch(/dlopen|node-gyp|classic-level|koffi/);
});

onRealHosts(...needs(["ssh", "sshd"], "a laptop"), () => {
  test("deploys a stack over one ssh login, without root, the daemon's code or Linux's own folders", async () => {
    await using hosts = await startHosts(1);
    const host = hosts.host(1);
    const laptop = await startSsh(hosts);
    await host.startDaemon();
    const home = join(laptop.directory, "guest");
    for (const path of ["bin", "dist/cli.js"]) cpSync(path, join(home, path), { recursive: true });
    cpSync(join(laptop.directory, "home/.ssh"), join(home, ".ssh"), { recursive: true });
    writeFileSync(join(home, "mac.cjs"), 'Object.defineProperty(process, "platform", { value: "darwin" });');
    writeFileSync(join(home, "stack.yml"), "services: { web: { image: busybox, command: sleep 1000 } }");
    await laptop.exec(["chown", "-R", "guest", home]);
    const hide = 'mount -t tmpfs tmpfs /proc; mount -t tmpfs tmpfs /sys; cd "$HOME"; exec "$@"';
    const asGuest = [
      "unshare",
      "--mount",
      "sh",
      "-ec",
      hide,
      "sh",
      "setpriv",
      "--reuid=guest",
      "--regid=61002",
      "--clear-groups",
    ];
    const env = { HOME: home, TMPDIR: home, NODE_OPTIONS: `--require ${home}/mac.cjs` };
    const skep = async (...args: readonly string[]) =>
      (await laptop.exec([...asGuest, "bin/skep", "-H", "ssh://deploy@h1", ...args], { env })).stdout;

    expect(await skep("version")).toMatch(/OS\/Arch: +darwin.*Server/s);
    await skep("swarm", "init", "--advertise-addr", host.address);
    await skep("stack", "deploy", "--detach", "-c", "stack.yml", "site");
    expect((await host.skep(["service", "ls", "--format", "{{.Name}}"])).stdout).toBe("site_web\n");
    expect(sshdLog(host).match(/Accepted publickey for deploy/g)).toHaveLength(3);
  });
});
