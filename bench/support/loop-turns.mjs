// Loaded into a daemon with `node --import …/loop-turns.mjs?out=FILE`. Every 100 ms it writes a line with the time, the
// event loop's longest delay since the last line, and the thread's own processor time in that delay. On a shared
// machine, users notice the first value, but Skep causes only the second.
// It starts at SIGURG, because it costs several times as much processor time as a manager at rest.
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";

const lineMs = 100;
const tickMs = 5;
const out = new URL(import.meta.url).searchParams.get("out");
const schedstat = `/proc/self/task/${process.pid}/schedstat`;
const cpuMs = () => Number(readFileSync(schedstat, "latin1").split(" ", 1)[0]) / 1e6;

const times = () => ({ wall: performance.now(), cpu: cpuMs() });
let last = times();
let worst = { wall: 0, cpu: 0 };
let toldAt = last.wall;
writeFileSync(out, "");

function tick() {
  const now = times();
  const wall = now.wall - last.wall - tickMs;
  worst = { wall: Math.max(worst.wall, wall), cpu: Math.max(worst.cpu, Math.min(wall, now.cpu - last.cpu - tickMs)) };
  last = now;
  if (now.wall - toldAt >= lineMs) {
    appendFileSync(out, `${Date.now()} ${worst.wall.toFixed(1)} ${worst.cpu.toFixed(1)}\n`);
    worst = { wall: 0, cpu: 0 };
    toldAt = now.wall;
  }
  setTimeout(tick, tickMs).unref();
}

process.once("SIGURG", () => {
  last = times();
  tick();
});
