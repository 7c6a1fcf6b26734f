// What format 7 adds to ../e4d4c45b/lib.mjs, and the projects that its check deploys.
import fs from "node:fs";
import path from "node:path";
import { read as readFormat6, shell } from "../e4d4c45b/lib.mjs";
import { run } from "../lib/hosts.mjs";
import { outsideHost } from "../lib/outside.mjs";

// The CLI takes nothing from the environment of whoever runs the check.
for (const name of Object.keys(process.env).filter((each) => /^(COMPOSE_|DOCKER_|CI$)/.test(each)))
  delete process.env[name];
process.umask(0o022);

/** Also the zones and the manual scaling. The nodes are listed by their IDs, because two share a hostname. */
export async function read(hosts, name) {
  const [state, nodes, services] = await Promise.all([
    readFormat6(hosts, name),
    ...["nodes", "services"].map((kind) => hosts.ask(name, "GET", `/v1.47/${kind}`)),
  ]);
  for (const { Spec, ScaledFrom } of services) state.services[Spec.Name].ScaledFrom = ScaledFrom;
  state.nodes = Object.fromEntries(
    nodes.map(({ ID, CreatedAt, Spec, Status, Description }) => [
      ID,
      { CreatedAt, Spec, Zone: Status.Zone, Hostname: Description.Hostname },
    ]),
  );
  return JSON.parse(JSON.stringify(state));
}

export function writeFiles(directory, files) {
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(path.dirname(path.join(directory, name)), { recursive: true });
    fs.writeFileSync(path.join(directory, name), name.endsWith(".yaml") ? JSON.stringify(content) : content);
  }
  return directory;
}

/** Writes a project below the hosts' directory, and returns its Compose file. */
export const fileOf = (hosts, name, compose, files) =>
  path.join(
    writeFiles(path.join(hosts.directory, "projects", name), { "compose.yaml": compose, ...files }),
    "compose.yaml",
  );

export const commit = (directory) =>
  shell(
    'cd "$1"; git init -q --template=; git add -A; git -c user.name=fixture -c user.email=fixture@example.test commit -qm Change',
    directory,
  );

/** The running containers of a service on one engine, as `docker inspect` shows them. */
export async function containersOf(hosts, engine, service) {
  const listed = await hosts.ask(
    engine,
    "GET",
    `/containers/json?filters=${encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] }))}`,
  );
  return Promise.all(listed.map(({ Id }) => hosts.ask(engine, "GET", `/containers/${Id}/json`)));
}

/** Embedded engines have no overlay networks. */
export const onHost = (more) => ({
  image: "app:1",
  network_mode: "host",
  ...more,
  deploy: { update_config: { monitor: "1s" }, ...more?.deploy },
});

/** It needs an answer for `post_start`, and its braces are plain text only with Compose's defaults. */
export const composeProject = (name) => ({
  services: {
    db: onHost({
      image: `${outsideHost}:5000/db:latest`,
      container_name: `${name}-pg`,
      environment: { TOPIC: "{{.Task.Slot}}" },
      post_start: [{ command: "true" }],
    }),
    setup: onHost({ labels: { "skep.sim": "exit=0" } }),
  },
});

/** Stacks for `--auto`. Only the site uses its secret, so a rotation changes no spec. */
export const pushed = (version) => ({ services: { web: onHost({ image: `web:${version}` }) } });
export const guarded = {
  services: {
    web: {
      image: "web:1",
      deploy: { replicas: 0, labels: { "skep.http": "http://guarded.test:80", "skep.http.password": "users" } },
    },
  },
  secrets: { users: { file: "users" } },
};

/** Runs `skep` in a project of /srv/laptop. Only this command sees the project at /srv/NAME, as on a laptop. */
export function onLaptop(hosts, from, ...args) {
  const script = 'mkdir -p "$1"; mount --bind "$0" "$1"; cd "$1"; shift; exec "$@"';
  const skep = [process.execPath, path.join(hosts.checkout, "bin/skep.js"), "-H", `unix://${hosts.sock("m1")}`];
  return run(
    "unshare",
    ["--mount", "sh", "-ec", script, `/srv/laptop/${from}`, `/srv/${path.basename(from)}`, ...skep, ...args],
    hosts.directory,
  );
}

/** The first line of the page that a service's container gets from this address. */
export async function pageFrom(hosts, service, address) {
  const [{ State }] = await containersOf(hosts, "engine", service);
  const script = `http.get("http://${address}:8080", { timeout: 3000 }, (answer) => answer.pipe(process.stdout)).on("timeout", () => process.exit(1))`;
  return (await run("nsenter", ["-t", `${State.Pid}`, "-n", process.execPath, "-e", script])).split("\n")[0];
}
