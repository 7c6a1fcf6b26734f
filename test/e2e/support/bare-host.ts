// A host as a user finds it: systemd, dpkg and a Docker Engine, but no Node, npm or checkout.

import { copyFileSync, readFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { Engine } from "./engine.js";
import type { Host } from "./host.js";
import type { Hosts } from "./hosts.js";
import { type Image, importImage } from "./images.js";
import type { Namespaces } from "./namespaces.js";
import type { Result } from "./process.js";
import { cgroupOf } from "./run-folder.js";
import { Systemd } from "./systemd.js";

const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export class BareHost {
  readonly host: Host;
  readonly systemd: Systemd;

  private constructor(host: Host, systemd: Systemd) {
    this.host = host;
    this.systemd = systemd;
  }

  /** `files` are copied into the folder in which commands are typed. */
  static async start(hosts: Hosts, host: Host, images: readonly Image[], files: readonly string[]): Promise<BareHost> {
    await host.engine.stop();
    const cgroup = cgroupOf(hosts.run, `systemd${host.number}`);
    const systemd = await Systemd.startEmpty(host, cgroup);
    // systemd has taken the name from the machine's /etc/hostname.
    await host.exec(["hostname", host.name]);
    // The daemon must see the engine's processes and files, so the engine starts again beside systemd.
    const start = (command: readonly string[], log: string, env: Readonly<Record<string, string>> = {}) =>
      systemd.start(["env", ...Object.entries(env).map((pair) => pair.join("=")), ...command], log);
    const namespaces = { start } as Namespaces;
    await new Engine({ namespaces, folder: host.folder, cgroup: "/containers", isLiveRestore: false }).start([
      "--exec-opt",
      "native.cgroupdriver=cgroupfs",
    ]);
    for (const image of images) await importImage(host.engine.http, image);
    for (const file of files) copyFileSync(file, join(host.folder, basename(file)));
    copyFileSync("/var/lib/dpkg/status", join(host.folder, "dpkg-status"));
    const { code, stderr } = await systemd.run([
      "sh",
      "-ec",
      strip,
      "sh",
      host.folder,
      resolve("bin"),
      resolve("dist"),
    ]);
    if (code !== 0) throw new Error(`${host.name} cannot be stripped: ${stderr}`);
    const bare = new BareHost(host, systemd);
    await bare.type("! command -v node && ! command -v npm");
    return bare;
  }

  /** Types a line as root, and returns its output. A failure throws. */
  async type(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(line);
    if (code === 0) return stdout;
    const log = readFileSync(join(this.host.folder, "skep.log"), { encoding: "utf8", flag: "a+" }).slice(-3_000);
    throw new Error(`${line}: exit code ${code} on ${this.host.name}\n${stdout}${stderr}\n${log}`);
  }

  attempt(line: string): Promise<Result> {
    const env = ["env", "-i", `PATH=${path}`, `HOME=${join(this.host.folder, "home")}`];
    return this.systemd.run([...env, "sh", "-ec", `sudo() { "$@"; }; cd "$0"; ${line}`, this.host.folder], 180_000);
  }
}

/**
 * $1 is the host's folder, and the others are parts of the checkout. The first line makes sure that /usr is the host's own.
 * dpkg knows the machine's packages, but not their files and triggers.
 */
const strip = String.raw`
grep -q "upperdir=$1/usr/" /proc/mounts
rm -f /usr/bin/node /usr/bin/nodejs /usr/bin/npm /usr/local/bin/node /usr/local/bin/npm /usr/sbin/policy-rc.d
for folder in "$2" "$3" /var/log /var/cache /etc/apt; do mount -t tmpfs tmpfs "$folder"; done
mkdir -p /var/lib/dpkg/info /var/lib/dpkg/updates /var/lib/apt/lists/partial /var/log/apt /etc/apt/apt.conf.d /etc/apt/preferences.d
awk -v RS= -v ORS='\n\n' '!/^Package: skep\n/' "$1/dpkg-status" > /var/lib/dpkg/status
cd /var/lib/dpkg/info
echo 1 > format
dpkg-query --show --showformat '${"$"}{binary:Package}.list\n' | xargs touch
`;
