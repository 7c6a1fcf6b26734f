// Takes the README's picture of `skep ui`, from a stack on five real hosts. Needs root, chromium and fonts-inter.
//   sudo npm run screenshots -- [--all FOLDER]
// With --all it also takes each page, light and dark, at the widths of a phone and a desktop.

import { resolve } from "node:path";
import { parseArgs } from "node:util";
import type { Page } from "playwright-core";
import { newPage, startBrowser, startUi } from "../test/e2e/support/browser.js";
import { type Hosts, startHosts, web } from "../test/e2e/support/index.js";
import { setHeartbeat, startSwarm } from "../test/e2e/support/swarm.js";

const { all: folder } = parseArgs({ options: { all: { type: "string" } } }).values;

/** The links and buttons that lead to each picture. */
const clicks = {
  cluster: ["Cluster"],
  node: ["h2"],
  stacks: ["Stacks"],
  events: ["Events"],
  volumes: ["Volumes"],
  services: ["Services"],
  waiting: ["shop_db"],
  service: ["Services", "shop_web"],
  history: ["History"],
  log: ["Log"],
  configuration: ["Configuration"],
  plan: ["Roll back"],
};

await using hosts = await startHosts(5, { images: [web("1.4"), web("1.5")] });
await deploy(hosts);
await using browser = await startBrowser();
const ui = startUi(hosts.host(1).daemon.socketPath, ["--allow-changes"]);
try {
  const { page } = await newPage(browser, { viewport: { width: 1440, height: 960 } });
  await page.goto(await ui.nextAddress());
  await page.getByText("27 of 28 running").waitFor();
  await hosts.host(1).skep("service update -d --image web:1.5 --env-add LOG_LEVEL=debug shop_web".split(" "));
  // The nodes need this time for some samples of usage.
  await page.waitForTimeout(40_000);
  await page.screenshot({ path: "docs/images/ui.png" });
  if (folder !== undefined) await takeAll(page, folder);
} finally {
  await ui.stop();
}

async function deploy(hosts: Hosts): Promise<void> {
  await startSwarm(hosts, { managers: 3 });
  const h1 = hosts.host(1);
  await setHeartbeat(h1, "4s");
  for (const node of ["h2", "h4"]) await h1.skep(["node", "update", "--label-add", "disk=ssd", node]);
  await h1.skep(["stack", "deploy", "-d", "-c", resolve("scripts/screenshots/shop.yaml"), "shop"]);
  await h1.skep("service create -d --name reports --replicas 2 --network shop_back web:1.4".split(" "));
}

async function takeAll(page: Page, folder: string): Promise<void> {
  for (const [name, texts] of Object.entries(clicks)) {
    for (const text of texts) await page.locator("a, button").getByText(text, { exact: true }).first().click();
    for (const width of [390, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      await page.waitForTimeout(700);
      for (const colorScheme of ["dark", "light"] as const) {
        await page.emulateMedia({ colorScheme });
        await page.screenshot({ path: `${folder}/${name}-${width}-${colorScheme}.png`, fullPage: true });
      }
    }
  }
}
