// The Compose project `shop` with a standby: PostgreSQL, and an application that saves an upload for each order.

import { globSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { SystemStatus } from "../../../src/docker/index.ts";
import { programPath } from "../../support/programs.ts";
import { postgresWithClients } from "./dump-images.ts";
import { eventually } from "./eventually.ts";
import type { Host } from "./host.ts";
import type { Hosts } from "./hosts.ts";
import { PooledProject } from "./pooled-project.ts";

export const shopVolumes = ["shop_data", "/srv/shop/uploads"];
/** Beside its five orders a second, the application commits this many other rows, for a measurement. */
const visitsPerSecond = Number(process.env["SKEP_STANDBY_TPS"] ?? 0);
const addVisits = `psql -qh db -c "create table if not exists visits (note text)"
  printf '%s\\n' "insert into visits values (repeat('x', 500)) \\watch ${1 / visitsPerSecond}" | psql -qh db >/dev/null &`;
const ids = "select n from orders order by n";

export class StandbyShop {
  readonly hosts: Hosts;
  /** The manager that takes the commands. */
  manager: Host;

  constructor(hosts: Hosts) {
    this.hosts = hosts;
    this.manager = hosts.host(1);
  }

  /** Returns both outputs. */
  skep(line: string, mayFail = false): Promise<string> {
    return this.#on(this.manager).skep(line, mayFail);
  }

  sh(host: Host, script: string): Promise<string> {
    return host.exec(["bash", "-ec", script], { timeoutMs: 200_000 }).then(({ stdout }) => stdout.trim());
  }

  async until<T>(what: string, look: () => Promise<T | false | undefined>, everyMs = 1_000): Promise<T> {
    return (await eventually(look, { what, withinMs: 150_000, everyMs })).value as T;
  }

  /** Deploys the project. The application logs the number of each order that the database has acknowledged. */
  async up(snapshots = "standby"): Promise<void> {
    const bin = dirname(programPath("postgres"));
    const service = (volumes: readonly string[], signal: string, script: string) => ({
      image: postgresWithClients.name,
      command: ["sh", "-c", script.replaceAll("$", "$$$$")],
      volumes,
      stop_signal: signal,
      deploy: { labels: { "skep.snapshots": snapshots }, update_config: { monitor: "1ms" } },
    });
    const services = {
      db: service(
        ["data:/var/lib/postgresql/data"],
        "SIGINT",
        `cd $PGDATA; [ -f PG_VERSION ] || { ${bin}/initdb --no-sync --no-locale -A trust; echo "host all all all trust" >> pg_hba.conf; }
        rm -f postmaster.pid; exec ${bin}/postgres -h '*' -c shared_buffers=16MB -c jit=off`,
      ),
      app: service(
        ["./uploads:/uploads"],
        "SIGKILL",
        `until psql -qh db -c "create table if not exists orders (n bigint primary key, note text)" 2>/dev/null; do sleep 0.1; done
        ${visitsPerSecond > 0 ? addVisits : ""}
        n=$(date +%s)000; while sleep 0.2; do n=$((n + 1)); echo $n > /uploads/$n; sync /uploads/$n /uploads
        echo "insert into orders values ($n, repeat('x', 500)) returning 'order ' || n;"; done | psql -qAt -v ON_ERROR_STOP=1 -h db`,
      ),
    };
    const file = JSON.stringify({ services, volumes: { data: {} } });
    await this.#on(this.manager).sh(`cat > compose.yaml <<'END'\n${file}\nEND`);
    await this.skep("compose up -d --wait");
  }

  /** Adds files that make a full copy stand out: large ones to the volume, and up to 50,000 uploads. */
  async addBallast(host: Host, megabytes: number): Promise<void> {
    const file = `${host.directory}/docker/volumes/shop_data/_data/ballast${megabytes}`;
    const script = `for n in $(seq ${megabytes / 50}); do head -c 50M /dev/urandom > ${file}-$n; sleep 0.5; done
      cd /srv/shop/uploads; mkdir ${megabytes}; cd ${megabytes}; seq ${Math.min(megabytes * 50, 50_000)} | xargs touch; sync -f .`;
    await host.exec(["bash", "-ec", script], { timeoutMs: 200_000 + 50 * megabytes });
  }

  /** The orders in the database. */
  async orders(): Promise<readonly number[]> {
    const { stdout } = await this.manager.skep(["service", "exec", "shop_db", "psql", "-At", "-c", ids]);
    return stdout.split("\n").filter(Boolean).map(Number);
  }

  /** The acknowledged orders in the logs of a host's containers, each with its time. */
  async acknowledgedOn(host: Host): Promise<readonly { readonly n: number; readonly atMs: number }[]> {
    // This also works for a host that is off.
    const paths = globSync(`${host.directory}/docker/containers/*/*-json.log`);
    const logs = (await Promise.all(paths.map((path) => readFile(path, "utf8").catch(() => "")))).join("");
    const found = [...logs.matchAll(/"log":"order (\d+)\\n".*?"time":"([^"]+)"/g)];
    return found.map(([, n, time = ""]) => ({ n: Number(n), atMs: Date.parse(time) })).sort((a, b) => a.n - b.n);
  }

  /** Waits until this host has acknowledged a further order. */
  async untilServing(host: Host): Promise<void> {
    const sinceMs = Date.now();
    await this.until(`${host.name} takes orders`, async () =>
      (await this.acknowledgedOn(host)).some(({ atMs }) => atMs > sinceMs),
    );
  }

  /** Waits until this host has received a snapshot of both members from after now, and returns its pool. */
  async untilStandby(host: Host): Promise<string> {
    const sinceMs = Date.now();
    return this.until(`${host.name} is a current standby`, async () => {
      const [pool = ""] = (await this.sh(host, `ls -d ${host.daemon.dataDirectory}-pools/shop*`)).split("\n");
      const { isReceiving, snapshots } = JSON.parse(readFileSync(join(pool, "standby.json"), "utf8")) as Index;
      const newest = snapshots.at(-1);
      return isReceiving && newest?.members.length === 2 && newest.timeMs > sinceMs && pool;
    });
  }

  /** Starts PostgreSQL on a copy of a directory with its files. Returns the orders, after `pg_amcheck` has passed. */
  async check(host: Host, data: string, uploads: string): Promise<readonly number[]> {
    const pg = `setpriv --reuid postgres --regid postgres --clear-groups ${dirname(programPath("postgres"))}`;
    const script = `mount -t tmpfs tmpfs /mnt; trap 'cd /; umount -l /mnt' EXIT; cd /mnt
      tar -c -C ${data}/ --exclude 'ballast*' --exclude postmaster.pid . --transform 's,^\\.,data,' | tar -x; chown -R postgres .
      ${pg}/pg_ctl -s -w -D data -l /dev/null -o "-h '' -k /mnt -F -c jit=off -c shared_buffers=16MB" start
      ${pg}/pg_amcheck -h /mnt --install-missing --heapallindexed postgres >&2 && ${pg}/psql -h /mnt -At -c '${ids}' > rows
      ${pg}/pg_ctl -s -D data -m immediate stop
      (cd ${uploads}/; xargs cat) < rows | cmp - rows; cat rows`;
    return (await this.sh(host, script)).split("\n").map(Number);
  }

  /** The same for a snapshot of the data that the host's tasks use. */
  async checkLive(host: Host): Promise<readonly number[]> {
    const mount = await this.sh(host, `realpath ${host.directory}/docker/volumes/shop_data/_data/../../..`);
    await this.sh(host, `btrfs -q subvolume snapshot -r ${mount}/live ${mount}/check`);
    try {
      return await this.check(host, `${mount}/check/shop_data/data`, `${mount}/check/*uploads*/data`);
    } finally {
      await this.sh(host, `btrfs -q subvolume delete ${mount}/check`);
    }
  }

  /** Each problem as `KIND NAME`. */
  async problems(): Promise<readonly string[]> {
    const { Problems = [] } = (await this.manager.daemon.http.ok("GET", "/skep/v1/status")).json as SystemStatus;
    return Problems.map(({ Kind, Object: { Name } }) => `${Kind} ${Name}`);
  }

  #on(host: Host): PooledProject {
    return new PooledProject(host, "shop");
  }
}

interface Index {
  readonly isReceiving: boolean;
  readonly snapshots: readonly { readonly timeMs: number; readonly members: readonly unknown[] }[];
}
