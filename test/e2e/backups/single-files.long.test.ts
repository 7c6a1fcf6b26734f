// `backup restore VOLUME PATH` and `backup files`, with a real restic. h1 is the manager, and h2 has the data.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { StorageServer } from "../support/bucket.ts";
import { asRoot, busybox, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { startSwarm } from "../support/swarm.ts";

const withinMs = 240_000;
const programs = ["restic", "rclone", "rsync", "setfacl", "setfattr"] as const;

onRealHosts(...needs(programs, "single files of a backup", { timeout: 2 * withinMs }), () => {
  let hosts: Hosts;
  let root: string;
  let saved: string;
  const run = (...args: string[]) => hosts.host(1).skep(args, { timeoutMs: withinMs, mayFail: true });
  const skep = async (line: string) => (await hosts.host(1).skep(line.split(" "), { timeoutMs: withinMs })).stdout;
  const restore = (...args: string[]) => run("backup", "restore", "-q", "uploads", ...args);
  const sh = async (script: string) => (await hosts.host(2).exec(["sh", "-ec", `cd ${root}; ${script}`])).stdout;
  /** Everything about the files, but the times of directories. */
  const state = () =>
    sh(`{ find . -printf '%p %y %U:%G %m %l\\n' -type f -printf '%p %n %T@\\n' -exec cksum {} + ; } | sort | cat -v
      getfacl -n invoices/1042.pdf; getfattr -d invoices/1042.pdf`);

  beforeAll(async () => {
    hosts = await startHosts(2, { images: [asRoot(busybox)] });
    const [{ url, envFile }] = await Promise.all([
      StorageServer.start(hosts).then((server) => server.startRest()),
      startSwarm(hosts),
    ]);
    root = "/";
    await sh("mount -t tmpfs tmpfs /srv; mkdir /srv/media /srv/outside; mount -t tmpfs tmpfs /srv/media");
    await sh("echo photo > /srv/media/a.jpg; chown 82:82 /srv/media/a.jpg; chmod 640 /srv/media/a.jpg");
    const web = {
      image: busybox.name,
      command: ["sleep", "9999"],
      volumes: ["uploads:/uploads", "/srv/media:/media"],
      deploy: {
        labels: { "skep.data": "pin" },
        placement: { constraints: ["node.hostname==h2"] },
        update_config: { monitor: "1ms" },
      },
    };
    const file = join(hosts.host(1).directory, "compose.yaml");
    writeFileSync(file, JSON.stringify({ services: { web }, volumes: { uploads: { name: "uploads" } } }));
    await skep(`stack deploy --resolve-image never -c ${file} shop`);
    root = join(hosts.host(2).directory, "docker/volumes/uploads/_data");
    await sh(`mkdir -p invoices/2026/empty "$(printf 'caf\\351')" '#a [1]*'
      echo invoice > invoices/1042.pdf; echo tool > invoices/2026/tool; ln invoices/2026/tool invoices/2026/twin
      echo menu > "$(printf 'caf\\351/men\\372')"; echo acute > "$(printf 'x\\351')"; echo grave > "$(printf 'x\\350')"
      echo odd > '#a [1]*/?'; echo other > '#a [1]*/b'; ln -s invoices/2026 current; ln -s /etc absolute
      chown -hR 33:33 .; chown 34:35 invoices/2026; chmod 2750 invoices/2026; chmod 4755 invoices/2026/tool
      chmod 600 invoices/1042.pdf; setfattr -n user.kind -v paid invoices/1042.pdf; setfacl -m u:40:r invoices/1042.pdf`);
    saved = await state();
    await skep(`backup init ${url} --env-file ${envFile}`);
    await skep("backup run -q uploads /srv/media");
  }, 2 * withinMs);
  afterAll(() => hosts?.end());

  test("a deleted file or directory returns as it was saved, while the task keeps running", async () => {
    const task = await skep("service ps -q shop_web");
    for (const [removal, path] of [
      ["invoices/1042.pdf", "invoices/1042.pdf"],
      ["invoices", "/invoices/"],
      ["current", "current"],
      // https://github.com/garethgeorge/backrest/issues/802
      ["'#a [1]*/?'", "#a [1]*/?"],
      ["caf*", "caf\ufffd"],
      [`"$(printf 'x\\351')"`, "x\\xe9"],
    ] as const) {
      await sh(`rm -r ${removal}`);
      expect([await restore(path), await state()], path).toMatchObject([{ code: 0, stderr: "" }, saved]);
    }
    expect(await skep("service exec -u 33 shop_web cat /uploads/invoices/1042.pdf")).toBe("invoice\n");
    expect(await skep("service ps -q shop_web")).toBe(task);
    expect(await sh("ls ../..")).not.toContain("staging");
  });

  // https://github.com/restic/restic/issues/1402
  test("a missing parent returns as it was saved, and one that is there stays as it is", async () => {
    await sh("rm -r invoices/2026; chmod 700 . invoices");
    expect(await restore("invoices/2026/tool")).toMatchObject({ code: 0 });
    expect(await sh("stat -c '%n %u:%g %a' . invoices invoices/2026 invoices/2026/*")).toBe(
      ". 33:33 700\ninvoices 33:33 700\ninvoices/2026 34:35 2750\ninvoices/2026/tool 33:33 4755\n",
    );
  });

  test("files are overwritten only with consent, and newer files stay", async () => {
    // The length and the time are those of the backup.
    await sh("cd invoices; touch -r 1042.pdf new; echo INVOICE > 1042.pdf; touch -r new 1042.pdf; chown 0:0 1042.pdf");
    expect(await restore("invoices")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("Nothing was restored"),
    });
    expect(await sh("cat invoices/1042.pdf")).toBe("INVOICE\n");
    expect(await restore("--yes", "/")).toMatchObject({ code: 0 });
    await sh("rm invoices/new");
    expect(await state()).toBe(saved);
  });

  test("nothing is written through a symlink, or underneath a mount", async () => {
    await sh("mv invoices moved; ln -s /srv/outside invoices");
    for (const path of ["invoices/1042.pdf", "invoices"])
      expect(await restore("--yes", path)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("is now a symlink"),
      });
    await sh("rm invoices; mv moved invoices; mount --bind /srv/outside invoices/2026");
    expect(await restore("--yes", "invoices")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("a mount point"),
    });
    expect(await sh("umount invoices/2026; ls /srv/outside")).toBe("");
  });

  test("a bind mount on a disk of its own gets its file back", async () => {
    await sh("rm /srv/media/a.jpg");
    expect(await skep("backup restore -q /srv/media a.jpg")).toBe("a.jpg\n");
    expect(await sh("stat -c '%u:%g %a' /srv/media/a.jpg; cat /srv/media/a.jpg")).toBe("82:82 640\nphoto\n");
  });

  test("a listed name can be downloaded, and a path through a symlink gets the real path", async () => {
    const [listed = ""] = (await skep("backup files -q uploads caf\ufffd")).split("\n");
    expect(await skep(`backup files -q uploads ${listed} -o -`)).toBe("menu\n");
    expect(await skep("backup files -q uploads x\\xe8 -o -")).toBe("grave\n");
    for (const [path, text] of [
      ["x\ufffd", "several names that look like"],
      ["current/tool", "give the path invoices/2026/tool"],
      ["absolute/passwd", 'symlink to "/etc"'],
    ] as const)
      expect(await run("backup", "files", "uploads", path)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining(text),
      });
  });
});
