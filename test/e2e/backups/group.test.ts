// A group with a volume and two nested directories, on one host. host-loss.long.test.ts loses whole hosts.

import { join } from "node:path";
import { expect, test } from "vitest";
import { needs } from "../../support/programs.js";
import { StorageServer } from "../support/bucket.js";
import { asRoot, busybox, eventually, startHosts } from "../support/index.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { startSwarm } from "../support/swarm.js";

const withinMs = 240_000;

const serviceWith = (volumes: readonly string[]) => ({
  image: busybox.name,
  command: ["sleep", "9999"],
  stop_signal: "SIGKILL",
  volumes,
  deploy: { labels: { "skep.group": "all" }, update_config: { monitor: "1ms" } },
});

onRealHosts(...needs(["restic", "rclone", "rsync"], "an idle group", { timeout: 2 * withinMs }), () => {
  test("is saved at one instant without a pause, and returns with one command", async () => {
    await using hosts = await startHosts(1, { images: [asRoot(busybox)] });
    const host = hosts.host(1);
    const skep = async (line: string, input = "") =>
      (await host.skep(line.split(" "), { input, timeoutMs: withinMs })).stdout;
    const sh = async (script: string) => (await host.exec(["sh", "-ec", script])).stdout;
    const until = (what: string, look: () => Promise<unknown>) => eventually(look, { what, withinMs, everyMs: 1_000 });
    await sh("mount -t tmpfs tmpfs /srv");
    const [{ url, envFile }] = await Promise.all([
      StorageServer.start(hosts).then((server) => server.startRest()),
      startSwarm(hosts),
    ]);
    const services = { db: serviceWith(["rows:/d"]), app: serviceWith(["/srv/app:/d", "/srv/app/uploads:/uploads"]) };
    await skep("stack deploy --resolve-image never -c - shop", JSON.stringify({ services, volumes: { rows: {} } }));
    const files = `${join(host.folder, "docker/volumes/shop_rows/_data/f")} /srv/app/f /srv/app/uploads/f`;
    await sh(`echo saved | tee ${files}`);

    await skep(`backup init ${url} --env-file ${envFile}`);
    const listed = async () =>
      (await skep("backup ls --format {{.Node}},{{.State}},{{.Pause}},{{.LastBackupAt}}")).match(/^h1,ok,\S+$/gm) ?? [];
    await until("the group is saved", async () => (await listed()).length === 3);
    expect([...new Set(await listed())]).toEqual([expect.stringMatching(/^h1,ok,none,/)]);

    await skep("service scale shop_db=0 shop_app=0");
    await until("the volume is gone", () => host.engine.http.ok("DELETE", "/volumes/shop_rows"));
    await sh("rm -r /srv/app");
    await skep("service scale -d shop_db=1 shop_app=1");
    expect(await skep("backup restore --all")).toBe("shop_rows\n/srv/app\n/srv/app/uploads\n");
    expect([await sh(`cat ${files}`), (await host.containers(["com.docker.swarm.task.id"])).length]).toEqual([
      "saved\n".repeat(3),
      2,
    ]);
  });
});
