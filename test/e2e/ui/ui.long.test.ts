// `skep ui` in Chromium, on three real hosts. The tests build on each other.

import { request } from "node:http";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { newPage, startBrowser, startUi, type Ui } from "../support/browser.ts";
import { skepProgram } from "../support/daemon.ts";
import { eventually, type Hosts, run, startHosts, web } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { leaderOf, setHeartbeat, startSwarm } from "../support/swarm.ts";

const withinMs = 90_000;
/** The dashboard calls older data stale. Its polls are 5 s apart, so they cannot keep up with this limit. */
const lagMaxMs = 3_000;
const markup = "<img src=x onerror=alert(1)><marquee>";
const letters = "w".repeat(10_000);
const awkward = `${markup}\x07\x1b[2J\u202e${letters}`;
const awkwardShown = `${markup}␇␛[2J<U+202E>${letters}`;
const longName = "n".repeat(63);
const create = "service create -d --stop-signal KILL --name";

let hosts: Hosts;
let browser: Browser;
let ui: Ui;
let page: Page;
let errors: string[];

onRealHosts(...needs(["chromium"], "skep ui"), () => {
  beforeAll(async () => {
    hosts = await startHosts(3, { images: [web("1"), web("2")] });
    await startSwarm(hosts, { managers: 3 });
    await setHeartbeat(hosts.host(1), "4s");
    browser = await startBrowser();
    ui = startUi(socket(), ["--allow-changes"]);
    ({ page, errors } = await newPage(browser));
    await page.goto(await ui.nextAddress());
  });
  afterAll(async () => {
    await Promise.allSettled([browser?.close(), ui?.stop()]);
    await hosts?.end();
  });
  afterEach(() => expect(errors.splice(0)).toEqual([]));

  test("shows a new stack with its tasks, its network and its usage", async () => {
    await shows("no services yet");
    await skep("network create -d overlay front");
    await skep(`${create} web --replicas 3 --network front --label com.docker.stack.namespace=shop web:1`);
    await shows("3 of 3 running", "Everything is running");
    await page.keyboard.press("3");
    await shows("shop", "front");
    expect(await page.getByRole("img", { name: "connected" }).count()).toBe(1);
    await open("Services", "web");
    await page.locator("canvas").nth(2).waitFor();
    await page.locator(".tasks td", { hasText: "B/s" }).first().waitFor();
  });

  test("a stuck task appears at once, with its reason and a remedy", async () => {
    await open("Cluster");
    await appears("no suitable node", ["db", /no suitable node/], () =>
      skep(`${create} db --constraint node.labels.disk==ssd web:1`),
    );
    await shows("1 problem needs attention", "skep node update --label-add disk=ssd");
    await open("db");
    await shows('wanted "ssd"');
    await removeShown("db");
  });

  test("a rollout and a rollback appear at once, and the history has their differences", async () => {
    await open("Services", "web");
    await appears("web: updating (revision 2)", ["web", /web:2/], () =>
      skep("service update -d --image web:2 --update-delay 1h web"),
    );
    await shows("1 of 3 done");
    await open("History");
    await page.locator("ins", { hasText: "web:2" }).waitFor();
    expect(await page.locator("del").allInnerTexts()).toContain("web:1");
    await appears("replicated · revision 1", ["web", /web:2 +\S* +Shutdown/], () => skep("service rollback -d web"));
    await shows("Rolled back to revision 1");
  });

  test("a change shows its plan first, and works with the keyboard alone", async () => {
    await page.getByRole("button", { name: "Scale" }).press("Enter");
    await page.keyboard.type("4x\n");
    await shows("Invalid replicas value 4x: enter a whole number");
    expect(errors.splice(0)).toEqual([expect.stringContaining("400")]);
    expect(await page.getByRole("button", { name: "Apply" }).isDisabled()).toBe(true);
    for (const key of ["Backspace", "Enter"]) await page.keyboard.press(key);
    await shows("1 task would be added");
    expect(await skep("service ls")).toContain("3/3");
    for (const key of ["Tab", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
    await shows("4/4 tasks");
  });

  test("a node is drained and activated after the plans", async () => {
    await open("Cluster", "h2");
    for (const [name, plan] of Object.entries({ Drain: "web would move", Activate: "drain → active" })) {
      await page.getByRole("button", { name }).click();
      await shows(plan);
      await page.getByRole("button", { name: "Apply" }).click();
      await shows("No tasks.");
    }
    await open("Events");
    await shows("Node h2 was drained", "Node h2 was made active", "Service web was updated: replicas 3 → 4");
  });

  test("markup, control characters and 10,000 letters stay text, and each page fits a phone", async () => {
    const flags = ["--label", `com.docker.stack.namespace=${awkward}`, "--env", `TEXT=${awkward}`];
    await skep(`${create} ${longName}`, ...flags, "web:1", "sh", "-c", 'echo "$TEXT"; sleep 600');
    await skep(`service update -d ${longName} --label-add`, `note=${awkward}`);
    await skep("node update h2 --label-add", `note=${awkward}`);
    await page.setViewportSize({ width: 390, height: 800 });
    onTestFinished(() => page.setViewportSize({ width: 1440, height: 900 }));
    const withText = ["h2", "Stacks", "History", "Log", "Configuration"];
    for (const link of ["Cluster", "h2", "Stacks", "Events", "Services", longName, "History", "Log", "Configuration"]) {
      await open(link);
      await shows(withText.includes(link) ? awkwardShown : longName);
      expect(await page.locator("main img, marquee").count(), link).toBe(0);
      expect(await page.evaluate("document.documentElement.scrollWidth"), link).toBe(390);
    }
  });

  test("the log of a terminal follows, pauses when the reader scrolls up, and is filtered", async () => {
    await skep(`${create} talker --tty web:1 sh -c`, "seq 100; while sleep 0.3; do echo tick $((i += 1)); done");
    await open("Services", "talker", "Log");
    await shows("tick 5");
    await page.getByRole("log").press("Home");
    await shows("Log (paused)");
    await page.keyboard.type("/100");
    await expect.poll(() => page.getByRole("log").innerText(), { timeout: withinMs }).toMatch(/^\S+\s+talker\.1\s+100/);
    await removeShown("talker");
  });

  test("refuses a foreign Host or Origin, a missing or used token, and changes without the flag", async () => {
    const readOnly = startUi(socket());
    onTestFinished(async () => {
      await readOnly.stop();
    });
    const address = await readOnly.nextAddress();
    const { origin } = new URL(address);
    const { page: other } = await newPage(browser);
    await other.goto(address);
    const base = other.url();
    const [{ name, value } = { name: "", value: "" }] = await other.context().cookies();
    const cookie = `${name}=${value}`;
    expect(await statusOf(`${base}board`, { cookie })).toBe(200);
    for (const url of [origin, address, base, `${base}board`]) expect(await statusOf(url, {})).toBe(403);
    expect(await statusOf(`${base}board`, { cookie, host: "other.example" })).toBe(403);
    expect(await statusOf(`${base}board`, { cookie, origin: "http://other.example" })).toBe(403);
    expect(await statusOf(`${base}plans`, { cookie, origin }, "POST")).toBe(403);
    expect(await statusOf(await readOnly.nextAddress(), {})).toBe(303);

    await other.getByRole("link", { name: "web", exact: true }).first().click();
    await other.getByRole("link", { name: "History" }).waitFor();
    expect(await other.locator("button:not(.ranges *)").count()).toBe(0);
    expect(await readOnly.stop()).toBe(0);
    await other.getByText("This view may be out of date. skep ui is not responding").waitFor();
    await other.close();
  });

  test("a port that is taken or mistyped ends the command", async () => {
    const start = (port: string) =>
      run([...skepProgram, "-H", `unix://${socket()}`, "ui", "-p", port], { mayFail: true });
    expect(await start(new URL(page.url()).port)).toMatchObject({ code: 1, stderr: expect.stringContaining("--port") });
    expect(await start("80800")).toMatchObject({ code: 125, stderr: expect.stringContaining("0 to 65535") });
  });

  test("follows the next leader, shows the lost node at once, and is stale without a quorum", async () => {
    const leader = await leaderOf(hosts, hosts.host(3));
    const [lost, other] = leader.number === 2 ? [leader, hosts.host(1)] : [hosts.host(1), hosts.host(2)];
    await skep(`${create} pinned --constraint node.hostname==${lost.name} web:1`);
    await open("Cluster");
    await shows("6 of 6 running");
    await appears(`${lost.name} is down.`, ["pinned", /Shutdown/], () => lost.powerOff());
    await other.killDaemon();
    await shows("Last known state", "The swarm has no leader");
    await other.startDaemon();
    await shows("attention", "Live");
  });
});

/** The board talks to h3, so its requests usually go through a follower. */
function socket(): string {
  return hosts.host(3).daemon.socketPath;
}

async function skep(line: string, ...more: readonly string[]): Promise<string> {
  return (await hosts.host(3).skep([...line.split(" "), ...more])).stdout;
}

/** Removes the service of the open page. A request that was under way may get 404, which the browser logs. */
async function removeShown(service: string): Promise<void> {
  await skep(`service rm ${service}`);
  await shows("Not found");
  await open("Cluster");
  expect(errors.splice(0).filter((text) => !text.includes("status of 404"))).toEqual([]);
}

async function open(...links: readonly string[]): Promise<void> {
  for (const name of links) await page.getByRole("link", { name, exact: true }).first().click();
}

async function shows(...texts: readonly string[]): Promise<void> {
  for (const text of texts) await expect.poll(() => page.innerText("body"), { timeout: withinMs }).toContain(text);
}

/** After `act`, the page shows the text at most `lagMaxMs` later than `service ps` shows the pattern. */
async function appears(text: string, [service, pattern]: [string, RegExp], act: () => Promise<unknown>): Promise<void> {
  expect(await page.innerText("body")).not.toContain(text);
  await act();
  const look = async () => pattern.test(await skep(`service ps ${service}`));
  const known = eventually(look, { what: `service ps shows ${pattern}`, withinMs });
  const [knownMs = 0, shownMs = 0] = await Promise.all([known, shows(text)].map((wait) => wait.then(Date.now)));
  expect(shownMs - knownMs).toBeLessThan(lagMaxMs);
}

function statusOf(url: string, headers: Readonly<Record<string, string>>, method = "GET"): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request(url, { method, headers }, (response) => resolve(response.destroy().statusCode))
      .on("error", reject)
      .end();
  });
}
