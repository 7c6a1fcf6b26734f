// The stacks of `bench everything`. The commands act on `shop` and `blog`. The others are drawn from a seed.

import { SeededRandom } from "../../../test/simulator/random.ts";

export const servicesPerStack = 5;

export interface Stack {
  readonly name: string;
  readonly file: string;
}

const server = {
  image: "busybox:latest",
  init: true,
  command: ["sh", "-c", "seq 100; echo up > /www/index.html; exec httpd -f -p 8080 -h /www"],
};
/** Every directory that Compose files are deployed from has this file. */
export const tokenFile = "token.txt";

export const shop: Stack = {
  name: "shop",
  file: JSON.stringify({
    services: {
      web: { ...server, deploy: { replicas: 2, labels: { "skep.http": "http://shop.test:8080" } } },
      db: { ...server, volumes: ["data:/data"], secrets: ["token"] },
      report: {
        image: server.image,
        command: ["echo", "sent"],
        deploy: { mode: "replicated-job", restart_policy: { condition: "none" }, labels: { "skep.cron": "0 3 1 1 *" } },
      },
    },
    volumes: { data: {} },
    secrets: { token: { file: tokenFile } },
  }),
};

export const blog: Stack = {
  name: "blog",
  file: JSON.stringify({ name: "blog", services: { web: server, worker: server, cache: server } }),
};

/** Each name contains "shop", so that a page which lists only some of the stacks is recognized as loaded. */
export function drawStacks(seed: number, count: number): readonly Stack[] {
  const random = new SeededRandom(seed);
  return Array.from({ length: count }, (_, at) => drawStack(random, `${word(random)}shop${at}`));
}

/** A third of the services have a task, so that both sides fit on one small machine. */
function drawStack(random: SeededRandom, name: string): Stack {
  const services = Array.from({ length: servicesPerStack }, (_, at) => {
    const service = `${word(random)}${at}`;
    const site = { "skep.http": `http://${service}.${name}.test:8080` };
    const isRunning = random.chance(1 / 3);
    const spec = {
      ...server,
      environment: Object.fromEntries(Array.from({ length: random.int(20) }, (_, key) => [`V${key}`, word(random)])),
      volumes: isRunning && random.chance(0.3) ? [`${service}:/data`] : [],
      secrets: random.chance(0.4) ? ["token"] : [],
      deploy: { replicas: isRunning ? 1 : 0, labels: isRunning && random.chance(0.4) ? site : {} },
    };
    return [service, spec] as const;
  });
  const volumes = services.filter(([, spec]) => spec.volumes.length > 0).map(([service]) => [service, {}]);
  const file = {
    services: Object.fromEntries(services),
    volumes: Object.fromEntries(volumes),
    secrets: { token: { file: tokenFile } },
  };
  return { name, file: JSON.stringify(file) };
}

function word(random: SeededRandom): string {
  return String.fromCharCode(...Array.from({ length: 3 + random.int(8) }, () => 97 + random.int(26)));
}
