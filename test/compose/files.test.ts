// Compose files as people write and save them.
import { describe, expect, test } from "vitest";
import { loadProject, Warnings } from "../../src/compose/index.ts";
import { type FileSet, load } from "./support.ts";

/** The given lines start at line 4. */
const web = (lines: string): string => `services:\n  web:\n    image: nginx\n${lines.replace(/^/gm, "    ")}\n`;
const webOf = async (...given: Parameters<typeof load>) => (await load(...given)).model.services["web"];

describe("saved files", () => {
  const text = web("environment:\n  CITY: Zürich\n  TEXT: |\n    a\n    b");

  test.each([
    ["a byte-order mark", `\ufeff${text}`],
    ["CRLF", text.replaceAll("\n", "\r\n")],
    ["UTF-16LE", Buffer.from(`\ufeff${text}`, "utf16le")],
    ["UTF-16BE", Buffer.from(`\ufeff${text}`, "utf16le").swap16()],
    ["document marks", `---\n${text}...\n---\n`],
  ])("with %s", async (_, content) => {
    expect(await webOf({ "compose.yaml": content })).toHaveProperty("environment", { CITY: "Zürich", TEXT: "a\nb\n" });
  });

  test.each(["utf8", "utf16le"] as const)("in %s name their project despite a syntax error", async (encoding) => {
    const content = Buffer.from("\ufeffname: shop\r\nservices: [\r\n", encoding);
    const names: string[] = [];
    const read = async (path: string) => (path === "/checkout/compose.yaml" ? content : undefined);
    const loading = loadProject(
      { paths: [], env: {}, workingDirectory: "/checkout", findsProject: true },
      { read, warnings: new Warnings(), onName: (name) => names.push(name) },
    );
    await expect(loading).rejects.toThrow("invalid YAML");
    expect(names).toEqual(["shop"]);
  });

  const latin1 = (lines: string) => Buffer.from(lines, "latin1");

  test("with Latin-1 in the comments and unused values of env files, as Compose takes them", async () => {
    const files = {
      "compose.yaml": web("env_file: a.env\nlabel_file: a.env\nlabels: {OWN: y}\nenvironment: {B: $B, OWN: x}"),
      ".env": Buffer.concat([latin1("# Grüße\nUNUSED=é\nALSO=$UNUSED\n"), Buffer.from("B=Zoë")]),
      "a.env": latin1('# é\r\nA=1 # é\r\nQ="2" # é\r\nOWN=é\r\n'),
    };
    const service = await webOf(files);
    expect(service?.["environment"]).toEqual({ A: "1", Q: "2", B: "Zoë", OWN: "x" });
    expect(service?.["labels"]).toEqual({ A: "1", Q: "2", OWN: "y" });
  });

  test.each([
    ["user: $B", { ".env": latin1("A=é\nB=x$A") }, ".env:2: B: the value is not valid UTF-8: save the file as UTF-8"],
    ["environment: [A]", { ".env": latin1("A=é") }, ".env:1: A: the value is not valid UTF-8"],
    ["env_file: e", { e: latin1("A=1\nB='a #é'") }, "e:2: B: the value is not valid UTF-8"],
    ["env_file: [{path: e, format: raw}]", { e: latin1("A=1 # é") }, "e:1: A: the value is not valid UTF-8"],
    ["env_file: e", { e: latin1("é=1") }, "e:1: the name is not valid UTF-8"],
  ])("%s refuses Latin-1 that would reach the task", async (lines, files, message) => {
    await expect(load({ "compose.yaml": web(lines), ...files })).rejects.toThrow(message);
  });

  test.each([
    [
      "environment: {A: 0440, B: yes, C: 1:30, D: 1.10, E: 1e3, F: 2026-01-02}",
      { environment: { A: "0440", B: "yes", C: "1:30", D: "1.10", E: "1e3", F: "2026-01-02" } },
    ],
    ["labels: {'<<': a}", { labels: { "<<": "a" } }],
    ["deploy: {update_config: {max_failure_ratio: 1e-8}}", { deploy: { update_config: { max_failure_ratio: 1e-8 } } }],
    ["ports: [22:22]", { ports: [{ published: 22, target: 22 }] }],
    ["restart: no\ntty: yes\ninit: 'false'", { restart: "no", tty: true, init: false }],
    ["volumes: [v:/a]", { volumes: [{ type: "volume", source: "v", target: "/a" }] }],
    ["labels: [a=1, a=1]", { labels: { a: "1" } }],
    ['command: [\n"a",\n"b"\n]', { command: ["a", "b"] }],
    ['command: "a\nb\n\nc"\nuser: "me"#', { command: ["a", "b", "c"], user: "me" }],
    [
      "x-a: &a {user: a, tty: true}\nx-b: &b {user: b, init: true}\ntty: false\n<<: *a\n<<: *b",
      { user: "a", tty: false, init: true },
    ],
    ...["0440", '"0440"', "0o440", "288", '"440"'].map(
      (mode) => [`secrets: [{source: s, mode: ${mode}}]`, { secrets: [{ mode: "0440" }] }] as const,
    ),
    ["secrets: [{source: s, mode: 644}]", { secrets: [{ mode: "0644" }] }],
  ] as const)("%s", async (lines, expected) => {
    expect(await webOf(web(lines))).toMatchObject(expected);
  });
});

describe("an error names the file, the line, the key and what is right", () => {
  const laughs = Array.from({ length: 30 }, (_, at) => `x-${at + 1}: &a${at + 1} [*a${at}, *a${at}]`).join("\n");

  test.each<[string | FileSet, string]>([
    [web("enviroment: {}"), 'compose.yaml:4: services.web.enviroment: unknown key. Did you mean "environment"?'],
    [web("image: b"), "compose.yaml:4: services.web.image: duplicate key: line 3 already defines it"],
    ["services:\n\tweb: {}", "compose.yaml:2: invalid YAML: Tabs are not allowed as indentation. Indent with spaces."],
    [web('user: "me\ntty: true'), "compose.yaml:4: invalid YAML: Missing closing"],
    [web("ports:\n  - 80\n  - 80800:80"), ":6: services.web.ports[1]: must be [[IP:]PUBLISHED:]TARGET[/PROTOCOL]"],
    [web("ports: [{target: 80, mode: overlay}]"), 'ports[0].mode: must be one of ingress, host, not "overlay"'],
    [web("ports: [80:80, 80:81]"), "ports[1]: port 80/tcp is already published at compose.yaml:4"],
    [web("stop_grace_period: 1:30"), 'must be a duration with a unit, such as 30s or 1m30s, not "1:30"'],
    [web("deploy: {replicas: 1.5}"), 'deploy.replicas: must be a whole number from 0, not "1.5"'],
    [web("scale: 1.000"), 'scale: must be a whole number from 0, not "1.000"'],
    [web("environment:\n  - A: secret"), ":5: services.web.environment[0]: must be NAME=value."],
    [web("user: *me"), ':4: services.web.user: no anchor "&me"'],
    [web("user: !me"), ":4: services.web.user: unknown tag"],
    [web("user: ${U:?who}"), ":4: services.web.user: required variable U is missing a value: who"],
    [
      `${web("networks: [bak]")}networks: {back: }`,
      'undefined network "bak". Add it to the top-level "networks". Did you mean "back"?',
    ],
    [web("volumes: [data/db:/db]"), 'To bind mount a directory, write "./data/db".'],
    [web("extends: web"), ":4: services.web.extends: the service extends itself"],
    [web("depends_on: {web: {condition: service_healthy}}"), "dependency cycle web → web"],
    ["include: [compose.yaml]", "compose.yaml:1: include[0]: compose.yaml includes itself"],
    [{ "compose.yaml": "include: [a, b]", a: web(""), b: web("tty: true") }, "b:2: services.web: conflicts with a:2"],
    [
      { "compose.yaml": web(""), "compose.override.yaml": "services:\n  web: {secrets: [s]}" },
      "compose.override.yaml:2: services.web.secrets[0]",
    ],
    [{ "compose.yaml": web(""), ".env": "A=1\nB='secret" }, ".env:2: B: the closing quote ' is missing"],
    [{ "compose.yaml": Buffer.from(web("user: é"), "latin1") }, "compose.yaml: line 4 is not valid UTF-8"],
    ["```yaml\nservices: {}\n```", "compose.yaml:1: invalid YAML: ``` is a Markdown code fence"],
    ['// shop\n{\n  "services": {}\n}', "compose.yaml:1: invalid YAML: // does not start a comment"],
    ["services:\n  // shop\n  web: {image: a}", "compose.yaml:2: invalid YAML: // does not start a comment"],
    ["name:\u00a0a\nservices: {}", "compose.yaml:1: invalid YAML: the line has a non-breaking space"],
    ["# nothing", "compose.yaml:1: the file is empty"],
    [`x-0: &a0 ${"a".repeat(100_000)}\n${laughs}`, "the stack expands to more than"],
    [
      { "compose.yaml": web(""), ".env": `A=${"a".repeat(1000)}\n${"A=$A$A\n".repeat(40)}` },
      "the stack expands to more than",
    ],
    [`x-a: ${"[".repeat(70)}${"]".repeat(70)}`, "nested more than 64 levels deep"],
    [`x-a: ${"[".repeat(5_000)}${"]".repeat(5_000)}`, "nested more than 64 levels deep"],
    [`x-a: ${"{a: ".repeat(5_000)}`, "nested more than 64 levels deep"],
    [`x-a:\n${"- ".repeat(5_000)}a\nx-b: 1`, "nested more than 64 levels deep"],
    [`x-a:\n  ${"? ".repeat(20_000)}a\nx-b: 1`, "nested more than 64 levels deep"],
  ])("case %#", async (files, message) => {
    await expect(load(files).then((loaded) => loaded.stack())).rejects.toThrow(message);
  });
});

describe("several files", () => {
  test("a message about a merged service names both files", async () => {
    const loaded = await load({ "compose.yaml": web(""), "compose.override.yaml": web("user: me") });
    expect((await loaded.stack()).services[0]?.origin).toBe("compose.yaml:2 and compose.override.yaml:2: services.web");
  });

  test("!reset deletes a value, and !override replaces it", async () => {
    const files = {
      "compose.yaml": web("ports: [80]\ndns: [10.0.0.1]\nuser: me\nenvironment: [A=1, B=2]"),
      "compose.override.yaml": web(
        "ports: !reset []\ndns: !override [10.0.0.2]\nuser: !reset\nenvironment: {A: !reset null}",
      ),
    };
    expect(await webOf(files)).toEqual({
      image: "nginx",
      dns: ["10.0.0.2"],
      environment: { B: "2" },
      networks: { default: {} },
    });
  });

  test("extends follows a chain, with paths relative to each file", async () => {
    const files = {
      "compose.yaml": web("extends: {file: lib/base.yml, service: app}\nvolumes: [./b:/b]"),
      "lib/base.yml": "services:\n  app: {extends: root, image: other, volumes: [./a:/a]}\n  root: {env_file: vars}",
      "lib/vars": "A=1",
    };
    expect(await webOf(files)).toMatchObject({
      image: "nginx",
      environment: { A: "1" },
      volumes: [{ source: "/app/lib/a" }, { source: "/app/b" }],
    });
  });

  test("an included file has its own folder and .env, below the variables of the including file", async () => {
    const files = {
      "compose.yaml": "include: [lib/c.yml]",
      ".env": "A=outer\nB=outer",
      "lib/.env": "B=inner\nC=inner",
      "lib/c.yml": web("command: $A $B $C\nvolumes: [.:/x]"),
    };
    expect(await webOf(files, { env: { A: "shell" } })).toMatchObject({
      command: ["shell", "outer", "inner"],
      volumes: [{ source: "/app/lib" }],
    });
  });

  test("environment wins over env_file, and a later file over an earlier file", async () => {
    const compose = web("environment: [C=own]\nenv_file: [a, {path: b, format: raw}, {path: c, required: false}]");
    const files = { "compose.yaml": compose, a: 'A="1" # one\nB=1\nC=1', b: 'B="2" # two' };
    expect(await webOf(files)).toHaveProperty("environment", { A: "1", B: '"2" # two', C: "own" });
  });

  test.each([
    [{}, ["a"]],
    [{ profiles: ["debug"] }, ["a", "b"]],
    [{ env: { COMPOSE_PROFILES: "x,debug" } }, ["a", "b"]],
  ])("profiles: %j", async (options, keys) => {
    const { model } = await load(
      "services: {a: {}, b: {profiles: [debug]}, c: {profiles: [off], env_file: absent}}",
      options,
    );
    expect(Object.keys(model.services)).toEqual(keys);
  });
});
