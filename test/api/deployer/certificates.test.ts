import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { needs } from "../../support/programs.js";
import { SiteAuthority } from "../../support/site-certificates.js";
import { accepted, inStack, refused, service, twoStacks } from "./swarm.js";

test(
  ...needs(["openssl"], "a deployer renews its certificate of another stack's site, but cannot read it"),
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "skep-certificates-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const authority = new SiteAuthority(folder);
    const secret = (name: string) => ({
      Name: "tls_site",
      Labels: inStack("tls"),
      Data: btoa(authority.bundle([name])),
    });
    const { create, deployer } = await twoStacks();
    const [job, stranger] = [await deployer(["tls"]), await deployer(["other"], "site=shop.test")];
    await create("secret", secret("shop.test"), job);
    const Labels = { ...inStack("site"), "skep.http": "shop.test:80", "skep.http.certificate": "tls_site" };
    await create("service", { ...service("site_web"), Labels });

    const rotate = "POST /skep/v1/secrets/tls_site/rotate";
    const renewed = await job(rotate, secret("shop.test"));
    expect(renewed).toMatchObject(accepted);
    expect(await job(rotate, secret("other.test"))).toMatchObject({ status: 400 });
    expect(await job("DELETE /secrets/tls_site")).toMatchObject({ message: expect.stringContaining("in use") });
    expect(await stranger(rotate, secret("shop.test"))).toMatchObject(refused("tls_site"));
    const Secrets = [{ SecretID: renewed.json["ID"], SecretName: "tls_site", File: { Name: "key" } }];
    expect(await job("POST /services/create", service("tls_reader", { Secrets }))).toMatchObject(
      refused("more rights"),
    );
    expect(await job("POST /skep/v1/sites/shop.test/retry")).toMatchObject(refused("admin"));
  },
);
