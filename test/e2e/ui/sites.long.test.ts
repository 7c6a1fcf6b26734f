// Sites and backups on both boards, on one real host. SKEP_PICTURES=FOLDER keeps pictures of the pages and screens.

import { mkdirSync, writeFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import type { SiteHistory } from "../../../src/docker/index.ts";
import { needs } from "../../support/programs.ts";
import { ecKey } from "../../support/roots.ts";
import { SiteAuthority } from "../../support/site-certificates.ts";
import { dragAcross, newPage, startBrowser, startUi } from "../support/browser.ts";
import { skepProgram } from "../support/daemon.ts";
import { DockerHttp } from "../support/http.ts";
import { busybox, type Host, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { setHeartbeat, startSwarm } from "../support/swarm.ts";
import { Tmux } from "../support/tmux.ts";

const pictures = process.env["SKEP_PICTURES"];
const slowly = { timeout: 120_000, interval: 2_000 };

onRealHosts(...needs(["chromium", "tmux", "haproxy", "restic"], "the boards"), () => {
  test("show a slow release, a certificate, maintenance, a stopped stack and backups", {
    timeout: 700_000,
  }, async () => {
    await using hosts = await startHosts(1, { images: [busybox] });
    await startSwarm(hosts);
    const host = hosts.host(1);
    await setUp(host);
    await using browser = await startBrowser();
    const ui = startUi(host.daemon.socketPath);
    onTestFinished(async () => {
      await ui.stop();
    });
    const { page, errors } = await newPage(browser);
    await page.goto(await ui.nextAddress());
    await deployShop(host, "sleep 0.3; [ $$(($$RANDOM % 6)) = 0 ] && echo Status: 500 Broken");
    const http = new DockerHttp(host.daemon.socketPath);
    const history = async () => (await http.ok("GET", "/skep/v1/services/shop_web/requests")).json as SiteHistory;
    await expect.poll(async () => (await history()).ErrorsPerSecond.filter(Boolean).length, slowly).toBeGreaterThan(3);
    const { ResponseMs, Changes } = await history();
    expect(ResponseMs.at(-1)).toBeGreaterThan(290);
    expect(Changes.map(({ Release }) => Release)).toEqual([1, 2]);

    await look(page, "Sites", /blog.test.*Stopped.*https:..shop.test.*Ready.* left.*\d\/s.*%.*wiki.test.*Maintenance/s);
    await look(page, "https://shop.test", /Requests\s+mean\s+[\d.]+\/s.*Response time\s+mean\s+[\d.]+ m?s.*Converged/s);
    await dragAcross(page, 0.8, 1.01);
    await look(page, "https://shop.test", /Release 1 of shop.*500\s+GET shop.test.cgi-bin.a/s);
    await page.getByRole("button", { name: /^Show \d+ more/ }).click();
    await expect.poll(() => page.innerText("main")).toContain("Release 2 of shop");
    await look(page, "Backups", /shop_pages.*OK\s+.* ago.*Not backed up\s+shop_cache/s);
    await look(page, "Usage", /CPU hours.*blog.*shop\s+\d+\.\d\d\s/is);
    await look(page, "shop", /Usage of shop.*\d{4}-\d\d-\d\d\s+\d+\.\d\d/s);
    await look(page, "Cluster", /All sites.*shop.test\s+[\d.]+\/s/s);
    await look(page, "Stacks", /blog\s+Stopped/);
    await look(page, "Services", /blog_web.*Stopped.*shop_web/s);
    expect(errors).toEqual([]);

    await using tmux = await Tmux.start(80, 24);
    const screen = async (name: string, keys: readonly string[], wanted: RegExp) => {
      await tmux.press(...keys);
      const text = await tmux.shows(wanted);
      if (pictures) writeFileSync(`${pictures}/top-${name}.txt`, text);
    };
    const top = `${skepProgram.join(" ")} -H unix://${host.daemon.socketPath} top`;
    await screen("first", [top, "Enter"], /blog_web.*stopped.*https:..shop.test +ready +[\d.]+\/s +[\d.]+% .* left/s);
    await screen("service", ["j", "Enter"], /Response +[\d.]+ m?s .*Releases +\^.*release 2/s);
    await screen("sites", ["w"], /wiki.test +maintenance/);
    await screen("backups", ["B"], /shop_pages +ok +\d+. ago/);

    await skep(host, "service rollback shop_web");
    await expect.poll(async () => (await history()).Changes.at(-1), slowly).toMatchObject({ RolledBack: true });
  });
});

async function setUp(host: Host): Promise<void> {
  const directory = `${host.daemon.dataDirectory}-user`;
  mkdirSync(`${directory}/backups`, { recursive: true });
  await host.exec(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", `${directory}/backups`]);
  await setHeartbeat(host, "4s");
  await skep(
    host,
    "secret create tls -",
    new SiteAuthority(directory).bundle(["shop.test", "www.shop.test"], [...ecKey(), "-days", "90"]),
  );
  await deployShop(host, "true");
  const visit =
    "curl -sk --noproxy '*' --resolve shop.test:443:127.0.0.1 --rate 3/s 'https://shop.test/cgi-bin/a?[1-2000]'";
  await host.start(["sh", "-c", visit], `${directory}/visits`);
  const blog = { services: { web: server({ "skep.http": "http://blog.test:8000" }) } };
  await skep(host, "stack deploy --resolve-image never -c - blog", JSON.stringify(blog));
  await skep(host, "stack stop blog");
  await skep(host, "site maintenance on wiki.test");
  await skep(host, `backup init ${directory}/backups --yes`);
  await skep(host, "backup run");
}

/** `answer` is shell code that runs before each answer. */
function deployShop(host: Host, answer: string) {
  const labels = {
    "skep.http": "shop.test:8000",
    "skep.http.redirect": "www.shop.test",
    "skep.http.certificate": "tls",
  };
  const services = {
    web: server(labels, answer),
    wiki: { ...server({ "skep.http": "http://wiki.test:8000" }), volumes: ["pages:/pages"] },
    worker: { ...server({ "skep.backup": "off" }), volumes: ["cache:/cache"] },
  };
  const file = JSON.stringify({ services, volumes: { pages: {}, cache: {} } });
  return skep(host, "stack deploy --detach=false --resolve-image never -c - shop", file);
}

function server(labels: Readonly<Record<string, string>>, answer = "true") {
  const script = `cd /tmp; mkdir cgi-bin; echo "$$CGI" >cgi-bin/a; chmod +x cgi-bin/a; exec httpd -f -p 8000`;
  return {
    image: busybox.name,
    user: "1000",
    stop_signal: "SIGKILL",
    command: ["sh", "-c", script],
    environment: { CGI: `#!/bin/sh\n${answer}\nprintf 'Content-Length: 0\\r\\n\\r\\n'` },
    deploy: { labels },
  };
}

function skep(host: Host, line: string, input = "") {
  return host.skep(line.split(" "), { input, timeoutMs: 240_000 });
}

/** Opens a page. It must have the text, and must not scroll sideways at any width. */
async function look(page: Page, link: string, wanted: RegExp): Promise<void> {
  await page.getByRole("link", { name: link, exact: true }).first().click();
  await expect.poll(() => page.innerText("main"), slowly).toMatch(wanted);
  for (const width of [390, 1440]) {
    await page.setViewportSize({ width, height: 900 });
    await expect.poll(() => page.evaluate("document.documentElement.scrollWidth"), slowly).toBe(width);
    for (const colorScheme of pictures ? (["dark", "light"] as const) : []) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({
        path: `${pictures}/${link.replace(/\W/g, "")}-${width}-${colorScheme}.png`,
        fullPage: true,
      });
    }
  }
}
