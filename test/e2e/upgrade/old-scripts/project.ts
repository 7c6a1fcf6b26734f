// A user's small project: its services, the edits between two deploys, and the files of a checkout.

import type { SeededRandom } from "../../../../src/sim/random.js";

export interface Service {
  readonly name: string;
  /** `blog` declares the volume /uploads. No registry and no node has the tag `wrong`. */
  readonly image: `${"app" | "blog"}:${"1" | "2" | "wrong"}`;
  readonly replicas: number;
  /** In Compose's short syntax. */
  readonly mounts: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  readonly crashes: boolean;
  /** Counts the edits of a variable. */
  readonly version: number;
}

export interface Project {
  readonly services: readonly Service[];
  /** Counts the edits of the project's own files. */
  readonly version: number;
}

/** No task writes to these mounts. The last folder is outside the project, like /etc/ssl/certs. */
const settings = ["./conf:/conf", "./app.json:/app.json", "./html:/html", "${ROOT}/certs:/certs"];
/** Each task writes to /data when it starts. */
const data = ["data:/data", "data:/data", "./data:/data"];
const dataLabels = [
  ["skep.data", "pin"],
  ["skep.data", "prefer"],
  ["skep.data", "follow"],
  ["skep.data.writers", "many"],
] as const;
const password = "skep.http.password";

export const registry = "localhost:5000";
export const login = "ann:test-only";
const users = "ann:$2y$04$unBE7eWrJ9R5eHgWQ4uUV.ocn.eNdyAmTOYjlAf6Ct6MvN0mpu.1K";

export function drawProject(random: SeededRandom): Project {
  const site = { ...route(""), ...(random.chance(0.4) && { [password]: "users" }) };
  const web = aService("web", {
    image: random.chance(0.3) ? "blog:1" : "app:1",
    replicas: random.chance(0.25) ? 2 : 1,
    mounts: settings.filter(() => random.chance(0.4)).map((mount) => (random.chance(0.4) ? `${mount}:ro` : mount)),
    labels: random.chance(0.7) ? site : {},
  });
  const db = aService("db", {
    mounts: [one(random, data), ...(random.chance(0.3) ? [one(random, settings)] : [])],
    labels: random.chance(0.4) ? Object.fromEntries([one(random, dataLabels)]) : {},
  });
  return { services: random.chance(0.75) ? [web, db] : [web], version: 1 };
}

/** Each edit returns what replaces the service. */
const edits: Readonly<Record<string, (service: Service, random: SeededRandom) => Service | readonly Service[]>> = {
  variable: (service) => ({ ...service, version: service.version + 1 }),
  "new tag": (service) => withTag(service, service.image.endsWith(":1") ? "2" : "1"),
  "wrong tag": (service) => withTag(service, "wrong"),
  crash: (service) => ({ ...service, crashes: true }),
  rename: (service) => ({ ...service, name: `${service.name}2` }),
  replicas: (service) => ({ ...service, replicas: service.replicas === 1 ? 2 : 1 }),
  mount(service, random) {
    const mount = one(random, [...settings, ...data]);
    const others = service.mounts.filter((each) => targetOf(each) !== targetOf(mount));
    return { ...service, mounts: service.mounts.includes(mount) ? others : [...others, mount] };
  },
  "read-only"(service) {
    const flip = (mount: string) => (mount.endsWith(":ro") ? mount.slice(0, -3) : `${mount}:ro`);
    return { ...service, mounts: service.mounts.map((mount) => (data.includes(mount) ? mount : flip(mount))) };
  },
  "data label": (service, random) => withLabels(service, Object.fromEntries([one(random, dataLabels)])),
  password: (service) => withLabels(service, { [password]: service.labels[password] === "users" ? "none" : "users" }),
  "forgotten password"(service) {
    const { [password]: _password, ...labels } = service.labels;
    return { ...service, labels };
  },
  path(service, random) {
    const name = one(random, ["api", "admin"]);
    const added = aService(name, {
      labels: { ...route(`/${name}`), ...(name === "admin" && { [password]: "users" }) },
    });
    return [service, added];
  },
  "own label": (service) => withLabels(service, { "skep.http.owner": "ann", team: "shop" }),
  removal: () => [],
};

/** The user takes these edits back after their deploy. */
export const mistakes = ["wrong tag", "crash", "forgotten password", "own label"];

/** Changes the files or one service, and names that edit. */
export function editProject(project: Project, random: SeededRandom): { project: Project; edit: string } {
  const edit = one(random, ["files", "files", "password", "path", ...Object.keys(edits)]);
  if (edit === "files") return { project: { ...project, version: project.version + 1 }, edit };
  const label = { password: "skep.http", "forgotten password": password }[edit];
  const edited = random.pick(project.services.filter(({ labels }) => label === undefined || label in labels));
  const all = project.services.flatMap((each) => (each === edited ? (edits[edit]?.(each, random) ?? each) : each));
  const services = [...new Map(all.map((each) => [each.name, each])).values()];
  if (edited === undefined || services.length === 0) return editProject(project, random);
  return { project: { ...project, services }, edit };
}

export function isBroken({ image, crashes }: Service): boolean {
  return crashes || image.endsWith(":wrong");
}

/** The files of a checkout, by path. */
export function filesOf({ services, version }: Project): Readonly<Record<string, string>> {
  const uses = (word: string) => JSON.stringify(services).includes(word);
  const compose = [
    'version: "3.8"',
    "services:",
    ...services.map((each) => `  ${each.name}: ${JSON.stringify(inCompose(each))}`),
    ...(uses('"data:') ? ["volumes: { data: {} }"] : []),
    ...(uses('"users"') ? ["secrets: { users: { file: users.txt } }"] : []),
  ];
  return {
    "compose.yaml": compose.join("\n"),
    "users.txt": users,
    "app.json": `{ "version": ${version} }`,
    "conf/app.conf": `version ${version}`,
    "html/index.html": `version ${version}`,
  };
}

function inCompose({ image, replicas, mounts, labels, crashes, version }: Service): object {
  // A short monitor keeps the test quick. A crash needs a longer one to be seen.
  const watch = { monitor: crashes ? "30s" : "1ms" };
  return {
    image: `${registry}/${image}`,
    ...(crashes && { command: ["false"] }),
    environment: { VERSION: String(version) },
    volumes: mounts,
    deploy: { replicas, labels, update_config: watch, rollback_config: { monitor: "1ms" } },
  };
}

export function one<T>(random: SeededRandom, items: readonly T[]): T {
  return random.pick(items) as T;
}

export function targetOf(mount: string): string {
  return mount.split(":")[1] ?? "";
}

function aService(name: string, rest: Partial<Service>): Service {
  return { name, image: "app:1", replicas: 1, mounts: [], labels: {}, crashes: false, version: 1, ...rest };
}

function route(path: string): Record<string, string> {
  return { "skep.http": `http://\${STACK}.test${path}:80` };
}

function withTag(service: Service, tag: "1" | "2" | "wrong"): Service {
  return { ...service, image: `${service.image.startsWith("blog") ? "blog" : "app"}:${tag}` };
}

function withLabels(service: Service, labels: Service["labels"]): Service {
  return { ...service, labels: { ...service.labels, ...labels } };
}
