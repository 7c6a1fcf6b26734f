// A whole machine on the hosts' switch: Debian 13 with its own kernel and systemd, under qemu's software emulation.

import { createHash } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { eventually } from "./eventually.ts";
import type { Hosts } from "./hosts.ts";
import { DockerHttp } from "./http.ts";
import type { Resident } from "./namespaces.ts";
import { SUBNET, type Switch } from "./network.ts";
import { withNice } from "./priority.ts";
import { type Result, type RunOptions, run } from "./process.ts";
import type { Laptop } from "./sshd.ts";

export const machinePrograms = ["qemu-system-x86_64", "qemu-img", "mmdebstrap", "mkfs.ext4", "ssh", "sshd"];

const imageScript = "scripts/machine-image.sh";
/** The image has this address. */
const number = 100;
/** Ends a boot or a command that hangs. Emulation is about twenty times slower than the processor. */
const hangsMs = 600_000;

/** The Debian release whose kernel the machine boots: 13 or 12. */
type Kernel = "trixie" | "bookworm";

export class Machine {
  readonly name = "vm";
  readonly address = `${SUBNET}.${number}`;
  /** The engine and the daemon, through sockets that ssh forwards. Clients then run outside the emulation. */
  readonly engine: DockerHttp;
  readonly daemon: DockerHttp;
  readonly #directory: string;
  readonly #laptop: Laptop;
  readonly #network: Switch;
  #qemu: readonly string[] = [];
  #emulator: Resident | undefined;
  #login: Resident | undefined;

  private constructor(hosts: Hosts, laptop: Laptop) {
    this.#directory = join(hosts.run.path, this.name);
    this.#laptop = laptop;
    this.#network = hosts.host(1).network;
    this.engine = new DockerHttp(this.#path("docker.sock"));
    this.daemon = new DockerHttp(this.#path("skep.sock"));
  }

  /** Boots a fresh machine, which lets the laptop in as root. The first call builds the image. */
  static async start(hosts: Hosts, laptop: Laptop, kernel: Kernel = "trixie"): Promise<Machine> {
    const machine = new Machine(hosts, laptop);
    await machine.#assemble(await builtImage(kernel));
    await machine.powerOn();
    return machine;
  }

  /** Returns when systemd has started or given up every unit. */
  async powerOn(): Promise<void> {
    this.#emulator = await this.#network.startBeside(this.#qemu, this.#path("console.log"));
    await eventually(() => this.#logIn(), {
      what: "the machine takes a login",
      withinMs: hangsMs,
      everyMs: 1_000,
    }).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${this.console(40)}`, { cause: error });
    });
    await this.type("systemctl is-system-running --wait || true");
  }

  /** The machine loses all that its kernel has not written to the disk. */
  async cutPower(): Promise<void> {
    await this.#emulator?.end("SIGKILL");
    await this.#login?.end("SIGKILL");
  }

  /** qemu ends where the machine would reset, so `powerOn` completes the reboot. */
  async shutDownForReboot(): Promise<void> {
    await this.type("systemctl reboot", { mayFail: true });
    await eventually(() => !this.#emulator?.isAlive, { what: "the machine has shut down", withinMs: hangsMs });
    await this.#login?.end("SIGKILL");
  }

  /** Types a line as root, and returns its output. A failure throws. */
  async type(line: string, options: RunOptions = {}): Promise<string> {
    const command = [...this.#ssh, `set -e; ${line}`];
    return (await this.#laptop.exec(command, { timeoutMs: hangsMs, ...options })).stdout;
  }

  /** Types a line, and writes its output to a file of the run. */
  async download(line: string, path: string): Promise<void> {
    const command = ["sh", "-c", 'exec "$@" > "$0"', path, ...this.#ssh, `set -e -o pipefail; ${line}`];
    await this.#laptop.exec(command, { timeoutMs: hangsMs });
  }

  /** Runs the laptop's `skep` against the machine's daemon. */
  skep(args: readonly string[], options: RunOptions = {}): Promise<Result> {
    return this.#laptop.skep(["-H", `unix://${this.daemon.socketPath}`, ...args], { timeoutMs: hangsMs, ...options });
  }

  /** The last lines of the serial console. */
  console(lines: number): string {
    return readFileSync(this.#path("console.log"), "utf8").split("\n").slice(-lines).join("\n");
  }

  async #assemble(image: string): Promise<void> {
    mkdirSync(this.#directory);
    const disk = this.#path("disk.qcow2");
    await run(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", join(image, "disk"), disk]);
    const ssh = join(this.#laptop.directory, "home/.ssh");
    appendFileSync(join(ssh, "known_hosts"), `${this.address} ${readFileSync(join(image, "host-key.pub"), "utf8")}`);
    const key = readFileSync(join(ssh, "id_ed25519.pub")).toString("base64");
    const boot = [
      "root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off cryptomgr.notests tsc=reliable no_timer_check",
      // qemu translates a library again for each address at which a process maps it.
      "norandmaps init_on_alloc=0 audit=0 systemd.ssh_auto=no",
      "systemd.show_status=1 systemd.default_timeout_start_sec=600 systemd.default_device_timeout_sec=600",
      `systemd.set_credential_binary=ssh.authorized_keys.root:${key}`,
    ];
    const tap = await this.#network.addTap(number);
    this.#qemu = [
      // The emulator gets a whole core, even on a busy machine.
      ...withNice(-10),
      ..."qemu-system-x86_64 -nodefaults -display none -serial stdio -no-reboot".split(" "),
      ..."-accel tcg,tb-size=1024 -cpu Nehalem -m 2048 -device virtio-rng-pci".split(" "),
      ...["-kernel", join(image, "kernel"), "-initrd", join(image, "initrd"), "-append", boot.join(" ")],
      // A flush reaches this kernel's cache, which outlives qemu.
      ...["-drive", `file=${disk},if=virtio,cache=unsafe`],
      ...[
        "-netdev",
        `tap,id=net,ifname=${tap},script=no,downscript=no`,
        "-device",
        "virtio-net-pci,netdev=net,romfile=",
      ],
    ];
  }

  /** All commands share one connection, because a login takes seconds. */
  async #logIn(): Promise<boolean> {
    const sockets = { "docker.sock": "/run/docker.sock", "skep.sock": "/run/skep/skep.sock" };
    for (const name of ["control", ...Object.keys(sockets)]) rmSync(this.#path(name), { force: true });
    const forwards = Object.entries(sockets).flatMap(([name, remote]) => ["-L", `${this.#path(name)}:${remote}`]);
    const login = await this.#laptop.start([...this.#ssh, "-MN", ...forwards], this.#path("ssh.log"));
    this.#login = login;
    await eventually(() => !login.isAlive || existsSync(this.#path("control")), { what: "ssh", withinMs: hangsMs });
    return login.isAlive;
  }

  get #ssh(): readonly string[] {
    return ["ssh", "-S", this.#path("control"), `root@${this.address}`];
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}

/** The directory of the image, which is built once for each kernel and each version of its script. */
async function builtImage(kernel: Kernel): Promise<string> {
  const version = createHash("sha256").update(readFileSync(imageScript)).digest("hex").slice(0, 16);
  const directory = resolve(".cache/machine", `${version}-${kernel}`);
  if (!existsSync(directory)) await run([imageScript, directory, kernel], { timeoutMs: 2 * hangsMs });
  return directory;
}
