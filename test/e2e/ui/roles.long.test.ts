// `skep ui` in Chromium with each role, on one daemon with an embedded engine. The tests build on each other.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePort } from "../../../scripts/free-ports.ts";
import { needs } from "../../support/programs.ts";
import { newPage, startBrowser, startUiWith } from "../support/browser.ts";
import { skepProgram } from "../support/daemon.ts";
import { eventually, run } from "../support/index.ts";

const withinMs = 90_000;
const inStack = (name: string): string => `--label com.docker.stack.namespace=${name}`;

let directory: string;
let daemon: ChildProcess;
let browser: Browser;
let page: Page;

describe(...needs(["chromium"], "skep ui with a role"), () => {
  beforeAll(async () => {
    await startSwarm();
    await skep(`network create -d overlay --attachable ${inStack("shop")} shop_front`);
    await skep(`secret create ${inStack("shop")} shop_key -`, "PLANTED-secret");
    await skep(`config create ${inStack("shop")} shop_site.conf -`, "PLANTED-config");
    const uses = "--secret shop_key --config shop_site.conf --env PASSWORD=PLANTED-env";
    await skep(`service create -d --no-resolve-image --name shop_registry ${inStack("shop")} ${uses} web:1`);
    await skep(`service create -d --no-resolve-image --name blog_web ${inStack("blog")} web:1`);
    // The embedded engine runs no task in an overlay network.
    const job = "--mode replicated-job --network shop_front --label skep.cron=@yearly";
    await skep(`service create -d --no-resolve-image --name shop_job ${inStack("shop")} ${job} web:1`);
    browser = await startBrowser();
  });
  afterAll(async () => {
    await browser?.close();
    if (daemon?.kill("SIGKILL")) await once(daemon, "exit");
    rmSync(directory, { recursive: true, force: true });
  });

  test("a viewer sees full names, networks, secrets and configs, but no value and no control", async () => {
    const errors = await openAs("guest", "--role viewer");
    await shows("guest · viewer", "Read-only", "2 of 2 running");
    expect(await page.locator(".honeycomb span").allInnerTexts()).toEqual(["blog_web", "shop_registry"]);
    await open("local");
    await shows("engine");
    expect(await page.locator("button:not(.ranges *)").count()).toBe(0);
    await open("Networks");
    await shows("shop_front", "overlay · attachable");
    await open("shop_job");
    await shows("@yearly in UTC. The next run is in", "The job has not run yet.");
    expect(await page.locator("button:not(.ranges *)").count()).toBe(0);
    await open("Secrets", "shop_key");
    await shows("No role can read the value of a secret.", "Current");
    await open("Configs", "shop_site.conf");
    await shows("Your role cannot read the content of this config.");
    await open("shop_registry", "Configuration");
    await shows("PASSWORD", "[hidden by role]");
    expect(await page.locator("button:not(.ranges *)").count()).toBe(0);
    expect(await page.getByRole("link", { name: /^(Log|Audit)$/ }).count()).toBe(0);
    expect(errors).toEqual([]);

    await page.evaluate("location.hash = '#/audit'");
    await shows("needs the role admin");
    await open("Cluster");
    await skep("access revoke guest");
    await shows("Last known state", "revoked");
  });

  test("a deployer changes and reads only its own stack", async () => {
    const errors = await openAs("ci", "--role deployer --stack shop");
    await shows("ci · deployer of shop");
    await open("Services");
    await shows("shop_registry");
    expect(await page.innerText("main")).not.toContain("blog");
    await open("Configs", "shop_site.conf");
    await shows("PLANTED-config");
    await open("shop_registry", "Log");
    await page.getByRole("button", { name: "Scale" }).click();
    await page.keyboard.type("2\n");
    await shows("1 task would be added");
    await page.getByRole("button", { name: "Apply" }).click();
    await shows("2/2 tasks");
    await open("History");
    await shows("by ci");
    await open("Services", "shop_job");
    await page.getByRole("button", { name: "Run now" }).click();
    await shows("Run 1 would start now.");
    await page.getByRole("button", { name: "Apply" }).click();
    await shows("Started run 1", "Attempts");
    expect(errors).toEqual([]);
  });

  test("an admin reads the trail, and each new page fits a phone", async () => {
    const errors = await openAs("root", "--role admin");
    await open("Audit");
    await shows("update service shop_registry", "replicas 1 → 2");
    await page.getByLabel("Only denied requests").check();
    await shows("guest", "Refused");
    expect(await page.innerText("main")).not.toContain("shop_registry");
    await page.setViewportSize({ width: 390, height: 800 });
    for (const link of ["Cluster", "Networks", "Secrets", "shop_key", "Configs", "shop_site.conf", "Audit"]) {
      await open(link);
      await shows(link === "Networks" ? "shop_job" : "shop_registry");
      expect(await page.evaluate("document.documentElement.scrollWidth"), link).toBe(390);
    }
    expect(errors).toEqual([]);
  });
});

async function startSwarm(): Promise<void> {
  directory = mkdtempSync(join(tmpdir(), "skep-ui-"));
  const flags = ["--data-dir", join(directory, "data"), "--host", socket(), "--engine", "embedded:", "--name", "local"];
  daemon = spawn(process.execPath, [...skepProgram.slice(1), "daemon", ...flags], { stdio: "ignore" });
  await eventually(() => skep("info"), { what: "the daemon answers", withinMs });
  const address = `127.0.0.1:${await freePort()}`;
  await skep(`swarm init --listen-addr ${address} --advertise-addr ${address}`);
}

function socket(): string {
  return `unix://${join(directory, "skep.sock")}`;
}

async function skep(line: string, input = ""): Promise<string> {
  return (await run([...skepProgram, "-H", socket(), ...line.split(" ")], { input })).stdout;
}

/** Resolves with the list that collects the page's errors. */
async function openAs(name: string, flags: string): Promise<string[]> {
  const ui = startUiWith((await skep(`access create --env ${flags} ${name}`)).trim(), ["--allow-changes"]);
  const opened = await newPage(browser);
  onTestFinished(async () => {
    await Promise.all([opened.page.close(), ui.stop()]);
  });
  page = opened.page;
  await page.goto(await ui.nextAddress());
  return opened.errors;
}

async function open(...links: readonly string[]): Promise<void> {
  for (const name of links) await page.getByRole("link", { name, exact: true }).first().click();
}

async function shows(...texts: readonly string[]): Promise<void> {
  for (const text of texts) await expect.poll(() => page.innerText("body"), { timeout: withinMs }).toContain(text);
}
