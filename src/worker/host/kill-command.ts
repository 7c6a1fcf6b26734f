// Kills a command in a container, with all that it has started, so that none of them takes another step.
//
// Killing a parent hands its children to the container's first process. One that handles SIGCHLD learns of their death,
// and a server such as PostgreSQL takes it for a crash of its own. So there the parents reap their children first, if:
//
// - each only waits for its children, so it cannot take their end for the end of its input,
// - none ignores SIGINT, which ends a shell once it has reaped them, and
// - their limits can be set so that they open no file and start no program.
//
// For example, of `sh -c 'gunzip | psql; touch done'`, gunzip and psql die, and the shell reaps them and exits.
// Otherwise, and after a few seconds, all get SIGKILL.

import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { runProgram } from "../../base/host/index.ts";
import { familyOf, type HostProcess, processes, read, send } from "./processes.ts";

const roundsMax = 40;
const roundMs = 50;
const parentsMax = 32;
/** wait4, waitid and rt_sigsuspend. */
const waitCalls: readonly number[] = { x64: [61, 247, 130], arm64: [260, 95, 133] }[process.arch as string] ?? [];

/** `firstPid`: the container's first process. */
export async function killCommand(command: HostProcess, firstPid: number): Promise<void> {
  let family = await freezeFamily(command);
  try {
    const parents = family.filter((each) => childrenOf(each, family).length > 0);
    if (parents.length > 0 && (await hasSignal(firstPid, "SigCgt", "SIGCHLD")) && (await disarm(parents)))
      family = await unwind(family);
  } finally {
    for (const { pid } of family) send(pid, "SIGKILL");
  }
}

/** Stops all processes first, so that no shell sees its child end, and no pipe sees its writer end. */
async function freezeFamily(command: HostProcess): Promise<readonly HostProcess[]> {
  let family: readonly HostProcess[] = [command];
  for (let round = 0; round < roundsMax; round++) {
    for (const { pid } of family) send(pid, "SIGSTOP");
    family = familyOf(family, await processes());
    // Each is stopped (`T`, `t`) or has ended (`Z`).
    if (family.every(({ state }) => "TtZ".includes(state))) break;
  }
  return family;
}

/** Whether the parents can now do nothing but reap their children. */
async function disarm(parents: readonly HostProcess[]): Promise<boolean> {
  if (parents.length > parentsMax) return false;
  for (const { pid } of parents) {
    const isWaiting = waitCalls.includes(Number.parseInt(await read(pid, "syscall"), 10));
    if (!isWaiting || (await hasSignal(pid, "SigIgn", "SIGINT"))) return false;
    const limits = ["--nofile=0", "--as=0", "--fsize=0", "--core=0"];
    if ((await runProgram(["prlimit", `--pid=${pid}`, ...limits], { timeoutMs: 5_000 })).code !== 0) return false;
  }
  return true;
}

/** Ends each process once its children have ended, and returns those that are left. */
async function unwind(frozen: readonly HostProcess[]): Promise<readonly HostProcess[]> {
  const waiting = new Set(frozen.map(({ pid }) => pid));
  let family = frozen;
  for (let round = 0; family.length > 0 && round < roundsMax; round++) {
    const hasEnded = (each: HostProcess): boolean => childrenOf(each, family).every(({ state }) => state === "Z");
    for (const each of family.filter(hasEnded))
      if (waiting.delete(each.pid)) await release(each.pid, childrenOf(each, frozen).length > 0);
    await sleep(roundMs);
    family = familyOf(family, await processes());
  }
  return family;
}

/** A leaf dies of SIGINT if it can, because Bash goes on after a child that ended in another way. */
async function release(pid: number, isParent: boolean): Promise<void> {
  const masks = await Promise.all(["SigCgt", "SigIgn", "SigBlk"].map((mask) => hasSignal(pid, mask, "SIGINT")));
  // SIGINT kills a process that does not catch, ignore or block it. A parent gets SIGINT only if it survives that long
  // enough to reap its children.
  const isFatal = !masks.includes(true);
  if (!isParent) send(pid, isFatal ? "SIGINT" : "SIGKILL");
  else if (!isFatal) send(pid, "SIGINT");
  send(pid, "SIGCONT");
}

function childrenOf({ pid }: HostProcess, family: readonly HostProcess[]): readonly HostProcess[] {
  return family.filter(({ parent }) => parent === pid);
}

/** `mask`: a line of /proc/PID/status. */
async function hasSignal(pid: number, mask: string, signal: NodeJS.Signals): Promise<boolean> {
  const [, bits = "0"] = new RegExp(`^${mask}:\\s*(\\w+)`, "m").exec(await read(pid, "status")) ?? [];
  return ((BigInt(`0x${bits}`) >> BigInt(constants.signals[signal] - 1)) & 1n) === 1n;
}
