// The values that a deploy changes because the stock CLI read the same files differently.
import { expect, test } from "vitest";
import { loadProject, stackOf, takeoverOf, Warnings } from "../../src/compose/index.js";
import { load } from "./support.js";

const web = (keys: string, rest = ""): string => `services: {web: {image: a, ${keys}}}\n${rest}`;

/** `stock` spells out what the stock CLI made of `file`. The file comes from standard input, which is read once. */
async function warningsOf(stock: string, file: string, others: Record<string, string> = {}) {
  const present = (await (await load(stock)).stack()).services.map(({ spec }) => spec);
  const files = new Map(Object.entries({ "-": file, ...others }));
  const read = async (path: string) => {
    const text = files.get(path);
    if (path === "-") files.delete(path);
    return text === undefined ? undefined : Buffer.from(text);
  };
  const options = { paths: ["-"], workingFolder: "/app", env: { SHELL: "sh" } };
  const project = await loadProject(options, { read, warnings: new Warnings() });
  return (await takeoverOf(project, await stackOf(project, "demo"), present)).warnings;
}

const check = "healthcheck: {test: 'curl http://web'}";
const image = (name: string) => `services: {web: {image: '${name}'}}`;

test.each<[string, string, Record<string, string>, RegExp[]]>([
  [web("environment: [SHELL=sh]"), web("environment: [SHELL=]"), {}, [/\(variable SHELL\).* from the shell/]],
  [web("restart: on-failure"), web("restart: on-failure, entrypoint: ''"), {}, [/\(entrypoint\).* empty entrypoint/]],
  [image("a:1"), image("a:${TAG:-1}"), { "/app/.env": "TAG=2" }, [/\(image\).* \.env/]],
  [
    web("volumes: ['/data:/d'], labels: [a=]"),
    web("volumes: ['${ROOT}/data:/d'], labels: [a=$ROOT]"),
    { "/app/.env": "ROOT=/srv" },
    [/\(label a, mount \/d\).* \.env/],
  ],
  [
    web(`user: me, environment: ['A="1"']`),
    web("user: '${U:?}', env_file: vars, network_mode: host"),
    { "/app/.env": "U=me", "/app/vars": 'A="1"' },
    [/\(variable A\).* env_file/, /\(networks\).* network_mode/],
  ],
  [web("user: me"), web(`user: you, restart: on-failure, container_name: c, hostname: web, ${check}`), {}, []],
])("%s, read from %s", async (stock, file, others, expected) => {
  expect(await warningsOf(stock, file, others)).toEqual(expected.map((text) => expect.stringMatching(text)));
});
