// Reads and opens what format 6 added.
import { execFileSync, spawn } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { askSite, Fatal, filesOf, resultIn, until } from "../lib/hosts.mjs";
import { read as readFormat5 } from "../lib/state.mjs";

export const shell = (script, ...args) =>
  execFileSync("sh", ["-ec", script, "-", ...args], { stdio: ["ignore", "pipe", "pipe"] });

/** Also the previews and the holds. The reason of a hold is a sentence, which may be reworded. */
export async function read(hosts, name) {
  const state = await readFormat5(hosts, name);
  for (const stack of Object.values(state.stacks)) stack.Hold = Boolean(stack.Hold);
  const listed = await hosts.ask(name, "GET", "/skep/v1/stacks");
  return {
    ...state,
    listed: Object.fromEntries(
      listed.map(({ Name, Hold, Preview }) => [
        Name,
        { isHeld: Boolean(Hold), expiresAt: Preview?.ExpiresAt, isRemoving: Preview?.Removing },
      ]),
    ),
  };
}

/**
 * A node knows its files by their inodes, birth times and ctimes, which no archive keeps. So `shop` has an ext4 disk at
 * /srv, with the directories and the engine's volumes. Only for a mount namespace of its own. Gives the engine's
 * address.
 */
export async function startEngineOnDisk(hosts) {
  const settings = {
    "data-root": "/srv/engine",
    "exec-root": path.join(hosts.directory, "exec"),
    pidfile: path.join(hosts.directory, "engine.pid"),
    hosts: [`unix://${hosts.sock("engine")}`],
    ip6tables: false,
    "storage-driver": "vfs",
  };
  shell('mount -o loop "$1/disk" /srv; printf %s "$2" >"$1/engine.json"', hosts.directory, JSON.stringify(settings));
  const log = fs.openSync(hosts.log("engine"), "a");
  const child = spawn("dockerd", ["--config-file", path.join(hosts.directory, "engine.json")], {
    detached: true,
    stdio: ["ignore", log, log],
  });
  hosts.children.set("engine", child);
  await until("the engine answers", 90_000, async () => {
    if (child.exitCode !== null) throw new Fatal(`the engine ended with ${child.exitCode}: ${hosts.tail("engine")}`);
    return (await hosts.call("engine", "GET", "/_ping")).status === 200;
  });
  return settings.hosts[0];
}

/** The directory /data, as the service's only running container has it. */
export async function dataOf(hosts, service) {
  const found = await hosts.ask(
    "engine",
    "GET",
    `/containers/json?filters=${encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] }))}`,
  );
  if (found.length !== 1) throw new Error(`${service} has ${found.length} containers`);
  return (
    found[0].Mounts.find(({ Destination }) => Destination === "/data").Source ||
    `/proc/${(await hosts.ask("engine", "GET", `/containers/${found[0].Id}/json`)).State.Pid}/root/data`
  );
}

/** Without the times, because a sent file gets the time of its arrival. */
export async function seenBy(hosts, service) {
  return Object.fromEntries(
    Object.entries(filesOf(await dataOf(hosts, service))).map(([name, facts]) => [
      name,
      facts.split(" ").toSpliced(3, 1).join(" "),
    ]),
  );
}

/** The status of each URL, and the first line of a task's page. */
export async function pagesAt(urls) {
  const pageAt = (url) =>
    askSite(url).then(
      ({ status, text = "" }) => `${status} ${text.split("\n")[0]}`.trim(),
      ({ message }) => message,
    );
  return Object.fromEntries(await Promise.all(urls.map(async (url) => [url, await pageAt(url)])));
}

export const snapshotsOf = async (hosts, volume) =>
  resultIn((await hosts.call("m1", "GET", `/skep/v1/backups/${encodeURIComponent(volume)}/snapshots`)).bytes);

/** The public key of this host's WireGuard device. */
export const tunnelKey = () => shell("wg show all public-key").toString().trim().split("\t")[1];
