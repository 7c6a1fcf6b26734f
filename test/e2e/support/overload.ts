// Keeps the machine overloaded with busy loops.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const samples = 20;

/** Adds loops until about `load` processes want to run. The loops end with this process at the latest. */
export async function overload(load: number): Promise<AsyncDisposable> {
  const length = Math.max(0, Math.round(load - (await runnable())));
  const loops = Array.from({ length }, () =>
    spawn("setpriv", ["--pdeathsig=KILL", "sh", "-c", "while :; do :; done"], { stdio: "ignore" }),
  );
  return {
    async [Symbol.asyncDispose]() {
      await Promise.all(loops.filter((loop) => loop.kill("SIGKILL")).map((loop) => once(loop, "exit")));
    },
  };
}

/** The present mean. The load average would still count the loops of the last minutes. */
async function runnable(): Promise<number> {
  let sum = 0;
  for (let sample = 0; sample < samples; sample++) {
    sum += Number(/(\d+)\//.exec(readFileSync("/proc/loadavg", "utf8"))?.[1]);
    await sleep(100);
  }
  return sum / samples;
}
