import { describe, expect, test } from "vitest";
import { check, processesOf } from "../../../../src/worker/sites/host/program.ts";
import { summed } from "../../../../src/worker/sites/requests.ts";
import { ResponseTimer } from "../../../../src/worker/sites/timing.ts";
import { needs } from "../../../support/programs.ts";
import { route, rulesOf, site } from "../support.ts";
import { installedBuild, never, startProxy, startTask } from "./support.ts";

describe(...needs(["haproxy"], "the real proxy"), () => {
  test("shows one slow answer at once, after many quick answers", async () => {
    const { port } = await startTask(
      "",
      ({ url }, answer) => void setTimeout(() => answer.end(), Number(url?.slice(1))),
    );
    const { serve, get, proxy } = await startProxy();
    await serve([site("a.test", [route(port)])]);
    const timed = async (count: number, delayMs: number) => {
      for (let sent = 0; sent < count; sent++) await get("a.test", `/${delayMs}`);
      const all = [...(await proxy.takeRequests())];
      await expect
        .poll(async () => all.push(...(await proxy.takeRequests())) && summed(all)[0]?.times?.count)
        .toBe(count);
      return summed(all)[0]?.times?.totalMs;
    };
    await timed(20, 0);
    const fromMs = Date.now();
    const totalMs = await timed(1, 200);
    expect(totalMs).toBeGreaterThan(190);
    expect(totalMs).toBeLessThanOrEqual(Date.now() - fromMs + 1);
  });

  test("warns of nothing in the backends that choose a server by rule", async () => {
    const { serve, root } = await startProxy();
    const routes = [
      route(61_000, { retriesGets: true, canary: { port: 61_001, share: 0.5 } }),
      route(61_002, { serviceId: "api", path: "/api", isH2c: true }),
    ];
    await serve([site("a.test", routes)], { rules: [rulesOf("web", { isSticky: true })] });
    const [directory] = (await processesOf(root)).values();
    expect(await check(await installedBuild(), directory, never)).toEqual({
      isOk: true,
      output: expect.not.stringContaining("WARNING"),
    });
  });
});

test("the sum may wrap around, fall, or be missing in a proxy of an older release", async () => {
  const timer = new ResponseTimer();
  const take = (value: bigint) => timer.take("b", async () => `proc.times_b: type=sint value=<${value}>`);
  await take(2n ** 62n - 1n);
  expect(await take(7n * 2n ** 24n + 1n)).toEqual({ count: 2, totalMs: 7 });
  expect(await take(5n)).toBeUndefined();
  expect(await timer.take("b", async () => "Permission denied")).toBeUndefined();
});
