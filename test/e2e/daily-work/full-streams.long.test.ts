// `exec` and `port-forward` at full speed. A laptop with a credential asks a follower, and the task is on a worker.

import { createHash, randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createCredential } from "../support/credentials.ts";
import { skepProgram } from "../support/daemon.ts";
import { busybox, type Host, type Hosts, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { join as joinSwarm } from "../support/swarm.ts";

const peer = `${process.execPath} ${resolve("bench/support/stream-peer.mjs")}`;
const endless = 1e13;

let hosts: Hosts;
let leader: Host;
let follower: Host;
let worker: Host;
let taskPid: number;

/** Returns a shell of a new credential. `$EXEC` runs a command in the task, and `port` leads to its server. */
async function laptop(name: string, door: Host, port: number) {
  const { variable } = await createCredential(door, name, ["--role", "admin", "--address", door.address]);
  const skep = `env SKEP_ACCESS=${variable} ${skepProgram.join(" ")} service`;
  await door.start(["sh", "-c", `exec ${skep} port-forward app ${port}:7000`], join(door.directory, `${name}.log`));
  const shell = (script: string) =>
    door.exec(["sh", "-c", script], { env: { EXEC: `${skep} exec app` }, mayFail: true, timeoutMs: 400_000 });
  await expect.poll(async () => (await shell(`${peer} ask ${port} 1`)).code).toBe(0);
  return shell;
}

/** The daemon's connections to the task's server. */
const connections = async () =>
  (await worker.exec(`nsenter -n -t ${taskPid} ss -Htnp dport = 7000`.split(" "))).stdout.split("pid=").length - 1;

const peakMiB = (host: Host): number =>
  Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${host.daemon.pid}/status`, "utf8"))?.[1]) / 1024;

/** A node's version changes when it goes Down. An election would end the streams. */
const states = async () =>
  (await leader.skep(["node", "inspect", "-f", "{{.Version.Index}}", "h1", "h2", "h3", "h4"])).stdout;

onRealHosts("streams at full speed", () => {
  beforeAll(async () => {
    hosts = await startHosts(4);
    [leader, follower, worker] = [hosts.host(1), hosts.host(2), hosts.host(4)];
    // The priority of the systemd unit.
    await Promise.all(hosts.all.map((host) => host.startDaemon({ before: ["nice", "-n", "-10"] })));
    await leader.skep(["swarm", "init", "--advertise-addr", leader.address, "--dispatcher-heartbeat", "1s"]);
    for (const host of hosts.all.slice(1)) await joinSwarm(host, leader, host === worker ? "worker" : "manager");
    const flags = "--no-resolve-image --name app --constraint node.role==worker --update-monitor 1ms";
    await leader.skep(["service", "create", ...flags.split(" "), busybox.name, "sleep", "9999"]);
    const [task] = await worker.containers();
    const { json } = await worker.engine.http.ok("GET", `/containers/${task?.id}/json`);
    taskPid = (json as { State: { Pid: number } }).State.Pid;
    const serve = `exec nsenter -n -t ${taskPid} ${peer} serve 7000`;
    await worker.start(["sh", "-c", serve], join(worker.directory, "peer.log"));
  });
  afterAll(() => hosts?.end());

  test("four streams cause no election, no Down and no growth, and end with their credentials", async () => {
    const near = await laptop("near", leader, 7001);
    const far = await laptop("far", follower, 7002);
    const before = await states();
    let ended = 0;
    const streams = [
      near(`${peer} up 7001 ${endless}`),
      near("$EXEC cat /dev/zero </dev/null >/dev/null"),
      far(`${peer} down 7002 ${endless}`),
      far("$EXEC dd of=/dev/null bs=1M </dev/zero"),
    ].map((stream) => stream.finally(() => (ended += 1)));
    await expect.poll(connections).toBe(2);
    await setTimeout(15_000);
    const peaks = hosts.all.map(peakMiB);
    await setTimeout(15_000);
    for (const [at, host] of hosts.all.entries()) expect(peakMiB(host) - (peaks[at] ?? 0)).toBeLessThan(100);
    expect([await states(), ended]).toEqual([before, 0]);
    for (const name of ["near", "far"]) await leader.skep(["access", "revoke", name]);
    expect((await Promise.all(streams)).map(({ code }) => code)).toEqual([1, 255, 1, 255]);
    await expect.poll(connections).toBe(0);
  });

  test("large transfers arrive unchanged, through the leader and through a follower", async () => {
    const file = join(leader.directory, "random");
    writeFileSync(file, randomBytes(30e6));
    const sum = `${createHash("md5").update(readFileSync(file)).digest("hex")}  -\n`;
    const slowly = "perl -e 'while (read STDIN, $_, 1e6) { print; select(undef, undef, undef, 0.05) }'";
    for (const [door, port] of [
      [leader, 7004],
      [follower, 7005],
    ] as const) {
      const shell = await laptop(`large-${port}`, door, port);
      // https://github.com/kubernetes/kubectl/issues/810: a file is piped into a command.
      expect((await shell(`cat ${file} | $EXEC sh -c 'tee /tmp/f | md5sum'`)).stdout).toBe(sum);
      // https://github.com/kubernetes/kubectl/issues/1361: a slow client must get the last megabytes too.
      expect((await shell(`$EXEC cat /tmp/f </dev/null | ${slowly} | md5sum`)).stdout).toBe(sum);
      // https://github.com/kubernetes/kubectl/issues/1368: a large file must not break the forward.
      const echo = `${peer} echo ${port} 0 <${file}`;
      expect((await shell(`${echo} | ${slowly} | md5sum; ${echo} | md5sum`)).stdout).toBe(sum + sum);
    }
  });

  test("the faults that users of other products have reported", async () => {
    const shell = await laptop("reports", follower, 7003);
    // https://github.com/kubernetes/kubernetes/issues/124571: the command ends long before its reader.
    const slowly =
      "perl -ne 'select(undef, undef, undef, 0.3) if $. % 1e5 == 0; $last = $_; END { print $., q( ), $last }'";
    expect((await shell(`$EXEC seq 2000000 </dev/null | ${slowly}`)).stdout).toBe("2000000 2000000\n");
    // https://github.com/moby/moby/issues/18035: the end of the input must pass TLS.
    expect(await shell("echo aaa | $EXEC sh -c 'cat; sleep 1; echo end'")).toMatchObject({
      code: 0,
      stdout: "aaa\nend\n",
    });
    // https://github.com/docker-archive/classicswarm/pull/1305: the command ends while its input is open and silent.
    const silent = join(follower.directory, "silent");
    expect((await shell(`mkfifo ${silent}; $EXEC sh -c 'exit 3' <>${silent}`)).code).toBe(3);
    // https://github.com/lima-vm/lima/issues/5264: the answer comes after the client has closed its side.
    expect(await shell(`${peer} up 7003 20000000`)).toMatchObject({ code: 0 });
    // https://github.com/kubernetes/kubernetes/issues/74551: clients leave in the middle of their downloads.
    const leave = `perl -MIO::Socket -e '$s = IO::Socket::INET->new("127.0.0.1:7003"); print $s "down ${endless}"; read $s, $_, 5; print $s "go"; print read $s, $_, 1e6'`;
    expect((await shell(`for _ in 1 2 3 4 5; do ${leave}; done`)).stdout).toBe("1000000".repeat(5));
    expect(await shell(`${peer} down 7003 20000000`)).toMatchObject({ code: 0 });
    await expect.poll(connections).toBe(0);
    // https://github.com/kubernetes/kubernetes/issues/73056: a broken connection must not look like success.
    const cut = shell("$EXEC sh -c 'touch /tmp/began; cat /dev/zero' </dev/null >/dev/null");
    await expect.poll(async () => (await shell("$EXEC ls /tmp/began </dev/null")).code).toBe(0);
    await leader.killDaemon();
    expect(await cut).toMatchObject({ code: 255, stderr: expect.stringContaining("exec was interrupted") });
  });
});
