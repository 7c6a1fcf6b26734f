// What happens to the host of a member.

import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Host } from "../host.js";
import type { Database } from "./database.js";
import { until } from "./database.js";

export interface Fault {
  begin(host: Host, database: Database): Promise<unknown>;
  /** It runs once the other hosts write again. Without it, all three writers must keep writing. */
  end?(host: Host, database: Database): Promise<unknown>;
}

export const faults = {
  cut: { begin: (host) => host.linkDown(), end: (host) => host.linkUp() },
  freeze: {
    begin: (host) => signalProcesses(host, "STOP"),
    end: (host) => thaw(host, () => sleep(4_000)),
  },
  "power cut": { begin: (host) => host.shutDown("power cut"), end: boot },
  drain: {
    async begin(host, database) {
      await database.type(`skep node update --availability drain ${host.name}`);
      await until("the host is empty", async () => (await host.containers(["com.docker.swarm.task.id"])).length === 0);
    },
    end: (host, database) => database.type(`skep node update --availability active ${host.name}`),
  },
  update: {
    // A new image replaces all nine tasks.
    async begin(_, database) {
      const containers = () => Promise.all(database.nodes.map((host) => host.containers([stackLabel])));
      const before = new Set((await containers()).flat().map(({ id }) => id));
      appendFileSync(join(database.project.folder, "cluster"), "# A new release.\n");
      await database.type("skep stack deploy postgres");
      await until("all tasks are new", async () => !(await containers()).flat().some(({ id }) => before.has(id)));
    },
  },
} as const satisfies Record<string, Fault>;

const stackLabel = "com.docker.stack.namespace=postgres";

export async function boot(host: Host): Promise<void> {
  await host.powerOn();
  await host.startEngine();
  await host.startDaemon();
}

/** Wakes Patroni last. Meanwhile a former primary takes writes, and knows nothing of its successor. */
export async function thaw(host: Host, meanwhile: () => Promise<void>): Promise<void> {
  // The container's init would pass the signal on to Patroni.
  await signalProcesses(host, "CONT", ["patroni", "docker-init"]);
  try {
    await meanwhile();
  } finally {
    await signalProcesses(host, "CONT");
  }
}

/** Signals the processes in the host's own namespace. Its kernel still answers, so no peer sees a connection break. */
async function signalProcesses(host: Host, signal: "STOP" | "CONT", except: readonly string[] = []): Promise<void> {
  const { stdout } = await host.exec(["ps", "-eo", "pid=,comm="]);
  const ids = [...stdout.matchAll(/(\d+) (.+)/g)].flatMap(([, id = "", name = ""]) =>
    id === "1" || except.includes(name) ? [] : id,
  );
  // Some of them have ended meanwhile.
  await host.exec(["kill", `-${signal}`, ...ids], { mayFail: true });
}
