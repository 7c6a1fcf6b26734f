// PostgreSQL with uploads, MariaDB and SQLite in the pool `shop`, as users other than root and under memory limits, and
// the checks of a restore point of theirs.

import { dirname } from "node:path";
import { programPath } from "../../support/programs.ts";
import { mariadb, postgresWithClients } from "./dump-images.ts";
import { busybox, type Image, layBusybox, layProgram } from "./images.ts";
import type { PooledProject } from "./pooled-project.ts";

const sqlite: Image = {
  ...busybox,
  name: "sqlite:latest",
  recipe: "sqlite-1",
  async fill(root) {
    await layBusybox(root);
    await layProgram(root, programPath("sqlite3"), "bin/sqlite3");
  },
};

export const databaseImages = [postgresWithClients, mariadb, sqlite];
export const databasePrograms = ["btrfs", "rsync", "postgres", "mariadbd", "sqlite3"];

const bin = () => dirname(programPath("postgres"));

export interface DatabasesOptions {
  /** The node of the data. */
  readonly node: string;
  /** Between two commits of each writer. */
  readonly pauseSeconds: number;
}

/** Each release has a job of its own on h1, so its deploy takes a restore point. */
export async function deployDatabases(shop: PooledProject, release: number, options: DatabasesOptions): Promise<void> {
  const { node, pauseSeconds } = options;
  const on = (name: string) => ({ constraints: [`node.hostname==${name}`] });
  const service = (image: Image, volume: string, memory: string, script: string) => ({
    image: image.name,
    command: ["sh", "-c", script.replaceAll("$", "$$$$")],
    volumes: [volume],
    mem_limit: memory,
    restart: "always",
    stop_signal: "SIGKILL",
    deploy: { labels: { "skep.snapshots": "local" }, update_config: { monitor: "1ms" }, placement: on(node) },
  });
  // An upload is not flushed before its row is written.
  const loop = (body: string) => `n=$(date +%s)000; while sleep ${pauseSeconds}; do n=$((n + 1)); ${body}; done`;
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
      `until psql -h db -c "create table if not exists orders (n bigint primary key, note text)"; do sleep 3; done
      (${loop(`echo $n > /uploads/$n; echo "insert into orders values ($n, repeat('x', 500));"`)}) | psql -q -h db`,
    ),
    maria: service(
      mariadb,
      "maria:/var/lib/mysql",
      "256m",
      `[ -d /var/lib/mysql/mysql ] || sh /usr/bin/mariadb-install-db --force --skip-test-db --auth-root-authentication-method=normal
      mariadbd --innodb-flush-method=O_DIRECT --innodb-buffer-pool-size=32M &
      until mariadb -u root -e "create database if not exists d; create table if not exists d.t (n bigint primary key, v int, key (v))"; do sleep 3; done
      (${loop('echo "begin; insert into d.t values ($n, 1); insert into d.t values (-$n, -1); commit;"')}) | mariadb -u root`,
    ),
    lite: service(
      sqlite,
      "./lite:/lite",
      "32m",
      `(echo "pragma journal_mode=wal; create table if not exists t (n primary key, v);"
      ${loop('echo "insert into t values ($n, randomblob(500));"')}) | sqlite3 /lite/db`,
    ),
    migrate: {
      image: sqlite.name,
      command: ["echo", String(release)],
      network_mode: "none",
      deploy: { mode: "replicated-job", placement: on("h1") },
    },
  };
  await shop.sh(`cat > compose.yaml <<'END'\n${JSON.stringify({ services, volumes: { data: {}, maria: {} } })}\nEND`);
  await shop.skep("compose up -d");
}

/** A script that succeeds once each database has its table, in the pool that is mounted at `mount`. */
export function hasTablesScript(mount: string): string {
  return `cd ${mount}/live; ls shop_maria/data/d/t.ibd *lite*/data/db; [ $(ls *uploads*/data | wc -l) -gt 5 ]`;
}

/** A script for the directory `points`, which waits until the last deploy's point differs from `known`, and sets `point`. */
export function nextPointScript(known: string): string {
  return `until set -- *_deploy_*; point=\${!#}; [ -e "$point" -a "$point" != "${known}" ]; do sleep 0.3; done`;
}

/**
 * Starts the databases on a writable snapshot of a point, and returns their numbers of rows. Throws unless each passes
 * its own check, each transaction of MariaDB is whole, and each order has its upload.
 */
export async function checkPoint(shop: PooledProject, mount: string, point: string): Promise<readonly number[]> {
  const said = await shop.sh(`cd ${mount}; btrfs -q subvolume snapshot ${point} check
    mount --bind check /mnt; cd /mnt; chmod 755 *; chown -R postgres shop_data; rm -f shop_data/data/postmaster.pid
    pg() { setpriv --reuid postgres --regid postgres --clear-groups ${bin()}/"$@"; }
    mariadbd --no-defaults --user=root --datadir=/mnt/shop_maria/data --socket=/run/check.sock --skip-networking --innodb-log-file-size=8M --innodb-buffer-pool-size=32M 2>/run/check.log &
    pg pg_ctl -s -w -D shop_data/data -l /dev/null -o "-h '' -k /dev/shm -F -c jit=off -c shared_buffers=16MB" start
    pg pg_amcheck -h /dev/shm --install-missing --heapallindexed -t orders postgres
    pg psql -h /dev/shm -At -c 'select n from orders' > /run/rows
    pg pg_ctl -s -D shop_data/data -m immediate stop
    (cd *uploads*/data; xargs cat < /run/rows) | cmp - /run/rows
    wc -l < /run/rows
    until [ -S /run/check.sock ]; do kill -0 $!; sleep 0.1; done
    mariadb -S /run/check.sock -N -e 'check table d.t extended; select sum(v), count(*) from d.t'
    kill -9 $!; wait $! || :; rm /run/check.sock
    sqlite3 *lite*/data/db 'pragma integrity_check; select count(*) from t'
    cd /; umount -l /mnt; btrfs -q subvolume delete ${mount}/check`);
  const counts = /^(\d+)\nd\.t\tcheck\tstatus\tOK\n0\t(\d+)\nok\n(\d+)$/.exec(said);
  if (counts === null) throw new Error(`the restore point ${point} is damaged:\n${said}`);
  return counts.slice(1).map(Number);
}
