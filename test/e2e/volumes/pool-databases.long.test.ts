// PostgreSQL with uploads, MariaDB and SQLite in one pool, as users other than root and under memory limits.

import { dirname } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { exampleOf, missingLines } from "../../support/manual.ts";
import { needs, programPath } from "../../support/programs.ts";
import { StorageServer } from "../support/bucket.ts";
import { mariadb, postgresWithClients } from "../support/dump-images.ts";
import { type Image, layBusybox, layProgram } from "../support/images.ts";
import { busybox, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject } from "../support/pooled-project.ts";
import { scaled } from "../support/scale.ts";
import { startSwarm } from "../support/swarm.ts";

const rounds = Number(process.env["SKEP_POOL_POINTS"] ?? scaled({ release: 3, soak: 100 }));

const sqlite: Image = {
  ...busybox,
  name: "sqlite:latest",
  recipe: "sqlite-1",
  async fill(root) {
    await layBusybox(root);
    await layProgram(root, programPath("sqlite3"), "bin/sqlite3");
  },
};

onRealHosts(
  ...needs(["btrfs", "restic", "rclone", "rsync", "postgres", "mariadbd", "sqlite3"], "databases in a pool", {
    timeout: 300_000 + rounds * 20_000,
  }),
  () => {
    let hosts: Hosts;
    let shop: PooledProject;
    const bin = () => dirname(programPath("postgres"));
    const orders = async () => Number(await shop.skep("compose exec -T db sh /var/lib/postgresql/data/count"));

    beforeAll(async () => {
      hosts = await startHosts(1, { images: [postgresWithClients, mariadb, sqlite] });
      shop = new PooledProject(hosts.host(1), "shop");
      await PooledProject.mountSrv(shop.host);
      await startSwarm(hosts);
      const service = (image: Image, volume: string, memory: string, script: string) => ({
        image: image.name,
        command: ["sh", "-c", script.replaceAll("$", "$$$$")],
        volumes: [volume],
        mem_limit: memory,
        stop_signal: "SIGKILL",
        deploy: { labels: { "skep.snapshots": "local" }, update_config: { monitor: "1ms" } },
      });
      // Each loop commits 20 times a second. An upload is not flushed before its row is written.
      const loop = (body: string) => `n=$(date +%s)000; while sleep 0.05; do n=$((n + 1)); ${body}; done`;
      const services = {
        db: service(
          postgresWithClients,
          "data:/var/lib/postgresql/data",
          "128m",
          `cd $PGDATA; [ -f PG_VERSION ] || { ${bin()}/initdb --no-sync --no-locale -A trust; echo "host all all all trust" >> pg_hba.conf; }
        echo 'psql -At -c "select count(*) from orders"' > count; rm -f postmaster.pid
        exec ${bin()}/postgres -h '*' -c shared_buffers=16MB -c jit=off -c checkpoint_timeout=30`,
        ),
        app: service(
          postgresWithClients,
          "./uploads:/uploads",
          "64m",
          `until psql -h db -c "create table if not exists orders (n bigint primary key, note text)"; do sleep 1; done
        (${loop(`echo $n > /uploads/$n; echo "insert into orders values ($n, repeat('x', 500));"`)}) | psql -q -h db`,
        ),
        maria: service(
          mariadb,
          "maria:/var/lib/mysql",
          "256m",
          `[ -d /var/lib/mysql/mysql ] || sh /usr/bin/mariadb-install-db --force --skip-test-db --auth-root-authentication-method=normal
        mariadbd --innodb-flush-method=O_DIRECT --innodb-buffer-pool-size=32M &
        until mariadb -u root -e "create database if not exists d; create table if not exists d.t (n bigint primary key, v int, key (v))"; do sleep 1; done
        (${loop('echo "begin; insert into d.t values ($n, 1); insert into d.t values (-$n, -1); commit;"')}) | mariadb -u root`,
        ),
        lite: service(
          sqlite,
          "./lite:/lite",
          "32m",
          `(echo "pragma journal_mode=wal; create table if not exists t (n primary key, v);"
        ${loop('echo "insert into t values ($n, randomblob(500));"')}) | sqlite3 /lite/db`,
        ),
      };
      await shop.sh(
        `cat > compose.yaml <<'END'\n${JSON.stringify({ services, volumes: { data: {}, maria: {} } })}\nEND`,
      );
      await shop.skep("compose up -d --wait");
      await shop.untilPooled(4);
      await shop.until("orders arrive", async () => (await orders()) > 0);
    });
    afterAll(() => hosts?.end());

    test("each restore point passes the databases' own checks, and each order has its upload", async () => {
      const { url, envFile } = await StorageServer.start(hosts).then((server) => server.startRest());
      await shop.skep(`backup init ${url} --env-file ${envFile}`);
      const check = `cd ${shop.pool}/mnt; point=$(ls -d points/0* | tail -n 1); btrfs -q subvolume snapshot $point check
      mount --bind check /mnt; cd /mnt; chmod 755 *; chown -R postgres shop_data; rm shop_data/data/postmaster.pid
      pg() { setpriv --reuid postgres --regid postgres --clear-groups ${bin()}/"$@"; }
      mariadbd --no-defaults --user=root --datadir=/mnt/shop_maria/data --socket=/run/check.sock --skip-networking --innodb-log-file-size=8M --innodb-buffer-pool-size=32M 2>/run/check.log &
      pg pg_ctl -s -w -D shop_data/data -l /dev/null -o "-h '' -k /dev/shm -F -c jit=off -c shared_buffers=16MB" start
      pg pg_amcheck -h /dev/shm --install-missing --heapallindexed -t orders postgres
      pg psql -h /dev/shm -At -c 'select n from orders' > /run/rows
      pg pg_ctl -s -D shop_data/data -m immediate stop
      (cd *uploads*/data; xargs cat < /run/rows) | cmp - /run/rows
      until [ -S /run/check.sock ]; do kill -0 $!; sleep 0.1; done
      mariadb -S /run/check.sock -N -e 'check table d.t extended; select sum(v) from d.t'
      kill -9 $!; wait $! || :; rm /run/check.sock
      sqlite3 *lite*/data/db 'pragma integrity_check'
      cd /; umount -l /mnt; btrfs -q subvolume delete ${shop.pool}/mnt/check; echo $point`;
      const points = new Set<string>();
      await shop.until("MariaDB has rows", () => shop.sh(`ls ${shop.pool}/mnt/live/shop_maria/data/d/t.ibd`));
      while (points.size < rounds) {
        await shop.skep("backup run -q /srv/shop/lite");
        const [maria, sum, lite, point = ""] = (await shop.sh(check)).split("\n");
        expect([maria, sum, lite]).toEqual(["d.t\tcheck\tstatus\tOK", "0", "ok"]);
        points.add(point);
      }
    });

    test("the guide's example undoes a wrong DELETE", async () => {
      const before = await orders();
      await shop.skep("backup run -q /srv/shop/lite");
      const time = new Date(Date.now() + 1_000).toISOString().replace(/\.\d+/, "");
      await shop.sh("sleep 2");
      await shop.host.skep(["service", "exec", "shop_db", "psql", "-c", "delete from orders"]);
      for (const { command, shown } of exampleOf("snapshots").steps)
        expect(missingLines(shown, await shop.skep(command.replace("skep ", "").replace("2m", time)))).toEqual([]);
      expect(await shop.until("the database answers", orders)).toBeGreaterThanOrEqual(before);
    });
  },
);
