// The two projects of the property, as data: their Compose files, the edits that users make, and their mistakes.

interface ServiceFile {
  readonly image: string;
  /** The value of the variable V. */
  readonly value: number;
  readonly needs?: string;
  /** The service whose network it shares. */
  readonly owner?: string;
  readonly hasProfile?: true;
  readonly port?: string;
  /** The allowlist of its site. */
  readonly allow?: string;
  readonly volume?: string;
  /** `app` is writable, and `conf` is read-only. */
  readonly directory?: "app" | "conf";
  /** The content of its config. */
  readonly config?: number;
  /** Whether it has an env file, and joins the external network `proxy`. */
  readonly isFront?: true;
  /** The version of its `pre_start` step. Such a service also mounts the image `assets:1`. */
  readonly step?: number | undefined;
  /** Whether it waits for the job `migrate`, which has its image and its variable. */
  readonly hasJob?: boolean;
  /** Whether an update waits for its task to stay up, so that a crash pauses the update. */
  readonly isMonitored?: true;
}

export interface Project {
  readonly name: string;
  readonly services: Readonly<Record<string, ServiceFile>>;
  readonly versions: { readonly app: number; readonly conf: number };
  readonly external?: string | undefined;
}

export const shop: Project = {
  name: "shop",
  services: {
    db: { image: "pg:1", value: 1, volume: "pg1" },
    web: { image: "web:1", value: 1, needs: "db", port: "8000", volume: "uploads", directory: "app", isFront: true },
    worker: { image: "worker:1", value: 1, directory: "app", config: 1 },
    vpn: { image: "vpn:1", value: 1, directory: "conf" },
    client: { image: "client:1", value: 1, owner: "vpn", port: "8080", allow: "all" },
    tool: { image: "tool:1", value: 1, needs: "db", directory: "app", hasProfile: true },
  },
  versions: { app: 1, conf: 1 },
};

/** The same project with the services that Skep derives from others: a step, and the owner of two sidecars. */
export const derivedShop: Project = {
  ...shop,
  services: {
    db: { image: "pg:1", value: 1, volume: "pg1" },
    api: { image: "api:1", value: 1, needs: "db", step: 1 },
    vpn: { image: "vpn:1", value: 1 },
    client: { image: "client:1", value: 1, owner: "vpn", port: "8080", allow: "all" },
    relay: { image: "relay:1", value: 1, owner: "vpn", port: "8090" },
  },
};

/** The same project with one or both kinds of migration. */
export const migratingShop = (kinds: readonly ("step" | "job")[]): Project => ({
  ...shop,
  services: {
    db: { image: "pg:1", value: 1, volume: "pg1" },
    api: {
      image: "api:1",
      value: 1,
      needs: "db",
      step: kinds.includes("step") ? 1 : undefined,
      hasJob: kinds.includes("job"),
    },
    worker: { image: "worker:1", value: 1, isMonitored: true },
    vpn: { image: "vpn:1", value: 1 },
    client: { image: "client:1", value: 1, owner: "vpn" },
  },
});

export const blog: Project = {
  name: "blog",
  services: { web: { image: "web:1", value: 1, port: "9090", volume: "uploads", isFront: true } },
  versions: { app: 1, conf: 1 },
};

export const databaseOf = ({ services }: Project): string => (services["db"] ? "db" : "postgres");

const change = (project: Project, key: string, fields: Partial<ServiceFile>): Project => {
  const service = project.services[key];
  return service ? { ...project, services: { ...project.services, [key]: { ...service, ...fields } } } : project;
};

/** `n` is a number that no earlier edit has used. */
export const edits = {
  image: (project, n, key) => change(project, key, { image: `${project.services[key]?.image.split(":")[0]}:${n}` }),
  variable: (project, n, key) => change(project, key, { value: n }),
  app: (project, n) => ({ ...project, versions: { ...project.versions, app: n } }),
  conf: (project, n) => ({ ...project, versions: { ...project.versions, conf: n } }),
  config: (project, n) => change(project, "worker", { config: n }),
  allowlist: (project, n) => change(project, "client", { allow: `10.${n % 256}.0.0/16` }),
  port: (project) =>
    change(project, "client", { port: project.services["client"]?.port === "8080" ? "127.0.0.1:8081" : "8080" }),
  "relay port": (project) =>
    change(project, "relay", { port: project.services["relay"]?.port === "8090" ? "8091" : "8090" }),
  step: (project, n) => change(project, "api", { step: n }),
  volume: (project, n) => change(project, databaseOf(project), { volume: `pg${n}` }),
  external: (project) => ({ ...project, external: project.external ? undefined : "uploads" }),
  rename(project) {
    const from = databaseOf(project);
    const to = from === "db" ? "postgres" : "db";
    const services = Object.entries(project.services).map(([key, service]) => [
      key === from ? to : key,
      service.needs ? { ...service, needs: to } : service,
    ]);
    return { ...project, services: Object.fromEntries(services) };
  },
} satisfies Record<string, (project: Project, n: number, key: string) => Project>;

/** Each makes `web` impossible to deploy. */
export const mistakes = ["reservation", "image", "env file", "secret", "port"] as const;
/** `step` and `job` make that migration of `api` fail. */
export type Mistake = (typeof mistakes)[number] | "step" | "job";

/** The files of a checkout, by name. */
export function filesOf(project: Project, mistake?: Mistake): Readonly<Record<string, string | undefined>> {
  const { name, services, versions, external } = project;
  const volumes = Object.values(services).flatMap(({ volume }) =>
    volume ? [[volume, volume === external ? { external: true, name: `${name}_${volume}` } : {}]] : [],
  );
  const config = services["worker"]?.config;
  const lines = [
    `name: ${name}`,
    "services:",
    ...Object.entries(services).map(
      ([key, each]) => `  ${key}: ${flow(keysOf(each, each.isFront || each.step ? mistake : undefined))}`,
    ),
    ...(services["api"]?.hasJob ? [`  migrate: ${flow(jobOf(services["api"], mistake))}`] : []),
    `volumes: ${flow(Object.fromEntries(volumes))}`,
    "networks: {proxy: {external: true}}",
    ...(config ? [`configs: {settings: {content: "${config}"}}`] : []),
    ...(mistake === "secret" ? ["secrets: {absent: {external: true}}"] : []),
  ];
  return {
    "compose.yaml": lines.join("\n"),
    "web.env": mistake === "env file" ? undefined : "MODE=production",
    "app/index": `version ${versions.app}`,
    "conf/index": `version ${versions.conf}`,
  };
}

function jobOf({ image, value, needs }: ServiceFile, mistake: Mistake | undefined): object {
  const command = [mistake === "job" ? "false" : "true", "migrate"];
  return { image, environment: [`V=${value}`], command, depends_on: [needs], restart: "no" };
}

function keysOf(service: ServiceFile, mistake: Mistake | undefined): object {
  const { image, value, needs, owner, hasProfile, port, allow, volume, directory, config, isFront, step } = service;
  const { hasJob, isMonitored } = service;
  const mounts = [
    // The simulator's checks take a service's first mount for a named volume.
    ...(volume ? [`${volume}:/data`] : [{ type: "tmpfs", target: "/t" }]),
    ...(directory ? [directory === "app" ? "./app:/app" : "./conf:/conf:ro"] : []),
    ...(step || hasJob ? [{ type: "image", source: "assets:1", target: "/assets" }] : []),
  ];
  return {
    image,
    environment: [`V=${value}`],
    ...((volume || directory || step || hasJob) && { volumes: mounts }),
    ...(step && { pre_start: [{ command: [mistake === "step" ? "false" : "true", String(step)] }] }),
    ...(needs && { depends_on: [needs] }),
    ...(hasJob && {
      depends_on: { db: { condition: "service_started" }, migrate: { condition: "service_completed_successfully" } },
    }),
    ...(owner && { network_mode: `service:${owner}` }),
    ...(hasProfile && { profiles: ["tools"] }),
    ...(port && { ports: [`${port}:80`] }),
    deploy: {
      // Waiting for a task to stay up takes most of a simulated deploy's processor time.
      update_config: { monitor: isMonitored ? "2s" : "1ms" },
      ...(allow && { labels: ["skep.http=http://shop.test:81", `skep.http.allow=${allow}`] }),
      ...(mistake === "reservation" && { resources: { reservations: { memory: "9000G" } } }),
    },
    ...(config && { configs: ["settings"] }),
    ...(isFront && { env_file: "web.env", networks: ["default", "proxy"] }),
    ...(mistake === "image" && { image: "missing:1" }),
    ...(mistake === "secret" && { secrets: ["absent"] }),
    ...(mistake === "port" && { ports: ["9090:80"] }),
  };
}

const flow = (value: object): string =>
  JSON.stringify(value)
    .replace(/"(\w+)":/g, "$1: ")
    .replaceAll(",", ", ");
