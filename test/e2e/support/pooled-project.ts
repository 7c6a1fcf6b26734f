// A Compose project in /srv/shop of one host, whose task counts into a volume and a directory.

import { eventually } from "./eventually.ts";
import type { Host } from "./host.ts";
import { busybox } from "./images.ts";

const withinMs = 200_000;

/** Writes each number to the directory first, and then to the volume. */
const counter = `trap exit TERM; n=$$(tail -n 1 /d/log 2>/dev/null || echo 0)
  while :; do n=$$((n + 1)); echo $$n > /www/last.new; mv /www/last.new /www/last; echo $$n >> /d/log; sleep 0.1; done`;

export class PooledProject {
  readonly host: Host;
  readonly name: string;
  readonly directory: string;
  readonly pool: string;
  readonly volumePath: string;

  constructor(host: Host, name: string) {
    this.host = host;
    this.name = name;
    this.directory = `/srv/${name}`;
    this.pool = `${host.daemon.dataDirectory}-pools/${name}`;
    this.volumePath = `${host.directory}/docker/volumes/${name}_rows/_data`;
  }

  /** Gives a host its own /srv, on the machine's disk. A reboot undoes it. */
  static async mountSrv(host: Host): Promise<void> {
    await host.exec(["sh", "-ec", 'mkdir -p "$0/srv"; mount --bind "$0/srv" /srv', host.directory]);
  }

  async sh(script: string): Promise<string> {
    const command = ["bash", "-ec", `mkdir -p ${this.directory}; cd ${this.directory}; ${script}`];
    const result = await this.host.exec(command, { timeoutMs: withinMs, mayFail: true });
    if (result.code !== 0) throw new Error(`${script}: ${result.stdout}${result.stderr}`);
    return result.stdout.trim();
  }

  /** Returns both outputs. */
  async skep(line: string, mayFail = false): Promise<string> {
    const words = line.replace(/^compose/, `compose -f ${this.directory}/compose.yaml`).split(" ");
    const { code, stdout, stderr } = await this.host.skep(words, { timeoutMs: withinMs, mayFail: true });
    if ((code !== 0) !== mayFail) throw new Error(`skep ${line} ended with ${code}:\n${stdout}${stderr}`);
    return (stdout + stderr).trim();
  }

  async write(snapshots: "off" | "local" | "standby", app: object = {}, others: object = {}): Promise<void> {
    const deploy = { labels: { "skep.snapshots": snapshots }, update_config: { monitor: "1ms" } };
    const volumes = ["rows:/d", "./files:/www"];
    const services = {
      app: { image: busybox.name, command: ["sh", "-c", counter], volumes, deploy, ...app },
      ...others,
    };
    await this.sh(`cat > compose.yaml <<'END'\n${JSON.stringify({ services, volumes: { rows: {} } })}\nEND`);
  }

  async up(...file: Parameters<PooledProject["write"]>): Promise<string> {
    await this.write(...file);
    return this.skep("compose up -d --wait");
  }

  /** How many of the volume and the directory are symlinks. */
  async links(): Promise<number> {
    return Number(await this.sh(`find ${this.volumePath} files -maxdepth 0 -type l | wc -l`));
  }

  /** Waits for another number, and returns it. Throws if one is missing. */
  async count(): Promise<number> {
    const read = async () => (await this.sh(`cat ${this.volumePath}/log`)).split("\n").map(Number);
    const before = (await this.until("the task has written", read)).length;
    const numbers = await this.until("the task writes", () => read().then((all) => all.length > before && all));
    if (numbers.some((number, at) => number !== at + 1)) throw new Error(`numbers are missing: ${numbers.join()}`);
    return numbers.length;
  }

  /** Waits until the leader has recorded this many members in a pool, with at least one restore point each. */
  async untilPooled(members = 2): Promise<void> {
    await this.until("the pool has a restore point", () =>
      this.sh(`ls -d $(ls -d ${this.pool}/mnt/points/0* | tail -n 1)/*/data | sed -n ${members}p`),
    );
    await this.until("the data is in its pool", async () => {
      const listed = await this.skep("volume ls --format {{.Name}},{{.State}},{{.Points}}");
      return listed.match(new RegExp(`^(${this.name}_|${this.directory}/)\\w+,home,[1-9]`, "gm"))?.length === members;
    });
  }

  async containerId(): Promise<string | undefined> {
    return (await this.host.containers([`com.docker.swarm.service.name=${this.name}_app`]))[0]?.id;
  }

  async until<T>(what: string, look: () => Promise<T | false | undefined>): Promise<T> {
    return (await eventually(look, { what, withinMs: 150_000, everyMs: 2_000 })).value as T;
  }
}

export async function startOwnSwarm(host: Host): Promise<void> {
  await host.startDaemon();
  await host.skep(["swarm", "init", "--advertise-addr", host.address]);
}
