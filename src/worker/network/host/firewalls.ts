// What the files of this host tell about ufw and firewalld.

import { existsSync } from "node:fs";
import { readdir, readFile, stat } from "node:fs/promises";
import type { Log } from "../../../base/index.ts";
import type { HostFirewalls } from "../input-rules/read.ts";
import { ListFile } from "./list-file.ts";

export function hostFirewalls(dataDir: string, log: Log): HostFirewalls {
  const keptPorts: HostFirewalls["keptPorts"] = new ListFile(`${dataDir}/firewall/kept-ports.json`, log);
  return { ufwSetting, isUfwBusy, hasFirewalld, devicesOf, keptPorts };
}

const devicesOf = (bridge: string): Promise<string[]> => readdir(`/sys/class/net/${bridge}/brif`).catch(() => []);

const hasFirewalld = async (): Promise<boolean> => existsSync("/run/firewalld");

async function ufwSetting(): ReturnType<HostFirewalls["ufwSetting"]> {
  try {
    return /^ENABLED=["']?yes/im.test(await readFile("/etc/ufw/ufw.conf", "utf8")) ? "enabled" : "disabled";
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "absent";
    throw error;
  }
}

/** Each command of ufw holds a lock on this file. /proc/locks names a file as `MAJOR:MINOR:INODE`. */
async function isUfwBusy(): Promise<boolean> {
  try {
    const { dev, ino } = await stat("/run/ufw.lock");
    const minor = ((dev & 0xff) | ((dev >>> 12) & 0xfff00)).toString(16).padStart(2, "0");
    return (await readFile("/proc/locks", "utf8")).includes(`:${minor}:${ino} `);
  } catch {
    return false;
  }
}
