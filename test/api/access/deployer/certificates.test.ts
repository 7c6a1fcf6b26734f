import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { SiteCertificate } from "../../../../src/gen/skep/v1/certificates.ts";
import { needs } from "../../../support/programs.ts";
import { SiteAuthority } from "../../../support/site-certificates.ts";
import { accepted, inStack, missing, refused, service, twoStacks } from "./swarm.ts";

const rotate = "POST /skep/v1/secrets/tls_site/rotate";
const grant = "certificate=tls_site";

/** The secret of the stack `tls` has two versions, and is the certificate of a site in `stack`. */
async function withSiteIn(stack: string) {
  const directory = mkdtempSync(join(tmpdir(), "skep-certificates-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const authority = new SiteAuthority(directory);
  const secret = (name = "shop.test") => ({
    Name: "tls_site",
    Labels: inStack("tls"),
    Data: btoa(authority.bundle([name])),
  });
  const swarm = await twoStacks();
  const owner = await swarm.deployer(["tls"]);
  const firstId = await swarm.create("secret", secret(), owner);
  expect(await owner(rotate, secret())).toMatchObject(accepted);
  const Labels = { ...inStack(stack), "skep.http": "shop.test:80", "skep.http.certificate": "tls_site" };
  await swarm.create("service", { ...service(`${stack}_web`), Labels });
  return { ...swarm, owner, secret, firstId };
}

describe(...needs(["openssl"], "a deployer's secret that is a certificate"), () => {
  test("cannot be changed while another stack's site uses it", async () => {
    const { owner, secret, firstId, store } = await withSiteIn("site");
    const before = [...store.table("secret").all()];
    const refusal = refused(`the certificate of service [hidden by role], needs the grant ${grant}`);
    expect(await owner(rotate, secret())).toMatchObject(refusal);
    expect(await owner(`${rotate}?dryRun=1`, secret())).toMatchObject(refusal);
    expect(await owner("POST /skep/v1/secrets/tls_site/rollback")).toMatchObject(refusal);
    expect(await owner(`DELETE /secrets/${firstId}`)).toMatchObject(refusal);
    expect(await owner("DELETE /secrets/tls_site")).toMatchObject({ message: expect.stringContaining("in use") });
    expect([...store.table("secret").all()]).toEqual(before);
  });

  test("can be changed by a deployer that can change the site", async () => {
    const { owner, secret, deployer } = await withSiteIn("tls");
    expect(await owner(rotate, secret())).toMatchObject(refused(grant));
    expect(await (await deployer(["tls"], "site=shop.test"))(rotate, secret())).toMatchObject(accepted);
  });

  test("can be renewed with the grant, which does not let the deployer read it", async () => {
    const { secret, deployer } = await withSiteIn("site");
    const job = await deployer(["tls"], grant);
    const stranger = await deployer(["other"], "site=shop.test", grant);
    const renewed = await job(rotate, secret());
    expect(renewed).toMatchObject(accepted);
    expect(await job(rotate, secret("other.test"))).toMatchObject({ status: 400 });
    expect(await job("DELETE /secrets/tls_site")).toMatchObject({ message: expect.stringContaining("in use") });
    expect(await stranger(rotate, secret())).toMatchObject(missing);
    const Secrets = [{ SecretID: renewed.json["ID"], SecretName: "tls_site", File: { Name: "key" } }];
    expect(await job("POST /services/create", service("tls_reader", { Secrets }))).toMatchObject(
      refused("more permissions"),
    );
    expect(await job("POST /skep/v1/sites/shop.test/retry")).toMatchObject(refused("admin"));
  });

  test("is renewed only by a job whose author has the grant", async () => {
    const { deployer, update } = await withSiteIn("site");
    const Labels = { ...inStack("tls"), "skep.socket": "deployer", "skep.socket.certificate": "tls_site" };
    const job = { ...service("tls_job"), Labels };
    const weak = await deployer(["tls"], "socket=deployer");
    const strong = await deployer(["tls"], "socket=deployer", grant);
    expect(await weak("POST /services/create", job)).toMatchObject(refused(grant));
    expect(await strong("POST /services/create", job)).toMatchObject(accepted);
    expect(await update(weak, service("tls_job"))).toMatchObject(refused("more permissions"));
  });
});

describe(...needs(["openssl"], "another stack's wildcard certificate"), () => {
  const site = (Name: string, host: string, secret = "tls_wildcard") => {
    const spec = service(Name);
    return { ...spec, Labels: { ...spec.Labels, "skep.http": `${host}:80`, "skep.http.certificate": secret } };
  };

  async function start() {
    const swarm = await withSiteIn("site");
    const SecretID = await swarm.create("secret", { ...swarm.secret("*.hidden.test"), Name: "tls_wildcard" });
    await swarm.create("service", site("blog_site", "blog.hidden.test"));
    const reader = service("shop_reader", { Secrets: [{ SecretID, SecretName: "tls_wildcard", File: { Name: "k" } }] });
    return { ...swarm, reader };
  }

  test.each([[["shop"]], [["shop", "tls"]]])(
    "serves a name of the deployer of %j, which gets no key",
    async (stacks) => {
      const { deployer, reader } = await start();
      const ci = await deployer(stacks, "site=a.hidden.test");
      expect(await ci("POST /services/create", site("shop_a", "a.hidden.test"))).toMatchObject(accepted);
      expect(await ci("POST /services/create", reader)).toMatchObject(refused("tls_wildcard"));
      const other = await ci("POST /services/create", site("shop_b", "b.hidden.test"));
      expect(other).toMatchObject(refused("site=b.hidden.test"));
      expect(other.message).not.toContain("secret=");
    },
  );

  test("can still be used and mounted with the grant for the secret", async () => {
    const { deployer, reader } = await start();
    const ci = await deployer(["shop"], "site=a.hidden.test", "secret=tls_wildcard");
    for (const spec of [site("shop_a", "a.hidden.test"), reader])
      expect(await ci("POST /services/create", spec)).toMatchObject(accepted);
  });

  test.each([[[]], [["site=other.test"]]])("shows its names in no refusal, with the grants %j", async (grants) => {
    const { deployer, update } = await start();
    const ci = await deployer(["shop"], ...grants);
    const Spec = site("shop_new", "other.test");
    for (const { status, message } of [
      await ci("POST /services/create", Spec),
      await update(ci, site("shop_web", "other.test")),
      await ci("POST /skep/v1/services/plan", { Spec }),
      await ci("POST /skep/v1/stacks/plan", { Services: [{ Spec }] }),
      await ci("POST /services/create", site("shop_new", "other.test", "blog_key")),
      await ci("POST /services/create", site("blog_site", "other.test")),
    ])
      expect({ status, message }).toEqual({ status: 403, message: expect.not.stringMatching(/hidden|secret=/) });
  });
});

test("a deployer's deploy ends the wait of its own site, and keeps the count of failures", async () => {
  const { create, deployer, store, writer } = await twoStacks();
  const failure = { fault: "dns", waitMs: 300_000, orders: 1 };
  const names = ["shop.test", "other.test"];
  await writer.update((tx) => {
    for (const id of names) tx.put("certificate", SiteCertificate.fromPartial({ id, failure }));
  });
  const Labels = { ...inStack("site"), "skep.http": "shop.test:80" };
  await create("service", { ...service("site_web"), Labels }, await deployer(["site"], "site=shop.test"));
  expect(names.map((id) => store.table("certificate").get(id)?.failure)).toMatchObject([
    { ...failure, waitMs: 0 },
    failure,
  ]);
});
