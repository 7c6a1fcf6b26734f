// Keeps the machine's processors busy.

import { spawn } from "node:child_process";
import { setPriority } from "node:os";

/** Starts `count` processes that only compute, at the usual priority. They end with this process at the latest. */
export function busyMachine(count: number): Disposable {
  const loops = Array.from({ length: count }, () =>
    spawn("setpriv", ["--pdeathsig", "KILL", "sh", "-c", "while :; do :; done"], { stdio: "ignore" }),
  );
  for (const { pid } of loops) if (pid !== undefined) setPriority(pid, 0);
  return {
    [Symbol.dispose]: () => {
      for (const loop of loops) loop.kill("SIGKILL");
    },
  };
}
