// Opens `skep ui` on a simulated swarm for one test. SKEP_PICTURES=FOLDER keeps a picture of the test's last page.

import type { Browser, BrowserContextOptions } from "playwright-core";
import { expect, onTestFinished } from "vitest";
import type { HttpTransport } from "../../../src/cli/index.ts";
import { transportOf } from "../../cli/support/cluster.ts";
import type { SimCluster } from "../../simulator/cluster/index.ts";
import "../../support/many-listeners.ts";
import { newPage, startUi } from "../support/browser.ts";
import { serveSimulated } from "../support/simulated-api.ts";

export const phone = { viewport: { width: 390, height: 800 }, hasTouch: true, isMobile: true };

const withinMs = 40_000;

export interface DashboardOptions extends BrowserContextOptions {
  /** The API as another caller than the local admin sees it. */
  readonly transport?: HttpTransport;
}

/** The test fails if it leaves something in `errors`. */
export async function openDashboard(browser: Browser, cluster: SimCluster, options: DashboardOptions = {}) {
  const { transport = transportOf(cluster, false), ...context } = options;
  const api = await serveSimulated(cluster, transport);
  const ui = startUi(api.socketPath, ["--allow-changes"]);
  const { page, errors } = await newPage(browser, context);
  // The browser's own message names neither the request nor the reason.
  page.on("response", async (response) => {
    if (response.status() === 400) console.info(response.url(), await response.text().catch(() => ""));
  });
  onTestFinished(async ({ task }) => {
    const pictures = process.env["SKEP_PICTURES"];
    if (pictures)
      await page.screenshot({ path: `${pictures}/${task.name.slice(0, 30).replace(/\W+/g, "-")}.png`, fullPage: true });
    await page.close();
    await ui.stop();
    await api[Symbol.asyncDispose]();
    expect(errors).toEqual([]);
  });
  await page.goto(await ui.nextAddress());
  const poll = <T>(read: () => T | Promise<T>) => expect.poll(read, { timeout: withinMs });
  return {
    api,
    page,
    errors,
    poll,
    open: async (...links: readonly string[]): Promise<void> => {
      for (const name of links) await page.getByRole("link", { name, exact: true }).first().click();
    },
    press: (name: string) => page.getByRole("button", { name, exact: true }).click(),
    shows: async (...texts: readonly string[]): Promise<void> => {
      for (const text of texts) await poll(() => page.innerText("main")).toContain(text);
    },
  };
}
