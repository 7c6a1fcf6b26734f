// The history in `skep ui`, in Chromium, on a simulated swarm after a bad night.

import type { Browser } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { badNight, type Night, transportAs } from "../../cli/ui/bad-night.ts";
import { needs } from "../../support/programs.ts";
import { dragAcross, startBrowser } from "../support/browser.ts";
import { type DashboardOptions, openDashboard, phone } from "./simulated.ts";

const order = "POST shop.example.com/api/orders";

let night: Night;
let browser: Browser;

describe(...needs(["chromium"], "the history in skep ui"), () => {
  beforeAll(async () => {
    night = await badNight(0.04);
    browser = await startBrowser();
  });
  afterAll(() => browser?.close());

  test("a drag selects a period, which survives a refresh, a zoom and another page", async () => {
    const { page, open, shows, poll } = await openNight();
    await shows("release 2", "mean of 1 min");
    await dragAcross(page, 0.48, 0.7);
    await shows(order, "OOM-killed", "Release 2");
    expect(await page.innerText(".period")).not.toContain("Release 1");
    const period = await page.getByRole("status").innerText();
    await page.waitForResponse(/timeline/);
    await page.getByRole("button", { name: "Zoom in" }).click();
    await poll(() => page.locator(".flag[title*='Release 1']").count()).toBe(0);
    await open("shop_web:80", "w1");
    await shows("The whole host", "Its tasks only", order, "to all sites");
    expect(await page.getByRole("status").innerText()).toBe(period);
    for (const [name, step] of Object.entries({ Day: "2 min", Week: "15 min", Month: "1 h" })) {
      await page.getByRole("button", { name }).click();
      await shows(`mean of ${step}`);
    }
    expect(await page.locator("canvas").count()).toBe(6);
    await open("Events");
    await shows("Release 1", "OOM-killed", "Release 3");
  });

  test("the keyboard selects and clears a period", async () => {
    const { page, shows } = await openNight();
    await page.getByRole("button", { name: "Month" }).focus();
    await page.getByRole("slider").first().waitFor();
    for (const key of ["Tab", "Home", "Enter"]) await page.keyboard.press(key);
    await shows("Events in the swarm", "Failed and slow requests");
    expect(await page.innerText("main")).not.toContain(order);
    await page.keyboard.press("Shift+End");
    await shows(order);
    await page.keyboard.press("Escape");
    await page.getByRole("status").waitFor({ state: "detached" });
  });

  test("a finger selects with a tap or a drag, and scrolls with a vertical swipe", async () => {
    const { page, open, shows, poll } = await openNight(phone);
    const chart = page.getByRole("slider").first();
    await chart.scrollIntoViewIfNeeded();
    const touch = await page.context().newCDPSession(page);
    const swipe = async (from: number, to: number, upPx: number) => {
      const { x = 0, y = 0, width = 0 } = (await chart.boundingBox()) ?? {};
      for (let at = 0; at <= 5; at++) {
        const touchPoints = [{ x: x + width * (from + ((to - from) * at) / 5), y: y + 80 - (upPx * at) / 5 }];
        await touch.send("Input.dispatchTouchEvent", { type: at === 0 ? "touchStart" : "touchMove", touchPoints });
      }
      await page.waitForTimeout(200);
      await touch.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
    };
    await swipe(0.5, 0.5, 70);
    await poll(() => page.evaluate("scrollY")).toBeGreaterThan(0);
    expect(await page.getByRole("status").count()).toBe(0);
    await page.locator(".flag[title*='Release 2'] .mark").first().tap();
    await shows("Release 2");
    await swipe(0.7, 0.48, 0);
    await shows(order);
    await page.getByRole("button", { name: "Details" }).waitFor();
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(390);
    for (const link of ["shop_web:80", "w1", "Events"]) {
      await open(link);
      await page.getByRole("button", { name: "Month" }).waitFor();
      expect(await page.evaluate("document.documentElement.scrollWidth"), link).toBe(390);
    }
  });

  test.each([
    ["guest", "--role viewer", "Your role cannot read these requests.", "Your role cannot read these requests."],
    ["client", "--role viewer --stack shop --grant logs", order, order],
    ["ci", "--role deployer --stack shop", order, order],
  ])("%s, with %s, sees the charts and only its own requests", async (name, flags, ofSite, ofNode) => {
    const { page, open, shows } = await openNight({ transport: await transportAs(night.cluster, name, flags) });
    await dragAcross(page, 0.4, 0.7);
    await shows(ofSite);
    await open("shop_web:80", "w1");
    await shows("The whole host", ofNode);
    expect((await page.innerText("main")).includes("/api/orders")).toBe(ofNode === order);
  });
});

/** Opens the site's page. */
async function openNight(options: DashboardOptions = {}) {
  const dashboard = await openDashboard(browser, night.cluster, options);
  await dashboard.open("shop.example.com");
  return dashboard;
}
