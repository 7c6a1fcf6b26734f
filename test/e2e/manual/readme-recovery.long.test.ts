// Types the README's commands for a new server, its backups and its loss. The project is a checkout on that server.
// Only the addresses and the bucket are replaced.

import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { blocksOf, stepsOf } from "../../support/manual.ts";
import { needs } from "../../support/programs.ts";
import { startBucket } from "../support/bucket.ts";
import { asRoot, busybox, type Host, startHosts } from "../support/index.ts";
import { SUBNET } from "../support/network.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { Rental, rentalPrograms } from "../support/rented/index.ts";

const readme = readFileSync("README.md", "utf8")
  .replaceAll("203.0.113.9", `${SUBNET}.2`)
  .replaceAll("203.0.113", SUBNET);
const [init = "", up = ""] = stepsOf(readme).map(({ command }) => command);
const section = readme.split("\n## ").find((each) => each.startsWith("Back up and restore")) ?? "";

const composeFile = `services:
  front:
    image: shop
    command: httpd -f -p 80 -h /www
    stop_signal: SIGKILL
    ports: ["8080:80"]
    volumes: [./site:/www:ro, ./site/uploads:/www/uploads, ./shop.conf:/etc/shop.conf:ro, data:/data]
volumes: { data: }
`;

onRealHosts(...needs([...rentalPrograms, "weed"], "the README's recovery"), () => {
  test("returns a project from a checkout on the only server, on a new server", { timeout: 900_000 }, async () => {
    await using hosts = await startHosts(2, { images: [] });
    const [old, fresh] = hosts.all as [Host, Host];
    const rental = await Rental.start(hosts);
    await rental.mirror.publish({ ...asRoot(busybox), name: "shop:latest" });
    const bucket = await startBucket(hosts);
    copyFileSync(bucket.envFile, join(rental.project, "keys.env"));
    const [backUp = "", recover = ""] = blocksOf(
      section.replaceAll("s3:https://s3.example.com/shop", bucket.url),
      "sh",
    );
    for (const host of hosts.all) await rental.on(host, "mount -t tmpfs tmpfs /srv");
    const inShop = (host: Host, script: string) => rental.on(host, `cd /srv/shop; ${script}`);
    const page = (host: Host, path: string) => rental.type(`curl -fsm 5 http://${host.address}:8080/${path}`);

    await rental.type(init);
    await rental.on(old, "mkdir -p /srv/shop/site/uploads");
    await inShop(
      old,
      `printf %s '${composeFile}' > compose.yaml; echo home > site/index.html; echo port=1 > shop.conf`,
    );
    await inShop(old, `echo logo > site/uploads/logo; ${up}`);
    await inShop(old, "skep compose exec -T front sh -c 'echo photo > /www/uploads/photo; echo row > /data/rows'");
    const listing = "find site shop.conf -printf '%p %y %m %U %s\\n' | grep -v ' d ' | sort";
    const before = await inShop(old, listing);
    expect(await rental.type(backUp)).not.toMatch(/WARNING|NOT BACKED UP/);

    const attempt = (line: string, answer = "y") =>
      rental.type(`echo ${answer} | ${line.trim()} 2>&1 && echo "exit 0" || echo "exit $?"`);
    expect(await attempt(recover)).toMatch(/is still running, and backs up to that target.*exit 1/s);
    await old.powerOff();
    expect(await attempt(recover, "n")).toMatch(/powered off for good.*Nothing was changed.*exit 1/s);
    expect(await rental.on(fresh, "command -v skep || echo bare")).toBe("bare");
    const recovered = await attempt(recover);
    console.log(recovered);
    expect(recovered).toMatch(new RegExp(`Saved ssh://root@${fresh.address} .* in place of .*exit 0`, "s"));
    expect(recovered).not.toContain("WARNING:");
    await expect.poll(() => page(fresh, "uploads/photo"), { timeout: 120_000, interval: 1_000 }).toBe("photo\n");
    expect([await page(fresh, ""), await inShop(fresh, listing)]).toEqual(["home\n", before]);
    expect(await inShop(fresh, "skep service exec shop_front cat /data/rows /etc/shop.conf")).toBe("row\nport=1");

    // A second run keeps what was written since, and the laptop's commands reach the new server.
    await rental.type("skep service exec shop_front sh -c 'echo later >> /data/rows'");
    expect(await attempt(recover)).toMatch(/already has the swarm.*exit 0/s);
    expect(await rental.type("skep service exec shop_front cat /data/rows")).toContain("row\nlater");
    expect(await attempt("skep backup run && skep system status")).toMatch(/exit 0/);
  });
});
