// A real sshd on each host, and a laptop that reaches them. Keys, accounts and configuration are made for the run.

import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { programPath } from "../../support/programs.ts";
import { skepProgram } from "./daemon.ts";
import { eventually } from "./eventually.ts";
import type { Host } from "./host.ts";
import type { Hosts } from "./hosts.ts";
import { Namespaces, type Resident } from "./namespaces.ts";
import { type Result, type RunOptions, run } from "./process.ts";
import { cgroupOf } from "./run-directory.ts";
import { Systemd } from "./systemd.ts";

export interface SshOptions {
  /**
   * Each host gets a systemd, and its own /usr, /opt and /var/lib, so Skep can be installed there. Otherwise Skep's usual
   * socket leads to `host.daemon`.
   */
  readonly systemd?: boolean;
  /** Lines for the end of a host's sshd_config. */
  readonly sshdConfig?: (host: Host) => string;
  /** Delays each direction of the laptop's cable. */
  readonly delayMs?: number;
}

const laptopNumber = 200;

/** The laptop logs in to `h1` or `10.30.0.1` as `root`, as `deploy` in the group docker, or as `guest`. */
export async function startSsh(hosts: Hosts, options: SshOptions = {}): Promise<Laptop> {
  const directory = join(hosts.run.path, "laptop");
  const ssh = join(directory, "home/.ssh");
  mkdirSync(ssh, { recursive: true });
  mkdirSync(join(directory, "tmp"));
  const key = await newKey(join(ssh, "id_ed25519"));
  const servers = await Promise.all(hosts.all.map((host) => startServer(hosts, host, key, options)));
  writeFileSync(join(ssh, "known_hosts"), servers.map(({ known }) => known).join(""));
  const aliases = hosts.all.map(({ name, address }) => `Host ${name}\n  HostName ${address}\n`);
  writeFileSync(join(ssh, "config"), aliases.join(""), { mode: 0o600 });
  writeFileSync(join(directory, "resolv.conf"), "nameserver 127.0.0.1\n");
  const setUp = [
    "resolv=$(readlink -f /etc/resolv.conf); mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /etc/ssh",
    `mkdir -p $(dirname $resolv); [ -e $resolv ] || : > $resolv; mount --bind ${directory}/resolv.conf $resolv`,
    ownAccounts(directory),
  ];
  const namespaces = await Namespaces.start(hosts.run, "laptop", setUp.join("; "));
  const { network } = hosts.host(1);
  await network.connect(namespaces, laptopNumber);
  if (options.delayMs !== undefined) await network.delay(laptopNumber, options.delayMs, directory);
  return new Laptop(directory, namespaces, new Map(servers.map(({ host, systemd }) => [host, systemd])));
}

/** A machine on the hosts' network that has no engine and no daemon. */
export class Laptop {
  readonly directory: string;
  /** The user's ssh configuration. A test may add to it. */
  readonly sshConfig: string;
  readonly #namespaces: Namespaces;
  readonly #systemds: ReadonlyMap<Host, Systemd | undefined>;
  readonly #env: Readonly<Record<string, string>>;

  constructor(directory: string, namespaces: Namespaces, systemds: ReadonlyMap<Host, Systemd | undefined>) {
    this.directory = directory;
    this.sshConfig = join(directory, "home/.ssh/config");
    this.#namespaces = namespaces;
    this.#systemds = systemds;
    const unset = ["SSH_AUTH_SOCK", "SKEP_HOST", "DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG"];
    const empty = Object.fromEntries(unset.map((name) => [name, ""]));
    this.#env = { ...empty, HOME: join(directory, "home"), TMPDIR: join(directory, "tmp") };
  }

  /** A non-zero exit throws unless `mayFail` is set. The command has no terminal, so ssh asks nothing. */
  exec(command: readonly string[], options: RunOptions = {}): Promise<Result> {
    return this.#namespaces.run(["setsid", ...command], { ...options, env: { ...this.#env, ...options.env } });
  }

  /** Starts a command that keeps running, in a process group of its own. */
  start(command: readonly string[], logPath: string): Promise<Resident> {
    return this.#namespaces.start(["setsid", ...command], logPath, this.#env);
  }

  skep(args: readonly string[], options: RunOptions = {}): Promise<Result> {
    return this.exec([...skepProgram, ...args], options);
  }

  docker(args: readonly string[], options: RunOptions & { readonly cli?: string } = {}): Promise<Result> {
    return this.exec([options.cli ?? "docker", ...args], options);
  }

  /** Needs the option `systemd`. */
  systemd(host: Host): Systemd {
    const systemd = this.#systemds.get(host);
    if (systemd === undefined) throw new Error(`${host.name} has no systemd`);
    return systemd;
  }
}

/** The log of a host's sshd. It has a line `Accepted publickey` for each login. */
export function sshdLog(host: Host): string {
  const path = join(host.directory, "sshd.log");
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}

async function startServer(hosts: Hosts, host: Host, key: string, options: SshOptions) {
  const path = (name: string): string => join(host.directory, name);
  const hostKey = await newKey(path("host-key"));
  const config = [
    ...[`HostKey ${path("host-key")}`, "AuthorizedKeysFile /run/authorized_keys", "StrictModes no", "PidFile none"],
    ...["PasswordAuthentication no", "KbdInteractiveAuthentication no", "AddressFamily inet"],
    options.sshdConfig?.(host) ?? "",
  ];
  writeFileSync(path("sshd_config"), `${config.join("\n")}\n`);
  // Users other than root must reach the sockets.
  for (const directory of [hosts.run.path, host.directory]) chmodSync(directory, 0o755);
  const link = options.systemd === true ? "" : `ln -sfn ${host.daemon.socketPath} /run/skep/skep.sock`;
  const setUp = `mkdir -p /run/sshd; cat > /run/authorized_keys; ${ownAccounts(host.directory)}; ${link}`;
  await host.exec(["sh", "-ec", setUp], { input: key });
  const cgroup = cgroupOf(hosts.run, `systemd${host.number}`);
  const systemd = options.systemd === true ? await Systemd.startEmpty(host, cgroup) : undefined;
  const sshd = [programPath("sshd"), "-D", "-e", "-f", path("sshd_config")];
  await (systemd ?? host).start(sshd, path("sshd.log"));
  await eventually(() => sshdLog(host).includes("Server listening"), {
    what: `sshd listens on ${host.name}`,
    withinMs: 30_000,
  });
  return { host, systemd, known: `${host.address},[${host.address}]:2222 ${hostKey}` };
}

/** Returns the public key. */
export async function newKey(path: string): Promise<string> {
  await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", path]);
  return readFileSync(`${path}.pub`, "utf8");
}

/** Shell code that hides the machine's accounts. ssh takes the home directory from them, not from HOME. */
export function ownAccounts(directory: string): string {
  const docker = /^docker:.*?:(\d+):/m.exec(readFileSync("/etc/group", "utf8"))?.[1] ?? "999";
  const others = readFileSync("/etc/passwd", "utf8").replace(/^(root|deploy|guest):.*\n/gm, "");
  const own = [
    `root:*:0:0::${directory}/home:/bin/bash`,
    `deploy:*:61001:${docker}::/:/bin/sh`,
    `guest:*:61002:61002::${directory}/guest:/bin/sh`,
  ];
  mkdirSync(join(directory, "guest"));
  writeFileSync(join(directory, "passwd"), `${own.join("\n")}\n${others}`);
  writeFileSync(join(directory, "shadow"), "root:*:::::::\ndeploy:*:::::::\nguest:*:::::::\n");
  return `mount --bind ${directory}/passwd /etc/passwd; mount --bind ${directory}/shadow /etc/shadow`;
}
