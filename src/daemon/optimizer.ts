// Keeps V8's optimizing compilers off until the daemon needs them. They take 6 MB, and most workers are never busy.
// V8 rejects the code cache while they are off, so turn them on before an `import()`.

import { setFlagsFromString } from "node:v8";
import type { Clock } from "../base/index.js";

const periodMs = 3_000;
/** A daemon is busy when it uses this share of a core for one period. */
const busyShare = 0.2;

export interface Runtime {
  /** The processor time of this process so far. */
  cpuMs(): number;
  setOptimizing(isOn: boolean): void;
}

/** Turns the compilers off until the process is busy. The returned function turns them on at once. They then stay on. */
export function deferOptimizer(clock: Clock, runtime: Runtime): () => void {
  let lastMs = runtime.cpuMs();
  let timer = clock.after(periodMs, check);
  runtime.setOptimizing(false);
  return start;

  function check(): void {
    const nowMs = runtime.cpuMs();
    if (nowMs - lastMs >= busyShare * periodMs) return start();
    lastMs = nowMs;
    timer = clock.after(periodMs, check);
  }

  function start(): void {
    timer.cancel();
    runtime.setOptimizing(true);
  }
}

export const nodeRuntime: Runtime = {
  cpuMs() {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  setOptimizing(isOn) {
    // Both change together, because TurboFan never optimizes code that Maglev compiled while TurboFan was off.
    const hasMaglev = Reflect.get(process.config.variables, "v8_enable_maglev") === 1;
    for (const name of hasMaglev ? ["turbofan", "maglev"] : ["turbofan"]) {
      setFlagsFromString(isOn ? `--${name}` : `--no-${name}`);
    }
  },
};
