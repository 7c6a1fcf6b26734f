import { expect, test } from "vitest";
import { parseBuild } from "../../../src/worker/sites/build.ts";
import { capacityOf } from "../../../src/worker/sites/capacity.ts";
import { configFile, proxyFiles } from "../../../src/worker/sites/config.ts";
import { checkedSites } from "../../../src/worker/sites/site-checks.ts";
import { SeededRandom } from "../../simulator/index.ts";
import { freshSeed } from "../../support/seeds.ts";
import { route, rulesOf, site } from "./support.ts";

const addresses = { listen: ["0.0.0.0"], httpPort: 80, httpsPort: 443, balancer: "192.0.2.2", source: "192.0.2.1" };
const facts = { ...addresses, version: 206, patch: 12, hasLua: true, threads: 1, connectionsMax: 100, placeholder: "" };

// After a change, `npx vitest run test/worker/sites/config.test.ts -u` writes the directory again.
test("the folder example has the files of a shop with an API, canaries, a redirect and a wildcard", async () => {
  const web = route(61_000, { isPlain: false, canary: { port: 61_001, share: 0.05 } });
  const api = route(61_002, { isPlain: false, serviceId: "api", path: "/api", isH2c: true });
  const sites = [
    site("shop.example.com", [web, api], { certificateId: "shop" }),
    site("www.example.com", [], { redirectTo: "https://shop.example.com" }),
    site("*.intranet.lan", [route(61_003, { serviceId: "wiki", retriesGets: true })]),
  ];
  const settings = { acmeThumbprint: "THUMBPRINT", trustedProxies: ["10.0.0.0/24"] };
  const set = { sites, certificates: [{ id: "shop", pem: "" }], settings };
  for (const [name, text] of proxyFiles(set, { ...facts, chroot: "/run/skep-proxy/jail" })) {
    // The scripts are copies of those in src/worker/sites/lua.
    if (!/\.pem$|(?<!^settings)\.lua$/.test(name)) await expect(text).toMatchFileSnapshot(`example/${name}`);
  }
});

test.each([
  ["2.8.5-1ubuntu3.3 2025/04/09", true],
  ["3.1-dev13 2024/11/15", true],
  ["3.0.8 2025/01/29", true],
  ["3.0.9 2025/03/20", false],
  ["3.1.3 2025/01/29", true],
  ["3.2.0 2025/05/28", false],
])("HAProxy %s needs the filter to prefer HTTP/2: %s", (version, needsFilter) => {
  const set = { sites: [site("a.test", [route(61_000, { isPlain: false })])], certificates: [] };
  const configWith = (feature: string) =>
    proxyFiles(set, { ...facts, ...parseBuild(`HAProxy version ${version}\n${feature}`) }).get(configFile);
  expect(configWith("+LUA")).toContain("alpn h2");
  expect(configWith("+LUA")?.includes("lua.watch")).toBe(needsFilter);
  expect(configWith("-LUA")?.includes("alpn h2")).toBe(!needsFilter);
});

test.each([
  ["2.4.26", ["alpn http/1.1", "grace", "httpclose"]],
  ["2.4.27", ["alpn http/1.1", "grace", "lua.relay"]],
  ["2.8.16", ["server reused"]],
  ["3.0.0", ["alpn http/1.1", "server reused", "disable-zero-copy"]],
  ["3.0.1", ["server reused", "disable-zero-copy"]],
  ["3.0.11", ["server reused", "disable-zero-copy"]],
])("the configuration for HAProxy %s has %j", (version, expected) => {
  const set = { sites: [site("a.test", [route(61_000, { isPlain: false, isH2c: true })])], certificates: [] };
  const config = proxyFiles(set, { ...facts, ...parseBuild(`HAProxy version ${version} +LUA`) }).get(configFile);
  const settings = ["alpn http/1.1", "grace", "httpclose", "lua.relay", "server reused", "disable-zero-copy"];
  expect(settings.filter((setting) => config?.includes(setting))).toEqual(expected);
});

test.each([
  ["filter", ["alpn http/1.1", "httpclose", "compression direction"]],
  ["reuse", ["lua.failures", "compression direction"]],
  ["retry", ["lua.failures", "server reused", "compression direction"]],
  ["grpc", ["lua.failures", "server reused", "retry-on"]],
] as const)("if HAProxy 2.8 fails the trial of %s, its configuration has %j", (feature, expected) => {
  const routes = [route(61_000, { isPlain: false, retriesGets: true }), route(61_001, { path: "/rpc", isH2c: true })];
  const build = { version: 208, patch: 16, failed: [feature] };
  const config = proxyFiles({ sites: [site("a.test", routes)], certificates: [] }, { ...facts, ...build }).get(
    configFile,
  );
  const settings = [
    "alpn http/1.1",
    "httpclose",
    "lua.failures",
    "lua.relay",
    "server reused",
    "retry-on",
    "compression direction",
  ];
  expect(settings.filter((setting) => config?.includes(setting))).toEqual(expected);
});

test.each([
  ["3.0.11", {}, {}, ["retry-on"]],
  ["3.4.0", {}, {}, ["retry-on", "small"]],
  ["2.8.16", {}, {}, ["retry-on", "filter lua"]],
  ["2.4.27", {}, {}, []],
  ["3.0.11", {}, { compresses: true }, ["retry-on", "filter lua", "use_backend pooled"]],
  ["3.4.0", { retriesGets: false }, {}, ["filter lua"]],
  ["3.4.0", { retriesGets: false }, { compresses: true }, []],
  ["3.4.0", { speaksTls: true }, {}, ["filter lua"]],
  ["3.4.0", { isH2c: true }, {}, ["filter lua"]],
  ["3.4.0", {}, { isStopped: true }, ["filter lua"]],
])("with skep.http.retry, HAProxy %s, the route %j and the rules %j give %j", (version, more, rules, expected) => {
  const sites = [site("a.test", [route(61_000, { retriesGets: true, ...more })])];
  const set = { sites, certificates: [], rules: [rulesOf("web", rules)] };
  const config = proxyFiles(set, { ...facts, ...parseBuild(`HAProxy version ${version} +LUA`) }).get(configFile);
  const settings = ["retry-on", "small", "filter lua", "use_backend pooled"];
  expect(settings.filter((setting) => config?.includes(setting))).toEqual(expected);
});

test("a site has a pool for the hop only if all its services have skep.http.retry", () => {
  const web = route(61_000, { retriesGets: true });
  const sites = [site("a.test", [web]), site("b.test", [web, route(61_001, { path: "/api", serviceId: "api" })])];
  const files = proxyFiles({ sites, certificates: [], rules: [rulesOf("web", { compresses: true })] }, facts);
  expect(files.get("sites.map")).toBe("a.test a.test,none,pooled\nb.test b.test,none\n");
});

test("no text of a site reaches the configuration, or adds a line or a field to a map", () => {
  const random = new SeededRandom(freshSeed(1));
  const pieces = [
    "zq",
    "zq",
    "zq",
    ".",
    "/",
    "..",
    "*",
    " ",
    "\n",
    "\r",
    "#",
    ",",
    "%",
    "$",
    '"',
    "\\",
    "\0",
    "é",
    "!",
  ];
  const text = () => Array.from({ length: random.int(4) }, () => pieces[random.int(pieces.length)]).join("");
  let accepted = 0;
  for (let round = 0; round < 3_000; round++) {
    const redirect = site(`zq${text()}`, [], { redirectTo: `https://zq${text()}` });
    const { sites } = checkedSites([site(text(), [route(61_000, { path: `/${text()}` })]), redirect]);
    const settings = { acmeThumbprint: `zq ${text()}`, trustedProxies: [text()] };
    const files = proxyFiles({ sites, certificates: [], settings }, facts);
    accepted += sites.length;
    expect(files.get(configFile)).not.toContain("zq");
    expect(files.get("trusted.list")).toBe("");
    expect(files.get("routes.map")).toMatch(/^([zq*./]+ stable:web:61000,plain,\d+\n)?$/);
    expect(files.get("redirects.map")).toMatch(/^([zq.]+ https:[zq./]+\|\n)?$/);
  }
  expect(accepted).toBeGreaterThan(100);
});

test.each([
  [460, 1_048_576, { connectionsMax: 256, requestsMax: 256 }],
  [960, 1_048_576, { connectionsMax: 568, requestsMax: 256 }],
  [1_960, 1_048_576, { connectionsMax: 2_346, requestsMax: 586 }],
  [3_800, 1_048_576, { connectionsMax: 50_000 }],
  [3_800, Number.NaN, { connectionsMax: 50_000 }],
  [3_800, 1_024, { connectionsMax: 137 }],
])(
  "a host with %i MiB and %d open files has the capacity %j, if it is to fit its memory",
  (mebibytes, filesMax, capacity) => {
    const host = { memoryBytes: mebibytes * 1024 * 1024, filesMax };
    expect(capacityOf(host, true)).toEqual(capacity);
    expect(capacityOf(host)).toEqual({ connectionsMax: filesMax === 1_024 ? 137 : 50_000 });
  },
);

test("no text of a sign-in address or a redirect reaches the configuration, or adds a line or a field to a map", () => {
  const random = new SeededRandom(freshSeed(1));
  const pieces = [
    "zq",
    "zq",
    "zq",
    "/",
    "/",
    "..",
    "?",
    " ",
    "\n",
    "\r",
    "#",
    "%",
    "$",
    '"',
    "\\",
    "\0",
    "é",
    ":",
    "@",
  ];
  const text = () => Array.from({ length: random.int(5) }, () => pieces[random.int(pieces.length)]).join("");
  let accepted = 0;
  for (let round = 0; round < 400; round++) {
    const asked = rulesOf("web", { signIn: `zq/${text()}`, pathRedirects: `/${text()} /${text()}` });
    const files = proxyFiles({ sites: [site("zq", [route(61_000)])], certificates: [], rules: [asked] }, facts);
    const { signIn, pathRedirects } = asked;
    accepted += Number(!!files.get("sign-in.map") && !!files.get("paths.map"));
    expect(files.get(configFile)).not.toContain("zq");
    expect(files.get("sign-in.map"), signIn).toMatch(/^(web zq\/[zq./?%:@]*\n)?$/);
    expect(files.get("questions.map"), signIn).toMatch(/^(@zq\/[zq./]* zq\n)?$/);
    expect(files.get("paths.map") ?? "", pathRedirects).toMatch(/^(web\/[zq./%:@]* \/(?!\/)[zq./?%:@]*\n)*$/);
  }
  expect(accepted).toBeGreaterThan(5);
});
