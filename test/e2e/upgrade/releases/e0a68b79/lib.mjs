// What format 8 adds to ../a81e8b05/lib.mjs, and the projects that check.mjs deploys again.
import { spawn } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { onHost, read as readFormat7, writeFiles } from "../a81e8b05/lib.mjs";
import { shell } from "../e4d4c45b/lib.mjs";
import { until } from "../lib/hosts.mjs";
import { outsideHost } from "../lib/outside.mjs";

/** Also the placeholders, and the records and releases of all projects, including those that are down. */
export async function read(hosts, name) {
  const [state, services] = await Promise.all([readFormat7(hosts, name), hosts.ask(name, "GET", "/v1.47/services")]);
  const projects = {};
  for (const project of [
    ...Object.keys(state.stacks),
    ...Object.keys(state.configs).flatMap((each) => /^(.+)_skep-compose$/.exec(each)?.[1] ?? []),
  ]) {
    const [record, { Releases }] = await Promise.all(
      ["record", "history"].map((part) => hosts.ask(name, "GET", `/skep/v1/stacks/${project}/${part}`)),
    );
    // The nodes decide this field.
    delete record.CanRenewVolumes;
    projects[project] = { record, releases: Object.fromEntries(Releases.map((release) => [release.Number, release])) };
  }
  return {
    ...state,
    projects,
    placeholders: services
      .filter(({ Placeholder }) => Placeholder)
      .map(({ Spec }) => Spec.Name)
      .sort(),
  };
}

const image = `${outsideHost}:5000/db:latest`;
const projects = {
  // It has no tasks, because embedded engines have no overlay networks.
  blog: (version) => ({
    "compose.yaml": {
      services: {
        db: {
          image,
          environment: { VERSION: `${version}` },
          secrets: ["key"],
          configs: ["page"],
          networks: ["default", "shared"],
          mac_address: "02:00:00:00:00:01",
          deploy: { replicas: 0 },
        },
      },
      networks: { shared: { external: true } },
      secrets: { key: { file: "key" } },
      configs: { page: { content: `page ${version}` } },
    },
    key: `key ${version}`,
  }),
  pinned: () => ({ "compose.yaml": { services: { db: onHost({ image }) } } }),
  chain: () => ({
    "compose.yaml": {
      services: {
        db: onHost(),
        web: onHost({ depends_on: ["db"] }),
        other: onHost(),
        tool: onHost({ profiles: ["tool"], labels: { "skep.sim": "exit=0" } }),
      },
    },
  }),
};

/** Gives a function that runs `skep compose` with this version of a project. */
export const composeOf =
  (hosts, name, version) =>
  (...args) =>
    hosts.skep(
      "m1",
      "compose",
      "-f",
      path.join(writeFiles(path.join(hosts.directory, "projects", name), projects[name](version)), "compose.yaml"),
      ...args,
    );

export const serviceOf = (hosts, name) => hosts.ask("m1", "GET", `/v1.47/services/${name}`);
export async function virtualIp(hosts, service, network) {
  const [{ Id }, { Endpoint }] = await Promise.all([
    hosts.ask("m1", "GET", `/v1.47/networks/${network}`),
    serviceOf(hosts, service),
  ]);
  return Endpoint.VirtualIPs?.find(({ NetworkID }) => NetworkID === Id)?.Addr;
}

/** A kept container names paths in the data directory, so that must be at the same place each time. */
export function moveToFixedDirectory(hosts) {
  fs.renameSync(hosts.directory, "/run/shop");
  hosts.directory = "/run/shop";
}

/** The path at which the check sees a file of w1. */
export const onWorker = (hosts, file) => path.join(hosts.directory, "srv-w1", path.relative("/srv", file));

/** w1 has its own engine, and its own disk at /srv. Call it after m1 has started. It can start the daemon again. */
export async function startWorkerOnDisk(hosts) {
  const detach = (name, program, ...args) => {
    const log = fs.openSync(hosts.log(name), "a");
    hosts.children.set(name, spawn(program, args, { detached: true, stdio: ["ignore", log, log] }));
    return until(`${name} answers`, 120_000, async () => (await hosts.call(name, "GET", "/_ping")).status === 200);
  };
  const engine = `unix://${hosts.sock("engine-w1")}`;
  if (!hosts.children.has("engine-w1")) {
    const settings = {
      "data-root": "/srv/engine",
      "exec-root": path.join(hosts.directory, "exec-w1"),
      pidfile: path.join(hosts.directory, "engine-w1.pid"),
      hosts: [engine],
      bridge: "none",
      iptables: false,
      ip6tables: false,
      "storage-driver": "vfs",
    };
    shell(
      'cd "$1"; mkdir srv-w1; mount -o loop disk-w1 srv-w1; printf %s "$2" >engine-w1.json',
      hosts.directory,
      JSON.stringify(settings),
    );
    await detach(
      "engine-w1",
      "unshare",
      "--mount",
      "--net",
      "sh",
      "-ec",
      'mount --bind "$0/srv-w1" /srv; mount -t tmpfs none /run/docker; exec dockerd --config-file "$0/engine-w1.json"',
      hosts.directory,
    );
  }
  const daemon = [
    process.execPath,
    path.join(hosts.checkout, "bin/skep.js"),
    "daemon",
    "--name",
    "w1",
    "--data-dir",
    path.join(hosts.directory, "w1"),
    "--host",
    `unix://${hosts.sock("w1")}`,
    "--engine",
    engine,
  ];
  await detach("w1", "nsenter", "--mount", "-t", `${hosts.children.get("engine-w1").pid}`, ...daemon);
}

/** The running containers of a service on one engine. The paths have no version, so that any engine accepts them. */
export async function containersOf(hosts, engine, service) {
  const listed = await hosts.ask(
    engine,
    "GET",
    `/containers/json?filters=${encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] }))}`,
  );
  return Promise.all(listed.map(({ Id }) => hosts.ask(engine, "GET", `/containers/${Id}/json`)));
}

/** The only running container of a service on m1. */
export async function containerOf(hosts, service) {
  const found = await containersOf(hosts, "engine", service);
  if (found.length !== 1) throw new Error(`${service} has ${found.length} containers`);
  return found[0];
}
export const rootOf = async (hosts, service) => `/proc/${(await containerOf(hosts, service)).State.Pid}/root`;

/** More than 1 MiB, so that a deploy sends an index. Each version changes a file, and replaces another. */
export function writeLarge(directory, version) {
  fs.rmSync(path.join(directory, `only-${version - 1}`), { force: true });
  writeFiles(directory, {
    "deep/bulk": "row\n".repeat(300_000),
    "deep/grüße": "",
    version: `${version}`,
    [`only-${version}`]: "x",
  });
}
