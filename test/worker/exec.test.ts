import { expect, test } from "vitest";
import { silentLog } from "../../src/base/index.ts";
import type { Engine } from "../../src/engine/index.ts";
import { ExecCommand, type ExecOrder, type ExecReport } from "../../src/gen/skep/v1/exec.ts";
import { execWindowBytes } from "../../src/model/index.ts";
import { ExecRun } from "../../src/worker/exec.ts";
import { QuiescedVolumes } from "../../src/worker/volumes/quiesced.ts";
import { VirtualClock } from "../simulator/index.ts";

const kib = 1024;
const modules = { log: silentLog, clock: new VirtualClock(), quiesced: new QuiescedVolumes() };

test("waiting pieces of stdout are joined, but no tiny piece and no stderr", async () => {
  const sizes = [100 * kib, 100 * kib, 100 * kib, 5, 2 * kib, -2 * kib, 2 * kib, 2 * kib];
  const pieces = sizes.map((size, at) => ({
    stream: size < 0 ? "stderr" : "stdout",
    payload: Buffer.alloc(Math.abs(size), at),
  }));
  const engine = { exec: async () => ({ output: pieces, exitCode: async () => 0 }) } as unknown as Engine;
  const received: { readonly $case: string; readonly value: Uint8Array }[] = [];
  async function* leader(reports: AsyncIterable<ExecReport>): AsyncGenerator<ExecOrder> {
    yield { order: { $case: "start", value: ExecCommand.fromPartial({}) } };
    await new Promise((resolve) => setImmediate(resolve));
    for await (const { report } of reports) {
      if (report?.$case === "exitCode") return;
      if (report?.$case === "stdout" || report?.$case === "stderr") received.push(report);
    }
  }
  const run = new ExecRun({ execId: "e", windowBytes: execWindowBytes }, { engine, ...modules });
  await run.run(leader, new AbortController().signal);
  const lengths = received.map(({ $case, value }) => ($case === "stderr" ? -value.length : value.length));
  expect(lengths).toEqual([200 * kib, 100 * kib, 5, 2 * kib, -2 * kib, 4 * kib]);
  const whole = Buffer.concat(pieces.map(({ payload }) => payload));
  expect(Buffer.concat(received.map(({ value }) => value)).equals(whole)).toBe(true);
});
