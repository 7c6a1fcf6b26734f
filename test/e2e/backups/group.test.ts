// A group with a volume, two nested directories and a checkout's file, on one host. Its stack has a further volume on
// another. host-loss.long.test.ts loses whole hosts.

import { join } from "node:path";
import { expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { StorageServer } from "../support/bucket.ts";
import { asRoot, busybox, eventually, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { startSwarm } from "../support/swarm.ts";

const withinMs = 240_000;

const serviceWith = (volumes: readonly string[], node = "h1") => ({
  image: busybox.name,
  command: ["sleep", "9999"],
  stop_signal: "SIGKILL",
  volumes,
  deploy: {
    labels: { "skep.group": node },
    placement: { constraints: [`node.hostname==${node}`] },
    update_config: { monitor: "1ms" },
  },
});

onRealHosts(...needs(["restic", "rclone", "rsync"], "an idle group", { timeout: 2 * withinMs }), () => {
  test("is saved at one instant without a pause, and returns with one command", async () => {
    await using hosts = await startHosts(2, { images: [asRoot(busybox)] });
    const host = hosts.host(1);
    const skep = async (line: string) => (await host.skep(line.split(" "), { timeoutMs: withinMs })).stdout;
    const sh = async (script: string) => (await host.exec(["sh", "-ec", script])).stdout;
    const until = (what: string, look: () => Promise<unknown>) => eventually(look, { what, withinMs, everyMs: 1_000 });
    await sh("mount -t tmpfs tmpfs /srv");
    const [{ url, envFile }] = await Promise.all([
      StorageServer.start(hosts).then((server) => server.startRest()),
      startSwarm(hosts),
    ]);
    const services = {
      db: serviceWith(["rows:/d", "./db.conf:/conf:ro"]),
      app: serviceWith(["/srv/app:/d", "/srv/app/uploads:/uploads"]),
      search: serviceWith(["index:/d"], "h2"),
    };
    await sh(`mkdir /srv/shop; echo saved > /srv/shop/db.conf`);
    await sh(`echo '${JSON.stringify({ services, volumes: { rows: {}, index: {} } })}' > /srv/shop/compose.yaml`);
    await skep("stack deploy --resolve-image never -c /srv/shop/compose.yaml shop");
    const files = `${join(host.directory, "docker/volumes/shop_rows/_data/f")} /srv/app/f /srv/app/uploads/f`;
    const farFile = join(hosts.host(2).directory, "docker/volumes/shop_index/_data/f");
    await sh(`echo saved | tee ${files} ${farFile}; chown -R 33:33 /srv/app/uploads; chmod 600 /srv/app/uploads/f`);

    await skep(`backup init ${url} --env-file ${envFile}`);
    const listed = async () =>
      (await skep("backup ls --format {{.Name}},{{.Node}},{{.State}},{{.Pause}},{{.LastBackupAt}}")).match(
        /^\S+,h1,ok,\S+$/gm,
      ) ?? [];
    await until("the group is saved", async () => (await listed()).length === 4);
    const ofGroup = (await listed()).flatMap((row) => (row.startsWith("@") ? [] : row.replace(/^[^,]*,/, "")));
    expect([...new Set(ofGroup)]).toEqual([expect.stringMatching(/^h1,ok,none,/)]);

    await skep(`backup files -q /srv/app/uploads / -o ${host.directory}/got`);
    expect(await sh(`cat ${host.directory}/got/f`)).toBe("saved\n");

    await sh("rm /srv/app/uploads/f");
    await skep("backup restore -q --yes /srv/app/uploads f");
    expect(await sh("stat -c '%u:%g %a' /srv/app/uploads/f; cat /srv/app/uploads/f")).toBe("33:33 600\nsaved\n");

    const tasks = async () => (await host.containers(["com.docker.swarm.task.id"])).length;
    await until("the other host's volume is saved", async () =>
      (await skep("backup ls --format {{.Name}},{{.State}}")).includes("shop_index,ok"),
    );
    await sh(`echo later | tee ${files} ${farFile}`);
    await skep("backup restore -q --yes shop");
    expect([await sh(`cat ${files} ${farFile}`), await tasks()]).toEqual(["saved\n".repeat(4), 2]);
    expect(await hosts.host(2).containers(["com.docker.swarm.task.id"])).toHaveLength(1);

    await skep("service scale shop_db=0 shop_app=0");
    await until("the volume is gone", () => host.engine.http.ok("DELETE", "/volumes/shop_rows"));
    await sh("rm -r /srv/app /srv/shop");
    await skep("service scale -d shop_db=1 shop_app=1");
    expect(await skep("backup restore --all")).toBe("shop_rows\n/srv/app\n/srv/app/uploads\n@files:shop\n");
    expect([await sh(`cat ${files} /srv/shop/db.conf`), await tasks()]).toEqual(["saved\n".repeat(4), 2]);
  });
});
